import { expect, it } from 'vitest';
import { recordedLog } from '../../recorded-log.testing.ts';
import { stub } from '../context.testing.ts';
import { createWarningLogTask } from './warnings.ts';

it.each([
  ['strong', true, ['general', 'strong only']],
  ['strong', false, ['general']],
  ['eventual', true, ['general']],
])('a node with a namespace that is %s (placed in its region: %s) warns once about %j', (mode, isPlaced, reasons) => {
  const log = recordedLog();
  const task = createWarningLogTask(
    stub({
      backupWarnings: () => [],
      catalog: { all: () => [{ mode }], isPlacedIn: () => isPlaced },
      log,
      self: {},
      store: { shared: { warnings: [{ text: 'general' }, { text: 'strong only', isForStrongOnly: true }] } },
    }),
  );
  task.onTick?.();
  task.onTick?.();
  expect(log.lines).toMatchObject(reasons.map((reason) => ({ reason })));
});
