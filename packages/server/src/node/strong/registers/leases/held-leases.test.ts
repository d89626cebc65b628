import { type NamespaceId, recordKey } from '@meridian/core/base/ids';
import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { expect, it } from 'vitest';
import { SeededRandom } from '../../../../../../../test/simulation/ports/seeded-random.ts';
import { SLOW, WELL } from '../../../cluster/grade.ts';
import { LEASE_HOLDER_MS, PING_MS } from '../../../runtime/limits.ts';
import { Sleeps } from '../../../runtime/sleeps.ts';
import { onStore, type StoreAlone } from '../../../store/store.testing.ts';
import { HeldLeases } from './held-leases.ts';

const SHOP = 'shop.1' as NamespaceId;
const REPLY_MS = 100;

/** The store us-1, which eu-1 grants each lease that it asks for. The namespace has no replica in ap. */
function readerOn({ clock, store, time }: StoreAlone) {
  const facts = {
    id: SHOP,
    view: 'first',
    number: 'a' as string | null,
    localReads: ['us'],
    store: 'answering' as const,
    grade: WELL,
  };
  const context = {
    clock,
    sleeps: new Sleeps(clock),
    store,
    self: { region: 'us' },
    status: statusWith(() => facts),
    catalog: { all: () => [{ id: facts.id, placement: { us: 1, eu: 1 }, localReads: facts.localReads }] },
    peers: {
      ownHealth: { disk: facts },
      sharesStore: () => false,
      all: () => ['eu', 'ap'].map((region) => ({ region, storeName: `${region}-1` })),
    },
    calls: { call: () => time.sleep(REPLY_MS).then(() => ({ answerId: 'response', numbers: [facts.number] })) },
  };
  const held = new HeldLeases(context as never, { fingerprint: () => facts.view } as never, new SeededRandom(1));
  const afterTick = async () => {
    context.sleeps.onTick();
    held.onTick();
    await time.sleep(PING_MS);
    return held.unexpiredIn(SHOP);
  };
  return { facts, held, afterTick };
}

it('counts a lease from when it has asked, and not from the reply', () =>
  onStore(async (alone) => {
    const { held, afterTick } = readerOn(alone);
    await afterTick();
    await alone.time.sleep(LEASE_HOLDER_MS - PING_MS - 1);
    expect(held.unexpiredIn(SHOP)).toMatchObject([{ grantor: 'eu-1' }]);
    await alone.time.sleep(1);
    expect(held.unexpiredIn(SHOP)).toEqual([]);
  }));

it('tells a renewed lease from one that was granted after a gap', () =>
  onStore(async (alone) => {
    const { facts, afterTick } = readerOn(alone);
    const [first] = await afterTick();
    expect((await afterTick())[0]).toBe(first);
    facts.number = 'b';
    expect((await afterTick())[0]).not.toBe(first);
  }));

it.each([
  ['the layout or a disk changes', { view: 'second', number: null }],
  ['its region is to read locally no longer', { localReads: ['eu'] }],
  ['its disk fails', { lastWrite: 'failed' }],
  ['its disk stalls', { store: 'stalled' }],
  ['its disk is slow', { grade: SLOW }],
])('gives up its leases when %s', (_when, changes) =>
  onStore(async (alone) => {
    const { facts, afterTick } = readerOn(alone);
    await afterTick();
    Object.assign(facts, changes);
    expect(await afterTick()).toEqual([]);
  }),
);

it.each([100, 6_000, -6_000])('loses its leases at once if the wall clock jumps by %i ms, and gets new ones', (ms) =>
  onStore(async (alone) => {
    const { held, afterTick } = readerOn(alone);
    await afterTick();
    held.onTick();
    alone.clock.offsetMs += ms;
    expect(held.unexpiredIn(SHOP)).toEqual([]);
    await alone.time.sleep(PING_MS);
    expect(held.unexpiredIn(SHOP), 'what was asked for before the jump').toEqual([]);
    expect(await afterTick()).toHaveLength(1);
  }),
);

it('keeps its leases while the wall clock drifts', () =>
  onStore(async (alone) => {
    const { afterTick } = readerOn(alone);
    const [first] = await afterTick();
    for (let ticks = 0; ticks < 10; ticks++) {
      alone.clock.offsetMs += 20;
      expect((await afterTick())[0]).toBe(first);
    }
  }));

it('has no lease once it has stopped', () =>
  onStore(async (alone) => {
    const { held, afterTick } = readerOn(alone);
    await afterTick();
    held.stop();
    expect(held.unexpiredIn(SHOP)).toEqual([]);
    expect(await afterTick()).toEqual([]);
  }));

it('asks for none after an hour without reads, until the next read', () =>
  onStore(async (alone) => {
    const { held, afterTick } = readerOn(alone);
    await afterTick();
    await alone.time.sleep(3_600_000);
    expect(await afterTick()).toEqual([]);
    held.onRead(recordKey(SHOP, 'key'));
    expect(await afterTick()).toHaveLength(1);
  }));

it('holds no lease that was denied', () =>
  onStore(async (alone) => {
    const { facts, afterTick } = readerOn(alone);
    facts.number = null;
    expect(await afterTick()).toEqual([]);
  }));

it('gives up the lease of a namespace that no longer reads locally, while another still does', () =>
  onStore(async (alone) => {
    const { facts, afterTick } = readerOn(alone);
    await afterTick();
    facts.id = 'other.1' as NamespaceId;
    expect(await afterTick()).toEqual([]);
  }));
