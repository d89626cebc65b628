import { type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { LayoutStore } from '@meridian/core/cluster/placement/layout';
import type { Peer } from '../cluster/peer.ts';
import { FULL_SCAN_BEHIND_AFTER_MS, Job, type PassResult } from '../runtime/job.ts';
import { publicReason } from '../runtime/public-reason.ts';
import { inBackground } from '../runtime/timing.ts';
import { namespacesLostWith } from '../store/catalog/only-replicas.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import {
  encodePendingComparisons,
  PENDING_COMPARISONS_ENTRY,
  parsePendingComparisons,
  scheduleComparisons,
  updatePendingComparisons,
} from '../store/metadata/comparison-schedule.ts';
import type { ClaimsOfLostStores } from './claims-of-lost-stores.ts';
import type { StoreComparison } from './compare-stores.ts';
import type { RegularComparisons } from './regular-comparisons.ts';
import type { RetirementComparisons } from './retirement-comparisons.ts';

type Dependencies = ClusterView & Pick<NodeContext, 'clock' | 'log' | 'metrics' | 'missedDeletes' | 'placement'>;

/** The delay before the first anti-entropy comparison after a peer's disk was replaced, and before a failed comparison is retried. */
const COMPARE_AFTER_MS = 5_000;
/**
 * After a store has been down for this long, the remaining stores are compared with each other. The store may be lost, and then no
 * replication stream would bring its last writes to the stores that missed them.
 */
const DOWN_STORE_QUIET_MS = 60_000;
/** How often the node checks whether an anti-entropy comparison is due. */
const CHECK_EVERY_MS = 15_000;
/** The timeout of each call of a comparison. It doubles after a failure, because the link may be slow. */
const COMPARE_TIMEOUT_MS = 10_000;
const COMPARE_TIMEOUT_MS_MAX = 80_000;

/** Summarizes which writes a live store has received from a store that is down. */
interface WritesFromDownStore {
  /** `<live store> <down store>`. It is the key of `#lastStates` and `#comparedStates`. */
  readonly pair: string;
  /** A string that changes whenever the down store sends a message, or the live store receives more of its writes. */
  readonly state: string;
}

/**
 * Schedules this store's anti-entropy comparisons with other stores. Besides the periodic comparisons, it
 * runs one whenever stores may differ in a way that no replication stream will repair:
 * - With all other stores, after a peer's disk was replaced, because each may have received different writes of the lost disk.
 * - With all other stores, while a store stays down and when it is retired (declared lost), for the same reason.
 * - With stores that may have removed tombstones which this store never saw.
 * - With replicas that missed records of an import.
 * - With all other stores, if any of them has a higher claim about a lost store than this store has.
 */
export class PendingComparisons {
  readonly job: Job;
  readonly #context: Dependencies;
  readonly #comparison: StoreComparison;
  readonly #lostClaims: ClaimsOfLostStores;
  readonly #regularComparisons: RegularComparisons;
  readonly #retirements: RetirementComparisons;
  /**
   * The stores with which an anti-entropy comparison is pending. They are kept in memory as well as on disk
   * (`PENDING_COMPARISONS_ENTRY`), in case the write to the disk fails.
   */
  readonly #pendingInMemory = new Set<StoreName>();
  /**
   * The peers that need a second anti-entropy comparison after a disk was replaced. All stores run their first
   * comparisons at the same time, and these can leave new differences. Say A is compared with B, and then with C. C has
   * garbage-collected one of a record's tombstones, so the merge with C drops it from A's record too. B's record still
   * has that tombstone, and now differs from A's.
   */
  readonly #needSecondComparison = new Set<StoreName>();
  readonly #timeoutsMs = new Map<StoreName, number>();
  /**
   * Detects when the writes of a store that is down have stopped propagating. For each pair of a peer and a store that
   * is down, holds what the peer has received from that store, and since when that is unchanged.
   */
  readonly #lastStates = new Map<string, { readonly state: string; readonly sinceMs: number }>();
  /**
   * What each peer had received from each store that is down, at this store's last comparison with the peer. If that has changed since, the
   * peer needs another comparison.
   */
  readonly #comparedStates = new Map<string, string>();
  readonly #startedAtMs: number;

  constructor(
    context: Dependencies,
    comparison: StoreComparison,
    lostClaims: ClaimsOfLostStores,
    regular: RegularComparisons,
    retirements: RetirementComparisons,
  ) {
    this.#context = context;
    this.#comparison = comparison;
    this.#lostClaims = lostClaims;
    this.#regularComparisons = regular;
    this.#retirements = retirements;
    this.#startedAtMs = context.clock.monotonicMs();
    this.job = new Job(context, {
      name: 'repair',
      firstDelayMs: () => (this.hasAny ? COMPARE_AFTER_MS : CHECK_EVERY_MS),
      everyMs: () => CHECK_EVERY_MS,
      // A longer pause would also delay the comparisons with healthy stores.
      retryMs: { min: COMPARE_AFTER_MS, max: COMPARE_AFTER_MS },
      pass: () => this.#compareAll(),
      backlog: () => this.pendingStores().length,
      behindAfterMs: FULL_SCAN_BEHIND_AFTER_MS,
    });
  }

  onStoreReplaced(peer: Peer, formerId: StoreId): void {
    const { catalog, metrics, log, store } = this.#context;
    metrics.storesReplaced += 1;
    const details = { peer: peer.node, former: formerId, now: peer.storeId };
    log.warn(
      { event: 'repair.peer_store_replaced', ...details },
      "a peer's store was replaced; comparing data with the other stores to find missing writes",
    );
    const namespaces = namespacesLostWith(catalog, peer.storeName);
    if (namespaces.length > 0)
      log.error(
        { event: 'loss.only_replica_replaced', ...details, namespaces },
        'a replaced store was the only replica of some keys; those that are missing from its new disk are lost unless you restore a backup',
      );
    const others = this.#otherStores().map(({ name }) => name);
    for (const other of others) {
      this.#pendingInMemory.add(other);
      this.#needSecondComparison.add(other);
    }
    inBackground(log, 'comparing', scheduleComparisons(store, others));
    this.job.checkAfter(COMPARE_AFTER_MS);
  }

  /**
   * Starts the comparisons without the usual pause after a store was retired (declared lost), because requests with a
   * session token may be waiting for them.
   */
  hurryAfterRetirement(): void {
    if (this.#retirements.hasNewlyDue()) this.job.checkAfter(0);
  }

  /** Whether an anti-entropy comparison with any store is pending. If so, this store may lack writes that other stores hold. */
  get hasAny(): boolean {
    return this.pendingStores().length > 0;
  }

  #otherStores(): readonly LayoutStore[] {
    const { placement, self } = this.#context;
    return placement.allStores().filter(({ name }) => name !== self.store);
  }

  /** The stores with which an anti-entropy comparison is scheduled but not done yet. */
  pendingStores(): readonly StoreName[] {
    // The stored entry may name a whole region, which stands for all its stores.
    const { pending } = parsePendingComparisons(this.#context.store.metadataEntry(PENDING_COMPARISONS_ENTRY));
    return this.#otherStores()
      .filter(({ name, region }) => pending.has(name) || pending.has(region) || this.#pendingInMemory.has(name))
      .map(({ name }) => name);
  }

  /** Runs all due comparisons concurrently, so that a slow store delays no other. It fails if any of them does. */
  async #compareAll(): Promise<PassResult> {
    const { peers } = this.#context;
    this.#forgetFormerStores();
    // A store that is being bootstrapped is sent nothing, so its second comparison waits until it is bootstrapped.
    // The witnesses are the stores that may have removed tombstones which this store never saw.
    const dueAgain = [...this.#needSecondComparison, ...this.#context.missedDeletes.witnesses()].filter(
      (name) => peers.bestNodeOfStore(name)?.isBootstrapped,
    );
    const dueForLostStores = [
      ...this.#peersWithWritesOfDownStores(),
      ...this.#lostClaims.storesToCompare(),
      ...this.#retirements.storesToCompare(),
    ];
    // Only the periodic comparisons are not urgent, and may pause to let writes in flight arrive (`mayRecheck`).
    const urgent = new Set([...this.pendingStores(), ...dueAgain, ...dueForLostStores]);
    const due = new Set([...urgent, ...this.#regularComparisons.storesToCompare()]);
    const reachable = [...due].filter((name) => peers.isStoreLive(name));
    const problems = await Promise.all(reachable.map((name) => this.#compare(name, !urgent.has(name))));
    if (!this.job.isStopped) await this.#lostClaims.claimUnclaimedWrites();
    return { problem: problems.find((problem) => problem !== undefined) };
  }

  #forgetFormerStores(): void {
    const currentStores = new Set(this.#otherStores().map(({ name }) => name));
    for (const stores of [this.#pendingInMemory, this.#needSecondComparison, this.#timeoutsMs])
      for (const name of stores.keys()) if (!currentStores.has(name)) stores.delete(name);
  }

  /**
   * The peers that may have writes which this store missed, from a third store that is down. Each stays
   * listed until an anti-entropy comparison with it has copied those writes here.
   */
  #peersWithWritesOfDownStores(): readonly StoreName[] {
    return this.#otherStores()
      .map(({ name }) => name)
      .filter((name) =>
        this.#writesFromDownStores(name).some(({ pair, state }) => this.#comparedStates.get(pair) !== state),
      );
  }

  /**
   * Describes which writes the peer `other` has received from each store that is down. Such a store is listed only
   * after `DOWN_STORE_QUIET_MS` in which it has sent no message, and `other` has received no more of its writes.
   */
  #writesFromDownStores(other: StoreName): readonly WritesFromDownStore[] {
    const { peers, clock } = this.#context;
    const nowMs = clock.monotonicMs();
    const downStoreWrites: WritesFromDownStore[] = [];
    for (const [name, nodes] of peers.otherStores()) {
      if (name === other || peers.isStoreLive(name)) continue;
      const pair = `${other} ${name}`;
      const lastMessageAtMs = Math.max(this.#startedAtMs, ...nodes.map((peer) => peer.lastMessageAtMs));
      const claims = [...(peers.bestNodeOfStore(other)?.claims ?? [])].filter(([id]) => storeNameOf(id) === name);
      const state = `${lastMessageAtMs} ${claims.join(' ')}`;
      const last = this.#lastStates.get(pair);
      if (last?.state !== state) this.#lastStates.set(pair, { state, sinceMs: nowMs });
      else if (nowMs - Math.max(lastMessageAtMs, last.sinceMs) >= DOWN_STORE_QUIET_MS)
        downStoreWrites.push({ pair, state });
    }
    return downStoreWrites;
  }

  /**
   * Runs an anti-entropy comparison with one store, and resolves to its problem, if any. A failed comparison stays pending, because that
   * store may be the only one that has some write. With `mayRecheck`, differences are checked again after a pause, to
   * ignore writes in flight.
   */
  async #compare(other: StoreName, mayRecheck: boolean): Promise<string | undefined> {
    const { log, store } = this.#context;
    const isFirstComparison = this.pendingStores().includes(other);
    const wasPending = this.#pendingInMemory.delete(other);
    const wasBootstrapped = this.#context.peers.bestNodeOfStore(other)?.isBootstrapped;
    // `scheduleCount` is a counter that increases whenever comparisons are scheduled.
    const { scheduleCount } = parsePendingComparisons(store.metadataEntry(PENDING_COMPARISONS_ENTRY));
    const timeoutMs = this.#timeoutsMs.get(other) ?? COMPARE_TIMEOUT_MS;
    const downStoreWrites = this.#writesFromDownStores(other);
    const peerClaimsBefore = this.#lostClaims.snapshotPeerClaims(other);
    const retirementComparison = this.#retirements.begin(other);
    try {
      const options = { requestId: 'compare', level: 'eventual', timeoutMs } as const;
      await this.#comparison.compareWith(other, options, mayRecheck);
      this.#timeoutsMs.delete(other);
      this.#regularComparisons.onCompared(other);
      if (!wasBootstrapped) this.#needSecondComparison.add(other);
      else if (!isFirstComparison) this.#needSecondComparison.delete(other);
      for (const { pair, state } of downStoreWrites) this.#comparedStates.set(pair, state);
      if (!this.job.isStopped) await this.#clearPending(other, scheduleCount);
      if (!this.job.isStopped) await this.#retirements.onCompared(other, retirementComparison);
      if (!this.job.isStopped) await this.#lostClaims.onCompared(other, peerClaimsBefore);
      return undefined;
    } catch (error) {
      if (wasPending) this.#pendingInMemory.add(other);
      this.#timeoutsMs.set(other, Math.min(2 * timeoutMs, COMPARE_TIMEOUT_MS_MAX));
      log.warn(
        { event: 'repair.comparison_failed', peerStore: other, reason: (error as Error).message },
        'failed to compare data with another store; retrying',
      );
      return `the comparison with ${other} has failed: ${publicReason(error)}`;
    }
  }

  /**
   * Removes `other` from the stored list of pending comparisons. It stays listed if any comparison was scheduled while the
   * finished one ran, because the finished one may have started too early to satisfy the new request. `addedBefore` is
   * the `scheduleCount` at the start of the finished comparison.
   */
  #clearPending(other: StoreName, addedBefore: number): Promise<void> {
    return updatePendingComparisons(this.#context.store, ({ pending, scheduleCount }) => {
      const recorded = this.#otherStores().filter(({ name, region }) => pending.has(name) || pending.has(region));
      const stillPending = new Set(recorded.map(({ name }) => name));
      return scheduleCount === addedBefore && stillPending.delete(other)
        ? encodePendingComparisons(stillPending, scheduleCount)
        : undefined;
    });
  }
}
