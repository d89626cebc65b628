import { expect, it } from 'vitest';
import { Deadline } from '../runtime/deadline.ts';
import { stub } from '../store/context.testing.ts';
import { onStore, type StoreAlone } from '../store/store.testing.ts';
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
        appliedSequences: { appliedSequenceOf: () => applied },
        peers: { isStoreServing: () => isServing, bestNodeOfStore: () => ({ storeId }) },
      }),
    );
    for (const sequence of [5, 3]) diverted.record(stub({ served: { store: 'eu.a' }, sequence }));
    await diverted.wait(new Deadline(clock, 9_000));
    expect(time.nowMs).toBe(waitedMs);
    await time.sleep(laterMs);
    expect(diverted.areMissingLocally).toBe(areMissing);
  }),
);

/** A node that has diverted the write 5, of which its database has nothing yet. */
function afterDiverting({ clock }: StoreAlone, isStoreStalled: boolean) {
  const facts = { isStoreStalled, applied: 0, isServing: true };
  const diverted = new DivertedWrites(
    stub({
      clock,
      status: facts,
      store: { shared: {} },
      appliedSequences: { appliedSequenceOf: () => facts.applied },
      peers: { isStoreServing: () => facts.isServing, bestNodeOfStore: () => ({ storeId: 'eu.a' }) },
    }),
  );
  const divert = (sequence: number) => diverted.record(stub({ served: { store: 'eu.a' }, sequence }));
  divert(5);
  return { facts, diverted, divert };
}

it.each([true, false])('remembers whether a stall began the diversion (%s), until the writes arrive', (isStalled) =>
  onStore(async (alone) => {
    const { facts, diverted, divert } = afterDiverting(alone, isStalled);
    facts.isStoreStalled = false;
    divert(6);
    expect(diverted.areMissingAfterStall).toBe(isStalled);
    facts.applied = 6;
    expect(diverted.areMissingAfterStall).toBe(false);
  }),
);

it('does not give up on diverted writes while the database is stalled', () =>
  onStore(async (alone) => {
    const { diverted } = afterDiverting(alone, true);
    await diverted.wait(new Deadline(alone.clock, 9_000));
    await alone.time.sleep(20_000);
    expect(diverted.areMissingLocally).toBe(true);
  }));

it.each([
  ['ends when the earlier writes have arrived', { applied: 5 }, undefined],
  ['ends when their store is down', { isServing: false }, undefined],
  ['fails at the deadline', {}, 'STORE_UNAVAILABLE'],
])('the wait for diverted writes %s', (_name, change, expected) =>
  onStore(async (alone) => {
    const { facts, diverted, divert } = afterDiverting(alone, true);
    const waiting = diverted.untilArrived(new Deadline(alone.clock, 100)).catch(({ code }) => code);
    divert(6);
    Object.assign(facts, change);
    expect(await waiting).toBe(expected);
  }),
);
