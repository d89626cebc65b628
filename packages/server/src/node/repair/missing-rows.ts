import { type NodeName, namespaceIdOf, type RecordKey, storeNameOf } from '@meridian/core/base/ids';
import { isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { descends, meet } from '@meridian/core/record/causality/version-vector';
import { decodeRecord, decodeVector } from '@meridian/core/record/codec/record-codec';
import { collectableFromMs, isReadable } from '@meridian/core/replication/stored-record';
import type { Peer } from '../cluster/peer.ts';
import type { Absence, AbsentRecords } from '../eventual/absent-records.ts';
import type { RequestOptions } from '../service/request.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import { readExpiryPromise } from '../store/metadata/expiry-promise-entry.ts';
import { rethrowAsMeridianError } from '../store/store-errors.ts';
import { LackedKeys } from './lacked-keys.ts';

type Dependencies = ClusterView &
  Pick<NodeContext, 'appliedSequences' | 'bootstrap' | 'incompleteStores' | 'missedDeletes' | 'status'> &
  Pick<NodeContext, 'calls' | 'clusterClock' | 'localStore' | 'log'>;

interface MissingKeysResult {
  /** The keys with writes that the peer has not merged. */
  readonly toSend: readonly RecordKey[];
  /** False if the peer could not confirm that its data is complete. */
  readonly isConclusive: boolean;
}

/**
 * Handles a record that anti-entropy finds in store A but not in store B. B sends an `Absence`: its store `id`, the
 * `keys` that it lacks, and its `claims`. If the claims do not cover the record, A simply sends it. If they do, B once
 * had the record. Either the key was deleted and B has garbage-collected the tombstone, or B has lost the row.
 * - Normally A is *current*: it has missed no delete, because a tombstone is kept until all replicas have merged it.
 *   A live value at A then proves that B has lost the row. A keeps the value, and reports B as *incomplete*. An
 *   operator repairs B with a *refill*, a bootstrap that keeps B's rows and copies the missing ones.
 * - If A was retired or rolled back, it may have missed the delete, and so it removes its value. A's bootstrap checks
 *   for such deletes with every peer. A peer that it could not check stays a *witness* until anti-entropy has done so.
 * See "Incomplete stores" in docs/internals/replication.md.
 */
export class MissingRows {
  readonly lackedKeys: LackedKeys;
  readonly #context: Dependencies;
  readonly #absentRecords: AbsentRecords;

  constructor(context: Dependencies, absentRecords: AbsentRecords) {
    this.#context = context;
    this.#absentRecords = absentRecords;
    this.lackedKeys = new LackedKeys(context);
  }

  /**
   * Handles local rows that the peer seems to lack. This store is A, and the peer is B.
   * @throws CallFailed, MeridianError
   */
  async onMissingAtPeer(peer: Peer, keys: readonly RecordKey[], options: RequestOptions): Promise<MissingKeysResult> {
    if (keys.length === 0) return { toSend: keys, isConclusive: true };
    const absence = await this.#absentRecords.queryAbsentKeys(peer, keys, options);
    // A peer sends no claims if it cannot confirm that its data is complete.
    if (absence.claims.size === 0) return { toSend: keys, isConclusive: false };
    const isKnownIncomplete = this.#context.incompleteStores.has(absence.id);
    const removed = isKnownIncomplete ? new Set<RecordKey>() : await this.#removeDeleted(peer, absence);
    const merged = await this.#recordsClaimedButAbsent(absence);
    await this.#removeCopiedInRefill([...merged.keys()], options);
    if (this.lackedKeys.areNew(absence.id, this.#keysLostByPeer(merged, peer)))
      await this.#reportIfLost(peer, absence, options);
    return { toSend: keys.filter((key) => !removed.has(key) && !merged.has(key)), isConclusive: true };
  }

  /**
   * The reverse case: this store is B, and lacks rows of the peer that its claims cover. Only A knows whether A is
   * current, so the peer is asked to run `onMissingAtPeer`, unless this store is already known to be incomplete.
   * @throws CallFailed, MeridianError
   */
  async onMissingHere(
    peer: Peer,
    rows: readonly (readonly [RecordKey, Uint8Array])[],
    options: RequestOptions,
  ): Promise<void> {
    const { calls, incompleteStores } = this.#context;
    const keys = rows.filter(([, bytes]) => !isRegisterBytes(bytes) && this.#isLive(bytes, peer)).map(([key]) => key);
    if (keys.length === 0 || incompleteStores.includesThisStore) return;
    await calls.call(peer.node, options.requestId, options.timeoutMs, { kind: 'reportLacked', keys });
  }

  /** Handles the call of a peer's `onMissingHere`. */
  async onCall(from: NodeName, keys: readonly RecordKey[], options: RequestOptions): Promise<void> {
    const peer = this.#context.peers.get(from);
    if (peer) await this.onMissingAtPeer(peer, keys, options);
  }

  /**
   * Removes the local records whose deletion this store may have missed, among those that the peer lacks. Returns their
   * keys.
   */
  async #removeDeleted({ storeName }: Peer, { keys, claims }: Absence): Promise<ReadonlySet<RecordKey>> {
    const { bootstrap, catalog, localStore, missedDeletes } = this.#context;
    // `remove` drops each value whose write the given vector covers. A store that is being bootstrapped may have missed
    // any delete, unless the bootstrap is a refill.
    if (bootstrap.mayHaveMissedDeletes) return this.#absentRecords.remove(keys, claims);
    const localRecords = await localStore.readAllBytes(keys);
    // Even a current store removes two kinds of rows, because the peer's garbage collection may not have waited for it:
    // rows of keys that it no longer holds, and values that may have expired at the peer.
    const isExempt = (key: RecordKey, at: number): boolean =>
      !catalog.isHeldHere(key) || this.#mayHaveExpired(localRecords[at]);
    const removedExemptKeys = await this.#absentRecords.remove(keys.filter(isExempt), claims);
    // If the peer is a witness, also remove the values that the bootstrap could not check with it. `meet` limits these
    // to the writes that the peer has merged.
    const removedOutdatedKeys = await this.#absentRecords.remove(
      keys,
      meet(claims, missedDeletes.possiblyDeletedWrites(storeName)),
    );
    return new Set([...removedExemptKeys, ...removedOutdatedKeys]);
  }

  /**
   * During a refill of this store, removes the newly copied records that no other replica still has. A refill accepts
   * even records that this store's claims cover, so a delayed message can bring back a value that was deleted since.
   */
  async #removeCopiedInRefill(keys: readonly RecordKey[], options: RequestOptions): Promise<void> {
    const { bootstrap, peers, store } = this.#context;
    // This store's sequence when the refill started, or `undefined` if there is no refill.
    const { refillStartSequence } = bootstrap;
    if (refillStartSequence === undefined) return;
    const rows = await Promise.all(keys.map((key) => store.getRow(key))).catch(rethrowAsMeridianError);
    const keysCopiedInRefill = rows.flatMap((row) => (row && row.sequence > refillStartSequence ? row.key : []));
    const sources = peers
      .otherStores()
      .flatMap(([name]) => (peers.isStoreLive(name) && peers.bestNodeOfStore(name)) || []);
    await this.#absentRecords.removeIfGoneAtSources(sources, keysCopiedInRefill, options);
  }

  /**
   * Whether the peer may have removed this value as expired, although it is still live here. Say store C extends the
   * value's TTL, and is then retired. Garbage collection no longer waits for C, so the peer may remove the value just
   * before the extension arrives here. That concerns only values from before the retirement.
   */
  #mayHaveExpired(bytes: Uint8Array | undefined): boolean {
    const retired = this.#context.catalog.layout.latest?.retired ?? [];
    if (retired.length === 0 || !bytes || isRegisterBytes(bytes) || !isReadable(bytes)) return false;
    const { vector, siblings, changes: table } = decodeRecord(bytes);
    // The CRDT entries of the whole key. `isDefaultTtl` marks a TTL that no client has set.
    const changes = table?.keyLevelChanges ?? [];
    const writers = new Set([...vector.keys()].map(storeNameOf));
    const hasEntryBefore = (ms: number): boolean => [...siblings, ...changes].some(({ timeMs }) => timeMs <= ms);
    return (
      changes.some((change) => change.kind === 'ttl' && !change.isDefaultTtl) &&
      retired.some(({ store, retiredAtMs }) => writers.has(store) && hasEntryBefore(retiredAtMs))
    );
  }

  /** The local records that the peer lacks although it has merged all their writes. */
  async #recordsClaimedButAbsent({ keys, claims }: Absence): Promise<ReadonlyMap<RecordKey, Uint8Array>> {
    const localRecords = await this.#context.localStore.readAllBytes(keys);
    const isMerged = (bytes: Uint8Array): boolean =>
      !isRegisterBytes(bytes) && isReadable(bytes) && descends(claims, decodeVector(bytes));
    return new Map(
      keys.flatMap((key, at) =>
        localRecords[at] && isMerged(localRecords[at]) ? [[key, localRecords[at]] as const] : [],
      ),
    );
  }

  /** Filters the result of `#recordsClaimedButAbsent` to the live keys for which this store is current. */
  #keysLostByPeer(merged: ReadonlyMap<RecordKey, Uint8Array>, peer: Peer): readonly RecordKey[] {
    const { catalog, missedDeletes, status } = this.#context;
    // A store that does not count in quorums, as during a bootstrap, cannot judge its peers.
    if (!status.countsTowardQuorum) return [];
    // This store is not current for a key that a witness holds, or that a layout change is still copying here.
    const witnesses = missedDeletes.witnesses().filter((name) => !catalog.layout.isRetiredAndAway(name));
    const isCurrent = (key: RecordKey): boolean =>
      catalog.isReplicaHere(key) &&
      !catalog.mayLackAfterLayoutChange(key) &&
      !witnesses.some((name) => catalog.isHeldBy(name, key));
    return [...merged].filter(([key, bytes]) => this.#isLive(bytes, peer) && isCurrent(key)).map(([key]) => key);
  }

  /**
   * Whether the record has a value that neither store can have removed as expired. The current time is not enough,
   * because the clock may have been set back since a removal. So this also uses each store's *expiry promise*: the
   * recorded time up to which that store treats values as expired.
   */
  #isLive(bytes: Uint8Array, { expiryPromiseMs }: Peer): boolean {
    const { clusterClock, store } = this.#context;
    // `pastMs` is this store's promise, and `ahead.pastMs` an earlier one, given while the clock ran ahead.
    const { pastMs, ahead } = readExpiryPromise(store);
    const expiredUpToMs = Math.max(clusterClock.wallMs(), pastMs, ahead.pastMs, expiryPromiseMs);
    return (collectableFromMs(bytes) ?? Number.POSITIVE_INFINITY) > expiredUpToMs;
  }

  /**
   * Reports the peer as incomplete, after ruling out that this store was retired or rolled back without knowing it yet.
   * A retired store is no longer sent the peer's writes, and a rolled-back store lacks some of its own. So this store
   * first waits until it has every write of either store that the peer has (`ofBoth`), and then checks the keys again.
   */
  async #reportIfLost(peer: Peer, absence: Absence, { timeoutMs }: RequestOptions): Promise<void> {
    const { appliedSequences, incompleteStores, log, self, store } = this.#context;
    const ofBoth = new Map([...absence.claims].filter(([id]) => id === absence.id || storeNameOf(id) === self.store));
    const isCaughtUp = (): boolean => descends(appliedSequences.claimsIncludingOwn(), ofBoth);
    if (!(await appliedSequences.waitUntilCovered(isCaughtUp, timeoutMs / 2))) return;
    const { id } = store;
    const merged = await this.#recordsClaimedButAbsent(absence);
    await store.shared?.refresh().catch(rethrowAsMeridianError);
    const lostKeys = this.#keysLostByPeer(merged, peer);
    const [lost] = lostKeys;
    if (lost === undefined || store.id !== id || !isCaughtUp()) return;
    // Operators' alerts match the released message, so the other reading has a field of its own.
    const caution = 'if this store got deleted keys back, a refill would spread them; see "meridian status" first';
    if (!incompleteStores.has(absence.id)) {
      log.error(
        { event: 'store.peer_incomplete', store: absence.id, namespaceId: namespaceIdOf(lost), caution },
        `another store has lost rows; copy them back with: meridian layout refill ${peer.storeName}`,
      );
      await incompleteStores.add([absence.id]).catch(rethrowAsMeridianError);
    }
    await this.lackedKeys.add(absence.id, lostKeys).catch(rethrowAsMeridianError);
  }
}
