import { EventEmitter, once } from 'node:events';
import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { directoryWith, stopTime } from '../fixtures.testing.ts';
import { RESTART_MS, RegionProcess } from './region-process.ts';

it.each(['stop', 'kill'] as const)('starts a node again after each end, until %s', async (end) => {
  stopTime();
  const [directory, events, onRestart] = [directoryWith(), new EventEmitter(), vi.fn()];
  const onDeath = (how: string) => events.emit('death', how);
  const command = [join(directory, 'missing')];
  const region = new RegionProcess({
    node: 'us-1',
    folder: join(directory, 'no-logs'),
    command,
    env: {},
    onLine: () => undefined,
    onDeath,
    onRestart,
  });
  region.start();
  await region.readyOrEnded(60_000);
  vi.advanceTimersByTime(RESTART_MS - 1);
  expect(onRestart).not.toHaveBeenCalled();
  vi.advanceTimersByTime(1);
  expect(await once(events, 'death')).toEqual([expect.stringContaining('ENOENT')]);
  await region[end]();
  vi.advanceTimersByTime(RESTART_MS);
  expect([region.deaths, onRestart.mock.calls.length]).toEqual([2, 1]);
});
