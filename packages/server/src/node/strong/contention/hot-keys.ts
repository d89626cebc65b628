// Paxos proposers that write the same key preempt each other. So a key is *hot* for a few seconds after a conflict, and
// all its writes then go to one node, the *meeting node*, which orders them. A hot key has two independent properties:
// - Its users. A region *uses* the key if its clients have written or reserved it in the last few seconds. A key that
//   several regions use is *shared*. Some rules below also declare a key shared for a time, whoever uses it.
// - Whether it is *recently written* (`isChanging` in parameters). A key that transactions only read can be hot too.
//
// Each node chooses the meeting node by itself, from what the nodes report. It prefers, in this order:
// 1. The lowest *grade*, which rates a node's disk and links: from `WELL`, through `SLOW`, to `UNAVAILABLE`.
// 2. A node in the only region that uses the key, unless the key is shared.
// 3. The lowest *distance*: the node's round trip to a majority of the replicas, plus its round trip to the farthest.
//
// See "Contention" in docs/internals/registers.md.

import { BoundedMap } from '@meridian/core/base/bounded-map';
import {
  type NamespaceId,
  type NodeName,
  namespaceIdOf,
  type RecordKey,
  type RegionName,
  storeNameOf,
} from '@meridian/core/base/ids';
import { isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import { type ProposerId, proposerStoreOf } from '@meridian/core/consensus/paxos/ballot';
import { isIdempotencyRecordKey } from '@meridian/core/consensus/transactions/idempotency-records';
import { type Grade, SLOW, UNAVAILABLE, WELL, worseGrade } from '../../cluster/grade.ts';
import type { Peer } from '../../cluster/peer.ts';
import type { NodeContext } from '../../store/context.ts';
import { KeyUsers, REGION_USE_TTL_MS } from './key-users.ts';
import type { Reservations } from './reservations.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'peers' | 'placement' | 'self' | 'status'>;
type ReservationQueue = Pick<Reservations, 'nodesInQueue' | 'releaseKey'>;

/** How long a key stays hot after its last conflict. */
const HOT_MS = 5_000;
/** While a key stays hot, the other nodes are notified again at this interval. */
const RENOTIFY_MS = 1_000;
/**
 * A key counts as shared for this long if it became hot when this node lost a conflict to another region. By then the
 * winner has reported whether it still uses the key.
 */
const SHARED_AFTER_CONFLICT_MS = 1_000;
const KEYS_MAX = 10_000;
/** Distances are compared in buckets of this width, so that jitter rarely changes the meeting node. */
const DISTANCE_STEP_MS = 20;
/**
 * Replaces `DISTANCE_STEP_MS` for nodes in the only region that uses a key. Real distances all fall in the first
 * bucket, so these nodes tie. Only a node with a bad link ranks lower, because it adds 10 s (`BAD_LINK_MS`) to its own.
 */
const BAD_STEP_MS = 5_000;
const NEVER = Number.NEGATIVE_INFINITY;

/** How nodes notify each other of hot keys. */
export interface HotNotices {
  /** The distance to a namespace's replicas that a node (possibly this one) last reported. */
  distanceMs(namespace: NamespaceId, node: NodeName): number | undefined;
  announceDistance(key: RecordKey): unknown;
  announceHot(key: RecordKey, isChanging: boolean): void;
  /** Reports that this region uses the key, and that this node considers the key shared for another `sharedMs`. */
  announceUsed(key: RecordKey, sharedMs: number): void;
}

/** What this node knows about one hot key. Variables of this type are named `heat`. */
interface HotKeyState {
  /** When the key was last marked as hot, last written, and last announced to the other nodes. */
  hotAtMs: number;
  writtenAtMs: number;
  notifiedAtMs: number;
  /** The node that sent the latest request on the key here. */
  lastRequester: NodeName | undefined;
  readonly users: KeyUsers;
  /** The only region that used the key, as of the last check. */
  lastSoleRegion: RegionName | undefined;
  /** What this node last reported about its use of the key. */
  lastUseNotice: { readonly atMs: number; readonly isShared: boolean } | undefined;
}

/**
 * Tracks hot keys, and chooses each key's meeting node. Nodes need not agree on either, because these affect only speed
 * and fairness.
 */
export class HotKeys {
  readonly #context: Dependencies;
  readonly #notices: HotNotices;
  readonly #reservations: ReservationQueue;
  readonly #keys = new BoundedMap<RecordKey, HotKeyState>(KEYS_MAX);

  constructor(context: Dependencies, notices: HotNotices, reservations: ReservationQueue) {
    this.#context = context;
    this.#notices = notices;
    this.#reservations = reservations;
  }

  /** Makes a key hot after a conflict, and notifies the other nodes. `isChanging` also marks it as recently written. */
  markHot(key: RecordKey, isChanging = false): void {
    if (isIdempotencyRecordKey(key) || isInCatalog(key)) return;
    const isNewlyChanging = isChanging && !this.isRecentlyWritten(key);
    const heat = this.#makeHot(key, isChanging);
    if (!isNewlyChanging && heat.hotAtMs - heat.notifiedAtMs < RENOTIFY_MS) return;
    heat.notifiedAtMs = heat.hotAtMs;
    this.#notices.announceHot(key, isChanging);
  }

  /** Like `markHot`, after losing a Paxos conflict to `rival`. An unknown rival counts as being in another region. */
  onConflictLost(key: RecordKey, rival: ProposerId | undefined, isChanging = false): void {
    const wasHot = this.isHot(key);
    this.markHot(key, isChanging);
    if (!wasHot) this.onUsed([key], rival && this.#isOfThisRegion(rival) ? 0 : SHARED_AFTER_CONFLICT_MS);
  }

  #isOfThisRegion(proposer: ProposerId): boolean {
    const { peers, self } = this.#context;
    const store = storeNameOf(proposerStoreOf(proposer));
    return store === self.store || peers.bestNodeOfStore(store)?.region === self.region;
  }

  /** Records that another node has marked a key as hot. Announcing that in turn would keep the key hot forever. */
  onHotNotice(key: RecordKey, isChanging: boolean): void {
    this.#makeHot(key, isChanging);
    // A node outside the placement is never the meeting node, so nobody needs its distance.
    if (this.#context.catalog.isPlacedIn(namespaceIdOf(key), this.#context.self.region))
      this.#notices.announceDistance(key);
  }

  /**
   * Records that a request in this region uses the hot keys among `keys`, and notifies the other nodes.
   *
   * If one of these hot keys is shared for another 3 s, all become shared for 3 s, or for `sharedMsMin` if that is
   * longer. The reason: a transaction on a shared key x and a key y runs entirely at x's meeting node, so y's other
   * writes must go there too.
   */
  onUsed(keys: readonly RecordKey[], sharedMsMin = 0): void {
    const { catalog, clock, peers, self } = this.#context;
    const nowMs = clock.monotonicMs();
    const hot = keys.flatMap((key) => {
      const heat = catalog.isPlacedIn(namespaceIdOf(key), self.region) && this.#stateIfHot(key);
      return heat ? { key, heat } : [];
    });
    for (const { heat } of hot) heat.users.onUse(self.region, nowMs);
    const sharedMs = Math.max(sharedMsMin, ...hot.map(({ heat }) => heat.users.remainingSharedMs(nowMs)));
    const isShared = sharedMs > 0;
    for (const { key, heat } of hot) {
      heat.users.shareUntil(nowMs + sharedMs);
      // A node with bad links misses the notices that keep a key hot, and would then compete with the meeting node.
      if (peers.ownHealth.links !== WELL) heat.hotAtMs = nowMs;
      // When the key stops being shared, its meeting node moves to this region. The former meeting node must learn of
      // that, but ignores use notices unless the key is hot there. So announce the key as hot first.
      if (heat.lastUseNotice?.isShared && !isShared) this.markHot(key);
      if (heat.lastUseNotice?.isShared !== isShared || nowMs - heat.lastUseNotice.atMs >= RENOTIFY_MS) {
        heat.lastUseNotice = { atMs: nowMs, isShared };
        this.#notices.announceUsed(key, sharedMs);
      }
      this.#handleMove(key, heat);
    }
  }

  /**
   * Called when a client waits for a lock, that is, to create a key that exists. Makes the key hot and shared, even if
   * only one region uses it. Otherwise the meeting node would move when a second region joins, and the queue of waiting
   * clients would lose its order.
   */
  onLockAwaited(key: RecordKey): void {
    this.markHot(key, true);
    this.onUsed([key], REGION_USE_TTL_MS);
  }

  /**
   * Records a notice that `region` uses a key, and considers it shared for another `sharedMs`. If the time that this
   * node knows is much longer than `sharedMs`, the sender has missed another user, so this node announces its own time.
   * Otherwise the sender would choose a meeting node in its region, which would compete with that of the other regions.
   */
  onUsedNotice(key: RecordKey, region: RegionName, sharedMs: number): void {
    const [heat, nowMs] = [this.#stateIfHot(key), this.#context.clock.monotonicMs()];
    if (!heat) return;
    // Count the regions of queued requests as users too. A region sends no notices while its only request waits here,
    // and that request would lose its queue position if the meeting node changed.
    for (const node of new Set(this.#reservations.nodesInQueue(key)))
      heat.users.onUse(this.#context.peers.get(node)?.region ?? this.#context.self.region, nowMs);
    if (heat.users.onUsedNotice(region, sharedMs, nowMs))
      this.#notices.announceUsed(key, heat.users.remainingSharedMs(nowMs));
    this.#handleMove(key, heat);
  }

  /** Ends the key's reservations at this node when its meeting node moves to another region. */
  #handleMove(key: RecordKey, heat: HotKeyState): void {
    const { clock, self } = this.#context;
    const region = heat.users.soleRegion(clock.monotonicMs());
    if (region === heat.lastSoleRegion) return;
    heat.lastSoleRegion = region;
    const peer = this.meetingPeer(namespaceIdOf(key), key);
    if (peer && peer.region !== self.region) this.#reservations.releaseKey(key);
  }

  /** The only region that uses all the hot keys among `keys`, if there is one. */
  #soleRegionOf(keys: readonly RecordKey[]): RegionName | undefined {
    const nowMs = this.#context.clock.monotonicMs();
    const regions = keys.flatMap((key) => this.#stateIfHot(key) ?? []).map(({ users }) => users.soleRegion(nowMs));
    return regions.every((region) => region === regions[0]) ? regions[0] : undefined;
  }

  #stateIfHot(key: RecordKey): HotKeyState | undefined {
    const heat = this.#keys.get(key);
    return this.#isRecent(heat?.hotAtMs) ? heat : undefined;
  }

  #makeHot(key: RecordKey, isChanging: boolean): HotKeyState {
    let heat = this.#stateIfHot(key);
    if (!heat) {
      heat = {
        hotAtMs: NEVER,
        writtenAtMs: NEVER,
        notifiedAtMs: NEVER,
        lastRequester: undefined,
        users: new KeyUsers(),
        lastSoleRegion: undefined,
        lastUseNotice: undefined,
      };
      this.#keys.set(key, heat);
    }
    heat.hotAtMs = this.#context.clock.monotonicMs();
    if (isChanging) heat.writtenAtMs = heat.hotAtMs;
    return heat;
  }

  isHot(key: RecordKey): boolean {
    return this.#keys.size > 0 && this.#isRecent(this.#keys.get(key)?.hotAtMs);
  }

  /** Whether a hot key has been written recently. Only then is a reservation worth making other requests wait. */
  isRecentlyWritten(key: RecordKey): boolean {
    return this.#isRecent(this.#keys.get(key)?.writtenAtMs);
  }

  /** Whether this time is less than `HOT_MS` ago. */
  #isRecent(atMs: number | undefined): boolean {
    return atMs !== undefined && this.#context.clock.monotonicMs() - atMs < HOT_MS;
  }

  /** Records a request from node `by` on a hot key. The key stays hot while different nodes keep sending requests. */
  onRequestFrom(key: RecordKey, by: NodeName, isWrite: boolean): void {
    if (this.#keys.get(key)?.lastRequester !== by) this.markHot(key, isWrite);
    const heat = this.#keys.get(key);
    if (heat) heat.lastRequester = by;
    if (heat && isWrite) heat.writtenAtMs = this.#context.clock.monotonicMs();
  }

  /**
   * How long to wait, after a key has become hot, for the possible meeting nodes to report their distance. 0 if all
   * have.
   */
  msUntilDistancesKnown(key: RecordKey): number {
    const { catalog, peers } = this.#context;
    const soleRegion = this.#soleRegionOf([key]);
    const candidates = catalog
      .replicas(key)
      .flatMap(({ store }) => peers.nodesOf(store))
      .filter(({ region }) => soleRegion === undefined || region === soleRegion);
    const withoutDistance = candidates.filter(
      (peer) =>
        peers.gradeOf(peer) <= peers.ownHealth.grade &&
        this.#notices.distanceMs(namespaceIdOf(key), peer.node) === undefined,
    );
    return Math.max(0, ...withoutDistance.map(({ nearestRttMs = 0 }) => nearestRttMs + DISTANCE_STEP_MS));
  }

  /**
   * Returns the meeting node, chosen among the key's replicas, or `undefined` if it is this node.
   *
   * For data residency, a node outside the namespace's regions should handle only its own clients' values. A meeting
   * node handles everyone's, so it must be inside. A node outside gets `undefined` only if it knows no candidate.
   */
  meetingPeer(namespace: NamespaceId, key: RecordKey): Peer | undefined {
    return this.#bestPeer(namespace, this.#soleRegionOf([key]), key);
  }

  /** Like `meetingPeer`, for transactions on these keys. The node need not be a replica of them. */
  meetingPeerOfAll(namespace: NamespaceId, keys: readonly RecordKey[]): Peer | undefined {
    return this.#bestPeer(namespace, this.#soleRegionOf(keys));
  }

  #bestPeer(namespace: NamespaceId, preferred: RegionName | undefined, key?: RecordKey): Peer | undefined {
    const { catalog, peers, self, status } = this.#context;
    // The other nodes skip a node whose disk is failing, so that node must skip itself too.
    const isSelfIneligible =
      !status.isStoreFitToCoordinate || !catalog.isPlacedIn(namespace, self.region) || this.#isLeaving(self.node);
    const distanceOf = (node: NodeName): number | undefined => this.#notices.distanceMs(namespace, node);
    const rankOf = ({ node, region }: Pick<Peer, 'node' | 'region'>): number =>
      distanceRank(distanceOf(node) ?? Number.POSITIVE_INFINITY, region === preferred);
    let best: Peer | undefined;
    let bestGrade = isSelfIneligible ? UNAVAILABLE : peers.ownHealth.grade;
    for (const peer of peers.all()) {
      const grade = this.#gradeOf(peer);
      if (grade === UNAVAILABLE || distanceOf(peer.node) === undefined || this.#isLeaving(peer.node)) continue;
      if (!catalog.isPlacedIn(namespace, peer.region)) continue;
      if (key && !catalog.replicas(key).some(({ store }) => store === peer.storeName)) continue;
      const other = best ?? self;
      const comparison = grade - bestGrade || rankOf(peer) - rankOf(other);
      if (comparison < 0 || (comparison === 0 && peer.node < other.node)) [best, bestGrade] = [peer, grade];
    }
    return best;
  }

  /** Once a node has left the layout, no replica responds to it, so the requests that it is running would time out. */
  #isLeaving(node: NodeName): boolean {
    const { catalog, placement } = this.#context;
    return catalog.layoutChange?.isDeparting(node) === true || placement.node(node) === undefined;
  }

  /**
   * Whether to postpone background work on a key, such as finishing a proposal or resolving an intent. A slow node or
   * disk has a stale view of a hot key, and would interrupt its writers. So an unhealthy node postpones the work if
   * the meeting node is another node, and reports healthy links.
   */
  shouldDeferBackgroundWork(key: RecordKey): boolean {
    if (this.#context.peers.ownHealth.grade === WELL || !this.isHot(key)) return false;
    return this.meetingPeer(namespaceIdOf(key), key)?.reportedGrades.links === WELL;
  }

  /** Whether the key's meeting node is in the only region that uses the key, and that is not this node's region. */
  isUsedOnlyInOtherRegion(key: RecordKey): boolean {
    const soleRegion = this.isHot(key) ? this.#soleRegionOf([key]) : undefined;
    if (soleRegion === undefined || soleRegion === this.#context.self.region) return false;
    return this.meetingPeer(namespaceIdOf(key), key)?.region === soleRegion;
  }

  /**
   * A peer's grade as a candidate meeting node. If the peer merely looks slow from here, or is silent while this node's
   * own links are bad, the grades that the peer reports about itself are used. That helps all nodes to choose alike:
   * two competing meeting nodes are worse than one that is a little slow.
   */
  #gradeOf(peer: Peer): Grade {
    const { peers } = this.#context;
    const isSilent = peer.isUp ? peers.isPingOverdue(peer) : this.#isRecent(peer.lastMessageAtMs);
    const isSilenceOwnFault = peers.ownHealth.links !== WELL && peer.isServing && isSilent;
    const grade = peers.gradeOf(peer);
    return isSilenceOwnFault || grade === SLOW
      ? worseGrade(peer.reportedGrades.disk, peer.reportedGrades.links)
      : grade;
  }
}

/**
 * A lower rank is better. A node in the only region that uses the key (`isPreferred`) gets the best rank, -1, unless it
 * has a bad link.
 */
function distanceRank(distanceMs: number, isPreferred: boolean): number {
  return isPreferred ? Math.floor(distanceMs / BAD_STEP_MS) - 1 : Math.floor(distanceMs / DISTANCE_STEP_MS);
}
