import { type NodeName, recordKey, type Sequence, type StoreId, type StoreName } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import { SETTLED } from '@meridian/core/replication/quorums/session';
import { describe, expect, it } from 'vitest';
import { xxh3Hashes } from '../../../adapters/system/xxh3-hashes.ts';
import { portableRecord as record } from '../../admin/portable-record.testing.ts';
import { Peers } from '../../cluster/peers.ts';
import {
  codeOf,
  layoutOf,
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
  valuesOf,
} from '../../cluster.testing.ts';
import { Catalog } from '../catalog/catalog.ts';
import { manualClock, stub } from '../context.testing.ts';
import { onStore, type StoreAlone } from '../store.testing.ts';
import { AppliedSequences } from './applied-sequences.ts';
import { DeferredClaims } from './deferred-claims.ts';

const eu = 'eu-1.bbbb' as StoreId;
const otherUs = 'us-2.dddd' as StoreId;
const unknown = 'xx-1.eeee' as StoreId;
const placement = new PlacementTable(layoutOf({ us: 2, eu: 1 }), xxh3Hashes.text);
const catalog = new Catalog(placement, xxh3Hashes, 'us-1' as StoreName, () => false);

const token = (...entries: (readonly [StoreId, number])[]): VersionVector =>
  new Map(entries.map(([store, sequence]) => [store, sequence as Sequence]));

/** A key of the default namespace that us-1 holds, and us-2 does not. */
const key = (() => {
  const keys = Array.from({ length: 100 }, (_none, at) => recordKey(namespaceIdFor('default', 1), `key-${at}`));
  const held = keys.find((one) => catalog.isHeldHere(one));
  if (held === undefined) throw new Error('us-1 holds no key');
  return held;
})();

function appliedSequencesOf({ store, clock }: StoreAlone): AppliedSequences {
  return new AppliedSequences(store, catalog, new Peers([], 'us-1' as NodeName, clock, () => false), clock, {
    deferredClaims: new DeferredClaims(store),
    hasCopied: () => false,
    hasAllOfLostStores: () => true,
    hasAllOfRetired: () => false,
    hasSettledWrites: () => true,
  });
}

async function follow({ store }: StoreAlone, origin: StoreId, cursor: number, applied: number): Promise<void> {
  const position = { cursor: cursor as Sequence, applied: applied as Sequence, isFilled: true };
  await store.update([], () => ({ writes: [], positions: new Map([[origin, position]]), result: undefined }));
}

const write = ({ store }: StoreAlone): Promise<undefined> =>
  store.update([key], () => ({ writes: [{ key, record: new Uint8Array(1) }], result: undefined }));

describe('what a store claims', () => {
  it('is all of its own writes and what it has merged of others', () =>
    onStore(async (alone) => {
      const appliedSequences = appliedSequencesOf(alone);
      await write(alone);
      await write(alone);
      await follow(alone, eu, 9, 4);
      expect([alone.store.id, eu, unknown].map(appliedSequences.appliedSequenceOf)).toEqual([2, 4, 0]);
    }));

  it('names neither itself nor stores whose index it has only begun to read', () =>
    onStore(async (alone) => {
      const appliedSequences = appliedSequencesOf(alone);
      await write(alone);
      await follow(alone, eu, 9, 4);
      await follow(alone, otherUs, 9, 0);
      expect(appliedSequences.claims()).toEqual(token([eu, 4]));
    }));
});

describe('a session', () => {
  it('is covered for a key by what its replicas have written, whatever other stores have', () =>
    onStore(async (alone) => {
      const appliedSequences = appliedSequencesOf(alone);
      await follow(alone, eu, 4, 4);
      expect(appliedSequences.isCovered(key, token())).toBe(true);
      expect(appliedSequences.isCovered(key, token([eu, 4], [otherUs, 7], [unknown, 1]))).toBe(true);
      expect(appliedSequences.isCovered(key, token([eu, 5]))).toBe(false);
      expect(appliedSequences.isCovered(key, token([alone.store.id, 1]))).toBe(false);
      await write(alone);
      expect(appliedSequences.isCovered(key, token([alone.store.id, 1]))).toBe(true);
    }));

  it('is covered for a listing only by all stores that matter', () =>
    onStore(async (alone) => {
      const appliedSequences = appliedSequencesOf(alone);
      await follow(alone, eu, 4, 4);
      const isCovered = (...entries: (readonly [StoreId, number])[]): boolean =>
        appliedSequences.isListingCovered(token(...entries), () => true);
      expect(isCovered([eu, 4])).toBe(true);
      expect(isCovered([eu, 4], [otherUs, 1])).toBe(false);
    }));

  it('is waited for until a claim moves far enough', () =>
    onStore(async (alone) => {
      const appliedSequences = appliedSequencesOf(alone);
      const seen: string[] = [];
      const waitFor = async (sequence: number): Promise<void> => {
        const isCovered = await appliedSequences.waitUntilCovered(
          () => appliedSequences.isCovered(key, token([eu, sequence])),
          1_000,
        );
        seen.push(`${sequence} ${isCovered} at ${Math.round(alone.time.nowMs - startedAtMs)}`);
      };
      const startedAtMs = alone.time.nowMs;
      const waiting = [waitFor(0), waitFor(3), waitFor(5), waitFor(6)];
      await alone.time.sleep(200);
      await follow(alone, eu, 5, 3);
      await alone.time.sleep(startedAtMs + 300 - alone.time.nowMs);
      expect(seen).toEqual(['0 true at 0']);
      appliedSequences.onProgress();
      await alone.time.sleep(100);
      await follow(alone, eu, 5, 5);
      await alone.time.sleep(startedAtMs + 500 - alone.time.nowMs);
      appliedSequences.onProgress();
      await Promise.all(waiting);
      expect(seen).toEqual(['0 true at 0', '3 true at 300', '5 true at 500', '6 false at 1000']);
    }));

  it('is not waited for without time left, or when the node stops', () =>
    onStore(async (alone) => {
      const appliedSequences = appliedSequencesOf(alone);
      const startedAtMs = alone.time.nowMs;
      let timersSet = 0;
      const timer = alone.clock.timer.bind(alone.clock);
      alone.clock.timer = (...given) => {
        timersSet += 1;
        return timer(...given);
      };
      expect([await appliedSequences.waitUntilCovered(() => false, 0), timersSet]).toEqual([false, 0]);
      const waiting = [
        appliedSequences.waitUntilCovered(() => false, 60_000),
        appliedSequences.waitUntilCovered(() => false, 60_000),
      ];
      appliedSequences.stop();
      expect(await Promise.all(waiting)).toEqual([false, false]);
      expect(alone.time.nowMs).toBe(startedAtMs);
    }));
});

describe('a session with writes of an unknown store id', () => {
  const read = (cluster: TestCluster, node: string, session: string, timeoutMs: number): Promise<string> =>
    codeOf(cluster.get(node, 'key', { level: 'session', session, timeoutMs }));

  it('waits, because a store that is cut off may have taken that id', { tags: 'ci' }, () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('eu-1', 'key', 'old');
      await cluster.settle();
      cluster.crash('eu-1');
      for (const other of ['us-1', 'ap-1']) cluster.split(other, 'eu-1');
      const before = cluster.disk('eu-1');
      await cluster.start('eu-1');
      const { head } = await cluster.put('eu-1', 'key', 'new');
      expect(cluster.disk('eu-1')).toBe(before);
      for (const _time of [1, 2]) {
        expect(await read(cluster, 'us-1', head.session, 500)).toBe('SESSION_NOT_COVERED');
        await cluster.time.sleep(20_000);
      }
      cluster.heal();
      await cluster.time.sleep(20_000);
      expect(await cluster.get('us-1', 'key', { level: 'session', session: head.session })).toEqual(['new']);
    }),
  );

  it('is served as soon as all other nodes have reported that the id is not theirs', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.settle();
      const former = record('key', 'eu-1.ofaclustergone' as StoreId, 7);
      await cluster.node('us-1').service.recordImport.importRecords([former], optionsOf());
      const { session } = (await cluster.node('us-1').service.keyValues.get('default', 'key', optionsOf())).head;
      cluster.split('us-1', 'ap-1');
      cluster.split('us-1', 'eu-1');
      expect(await read(cluster, 'us-1', session, 5_000)).toBe('SESSION_NOT_COVERED');
      cluster.heal();
      expect(await read(cluster, 'us-1', session, 5_000)).toBe('no error');
      expect(await read(cluster, 'us-1', session, 1)).toBe('no error');
    }));
});

describe('a session with writes that were lost with a disk', () => {
  it('is served again when the stores have compared what is left of them', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', 'old');
      await cluster.settle();
      cluster.passes = (from, _to, message) => !(from === 'us-1' && message.kind === 'replicationBatch');
      const first = await cluster.put('us-1', 'key', 'lost', { level: 'session' });
      const second = await cluster.put('us-1', 'other', 'kept', { level: 'quorum', session: first.head.session });
      cluster.wipe('us-1');
      cluster.passes = () => true;
      await cluster.start('us-1');
      await cluster.settle();
      await cluster.settle();
      for (const node of ['us-1', 'eu-1', 'ap-1']) {
        const read = await cluster
          .node(node)
          .service.keyValues.get('default', 'other', optionsOf({ level: 'session' }));
        expect(valuesOf(read)).toEqual(['kept']);
        for (const session of [second.head.session, read.head.session]) {
          expect(await cluster.get(node, 'other', { level: 'session', session })).toEqual(['kept']);
          expect(await cluster.get(node, 'key', { level: 'session', session })).toEqual(['old']);
        }
      }
    }));
});

describe('a session that names writes which this store lacks', () => {
  const USUAL = { isIntact: true, hasAllOfRetired: false, retired: [] as string[], silent: [] as string[] };

  it.each<[string, string, Partial<typeof USUAL>, boolean]>([
    ['is served if all stores have reported them lost', 'eu-1.old', {}, true],
    ['waits for the report of every store', 'eu-1.old', { silent: ['ap-1'] }, false],
    ['needs no report of a retired store', 'eu-1.old', { silent: ['ap-1'], retired: ['ap-1'] }, true],
    ['waits for the report of their retired writer', 'eu-1.old', { silent: ['eu-1'], retired: ['eu-1'] }, false],
    ['is served once what a retired store left is exchanged', 'eu-1.a', { hasAllOfRetired: true }, true],
    ["waits if they have the store's current id", 'us-1.a', {}, false],
    ['is served by an intact store if they are settled', SETTLED, {}, true],
    ['waits for settled writes while the store is not intact', SETTLED, { isIntact: false }, false],
  ])('%s', (_name, id, situation, isServed) => {
    const { isIntact, hasAllOfRetired, retired, silent } = { ...USUAL, ...situation };
    const peers = ['eu-1', 'ap-1'].map((storeName) => ({
      storeName,
      storeId: `${storeName}.a`,
      claims: token(),
      reportedAtMs: silent.includes(storeName) ? 0 : 1,
    }));
    const appliedSequences = new AppliedSequences(
      stub({ id: 'us-1.a', sequence: 0 }),
      stub({
        holders: () => [{ store: 'us-1' }, { store: 'eu-1' }],
        layout: { isRetiredAndAway: (name: string) => retired.includes(name) },
      }),
      stub({ all: () => peers, nodesOf: (name: string) => peers.filter(({ storeName }) => storeName === name) }),
      manualClock(),
      {
        deferredClaims: new DeferredClaims({ positions: new Map() }),
        hasAllOfLostStores: () => true,
        hasAllOfRetired: () => hasAllOfRetired,
        hasCopied: () => false,
        hasSettledWrites: () => isIntact,
      },
    );
    const session = token([id as StoreId, 1]);
    expect(appliedSequences.isCovered(key, session)).toBe(isServed);
    // A cached copy may predate the writes that survived.
    expect(appliedSequences.isCachedCopyFreshEnough(token(), key, session)).toBe(isServed && id === SETTLED);
  });
});
