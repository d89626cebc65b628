import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import { BackupChecks } from './backup-checks.ts';
import type { CopyRun } from './copy-state.ts';

it.each([
  ['both for a backup without a schedule', true, null, [['a clone'], ['no permission']]],
  ['no warning for a backup that fails anyway', true, 'full', [['a clone'], []]],
  ['nothing if another node makes the backups', false, null, [[], []]],
])(
  'of problems and warnings about second writers, a node reports %s',
  (_name, isTaskAssignedHere, problem, expected) => {
    const copies = new Map([
      ['main', stub<CopyRun>({ problem, writerWatch: { problem: 'a clone', warning: 'no permission' } })],
    ]);
    const checks = new BackupChecks(
      stub({}),
      stub({ copies, schedules: [], isTaskAssignedHere: () => isTaskAssignedHere }),
    );
    expect([checks.problems(), checks.warnings()]).toEqual(expected);
  },
);
