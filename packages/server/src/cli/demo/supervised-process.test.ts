import { EventEmitter, once } from 'node:events';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { directoryWith, stopTime } from '../fixtures.testing.ts';
import { RESTART_DELAY_MS, SupervisedProcess } from './supervised-process.ts';

it.each(['stop', 'kill'] as const)('starts a node again after each end, until %s', async (end) => {
  stopTime();
  const [directory, events, onRestart] = [directoryWith(), new EventEmitter(), vi.fn()];
  const onUnexpectedExit = (how: string) => events.emit('death', how);
  const command = [join(directory, 'missing')];
  const region = new SupervisedProcess({
    node: 'us-1',
    demoDirectory: join(directory, 'no-logs'),
    command,
    env: {},
    onLine: () => undefined,
    onUnexpectedExit,
    onRestart,
  });
  region.start();
  await region.waitForReadyOrExit(60_000);
  vi.advanceTimersByTime(RESTART_DELAY_MS - 1);
  expect(onRestart).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect(await once(events, 'death')).toEqual([expect.stringContaining('ENOENT')]);
  await region[end]();
  vi.advanceTimersByTime(RESTART_DELAY_MS);
  expect([region.unexpectedExitCount, onRestart.mock.calls.length]).toEqual([2, 1]);
});
