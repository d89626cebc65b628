import { describe, expect, it } from 'vitest';
import { Snapshots } from './snapshots.ts';

/** Takes a snapshot of two keys without rows, at a replica that reports these marks of removals. */
function snapshotWith(removals: () => string | null) {
  const intentReads = {
    read: async () => null,
    peek: async () => ({ value: null, promisedRound: 0, removalStamp: removals() }),
  };
  const call = { namespace: 'bank.1', requestId: 'test', deadline: { subDeadline: () => undefined } };
  return new Snapshots({ intentReads } as never).take(['a', 'b'], call as never);
}

describe('a snapshot of keys without rows', () => {
  it('holds if the nearest replica has agreed to no removal meanwhile', async () => {
    expect(await snapshotWith(() => 'same')).toHaveProperty('size', 2);
  });

  it('is given up if a key may have come and gone', async () => {
    let count = 0;
    expect(await snapshotWith(() => `${count++}`)).toBeUndefined();
    expect(await snapshotWith(() => null)).toBeUndefined();
  });
});
