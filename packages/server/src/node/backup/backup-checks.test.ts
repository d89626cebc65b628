import { expect, it } from 'vitest';
import { stub } from '../store/context.testing.ts';
import { BackupChecks } from './backup-checks.ts';
import type { Copy } from './copy-state.ts';

it.each([
  ['both for a backup without a schedule', true, null, [['a clone'], ['no permission']]],
  ['no warning for a backup that fails anyway', true, 'full', [['a clone'], []]],
  ['nothing if another node makes the backups', false, null, [[], []]],
])('of problems and warnings about second writers, a node reports %s', (_name, isDoneHere, problem, expected) => {
  const copies = new Map([
    ['main', stub<Copy>({ problem, writers: { problem: 'a clone', warning: 'no permission' } })],
  ]);
  const checks = new BackupChecks(stub({}), stub({ copies, schedules: [], isDoneHere: () => isDoneHere }));
  expect([checks.problems(), checks.warnings()]).toEqual(expected);
});
