import { type RegionName, type Sequence, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { START_POSITION, type StreamPosition } from '@meridian/core/replication/change-stream';
import type { Clock } from '../../../ports/clock.ts';
import { isCutOff } from '../../cluster/cut-off.ts';
import type { Peer } from '../../cluster/peer.ts';
import type { Peers } from '../../cluster/peers.ts';
import { FIRST_HELLO_MS, SUSPECT_MS } from '../../runtime/limits.ts';
import type { DeferredClaims } from './deferred-claims.ts';

interface Dependencies {
  readonly bootstrap: { isBootstrapped(): boolean; readonly isNeverBootstrapped: boolean };
  readonly clock: Clock;
  readonly deferredClaims: Pick<DeferredClaims, 'positionOf'>;
  readonly isRetired: (name: StoreName) => boolean;
  readonly peers: Peers;
  readonly region: RegionName;
}

/** The time that a stream gets to begin. It covers a first request that was lost. */
const STREAM_START_MS = 5_000;
/** A node waits with being ready only for streams that are fast enough to end within this time. */
const CATCH_UP_MS_MAX = 60_000;

/** What another store had when this node met it again. Its later writes do not count, or catching up would never end under load. */
interface Backlog {
  readonly id: StoreId;
  readonly from: Sequence;
  readonly to: Sequence;
  /** Its claims about this region's other stores. These may be down, and then nobody streams their writes. */
  readonly claims: readonly (readonly [StoreId, Sequence])[];
}

/**
 * Knows whether this store still lacks what was written while its node was down, cut off, paused or asleep. Until it has that, requests fetch
 * their keys from other replicas (`node/eventual/missed-writes.ts`). That is slower, so the node is not ready while the end is in sight.
 */
export class CatchUp {
  readonly #context: Dependencies;
  readonly #backlogs = new Map<StoreName, Backlog>();
  #isBehind = true;
  #isWaiting = true;
  #returnedAtMs = 0;
  #tickedAtMs = 0;
  /** Earlier reports of peers say nothing about the time of the absence. */
  #reportsFromMs = Number.NEGATIVE_INFINITY;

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
    if (isCutOff || nowMs - this.#tickedAtMs > SUSPECT_MS) this.onMissed(nowMs);
    // A pause leaves the node ready, because an overload can pause all nodes at once.
    if (isCutOff) [this.#isWaiting, this.#returnedAtMs] = [true, nowMs];
    this.#tickedAtMs = nowMs;
    this.onProgress();
  }

  /** The other stores may have gone on without this one until now. */
  onMissed(nowMs = this.#context.clock.monotonicMs()): void {
    this.#backlogs.clear();
    this.#isBehind = true;
    this.#reportsFromMs = nowMs;
  }

  /** The first node of a new cluster has lost nobody. */
  get isCutOff(): boolean {
    const { bootstrap, peers, region } = this.#context;
    const isNew = !peers.hasAnyHello && !bootstrap.isBootstrapped() && bootstrap.isNeverBootstrapped;
    return !isNew && isCutOff(peers, region);
  }

  /** Whether this store may lack writes from the absence that it could fetch. It is up to one tick old. */
  get isBehind(): boolean {
    return this.#isBehind;
  }

  /** Whether clients should use other nodes until this one has caught up. Once that is over, only another cut begins it again. */
  get isCatchingUp(): boolean {
    return this.#isWaiting;
  }

  /** Whether this node still waits for the writes of a store. */
  awaits(name: StoreName): boolean {
    return this.#isWaiting && this.#isExpectedSoon(name);
  }

  /** Called when a peer has reported what it has, or its changes were merged. */
  onProgress(): void {
    if (!this.#isBehind) return;
    const { bootstrap, peers } = this.#context;
    // A bootstrap brings everything, and has its own rules for requests and readiness.
    const stores = bootstrap.isBootstrapped() ? peers.otherStores().map(([name]) => name) : [];
    for (const name of stores) this.#recordBacklog(peers.ofStore(name) as Peer);
    this.#isWaiting &&= stores.some((name) => this.#isExpectedSoon(name));
    this.#isBehind = this.#isWaiting || this.#lagsRegion(stores.filter((name) => this.#isInRegion(name)));
  }

  #recordBacklog(peer: Peer): void {
    const { storeName, storeId: id, sequence, applied, reportedAtMs } = peer;
    if (!id || this.#backlogs.get(storeName)?.id === id || reportedAtMs < this.#reportsFromMs) return;
    const claims = [...applied].filter(([other]) => this.#isInRegion(storeNameOf(other)));
    this.#backlogs.set(storeName, { id, from: this.#positionOf(id).cursor, to: sequence, claims });
  }

  #isExpectedSoon(name: StoreName): boolean {
    const { clock, peers } = this.#context;
    const backlog = this.#backlogs.get(name);
    const spentMs = clock.monotonicMs() - this.#returnedAtMs;
    const isServing = peers.isStoreServing(name);
    if (!backlog) return spentMs < (isServing ? STREAM_START_MS : FIRST_HELLO_MS);
    const { cursor, applied } = this.#positionOf(backlog.id);
    if (!isServing || applied >= backlog.to) return false;
    const done = Math.min(1, (cursor - backlog.from) / Math.max(1, backlog.to - backlog.from));
    return spentMs < STREAM_START_MS + done * (CATCH_UP_MS_MAX - STREAM_START_MS);
  }

  #lagsRegion(neighbours: readonly StoreName[]): boolean {
    const { peers } = this.#context;
    const live = neighbours.filter((name) => peers.isStoreLive(name));
    if (live.length === 0) return neighbours.length > 0;
    return live.some((name) => {
      const backlog = this.#backlogs.get(name);
      return !backlog || this.#lacks(backlog.id, backlog.to) || backlog.claims.some((claim) => this.#lacks(...claim));
    });
  }

  /** The writes of a replaced or retired disk come by comparison, and this store may never get to claim them. */
  #lacks(id: StoreId, sequence: Sequence): boolean {
    const { peers, isRetired } = this.#context;
    const peer = peers.ofStore(storeNameOf(id));
    const isInUse = peer !== undefined && (peer.storeId ?? id) === id && !isRetired(peer.storeName);
    return isInUse && this.#positionOf(id).applied < sequence;
  }

  #isInRegion(name: StoreName): boolean {
    const { peers, region } = this.#context;
    return peers.nodesOf(name).some((peer) => peer.region === region && !peers.sharesStore(peer));
  }

  #positionOf(id: StoreId): StreamPosition {
    return this.#context.deferredClaims.positionOf(id) ?? START_POSITION;
  }
}
