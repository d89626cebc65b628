import type { NamespaceId } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { Peer } from '../cluster/peer.ts';
import { findQuorumError } from '../kv/listing/listed-stores.ts';
import type { Repair } from '../repair/repair.ts';
import { ROLLBACK_HELLO_WAIT_MS } from '../runtime/limits.ts';
import { inBackground } from '../runtime/timing.ts';
import { replicasPerRegion } from '../store/catalog/catalog.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';

export type MajorityContext = ClusterView &
  Pick<NodeContext, 'bootstrap' | 'clock' | 'log' | 'placement' | 'sleeps' | 'status'>;

/**
 * The shortest pause between two checks of a namespace. After a long check, the pause is twice as long as the check.
 */
const PAUSE_MS = 2_000;
const RUNNING_MAX = 8;
const OPTIONS = { requestId: 'watch', level: 'eventual', timeoutMs: 5_000 } as const;

/** The state of one namespace's checks. */
interface CheckState {
  /** When the last successful check began. */
  freshAtMs: number;
  /** The earliest start of the next check. */
  dueAtMs: number;
}

/**
 * Bounds the staleness reported to watchers of a strong namespace, while one of its stores is down or cannot write.
 * Say store C is down. Only C's replication stream carries the values that C proposed, so being up to date with the
 * other streams does not prove that the local store has them. But each acknowledged value is on at least one store of
 * any majority. So a *check* runs anti-entropy (a *comparison*) for the namespace with a majority of its stores.
 * Afterwards the local store has every value that was acknowledged before the check began.
 */
export class MajorityChecks {
  readonly #context: MajorityContext;
  readonly #comparison: Repair['comparison'];
  /** The check results are valid only for one store id and one layout version (`epoch`). This names both. */
  #storeAndEpoch = '';
  readonly #checked = new Map<NamespaceId, CheckState>();
  #runningChecks = 0;

  constructor(context: MajorityContext, comparison: Repair['comparison']) {
    this.#context = context;
    this.#comparison = comparison;
  }

  /**
   * Returns when the last successful check began, or `-Infinity` if there is none. For each value acknowledged before
   * then, this store has accepted that value or a later one. The time is by `uptimeMs`, a monotonic clock that keeps
   * running while the machine is suspended. Starts the next check if it is due.
   */
  freshAtMs(id: NamespaceId): number {
    const { catalog, clock, log, store } = this.#context;
    const basis = `${store.id} ${catalog.layout.epoch}`;
    if (basis !== this.#storeAndEpoch) this.#checked.clear();
    this.#storeAndEpoch = basis;
    const checkState = this.#checked.get(id) ?? {
      freshAtMs: Number.NEGATIVE_INFINITY,
      dueAtMs: Number.NEGATIVE_INFINITY,
    };
    this.#checked.set(id, checkState);
    const namespace = catalog.byId(id);
    const isDue =
      checkState.dueAtMs <= clock.monotonicMs() && this.#runningChecks < RUNNING_MAX && !catalog.layout.isChanging;
    if (
      isDue &&
      namespace &&
      namespace !== 'dropped' &&
      !this.#otherStorePeers(namespace).every(this.#isStreamComplete)
    )
      inBackground(log, 'comparing a watched namespace', this.#check(namespace, checkState));
    return checkState.freshAtMs;
  }

  forget(id: NamespaceId): void {
    this.#checked.delete(id);
  }

  async #check(namespace: Namespace, checkState: CheckState): Promise<void> {
    const { clock, sleeps } = this.#context;
    const beganAtMs = clock.monotonicMs();
    const freshAtMs = sleeps.uptimeMs(beganAtMs);
    checkState.dueAtMs = Number.POSITIVE_INFINITY;
    this.#runningChecks += 1;
    try {
      if (await this.#compare(namespace, beganAtMs)) checkState.freshAtMs = freshAtMs;
    } finally {
      this.#runningChecks -= 1;
      checkState.dueAtMs = clock.monotonicMs() + Math.max(PAUSE_MS, 2 * (clock.monotonicMs() - beganAtMs));
    }
  }

  async #compare(namespace: Namespace, beganAtMs: number): Promise<boolean> {
    // For up to `ROLLBACK_HELLO_WAIT_MS` after it starts, a store may still learn that its disk was rolled back to an
    // old snapshot. So a peer is part of the majority only if it had been connected for longer when the check began.
    const countsForMajority = (peer: Peer): boolean =>
      this.#isServing(peer) && peer.connectedAtMs < beganAtMs - ROLLBACK_HELLO_WAIT_MS;
    const queriedPeers = this.#otherStorePeers(namespace).filter(countsForMajority);
    if (!this.#isMajority(namespace, queriedPeers)) return false;
    const succeeded = await Promise.all(
      queriedPeers.map((peer) => this.#comparison.syncRegistersWith(peer, namespace.id, OPTIONS).catch(() => false)),
    );
    return this.#isMajority(
      namespace,
      queriedPeers.filter((peer, at) => succeeded[at] && countsForMajority(peer)),
    );
  }

  #isMajority(namespace: Namespace, others: readonly Peer[]): boolean {
    const stores = new Set([this.#context.self.store, ...others.map(({ storeName }) => storeName)]);
    return findQuorumError(this.#context, { namespace }, stores) === undefined;
  }

  /**
   * Whether the values that the peer proposes reach this store without a check. They travel in two ways: in the peer's
   * replication stream, which omits them while its disk is failing (`unstreamed.registers`), and in its announcements
   * of chosen values, which can be lost (`mayLackNotices`). One way suffices.
   */
  readonly #isStreamComplete = (peer: Peer): boolean =>
    this.#isServing(peer) && !(peer.mayLackNotices && peer.unstreamed.registers);

  readonly #isServing = ({ isBootstrapped, storeName }: Peer): boolean =>
    isBootstrapped && this.#context.peers.isStoreServing(storeName);

  /** One node of each other store in the namespace's regions. */
  #otherStorePeers(namespace: Namespace): readonly Peer[] {
    const { peers } = this.#context;
    const all = peers.otherStores().flatMap(([name]) => peers.bestNodeOfStore(name) ?? []);
    return all.filter(({ region }) => replicasPerRegion(namespace, region) > 0);
  }
}
