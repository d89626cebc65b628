import { BoundedMap } from '@meridian/core/base/bounded-map';
import { type NamespaceId, type NodeName, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { isInCatalog } from '@meridian/core/cluster/definitions/namespace-definition';
import { isIdempotencyRecordKey } from '@meridian/core/consensus/transactions/idempotency-records';
import { AWAY, type Grade, SLOW, WELL, worse } from '../../cluster/grade.ts';
import type { Peer } from '../../cluster/peer.ts';
import type { NodeContext } from '../../store/context.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'localStore' | 'peers' | 'self'>;

const HOT_MS = 5_000;
/** While a key stays hot, the other nodes hear of it again after this time. */
const TELL_AGAIN_MS = 1_000;
const KEYS_MAX = 10_000;
/** Round-trip times are compared in buckets of this width, so that jitter rarely changes which node is the meeting node. */
const DISTANCE_STEP_MS = 20;
const NEVER = Number.NEGATIVE_INFINITY;

/** How nodes tell each other of hot keys. */
export interface HotNotices {
  /** The distance from the replicas of a namespace that a node, which may be this one, has last reported. */
  distanceMs(namespace: NamespaceId, node: NodeName): number | undefined;
  tellDistance(key: RecordKey): unknown;
  tellHot(key: RecordKey, isChanging: boolean): void;
}

interface Heat {
  hotAtMs: number;
  changedAtMs: number;
  toldAtMs: number;
  askedBy: NodeName | undefined;
}

/**
 * Tracks hot keys, on which requests conflict, and chooses the *meeting node*, to which their writes are sent. Nodes need not agree on the
 * hot keys or on the meeting node, because these affect only speed and fairness.
 */
export class HotKeys {
  readonly #context: Dependencies;
  readonly #notices: HotNotices;
  readonly #keys = new BoundedMap<RecordKey, Heat>(KEYS_MAX);

  constructor(context: Dependencies, notices: HotNotices) {
    this.#context = context;
    this.#notices = notices;
  }

  /** Notes a conflict, and tells the other nodes. Transactions also conflict on a key that they only read, which is not `isChanging`. */
  mark(key: RecordKey, isChanging = false): void {
    if (isIdempotencyRecordKey(key) || isInCatalog(key)) return;
    const isNews = isChanging && !this.isChanging(key);
    const heat = this.#heated(key, isChanging);
    if (!isNews && heat.hotAtMs - heat.toldAtMs < TELL_AGAIN_MS) return;
    heat.toldAtMs = heat.hotAtMs;
    this.#notices.tellHot(key, isChanging);
  }

  /** Notes what another node has said. It is not passed on, or nodes would keep a key hot by telling each other. */
  onTold(key: RecordKey, isChanging: boolean): void {
    this.#heated(key, isChanging);
    // A node outside the placement is never the meeting node, so nobody needs its distance.
    if (this.#context.catalog.isPlacedIn(namespaceIdOf(key), this.#context.self.region))
      this.#notices.tellDistance(key);
  }

  #heated(key: RecordKey, isChanging: boolean): Heat {
    let heat = this.#keys.get(key);
    if (!heat || !this.#isRecent(heat.hotAtMs)) {
      heat = { hotAtMs: NEVER, changedAtMs: NEVER, toldAtMs: NEVER, askedBy: undefined };
      this.#keys.set(key, heat);
    }
    heat.hotAtMs = this.#context.clock.monotonicMs();
    if (isChanging) heat.changedAtMs = heat.hotAtMs;
    return heat;
  }

  isHot(key: RecordKey): boolean {
    return this.#keys.size > 0 && this.#isRecent(this.#keys.get(key)?.hotAtMs);
  }

  /** Whether a hot key has been written lately. Only then is a turn on it worth the wait of the others. */
  isChanging(key: RecordKey): boolean {
    return this.#isRecent(this.#keys.get(key)?.changedAtMs);
  }

  #isRecent(atMs: number | undefined): boolean {
    return atMs !== undefined && this.#context.clock.monotonicMs() - atMs < HOT_MS;
  }

  /** Records that node `by` has sent a request on a hot key here. The key stays hot for as long as different nodes keep using it. */
  onAsked(key: RecordKey, by: NodeName, isWrite: boolean): void {
    if (this.#keys.get(key)?.askedBy !== by) this.mark(key, isWrite);
    const heat = this.#keys.get(key);
    if (heat) heat.askedBy = by;
    if (heat && isWrite) heat.changedAtMs = this.#context.clock.monotonicMs();
  }

  /** How long it takes until all replicas of a key that was just marked have reported their distance. It is 0 once they have. */
  msUntilKnown(key: RecordKey): number {
    const { catalog, peers } = this.#context;
    const others = catalog.replicas(key).flatMap(({ store }) => peers.nodesOf(store));
    const unknown = others.filter(
      (peer) =>
        peers.gradeOf(peer) <= peers.own.grade && this.#notices.distanceMs(namespaceIdOf(key), peer.node) === undefined,
    );
    return Math.max(0, ...unknown.map(({ nearestRttMs = 0 }) => nearestRttMs + DISTANCE_STEP_MS));
  }

  /**
   * Returns the meeting node, or `undefined` if this node is it. Of those with the best grade, it is nearest to all replicas. For a
   * request on a single key, it is chosen among the replicas of that key. It gets the values of other nodes' clients, so it always lies in
   * a region of the namespace. A node outside these regions gets `undefined` only if it knows no such node.
   */
  meetingPeer(namespace: NamespaceId, key?: RecordKey): Peer | undefined {
    const { catalog, localStore, peers, self } = this.#context;
    // The others pass over a node whose disk fails, so it must do so too.
    const isUnfit =
      localStore.isStalled || localStore.failure !== undefined || !catalog.isPlacedIn(namespace, self.region);
    const distanceOf = (node: NodeName): number | undefined => this.#notices.distanceMs(namespace, node);
    const stepOf = (node: NodeName): number =>
      Math.floor((distanceOf(node) ?? Number.POSITIVE_INFINITY) / DISTANCE_STEP_MS);
    let best: Peer | undefined;
    let bestGrade = isUnfit ? AWAY : peers.own.grade;
    for (const peer of peers.all()) {
      const grade = this.#gradeOf(peer);
      if (grade === AWAY || distanceOf(peer.node) === undefined) continue;
      if (!catalog.isPlacedIn(namespace, peer.region)) continue;
      if (key && !catalog.replicas(key).some(({ store }) => store === peer.storeName)) continue;
      const other = best?.node ?? self.node;
      const order = grade - bestGrade || stepOf(peer.node) - stepOf(other);
      if (order < 0 || (order === 0 && peer.node < other)) [best, bestGrade] = [peer, grade];
    }
    return best;
  }

  /** Whether to put off the clean-up of a key. A node that answers late has an old view of a hot one, and would interrupt its writers. */
  isLeftToOthers(key: RecordKey): boolean {
    if (this.#context.peers.own.links === WELL || !this.isHot(key)) return false;
    return this.meetingPeer(namespaceIdOf(key), key)?.told.links === WELL;
  }

  /** Two meeting nodes compete, which is worse than one that is a little slow. So this leaves out most of what only this node sees. */
  #gradeOf(peer: Peer): Grade {
    const { peers } = this.#context;
    const isUnheard = peer.isUp ? peers.isQuiet(peer) : this.#isRecent(peer.lastMessageAtMs);
    const isOnlyUnheard = peers.own.links !== WELL && peer.isServing && isUnheard;
    const grade = peers.gradeOf(peer);
    return isOnlyUnheard || grade === SLOW ? worse(peer.told.disk, peer.told.links) : grade;
  }
}
