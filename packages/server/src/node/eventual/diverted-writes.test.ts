import { expect, it } from 'vitest';
import { Deadline } from '../runtime/deadline.ts';
import { stub } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { DivertedWrites } from './diverted-writes.ts';

const BEHIND = { applied: 4, isServing: true, storeId: 'eu.a', laterMs: 9_000 };

it.each<[string, Partial<typeof BEHIND>, number, boolean]>([
  ['waits a second at a time for its last diverted write', {}, 1_000, true],
  ['gives up after ten seconds', { laterMs: 9_001 }, 1_000, false],
  ['goes on if that write has arrived', { applied: 5 }, 0, false],
  ['does not wait for a store that is down', { isServing: false }, 0, false],
  ['does not wait for a disk that is lost', { storeId: 'eu.b' }, 0, false],
])('a node whose database is back %s', (_name, given, waitedMs, areMissing) =>
  onStore(async ({ clock, time }) => {
    const { applied, isServing, storeId, laterMs } = { ...BEHIND, ...given };
    const diverted = new DivertedWrites(
      stub({
        clock,
        status: {},
        store: { shared: {} },
        appliedSequences: { appliedOf: () => applied },
        peers: { isStoreServing: () => isServing, ofStore: () => ({ storeId }) },
      }),
    );
    for (const sequence of [5, 3]) diverted.record(stub({ served: { store: 'eu.a' }, sequence }));
    await diverted.wait(new Deadline(clock, 9_000));
    expect(time.nowMs).toBe(waitedMs);
    await time.sleep(laterMs);
    expect(diverted.areMissing).toBe(areMissing);
  }),
);
