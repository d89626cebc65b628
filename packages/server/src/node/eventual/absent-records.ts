import { MeridianError } from '@meridian/core/base/errors';
import { type NamespaceId, namespaceIdOf, type RecordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import { decodeBallots, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { Call, Result } from '@meridian/core/protocol/calls';
import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeRecord, encodeRecord, isDeadAt } from '@meridian/core/record/codec/record-codec';
import { withoutCollectedByPeer } from '@meridian/core/replication/gc';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import type { RecordWrite, StoredRow, UpdateDecision, UpdateView } from '../../ports/store.ts';
import type { Peer } from '../cluster/peer.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import { summarizeRemovedRows, untracedRemovalEntry } from '../store/metadata/removed-summaries.ts';
import { scanNamespacePages } from '../store/rows/pages.ts';

type Dependencies = Pick<
  NodeContext,
  | 'appliedSequences'
  | 'bootstrap'
  | 'calls'
  | 'catalog'
  | 'clock'
  | 'clusterClock'
  | 'hashes'
  | 'incompleteStores'
  | 'localStore'
  | 'lostKeys'
  | 'status'
  | 'store'
  | 'storeChunks'
>;

const PAGE = { rowsMax: 1_000, bytesMax: 4 * 1024 * 1024 };

/**
 * A peer's report of the keys that it lacks. `claims` are its claims from before it looked the keys up, and are empty
 * if it cannot vouch for its data.
 */
export interface Absence {
  readonly id: StoreId;
  readonly claims: VersionVector;
  readonly keys: readonly RecordKey[];
}

/**
 * Removes local values whose deletion this store has missed, for example while it was retired, or because its disk was
 * rolled back. The other replicas have garbage-collected the tombstones, so the values would be resurrected.
 *
 * The evidence is a key's absence at a peer. Say that this store has write 7 of store A. A peer claims A's writes up to
 * 9, yet has no record of the key. The peer therefore once had the value, and has either deleted it or lost the row.
 * The caller must decide which: a store that cannot have missed a tombstone keeps its value (`repair/missing-rows.ts`).
 */
export class AbsentRecords {
  readonly #context: Dependencies;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /**
   * Tells a peer which of the given keys this store should hold, but lacks. The claims in the response let the peer
   * distinguish a removed key from one that has not arrived yet. They are read before the lookup, or they could cover a
   * write that arrived just after it.
   */
  async onCall({ keys }: Call<'absent'>): Promise<Result<'absent'>> {
    const { store, catalog, localStore, appliedSequences } = this.#context;
    const { id } = store;
    // This store can vouch for its data if it is bootstrapped and has lost no writes, both before and after the lookup.
    const wasCounted = this.#context.status.countsTowardQuorum;
    const claims = appliedSequences.claimsIncludingOwn();
    // A key that this store gains in a layout change may be missing although the claims cover its writes.
    const mustBeHere = keys.map((key) => catalog.isHeldHere(key) && !catalog.mayLackAfterLayoutChange(key));
    const localRows = await localStore.readAllBytes(keys);
    const areAbsent = keys.map((_key, at) => mustBeHere[at] === true && holdsNothing(localRows[at]));
    // Check that the database was not rolled back. If it has lost commits, it lacks records that were never deleted.
    await store.shared?.refresh();
    const canVouch = wasCounted && this.#context.status.countsTowardQuorum && store.id === id;
    return { storeId: id, claims: canVouch ? claims : EMPTY_VECTOR, areAbsent };
  }

  /** Asks a peer which of these keys it lacks. @throws CallFailed, MeridianError */
  async queryAbsentKeys(
    { node }: Peer,
    keys: readonly RecordKey[],
    { requestId, timeoutMs }: RequestOptions,
  ): Promise<Absence> {
    const { calls } = this.#context;
    const { storeId, claims, areAbsent } = await calls.call(node, requestId, timeoutMs, { kind: 'absent', keys });
    return { id: storeId, claims, keys: keys.filter((_key, at) => areAbsent[at] === true) };
  }

  /**
   * Call this after this store has copied data from `sources`. Removes the keys that are absent at every source that is
   * a replica and vouches for its data. One such source is not enough if another has the key, because the first may
   * have lost the row. A source that still has a tombstone has sent it with the copied data.
   * @throws CallFailed, MeridianError
   */
  async removeIfGoneAtSources(
    sources: readonly Peer[],
    keys: readonly RecordKey[],
    options: RequestOptions,
  ): Promise<void> {
    const { catalog, incompleteStores } = this.#context;
    const removableKeys = new Set(keys);
    const absences: Absence[] = [];
    for (const peer of sources) {
      const askedKeys = [...removableKeys].filter((key) =>
        catalog.replicas(key).some(({ store }) => store === peer.storeName),
      );
      if (askedKeys.length === 0) continue;
      const absence = await this.queryAbsentKeys(peer, askedKeys, options);
      if (absence.claims.size === 0 && peer.isBootstrapped && absence.keys.length > 0)
        throw new MeridianError(
          'REPLICA_UNAVAILABLE',
          `The store ${peer.storeName} cannot confirm yet which keys were deleted.`,
        );
      if (absence.claims.size === 0) continue;
      const absent = new Set(absence.keys);
      for (const key of askedKeys) if (!absent.has(key)) removableKeys.delete(key);
      // A store that is known to have lost rows (an *incomplete* store) proves nothing by lacking a key.
      if (!incompleteStores.has(absence.id)) absences.push(absence);
    }
    for (const { keys: absent, claims } of absences)
      await this.remove(
        absent.filter((key) => removableKeys.has(key)),
        claims,
      );
  }

  /** Runs `removeIfGoneAtSources` for this store's rows in a namespace that pass `isChecked`. */
  async removeAllGoneAtSources(
    sources: readonly Peer[],
    id: NamespaceId,
    isChecked: (row: StoredRow) => boolean,
    options: RequestOptions,
  ): Promise<void> {
    for await (const rows of scanNamespacePages(this.#context.store, id, PAGE, this.#context.clock))
      await this.removeIfGoneAtSources(
        sources,
        rows.filter(isChecked).map(({ key }) => key),
        options,
      );
  }

  /**
   * Removes the local values of `keys` that `claims` cover. The keys must be absent at the peer that made the claims.
   * Returns the keys whose record is now gone, or only awaits regular garbage collection.
   */
  async remove(keys: readonly RecordKey[], claims: VersionVector): Promise<ReadonlySet<RecordKey>> {
    if (keys.length === 0 || claims.size === 0) return new Set();
    const { localStore, storeChunks } = this.#context;
    const removed = await localStore.update(keys, (view) => this.#planRemoval(view, keys, claims));
    // The digests and key counts of the affected key ranges (*chunks*) must be recomputed.
    storeChunks.onRemoved(removed);
    return removed;
  }

  #planRemoval(
    view: UpdateView,
    keys: readonly RecordKey[],
    claims: VersionVector,
  ): UpdateDecision<ReadonlySet<RecordKey>> {
    const writes: RecordWrite[] = [];
    const { catalog, localStore, clusterClock } = this.#context;
    const nowMs = clusterClock.wallMs();
    const leftToGc: RecordKey[] = [];
    const removed = keys.flatMap((key, at) => {
      const bytes = view.record(at);
      if (bytes === undefined || isRegisterBytes(bytes)) return [];
      const record = decodeRecord(bytes);
      // Drops the writes that `claims` cover. Returns `undefined` if nothing is left, and `record` itself if unchanged.
      const remainder = withoutCollectedByPeer(record, claims);
      if (remainder === record) return [];
      // Backups and watchers may still need to read a deleted or expired record, so it is left to regular garbage collection.
      if ((collectableFromMs(bytes) ?? Number.POSITIVE_INFINITY) <= nowMs) {
        leftToGc.push(key);
        return [];
      }
      writes.push({ key, record: remainder ? encodeRecord(remainder) : null });
      // The removal is dated at the store's latest sequence, so that every watcher behind it learns of a missed delete.
      return remainder ? [] : [{ key, sequence: (view.nextSequence - 1) as Sequence, vector: record.vector }];
    });
    // Update the store's summary of removed rows. A removal without a tombstone is *untraced*: an incremental backup
    // cannot see it. So its time is recorded too, which makes the next backup a full one.
    const metadata = new Map(
      localStore.removedSummaries.entriesAfterRemoval(view, summarizeRemovedRows(removed, catalog)),
    );
    if (writes.length > 0) metadata.set(...untracedRemovalEntry(nowMs));
    return { writes, metadataEntries: metadata, result: new Set([...leftToGc, ...removed.map(({ key }) => key)]) };
  }

  /**
   * For reads: returns the record without the values that `claims` cover, and changes nothing on disk. The key must be
   * absent at the bootstrapped peer that made the claims.
   */
  withoutDeleted(
    key: RecordKey,
    record: Parameters<typeof withoutCollectedByPeer>[0] | undefined,
    claims: VersionVector = EMPTY_VECTOR,
  ): ReturnType<typeof withoutCollectedByPeer> {
    const namespace = this.#context.catalog.byId(namespaceIdOf(key));
    const isEventual = namespace !== undefined && namespace !== 'dropped' && namespace.mode === 'eventual';
    if (!record || !isEventual || claims.size === 0) return record;
    const remainder = withoutCollectedByPeer(record, claims);
    // Dropping a part of a deleted or expired record could revive it. Say that `claims` cover the write that set its
    // TTL, but not a later increment (one of its `changes`). Without the TTL, the increment would be visible again.
    return remainder?.changes && remainder !== record && isDeadAt(record, this.#context.clusterClock.wallMs())
      ? record
      : remainder;
  }
}

/**
 * Whether a key counts as absent: it has no row, or its register has accepted no value. Such a register may still show
 * that another replica has proposed a value, but that does not prove that the key exists. The proposer may be the
 * asking peer itself, which had not yet noticed the delete.
 */
function holdsNothing(bytes: Uint8Array | undefined): boolean {
  return bytes === undefined || (isRegisterBytes(bytes) && decodeBallots(bytes).accepted === undefined);
}
