import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { descends, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeVector, encodeRecord } from '@meridian/core/record/codec/record-codec';
import { CrdtTable } from '@meridian/core/record/entries/crdt-table';
import { describe, expect, it, vi } from 'vitest';
import type { Peer } from '../cluster/peer.ts';
import type { RequestOptions } from '../service/request.ts';
import { manualClock, SILENT_LOG, storedKey, stub } from '../store/context.testing.ts';
import { MissingRows } from './missing-rows.ts';

const KEY = storedKey('cart');
const OPTIONS = stub<RequestOptions>({ timeoutMs: 1_000 });
const vector = (entries: Record<string, number>) => new Map(Object.entries(entries) as [StoreId, Sequence][]);

/** A value that ap wrote at the time 10, and perhaps gave a TTL afterwards. */
function written(expiresAtMs: number | null, ttl?: { isDefaultTtl: boolean }): Uint8Array {
  const entry = (sequence: number) => ({
    dot: { store: 'ap.a' as StoreId, sequence: sequence as Sequence },
    timeMs: 10,
    session: vector({}),
  });
  return encodeRecord({
    vector: vector({ 'ap.a': 2 }),
    siblings: [{ ...entry(1), body: Uint8Array.of(1), contentType: '', expiresAtMs }],
    ledger: [],
    changes: ttl && CrdtTable.of([[{ ...entry(2), ...ttl, kind: 'ttl', path: '', endMs: 9_000, seenValueDots: [] }]]),
  });
}

/** us has always been current, and has a value that eu lacks although it has merged it. */
const LOST = {
  bytes: written(null),
  claims: { 'ap.a': 2, 'eu.a': 5, 'us.a': 5 } as Record<string, number>,
  incomplete: [] as string[],
  retired: [] as { store: string; retiredAtMs: number }[],
  witnesses: [] as string[],
  holders: ['us', 'eu', 'ap'],
  mayHaveMissedDeletes: false,
  countsTowardQuorum: true,
  isReplica: true,
  isArriving: false,
  promisedPastMs: 0,
  refillStartSequence: undefined as number | undefined,
  /** What has changed by the last check before a report. */
  later: {} as { id?: string; ownSequence?: number; isArriving?: boolean },
};
type Situation = Partial<typeof LOST>;

function missingRowsWith(situation: Situation) {
  const given = { ...LOST, id: 'us.a', ownSequence: 5, ...situation };
  const done: string[] = [];
  const [call, removeIfGoneAtSources] = [vi.fn(), vi.fn()];
  const peer = stub<Peer>({ storeName: 'eu', expiryPromiseMs: given.promisedPastMs });
  const missingRows = new MissingRows(
    stub({
      appliedSequences: {
        claimsIncludingOwn: () => vector({ 'eu.a': 5, 'us.a': given.ownSequence }),
        waitUntilCovered: async (isCovered: () => boolean) => isCovered(),
      },
      bootstrap: given,
      calls: { call },
      catalog: {
        isHeldHere: () => given.holders.includes('us'),
        isHeldBy: (name: string) => given.holders.includes(name),
        isReplicaHere: () => given.isReplica,
        mayLackAfterLayoutChange: () => given.isArriving,
        layout: {
          latest: given,
          isRetiredAndAway: (name: string) => given.retired.some(({ store }) => store === name),
        },
      },
      clusterClock: manualClock(100),
      incompleteStores: {
        has: (id: unknown) => given.incomplete.includes(id as string),
        includesThisStore: given.incomplete.includes('us.a'),
        add: async (ids: readonly string[]) => void done.push(`reports ${ids.join()}`),
      },
      localStore: { readAllBytes: async () => (done.includes('removes') ? [] : [given.bytes]) },
      log: SILENT_LOG,
      missedDeletes: {
        witnesses: () => given.witnesses,
        possiblyDeletedWrites: (name: string) => vector(given.witnesses.includes(name) ? given.claims : {}),
      },
      peers: {
        otherStores: () => [['eu'], ['ap']],
        isStoreLive: (name: string) => name === 'eu',
        bestNodeOfStore: () => peer,
      },
      self: { store: 'us' },
      status: given,
      store: {
        get id() {
          return given.id;
        },
        getRow: async () => ({ key: KEY, sequence: 5 }),
        metadataEntry: () => undefined,
        update: async () => undefined,
        shared: { refresh: async () => void Object.assign(given, given.later) },
      },
    }),
    stub({
      queryAbsentKeys: async () => ({ id: 'eu.a', keys: [KEY], claims: vector(given.claims) }),
      remove: async (keys: readonly RecordKey[], claims: VersionVector) => {
        if (keys.length === 0 || !descends(claims, decodeVector(given.bytes))) return new Set<RecordKey>();
        done.push('removes');
        return new Set(keys);
      },
      removeIfGoneAtSources,
    }),
  );
  return { missingRows, peer, done, call, removeIfGoneAtSources: removeIfGoneAtSources, bytes: given.bytes };
}

describe('a store with a value that a peer lacks', () => {
  const retired = [{ store: 'ap', retiredAtMs: 50 }];
  const bytes = written(null, { isDefaultTtl: false });
  const outcomeOf = async (situation: Situation) => {
    const { missingRows, peer, done } = missingRowsWith(situation);
    return { ...(await missingRows.onMissingAtPeer(peer, [KEY], OPTIONS)), done };
  };

  it.each<[string, Situation]>([
    ['it has always been current', {}],
    ['it may have missed deletes only of a store without the key', { witnesses: ['sa'] }],
    ['it may have missed deletes only of a retired store', { witnesses: ['ap'], retired }],
    ['a retired store wrote the value with the default TTL', { retired, bytes: written(null, { isDefaultTtl: true }) }],
    ['the TTL is not from the retired store', { bytes, retired: [{ store: 'sa', retiredAtMs: 50 }] }],
    ['the value is newer than the retirement', { bytes, retired: [{ store: 'ap', retiredAtMs: 9 }] }],
  ])('keeps it and reports the peer as incomplete if %s', async (_name, situation) => {
    expect(await outcomeOf(situation)).toEqual({ toSend: [], isConclusive: true, done: ['reports eu.a'] });
  });

  it.each<[string, Situation]>([
    ['it is bootstrapping and may have missed the delete', { mayHaveMissedDeletes: true }],
    ['its bootstrap ended without that peer', { witnesses: ['eu'] }],
    ['the row is left over from an earlier layout', { holders: ['eu', 'ap'] }],
    ['a retired store may have extended the TTL too late', { bytes, retired }],
  ])('removes it if %s', async (_name, situation) => {
    expect(await outcomeOf(situation)).toEqual({ toSend: [], isConclusive: true, done: ['removes'] });
  });

  it.each<[string, Situation]>([
    ['the peer is known to be incomplete', { incomplete: ['eu.a'], mayHaveMissedDeletes: true }],
    ['it does not count towards quorums', { countsTowardQuorum: false }],
    ['it is not a replica of the key', { isReplica: false }],
    ['the key is still moving to it', { isArriving: true }],
    ['it may have missed the delete of another replica', { witnesses: ['ap'] }],
    ['the value has expired', { bytes: written(50) }],
    ['the value has expired for the peer', { bytes: written(200), promisedPastMs: 300 }],
    ['it lacks writes of the peer', { claims: { ...LOST.claims, 'eu.a': 6 } }],
    ['it lacks writes of its former id', { claims: { ...LOST.claims, 'us.old': 1 } }],
    ['it takes a new id meanwhile', { later: { id: 'us.b' } }],
    ['its database is rolled back meanwhile', { later: { ownSequence: 4 } }],
    ['the key starts to move meanwhile', { later: { isArriving: true } }],
  ])('neither removes it nor reports a loss if %s', async (_name, situation) => {
    expect(await outcomeOf(situation)).toEqual({ toSend: [], isConclusive: true, done: [] });
  });

  it.each<[string, Situation, boolean]>([
    ['has not merged it yet', { claims: { 'ap.a': 1 } }, true],
    ['cannot confirm that its data is complete', { claims: {} }, false],
  ])('sends it if the peer %s', async (_name, situation, isConclusive) => {
    expect(await outcomeOf(situation)).toEqual({ toSend: [KEY], isConclusive, done: [] });
  });

  it.each([
    [4, [KEY]],
    [5, []],
  ])('in a refill that began at %i, lets live stores disprove only newer rows', async (currentUpTo, copied) => {
    const { missingRows, peer, removeIfGoneAtSources } = missingRowsWith({ refillStartSequence: currentUpTo });
    await missingRows.onMissingAtPeer(peer, [KEY], OPTIONS);
    expect(removeIfGoneAtSources.mock.calls).toEqual([[[peer], copied, OPTIONS]]);
  });

  it('looks for no copied rows outside a refill', async () => {
    const { missingRows, peer, removeIfGoneAtSources } = missingRowsWith({});
    await missingRows.onMissingAtPeer(peer, [KEY], OPTIONS);
    expect(removeIfGoneAtSources).not.toHaveBeenCalled();
  });
});

it.each<[string, Situation, number]>([
  ['asks the peer to check for a loss', {}, 1],
  ['does not ask about an expired value', { bytes: written(50) }, 0],
  ['does not ask if it is known to be incomplete', { incomplete: ['us.a'] }, 0],
])('a store that lacks a row which it has merged %s', async (_name, situation, calls) => {
  const { missingRows, peer, call, bytes } = missingRowsWith(situation);
  await missingRows.onMissingHere(peer, [[KEY, bytes]], OPTIONS);
  expect(call).toHaveBeenCalledTimes(calls);
});
