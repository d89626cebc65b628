import { namespaceIdOf, type RecordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import { decodeBallots, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { ABSENT, type AbsentCall, type AbsentResult, absentResult } from '@meridian/core/protocol/calls';
import { vectorFromWire, vectorToWire } from '@meridian/core/protocol/vector-entries';
import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeRecord, encodeRecord, isDeadAt } from '@meridian/core/record/codec/record-codec';
import { withoutCollectedByPeer } from '@meridian/core/replication/gc';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import type { RecordWrite, UpdateDecision, UpdateView } from '../../ports/store.ts';
import type { Peer } from '../cluster/peer.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import { summarizeRemovedRows, untracedRemovalEntry } from '../store/metadata/removed-summaries.ts';

type Dependencies = Pick<
  NodeContext,
  | 'appliedSequences'
  | 'calls'
  | 'catalog'
  | 'clusterClock'
  | 'incompleteStores'
  | 'localStore'
  | 'status'
  | 'store'
  | 'storeChunks'
>;

/**
 * The keys for which a store has no record, and the store's claims (replication watermarks) from
 * before the lookup. The claims are empty if the store cannot vouch for its data.
 */
export interface Absence {
  readonly id: StoreId;
  readonly claims: VersionVector;
  readonly keys: readonly RecordKey[];
}

/**
 * Removes local records that another store has already deleted and garbage-collected. A store that was down, or
 * was restored from a snapshot, still has these records, and would resurrect deleted values.
 *
 * For example, this store has write 7 of store A. A fully bootstrapped peer has merged A's writes up to 9, yet has no
 * record of the key. So the peer once had the value, and has either deleted it or lost the row. Callers assume a
 * delete only if this store may have missed the tombstone. `repair/missing-rows.ts` handles lost rows.
 */
export class AbsentRecords {
  readonly #context: Dependencies;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /**
   * Reports to a peer which of the given keys this store should hold but has no record of. Such a key was either removed or has
   * not arrived yet. So that the peer can distinguish the two cases, the response includes this store's claims from before the
   * lookup. They are left empty if this store is being bootstrapped or may have lost writes.
   */
  async onCall([, keys]: AbsentCall): Promise<AbsentResult> {
    const { store, catalog, localStore, appliedSequences } = this.#context;
    const { id } = store;
    // A store is *counted* (in quorums) if it is bootstrapped and known to have lost no writes.
    const wasCounted = this.#context.status.countsTowardQuorum;
    const claims = appliedSequences.claimsIncludingOwn();
    // A key that this store gains in a layout change may be missing although the claims cover its writes.
    const mustBeHere = keys.map((key) => catalog.isHeldHere(key) && !catalog.mayLackAfterLayoutChange(key));
    const localRows = await localStore.readAllBytes(keys);
    const areAbsent = keys.map((_key, at) => mustBeHere[at] === true && holdsNothing(localRows[at]));
    // Check that the database was not rolled back. If it has lost commits, it lacks records that were never deleted.
    await store.shared?.refresh();
    const canVouch = wasCounted && this.#context.status.countsTowardQuorum && store.id === id;
    return [id, canVouch ? vectorToWire(claims) : [], areAbsent];
  }

  /** Asks a peer which of these keys it lacks. @throws CallFailed, MeridianError */
  async queryAbsentKeys(
    { node }: Peer,
    keys: readonly RecordKey[],
    { requestId, timeoutMs }: RequestOptions,
  ): Promise<Absence> {
    const [id, entries, areAbsent] = await this.#context.calls.call(
      node,
      requestId,
      timeoutMs,
      [ABSENT, keys],
      absentResult,
    );
    return { id, claims: vectorFromWire(entries), keys: keys.filter((_key, at) => areAbsent[at] === true) };
  }

  /**
   * Call this after this store has copied data from `sources`. Removes a key if every source that is a replica of it
   * has garbage-collected it. A single replica is not enough, because it may have lost the row. A replica that still
   * has a tombstone has sent it with the copied data.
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

  /**
   * Removes local values that a peer has already deleted and garbage-collected. The caller must have found that
   * the peer has no record of `keys`, although it had merged all writes up to `claims`. Returns the keys that were
   * handled: their record is gone, or only awaits regular garbage collection.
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
      return remainder ? [] : [{ key, sequence: (view.nextSequence - 1) as Sequence, vector: record.vector }];
    });
    // Update the store's summary of what it has removed. Also record the time of this *untraced* removal, one without a
    // tombstone, which incremental backups cannot see.
    const metadata = new Map(
      localStore.removedSummaries.entriesAfterRemoval(view, summarizeRemovedRows(removed, catalog)),
    );
    if (writes.length > 0) metadata.set(...untracedRemovalEntry(nowMs));
    return { writes, metadataEntries: metadata, result: new Set([...leftToGc, ...removed.map(({ key }) => key)]) };
  }

  /**
   * Returns a local record without the values that a peer has deleted, and changes nothing on disk. The peer must be
   * fully bootstrapped and have no record of the key. Each value that the peer's `claims` cover then counts as deleted.
   * Without `claims`, nothing is dropped.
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
    // If partial updates (`changes`) remain of a deleted or expired record, leave the record unchanged. Without the TTL
    // that expired it, they could become visible again.
    return remainder?.changes && remainder !== record && isDeadAt(record, this.#context.clusterClock.wallMs())
      ? record
      : remainder;
  }
}

/**
 * Whether this store reports to a peer that it has nothing for a key: it has no row, or a register that has accepted no value.
 * That includes a register that only records that another replica has proposed a value. The proposal
 * may have come from the requesting peer itself, before that peer noticed that the key was deleted.
 */
function holdsNothing(bytes: Uint8Array | undefined): boolean {
  return bytes === undefined || (isRegisterBytes(bytes) && decodeBallots(bytes).accepted === undefined);
}
