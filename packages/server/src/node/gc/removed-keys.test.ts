import type { Sequence } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import { REMOVED_BYTES_MAX, REMOVED_KEY_RETENTION_MS } from '../runtime/limits.ts';
import { manualClock, storedKey } from '../store/context.testing.ts';
import { RemovedKeys } from './removed-keys.ts';

const removed = (sequence: number, bytes = 0) => ({
  key: storedKey('a'),
  sequence: sequence as Sequence,
  record: new Uint8Array(bytes),
});
const listed = (keys: RemovedKeys, after: number, readSince = 0) =>
  keys.listAfter(after as Sequence, readSince)?.map(({ sequence }) => sequence);

describe('removed keys', () => {
  it('are listed in order for an hour, and then only readers that may have missed one are rejected', () => {
    const clock = manualClock();
    const keys = new RemovedKeys(clock);
    keys.add([removed(3), removed(1), removed(2)]);
    clock.nowMs = REMOVED_KEY_RETENTION_MS - 1;
    expect(listed(keys, 1)).toEqual([2, 3]);
    clock.nowMs += 1;
    expect([listed(keys, 2), listed(keys, 3), listed(keys, 0, keys.nextLogicalTime())]).toEqual([undefined, [], []]);
  });

  it('are forgotten early, the oldest first, if they fill their memory', () => {
    const keys = new RemovedKeys(manualClock());
    keys.add([removed(1, REMOVED_BYTES_MAX / 2), removed(2, REMOVED_BYTES_MAX / 2)]);
    expect([listed(keys, 0), listed(keys, 1)]).toEqual([undefined, [2]]);
  });

  it('count as forgotten if another process has removed them', () => {
    const keys = new RemovedKeys(manualClock());
    keys.add([removed(1)]);
    keys.detectMissedRemovals(1 as Sequence);
    expect(listed(keys, 0)).toEqual([1]);
    keys.detectMissedRemovals(2 as Sequence);
    expect(listed(keys, 1)).toBeUndefined();
  });
});
