import { expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { BackupTargetError } from '../../ports/backup-target.ts';
import { stub } from '../store/context.testing.ts';
import { readIfExists, readSegmentsInOrder } from './concurrent-requests.ts';
import type { Segment } from './listing.ts';

it.each([
  [1, 32],
  [8 * 1024 * 1024, 4],
])('reads objects of %i bytes at most %i at once', async (bytes, atOnce) => {
  const target = new SimulatedTarget();
  let [open, most, read] = [0, 0, 0];
  target.read = async () => {
    most = Math.max(most, ++open);
    return new Uint8Array();
  };
  const segments = Array.from({ length: 50 }, () => stub<Segment>({ object: { name: 'a', bytes } }));
  for await (const [, stored] of readSegmentsInOrder(target, segments)) {
    open -= 1;
    if (stored) read += 1;
  }
  expect({ most, read }).toEqual({ most: atOnce, read: 50 });
});

it('does not take an object for missing because the target fails', async () => {
  const target = new SimulatedTarget();
  target.read = () => Promise.reject(new BackupTargetError('UNREACHABLE', 'It is away.'));
  await expect(readIfExists(target, 'a')).rejects.toThrow('It is away.');
});
