import { type RegionName, type Sequence, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { START_POSITION, type StreamPosition } from '@meridian/core/replication/change-stream';
import type { Clock } from '../../../ports/clock.ts';
import { isCutOff } from '../../cluster/cut-off.ts';
import type { Peer } from '../../cluster/peer.ts';
import type { Peers } from '../../cluster/peers.ts';
import { PEER_TIMEOUT_MS, STARTUP_HELLO_WAIT_MS } from '../../runtime/limits.ts';
import type { DeferredClaims } from './deferred-claims.ts';

interface Dependencies {
  readonly bootstrap: { isBootstrapped(): boolean; readonly isNeverBootstrapped: boolean };
  readonly clock: Clock;
  readonly deferredClaims: Pick<DeferredClaims, 'positionOf'>;
  readonly isRetired: (name: StoreName) => boolean;
  readonly peers: Peers;
  readonly self: { readonly region: RegionName };
}

/** The time allowed for a replication stream to start. It covers the loss of the first request. */
const STREAM_START_MS = 5_000;
/** A node delays its readiness only for streams that are fast enough to catch up within this time. */
const CATCH_UP_MS_MAX = 60_000;

/**
 * The writes that another store had when this node reconnected to it. Later writes do not count, or
 * catching up would never finish under load.
 */
interface Backlog {
  readonly id: StoreId;
  /** Sequences of the other store: `from` is how far this store had read its stream, and `to` is its latest write. */
  readonly from: Sequence;
  readonly to: Sequence;
  /**
   * The claims (replication watermarks) that the store `id` had about the other stores of this node's region. They show
   * which writes to expect from a store that is down, and so sends no stream.
   */
  readonly claims: readonly (readonly [StoreId, Sequence])[];
}

/**
 * Tracks whether this store still lacks writes made while its node was down, partitioned, paused or asleep.
 * Until it has them, requests fetch their keys from other replicas (`node/eventual/missed-writes.ts`). That is
 * slower, so the node reports not ready as long as it expects to catch up soon. `isBehind` turns the fetching on, and
 * `isCatchingUp` delays readiness. A node that catches up slowly becomes ready while it is still behind.
 */
export class CatchUp {
  readonly #context: Dependencies;
  readonly #backlogs = new Map<StoreName, Backlog>();
  #isBehind = true;
  /** Whether the node still delays its readiness. */
  #delaysReadiness = true;
  /** When the node started, or was last partitioned from its peers. */
  #returnedAtMs = 0;
  #tickedAtMs = 0;
  /** Peer reports from before this time do not cover the node's absence. */
  #reportsValidFromMs = Number.NEGATIVE_INFINITY;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  start(): void {
    this.#returnedAtMs = this.#context.clock.monotonicMs();
    this.#tickedAtMs = this.#returnedAtMs;
    this.onProgress();
  }

  onTick(): void {
    const nowMs = this.#context.clock.monotonicMs();
    const { isCutOff } = this;
    if (isCutOff || nowMs - this.#tickedAtMs > PEER_TIMEOUT_MS) this.onWritesMissed(nowMs);
    // A late tick means that the process was paused. Unlike a partition, that leaves the node ready, because
    // an overload can pause all nodes at once.
    if (isCutOff) [this.#delaysReadiness, this.#returnedAtMs] = [true, nowMs];
    this.#tickedAtMs = nowMs;
    this.onProgress();
  }

  /** Records that the other stores may have accepted writes without this store until now. */
  onWritesMissed(nowMs = this.#context.clock.monotonicMs()): void {
    this.#backlogs.clear();
    this.#isBehind = true;
    this.#reportsValidFromMs = nowMs;
  }

  /**
   * Whether this node is partitioned from its peers. False for the first node of a new cluster, which has not lost any
   * peer: it has never bootstrapped, and has received no *hello* (the first message on a connection).
   */
  get isCutOff(): boolean {
    const { bootstrap, peers, self } = this.#context;
    const isNew = !peers.hasAnyHello && !bootstrap.isBootstrapped() && bootstrap.isNeverBootstrapped;
    return !isNew && isCutOff(peers, self.region);
  }

  /** Whether this store may lack writes from its absence that it could fetch. The value is up to one tick old. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /**
   * Whether clients should use other nodes until this node has caught up. Once false, it becomes true
   * again only if the node is cut off again.
   */
  get isCatchingUp(): boolean {
    return this.#delaysReadiness;
  }

  /** Whether this node still delays its readiness for the writes of the store `name`. */
  delaysReadinessFor(name: StoreName): boolean {
    return this.#delaysReadiness && this.#isExpectedSoon(name);
  }

  /** Called when a peer has reported its progress, or its changes were merged. */
  onProgress(): void {
    if (!this.#isBehind) return;
    const { bootstrap, peers } = this.#context;
    // A bootstrap copies all data, and has its own rules for requests and readiness.
    const stores = bootstrap.isBootstrapped() ? peers.otherStores().map(([name]) => name) : [];
    for (const name of stores) this.#recordBacklog(peers.bestNodeOfStore(name) as Peer);
    this.#delaysReadiness &&= stores.some((name) => this.#isExpectedSoon(name));
    this.#isBehind = this.#delaysReadiness || this.#isBehindOwnRegion(stores.filter((name) => this.#isInRegion(name)));
  }

  #recordBacklog(peer: Peer): void {
    const { storeName, storeId: id, sequence, claims: applied, reportedAtMs } = peer;
    if (!id || this.#backlogs.get(storeName)?.id === id || reportedAtMs < this.#reportsValidFromMs) return;
    const claims = [...applied].filter(([other]) => this.#isInRegion(storeNameOf(other)));
    this.#backlogs.set(storeName, { id, from: this.#positionOf(id).cursor, to: sequence, claims });
  }

  /** Whether this store's backlog from `name` is still arriving, and fast enough to finish within `CATCH_UP_MS_MAX`. */
  #isExpectedSoon(name: StoreName): boolean {
    const { clock, peers } = this.#context;
    const backlog = this.#backlogs.get(name);
    const spentMs = clock.monotonicMs() - this.#returnedAtMs;
    const isServing = peers.isStoreServing(name);
    // The store has not reported its backlog yet. If it is not serving, allow only the short wait for a peer's hello.
    if (!backlog) return spentMs < (isServing ? STREAM_START_MS : STARTUP_HELLO_WAIT_MS);
    // The time allowed grows with the progress: from `STREAM_START_MS` at 0% to `CATCH_UP_MS_MAX` at 100%.
    const { cursor, applied } = this.#positionOf(backlog.id);
    if (!isServing || applied >= backlog.to) return false;
    const fractionDone = Math.min(1, (cursor - backlog.from) / Math.max(1, backlog.to - backlog.from));
    return spentMs < STREAM_START_MS + fractionDone * (CATCH_UP_MS_MAX - STREAM_START_MS);
  }

  /** Whether this store may lack writes that `neighbours`, the other stores of its region, had when it reconnected. */
  #isBehindOwnRegion(neighbours: readonly StoreName[]): boolean {
    const { peers } = this.#context;
    const liveNeighbours = neighbours.filter((name) => peers.isStoreLive(name));
    if (liveNeighbours.length === 0) return neighbours.length > 0;
    return liveNeighbours.some((name) => {
      const backlog = this.#backlogs.get(name);
      return !backlog || this.#lacks(backlog.id, backlog.to) || backlog.claims.some((claim) => this.#lacks(...claim));
    });
  }

  /**
   * Whether this store lacks writes of `id` up to `sequence`. Always false for a replaced or retired disk, because its
   * writes arrive through anti-entropy, and this store's claim may never cover them.
   */
  #lacks(id: StoreId, sequence: Sequence): boolean {
    const { peers, isRetired } = this.#context;
    const peer = peers.bestNodeOfStore(storeNameOf(id));
    const isInUse = peer !== undefined && (peer.storeId ?? id) === id && !isRetired(peer.storeName);
    return isInUse && this.#positionOf(id).applied < sequence;
  }

  /** Whether `name` is another store in this node's region. */
  #isInRegion(name: StoreName): boolean {
    const { peers, self } = this.#context;
    return peers.nodesOf(name).some((peer) => peer.region === self.region && !peers.sharesStore(peer));
  }

  /** This store's progress with the stream of `id`: `cursor` is how far it has read, and `applied` is its claim. */
  #positionOf(id: StoreId): StreamPosition {
    return this.#context.deferredClaims.positionOf(id) ?? START_POSITION;
  }
}
