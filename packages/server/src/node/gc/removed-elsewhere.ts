// The last step of a bootstrap, before this store counts in quorums. Copying rows from peers tells a store nothing
// about deleted keys whose tombstones the peers have already garbage-collected (*removed*). Without this step, the
// store could bring such keys back.
//
// 1. It adopts the two summaries that its peers keep of their removed keys, per namespace:
//    - Strong keys: the *floor*, an upper bound on the ballots and versions of the removed registers. For a key without
//      a row, a store acts as if it had promised the floor.
//    - Eventual keys: a version vector that covers all removed records. A new record starts from this vector, and so
//      supersedes any tombstone that another replica still has.
// 2. It removes its own copies of registers that its peers have removed. Such a copy may be left from before the
//    bootstrap, or come from a peer that was bootstrapping at the same time.
//
// See "Removing deleted keys" in docs/internals/registers.md.

import { sameBytes } from '@meridian/core/base/bytes';
import { MeridianError } from '@meridian/core/base/errors';
import {
  endOfNamespace,
  type NamespaceId,
  NO_SEQUENCE,
  type RecordKey,
  recordKey,
  type StoreName,
} from '@meridian/core/base/ids';
import { satisfiesQuorum } from '@meridian/core/cluster/placement/quorum';
import { decodeBallots, decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { floorNeededToRemove, highestFloor } from '@meridian/core/consensus/paxos/floor';
import { isAbsent } from '@meridian/core/consensus/paxos/register';
import type { Call, Result } from '@meridian/core/protocol/calls';
import { EMPTY_VECTOR, meet } from '@meridian/core/record/causality/version-vector';
import { decodeScope, encodeScope, mergeRemovedWrites } from '@meridian/core/replication/removed-writes';
import type { StoredRow } from '../../ports/store.ts';
import type { Peer } from '../cluster/peer.ts';
import type { AbsentRecords } from '../eventual/absent-records.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { isBootstrappingWithoutData } from '../store/health/readiness.ts';
import { entriesToRaiseFloor, readNamespaceFloor } from '../store/metadata/register-floors.ts';
import { type RemovalSummary, untracedRemovalEntry } from '../store/metadata/removed-summaries.ts';
import { scanNamespacePages } from '../store/rows/pages.ts';

type Dependencies = ClusterView &
  Pick<
    NodeContext,
    'bootstrap' | 'calls' | 'clusterClock' | 'incompleteStores' | 'localStore' | 'losses' | 'lostKeys' | 'storeChunks'
  >;

const PAGE = { rowsMax: 1_000, bytesMax: 4 * 1024 * 1024 };
const TIMEOUT_MS = 10_000;

/** Sends a bootstrapping peer both summaries of what this store has garbage-collected, for each requested namespace. */
export async function handleRemovedCall(
  context: Pick<Dependencies, 'localStore' | 'store'>,
  { namespaces }: Call<'removed'>,
): Promise<Result<'removed'>> {
  const { store, localStore } = context;
  await store.shared?.refresh();
  const summaries = namespaces.map((id) => {
    // `seen` is the vector of removed records. For each store id in it, `scope` lists the partitions whose removed
    // records had that id, so that new records in other partitions can omit the id.
    const { seen = EMPTY_VECTOR, scope } = localStore.removalSummaryOf(id) ?? {};
    return { floor: readNamespaceFloor(store, id), vector: seen, scope: scope && encodeScope(scope) };
  });
  return { storeId: store.id, summaries };
}

/**
 * Adopts the peers' summaries of removed keys, and removes the local registers that the peers have already removed.
 * @throws CallFailed, MeridianError; the caller must then retry
 */
export async function adoptPeerRemovals(
  context: Dependencies,
  mayFinishWithout: (stores: readonly StoreName[]) => boolean,
): Promise<void> {
  const { catalog, store } = context;
  const namespaces = catalog.retainedNamespaces();
  await adoptPeerRemovalSummaries(
    context,
    namespaces.map(({ id }) => id),
    mayFinishWithout,
  );
  for (const { id, mode } of namespaces)
    if (mode === 'strong' && readNamespaceFloor(store, id).round > 0) await removeStaleRegisters(context, id);
}

/**
 * A peer that is not clean may have supplied old copies of deleted keys. Removes the records that all their
 * bootstrapped replicas lack. Such a peer is still not clean by now, because it erases a key only once the key's replicas
 * are bootstrapped. In a layout change, a store that is gaining a key may also return a stale row that this store sent it.
 * @throws CallFailed, MeridianError; the caller must then retry
 */
export async function removeCopiedOldRecords(
  { bootstrap, catalog, peers }: Dependencies,
  absentRecords: AbsentRecords,
): Promise<void> {
  const others = peers.otherStores().flatMap(([name]) => peers.bestNodeOfStore(name) ?? []);
  const sources = others.filter((peer) => peer.isBootstrapped && peers.isLive(peer));
  if (sources.length === 0 || (others.every(({ isClean }) => isClean) && !catalog.layout.isChanging)) return;
  // Nearly all keys exist, and the first replica that has a key settles it.
  sources.sort((one, other) => (one.rttMs ?? 0) - (other.rttMs ?? 0));
  // A refill keeps the rows that the store had before.
  const mayBeCopied = ({ sequence }: StoredRow): boolean => sequence > (bootstrap.refillStartSequence ?? 0);
  const options = { requestId: 'fill', level: 'eventual', timeoutMs: TIMEOUT_MS } as const;
  for (const { id, mode } of catalog.retainedNamespaces())
    if (mode === 'eventual') await absentRecords.removeAllGoneAtSources(sources, id, mayBeCopied, options);
}

/**
 * Fetches the peers' floors and vectors of removed records for the namespaces `ids`, and saves them on disk.
 * Peers that are still bootstrapping are asked too, because several stores may bootstrap
 * simultaneously. `mayFinishWithout` returns whether it is safe to continue without the unreachable peers.
 */
export async function adoptPeerRemovalSummaries(
  context: Dependencies,
  ids: readonly NamespaceId[],
  mayFinishWithout: (stores: readonly StoreName[]) => boolean,
): Promise<void> {
  if (ids.length === 0) return;
  const { peers, store, calls, localStore } = context;
  const others = peers.otherStores().map(([name]) => name);
  const unreachable = others.filter((name) => !findNodeToQuery(context, name));
  if (!mayFinishWithout(unreachable))
    throw new MeridianError(
      'REPLICA_UNAVAILABLE',
      `This store must ask the other stores which keys were deleted, but cannot reach ${unreachable.join(', ')}. Check those stores and the network.`,
      { stores: unreachable },
    );
  // Ask only peers that have writes, because no other peer can have removed anything. So a new cluster sends no
  // messages here.
  const reachablePeers = others.flatMap((name) => findNodeToQuery(context, name) ?? []);
  const nodesToAsk = reachablePeers.filter(({ sequence }) => sequence > 0).map(({ node }) => node);
  if (nodesToAsk.length === 0) return;
  const call: Call<'removed'> = { kind: 'removed', namespaces: ids };
  // 'fill' is the request id of a bootstrap's calls.
  const responses = await Promise.all(nodesToAsk.map((node) => calls.call(node, 'fill', TIMEOUT_MS, call)));
  await store.update([], (view) => {
    const metadata = new Map<string, string>();
    const removedByNamespace = new Map<NamespaceId, RemovalSummary>();
    ids.forEach((id, at) => {
      const peerSummaries = responses.flatMap(({ summaries }) => summaries.slice(at, at + 1));
      const floors = peerSummaries.map(({ floor }) => floor);
      for (const [name, text] of entriesToRaiseFloor(view, id, highestFloor(floors))) metadata.set(name, text);
      // For backups, this store lists the keys whose removal raised its floor. The list lacks the peers' removals, so
      // it is no longer valid.
      localStore.removedRegisters.forget(id);
      // Cap the vector at this store's claims. Say that the peers report store A's writes up to 90, but this store has
      // merged them only up to 70. With 90, a new record here would supersede writes that this store never saw.
      const all = mergeRemovedWrites(
        peerSummaries.map(({ vector, scope }) => ({ seen: vector, scope: decodeScope(scope) })),
      );
      const seen = meet(all.seen, view.claims);
      // `upTo` is the highest sequence of a row that this store has removed, and it removes none here.
      if (seen.size > 0) removedByNamespace.set(id, { upTo: NO_SEQUENCE, seen, scope: all.scope });
    });
    for (const [name, text] of localStore.removedSummaries.entriesAfterRemoval(view, removedByNamespace))
      metadata.set(name, text);
    return { writes: [], metadataEntries: metadata, result: undefined };
  });
}

/**
 * The node to query for the contents of store `name`, or `undefined` if there is none.
 * While this store is bootstrapping, it may query a retired store that is running again but not yet readmitted.
 * Waiting for the readmission could deadlock, because that takes a majority, which may need this store.
 * But the retired store may still hold values that were deleted while it was away. So it is queried only if:
 * - some live peer is bootstrapped, and can therefore tell which values were deleted, or
 * - this store and all live peers have lost their former data.
 */
function findNodeToQuery(context: Dependencies, name: StoreName): Peer | undefined {
  const { peers, bootstrap } = context;
  if (peers.isStoreServing(name)) return peers.bestNodeOfStore(name);
  const returning = peers.findRejoiningNode(name);
  if (!returning || bootstrap.isBootstrapped()) return undefined;
  const live = [...peers.all()].filter((peer) => peers.isLive(peer));
  const areAllEmpty = isBootstrappingWithoutData(context) && live.every((peer) => peer.lacksFormerData);
  return areAllEmpty || live.some(({ isBootstrapped }) => isBootstrapped) ? returning : undefined;
}

/**
 * Removes the namespace's registers that hold only a promise, and those that the peers have removed: either provably,
 * or probably, in which case a possible data loss is recorded.
 */
async function removeStaleRegisters(context: Dependencies, id: NamespaceId): Promise<void> {
  const { store, lostKeys } = context;
  // Skip a namespace that has no replica on another store, because then no other store can have removed any of its
  // keys.
  if (lostKeys.isUnrecoverable(recordKey(id, ''), endOfNamespace(id))) return;
  for await (const page of scanNamespacePages(store, id, PAGE)) {
    // A *refill* is a bootstrap of a store that lost some rows but missed no delete. The values that the store had
    // before the refill are therefore current, and may be the only copy.
    const isCurrent = (row: StoredRow) => row.sequence <= (context.bootstrap.refillStartSequence ?? 0) && hasValue(row);
    const registers = page.filter((row) => isRegisterBytes(row.record) && !isCurrent(row));
    const absentFrom = await askWhichStoresLackKeys(
      context,
      registers.filter(hasValue).map(({ key }) => key),
    );
    // A row with only a promise must go, because the promise may be below the ballots that the peers used before they
    // removed the key. Without the row, the floor applies, which covers those ballots.
    const removable = registers.filter(
      (row) => !hasValue(row) || isRemovedByPeers(context, row.key, absentFrom.get(row.key)),
    );
    if (removable.length > 0) await removeRegisters(context, id, removable);
    const suspects = registers.filter(
      (row) => mayHaveMissedRemoval(context, row.key, absentFrom.get(row.key)) && !removable.includes(row),
    );
    const probablyRemoved = await filterBelowPeerFloors(context, id, suspects, absentFrom);
    if (probablyRemoved.length > 0) await removeAndRecordLoss(context, id, probablyRemoved, absentFrom);
  }
}

/**
 * The same check for the keys that this store gains in the phase `copying`, whose number is `epoch`. Until the store had
 * adopted the floors, it merged any register of such a key. It votes on these keys only in later phases.
 */
export async function removeStaleGainedRegisters(
  context: Dependencies,
  id: NamespaceId,
  isGained: (row: StoredRow) => boolean,
  epoch: number,
): Promise<void> {
  const { catalog, store } = context;
  if (readNamespaceFloor(store, id).round === 0) return;
  for await (const page of scanNamespacePages(store, id, PAGE)) {
    const rows = page.filter((row) => isGained(row) && hasValue(row));
    const absentFrom = await askWhichStoresLackKeys(
      context,
      rows.map(({ key }) => key),
    );
    const removable = rows.filter(({ key }) => isRemovedByPeers(context, key, absentFrom.get(key)));
    if (removable.length > 0) await removeRegisters(context, id, removable, () => catalog.layout.epoch !== epoch);
  }
}

/** True for a tombstone too. A register without an accepted value holds only a Paxos promise. */
function hasValue({ record }: StoredRow): boolean {
  return isRegisterBytes(record) && decodeBallots(record).accepted !== undefined;
}

/**
 * Whether a register may have been garbage-collected, although the replicas in `absentFrom` are too few to prove it.
 * Example: of the replicas A, B and C, only A confirms that it lacks the key. If B was once retired, the key may have
 * been removed without B, because removal does not wait for a retired store.
 */
function mayHaveMissedRemoval(
  { catalog }: Dependencies,
  key: RecordKey,
  absentFrom: ReadonlySet<StoreName> | undefined,
): boolean {
  if (!absentFrom?.size) return false;
  return catalog.replicas(key).some(({ store: name }) => !absentFrom.has(name) && catalog.layout.wasRetired(name));
}

/**
 * Returns the `rows` whose absence from the stores in `absentFrom` can be due to a removal. Example: a register has
 * ballot 9, and a store that lacks it has floor 5. That store has removed nothing above ballot 5, so it has merely
 * missed the register. Each store is asked for its floor, because this store's floor can be higher: it also covers this
 * store's own promises.
 */
async function filterBelowPeerFloors(
  { calls, peers }: Dependencies,
  id: NamespaceId,
  rows: readonly StoredRow[],
  absentFrom: ReadonlyMap<RecordKey, ReadonlySet<StoreName>>,
): Promise<readonly StoredRow[]> {
  let remainingRows = rows;
  for (const name of new Set(rows.flatMap(({ key }) => [...(absentFrom.get(key) ?? [])]))) {
    const { node } = peers.bestNodeOfStore(name) as Peer;
    const { summaries } = await calls.call(node, 'fill', TIMEOUT_MS, { kind: 'removed', namespaces: [id] });
    const floorRound = summaries[0]?.floor.round ?? 0;
    const isAboveFloor = ({ record }: StoredRow): boolean => (decodeBallots(record).accepted?.round ?? 0) > floorRound;
    remainingRows = remainingRows.filter((row) => !(absentFrom.get(row.key)?.has(name) && isAboveFloor(row)));
  }
  return remainingRows;
}

/**
 * Removes registers that were most likely deleted. That can no longer be proven, so a data loss is
 * recorded first, unless all of them are tombstones. The loss names the replicas that did not confirm a key's absence.
 */
async function removeAndRecordLoss(
  context: Dependencies,
  id: NamespaceId,
  rows: readonly StoredRow[],
  absentFrom: ReadonlyMap<RecordKey, ReadonlySet<StoreName>>,
): Promise<void> {
  const { catalog, losses } = context;
  const stores = rows
    .filter(({ record }) => !isAbsent(decodeRegister(record).accepted?.value ?? null))
    .flatMap(({ key }) => catalog.replicas(key).flatMap(({ store }) => (absentFrom.get(key)?.has(store) ? [] : store)));
  if (stores.length > 0) await losses.recordDetectedLoss([...new Set(stores)], [id]);
  await removeRegisters(context, id, rows);
}

async function removeRegisters(
  context: Dependencies,
  id: NamespaceId,
  removable: readonly StoredRow[],
  mayHaveVoted: () => boolean = context.bootstrap.isBootstrapped,
): Promise<void> {
  const { store, localStore, storeChunks, clusterClock } = context;
  const keys = removable.map(({ key }) => key);
  await store.update(keys, (view) => {
    // The phase may be over, or another node of a shared store may have finished the bootstrap. The store has accepted
    // values since, which its peers may still lack.
    if (mayHaveVoted()) return { writes: [], result: undefined };
    const unchanged = removable.filter(({ record }, at) => {
      const currentBytes = view.record(at);
      return currentBytes !== undefined && sameBytes(currentBytes, record);
    });
    // This disk may have made the promises in these rows, and must still honor them. So raise the floor to cover them.
    const floor = highestFloor(unchanged.map(({ record }) => floorNeededToRemove(decodeRegister(record))));
    const writes = unchanged.map(({ key }) => ({ key, record: null }));
    localStore.removedRegisters.forget(id);
    // These removals leave no tombstones (they are *untraced*), so an incremental backup would miss them. Request a
    // full backup.
    const fullBackupRequest = writes.length > 0 ? [untracedRemovalEntry(clusterClock.wallMs())] : [];
    return {
      writes,
      metadataEntries: new Map([...entriesToRaiseFloor(view, id, floor), ...fullBackupRequest]),
      result: undefined,
    };
  });
  storeChunks.onRemoved(keys);
}

/**
 * Asks the other replicas that are fully bootstrapped whether they hold `keys`. The result has the keys that none of
 * them holds, each with the stores that confirmed its absence.
 */
async function askWhichStoresLackKeys(
  context: Dependencies,
  keys: readonly RecordKey[],
): Promise<ReadonlyMap<RecordKey, ReadonlySet<StoreName>>> {
  const { calls, catalog, peers } = context;
  const absentFrom = new Map<RecordKey, Set<StoreName>>(keys.map((key) => [key, new Set()]));
  for (const [name] of peers.otherStores()) {
    const peer = peers.bestNodeOfStore(name);
    // A store that is only gaining a key has no say. It confirms no absence, and may have a stale register itself.
    const isReplica = (key: RecordKey): boolean => catalog.replicas(key).some(({ store }) => store === name);
    const sharedKeys = keys.filter((key) => absentFrom.has(key) && isReplica(key));
    if (!peer?.isBootstrapped || !peers.isStoreServing(name) || sharedKeys.length === 0) continue;
    const call: Call<'absent'> = { kind: 'absent', keys: sharedKeys };
    const { storeId: id, claims, areAbsent } = await calls.call(peer.node, 'fill', { timeoutMs: TIMEOUT_MS }, call);
    sharedKeys.forEach((key, at) => {
      if (areAbsent[at] !== true) absentFrom.delete(key);
      // A missing key proves nothing at a store that has merged no writes, or has lost some rows ("incomplete").
      else if (claims.size > 0 && !context.incompleteStores.has(id)) absentFrom.get(key)?.add(name);
    });
  }
  return absentFrom;
}

/**
 * Whether the other replicas have garbage-collected a Paxos register that this store still holds.
 * `absentFrom` lists the replicas that confirmed that they do not have it.
 * True if every possible quorum includes one of those replicas. Example: of the replicas A, B and C, both A and B lack
 * the key. Any majority that chose its value included A or B, so that store had the register and has removed it.
 * This holds even if that majority included a former disk of this store, which has since been lost.
 * @throws REPLICA_UNAVAILABLE if the result depends on an unreachable replica
 */
function isRemovedByPeers(
  context: Dependencies,
  key: RecordKey,
  absentFrom: ReadonlySet<StoreName> | undefined,
): boolean {
  const { catalog, incompleteStores, peers, self } = context;
  if (!absentFrom || absentFrom.size === 0) return false;
  const replicas = catalog.replicas(key);
  const others = replicas.filter(({ store }) => !absentFrom.has(store)).map(({ store }) => store);
  if (!satisfiesQuorum(catalog.quorum(replicas), new Set(others))) return true;
  // A bootstrapped replica confirms nothing in the first seconds after its start.
  const mayConfirmLater = (name: StoreName): boolean => {
    const peer = findNodeToQuery(context, name);
    return !peer || (peer.isBootstrapped && peers.isStoreServing(name) && !incompleteStores.has(peer.storeId));
  };
  const stores = others.filter((name) => name !== self.store && mayConfirmLater(name));
  // The other replicas have lost rows, or are bootstrapping too. Waiting for them could deadlock, because they may be
  // waiting for this store. So keep the register.
  if (stores.length === 0) return false;
  throw new MeridianError(
    'REPLICA_UNAVAILABLE',
    `This store cannot find out whether some of its keys were deleted, until it reaches ${stores.join(', ')}. Check those stores and the network.`,
    { stores },
  );
}
