import { namespaceIdOf, type RecordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import { decodeBallots, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { ABSENT, type AbsentCall, type AbsentResult, absentResult } from '@meridian/core/protocol/calls';
import { vectorEntries, vectorOf } from '@meridian/core/protocol/vector-entries';
import { EMPTY_VECTOR, type VersionVector } from '@meridian/core/record/causality/version-vector';
import { decodeRecord, encodeRecord, isDeadAt } from '@meridian/core/record/codec/record-codec';
import { withoutRemoved } from '@meridian/core/replication/gc';
import { deadFromMs } from '@meridian/core/replication/stored-record';
import type { RecordWrite, UpdateDecision, UpdateView } from '../../ports/store.ts';
import type { Peer } from '../cluster/peer.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';
import { removedOf, untracedRemoval } from '../store/metadata/removed-summaries.ts';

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
 * The rule: if a fully bootstrapped replica has merged a write and yet has no record of its key, the
 * key was deleted there. This applies only if the local store may have missed the tombstone. Otherwise
 * the replica has lost the row (`repair/missing-rows.ts`).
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
    const wasCounted = this.#context.status.isCounted;
    const claims = appliedSequences.allClaims();
    const mustBeHere = keys.map((key) => catalog.isHeldHere(key) && !catalog.isArriving(key));
    const found = await localStore.readAllBytes(keys);
    const areAbsent = keys.map((_key, at) => mustBeHere[at] === true && holdsNothing(found[at]));
    // Check that the database was not rolled back. If it has lost commits, it lacks records that were never deleted.
    await store.shared?.refresh();
    const isSure = wasCounted && this.#context.status.isCounted && store.id === id;
    return [id, isSure ? vectorEntries(claims) : [], areAbsent];
  }

  /** Asks a peer which of these keys it lacks. @throws CallFailed, MeridianError */
  async ask({ node }: Peer, keys: readonly RecordKey[], { requestId, timeoutMs }: RequestOptions): Promise<Absence> {
    const [id, entries, areAbsent] = await this.#context.calls.call(
      node,
      requestId,
      timeoutMs,
      [ABSENT, keys],
      absentResult,
    );
    return { id, claims: vectorOf(entries), keys: keys.filter((_key, at) => areAbsent[at] === true) };
  }

  /**
   * After this store has copied data from `sources`, removes those of `keys` that all their replicas among the sources
   * have garbage-collected. A single replica is not enough, because it may have lost the row. A replica that still has
   * a tombstone has sent it with the copied data.
   * @throws CallFailed, MeridianError
   */
  async removeCopied(sources: readonly Peer[], keys: readonly RecordKey[], options: RequestOptions): Promise<void> {
    const { catalog, incompleteStores } = this.#context;
    const left = new Set(keys);
    const absences: Absence[] = [];
    for (const peer of sources) {
      const asked = [...left].filter((key) => catalog.replicas(key).some(({ store }) => store === peer.storeName));
      if (asked.length === 0) continue;
      const absence = await this.ask(peer, asked, options);
      if (absence.claims.size === 0) continue;
      const absent = new Set(absence.keys);
      for (const key of asked) if (!absent.has(key)) left.delete(key);
      if (!incompleteStores.has(absence.id)) absences.push(absence);
    }
    for (const { keys: absent, claims } of absences)
      await this.remove(
        absent.filter((key) => left.has(key)),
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
    const removed = await localStore.update(keys, (view) => this.#decide(view, keys, claims));
    storeChunks.onRemoved(removed);
    return removed;
  }

  #decide(view: UpdateView, keys: readonly RecordKey[], claims: VersionVector): UpdateDecision<ReadonlySet<RecordKey>> {
    const writes: RecordWrite[] = [];
    const { catalog, localStore, clusterClock } = this.#context;
    const nowMs = clusterClock.wallMs();
    const leftToGc: RecordKey[] = [];
    const removed = keys.flatMap((key, at) => {
      const bytes = view.record(at);
      if (bytes === undefined || isRegisterBytes(bytes)) return [];
      const record = decodeRecord(bytes);
      const left = withoutRemoved(record, claims);
      if (left === record) return [];
      // Backups and watchers may still need to read a deleted or expired record, so it is left to regular garbage collection.
      if ((deadFromMs(bytes) ?? Number.POSITIVE_INFINITY) <= nowMs) {
        leftToGc.push(key);
        return [];
      }
      writes.push({ key, record: left ? encodeRecord(left) : null });
      return left ? [] : [{ key, sequence: (view.nextSequence - 1) as Sequence, vector: record.vector }];
    });
    const metadata = new Map(localStore.removedSummaries.after(view, removedOf(removed, catalog)));
    if (writes.length > 0) metadata.set(...untracedRemoval(nowMs));
    return { writes, notes: metadata, result: new Set([...leftToGc, ...removed.map(({ key }) => key)]) };
  }

  /**
   * Drops from a local record the values that another replica has deleted, and returns the rest. That replica must be
   * fully bootstrapped and have no record of the key. `claims` identifies the writes that it had merged: it once had
   * their values, so it must have deleted them. Without `claims`, nothing is dropped.
   */
  withoutDeleted(
    key: RecordKey,
    record: Parameters<typeof withoutRemoved>[0] | undefined,
    claims: VersionVector = EMPTY_VECTOR,
  ): ReturnType<typeof withoutRemoved> {
    const namespace = this.#context.catalog.byId(namespaceIdOf(key));
    const isEventual = namespace !== undefined && namespace !== 'dropped' && namespace.mode === 'eventual';
    if (!record || !isEventual || claims.size === 0) return record;
    const left = withoutRemoved(record, claims);
    // Leave a deleted or expired record unchanged: without the TTL that expired it, the rest could become visible
    // again.
    return left?.changes && left !== record && isDeadAt(record, this.#context.clusterClock.wallMs()) ? record : left;
  }
}

/**
 * Whether this store reports to a peer that it has nothing for a key: it has no row, or a register that has accepted no value.
 * A register also counts as empty if it only records that another replica has proposed a value (`missed`). The proposal
 * may have come from the requesting peer itself, before that peer noticed that the key was deleted.
 */
function holdsNothing(bytes: Uint8Array | undefined): boolean {
  return bytes === undefined || (isRegisterBytes(bytes) && decodeBallots(bytes).accepted === undefined);
}
