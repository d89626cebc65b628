import { segmentName } from '@meridian/core/protocol/backup-names';
import { expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import { ensureNotReplaced } from './superseded-disk.ts';

const NOW_MS = Date.UTC(2027, 0);
const OWN = { store: 'us.b', copy: NOW_MS, epoch: 0, after: 0, upTo: 5, atMs: NOW_MS, isEnd: true };
const NEWER = [OWN, { ...OWN, store: 'us.a', atMs: NOW_MS + 1 }];

it.each([
  ['the backup is empty', [], Infinity, 'at once'],
  ['the newest file is its own', [OWN, { ...OWN, store: 'us.c', atMs: NOW_MS - 1 }], Infinity, 'at once'],
  ['it accepts writes', NEWER, 0, 'at once'],
  ['its peers soon let it accept writes', NEWER, 1, 'later'],
  ['another disk has backed up the store since', NEWER, Infinity, 'never'],
])('a disk backs up unless it seems replaced: %s', async (_name, segments, writesFromMs, expected) => {
  const [target, time] = [new SimulatedTarget(), manualClock()];
  for (const segment of segments) target.objects.set(segmentName(stub(segment)), new Uint8Array());
  const status = { mayWrite: writesFromMs === 0 };
  const timer = (delayMs: number, wake: () => void) => {
    time.nowMs += delayMs;
    status.mayWrite = time.nowMs >= writesFromMs;
    wake();
    return () => {};
  };
  const store = { metadataEntry: () => JSON.stringify([{ ...OWN, target: 'main' }]) };
  const context = { clock: { ...time, timer }, status, store, self: { store: 'us' } };
  const outcome = await ensureNotReplaced(stub(context), target, 'main').then(
    () => (time.nowMs === 0 ? 'at once' : 'later'),
    (error: Error) => (error.message.startsWith('another disk has backed up') ? 'never' : error),
  );
  expect(outcome).toBe(expected);
});
