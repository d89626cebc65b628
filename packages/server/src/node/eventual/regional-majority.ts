// A write to an eventual key is acknowledged once a majority of its region's replicas have it, or a replica in another
// region has stood in for a slow one. So only the key's decider is sure to have it. Any other replica that serves a
// read first asks enough others to form a majority, the decider first, and a region reads its own writes.

import { namespaceIdOf, type RecordKey, type StoreName } from '@meridian/core/base/ids';
import { PendingBatch } from '@meridian/core/base/pending-batch';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import { BATCHED_CALLS_MAX } from '@meridian/core/protocol/calls/eventual';
import { UNAVAILABLE } from '../cluster/grade.ts';
import type { Peer } from '../cluster/peer.ts';
import type { RunningRequest } from '../runtime/deadline.ts';
import { storeTooSlow } from '../runtime/errors.ts';
import type { NodeContext } from '../store/context.ts';
import { type DeciderContext, replicasInDeciderOrder } from './deciders.ts';
import { mayLagNeighbours, mergeFetched, NEIGHBOUR_FETCH_TIMEOUT_MS } from './neighbours.ts';

type Dependencies = DeciderContext &
  Pick<NodeContext, 'appliedSequences' | 'calls' | 'clock' | 'lifecycle' | 'localStore' | 'sleeps' | 'upgrade'>;
type Request = Pick<RunningRequest, 'requestId' | 'deadline'>;

/** The versions of one key that other replicas have returned. */
type Versions = readonly Uint8Array[];

/** The keys that are fetched together, and have the same replicas. */
interface Group {
  /** In the order in which they decide. */
  readonly stores: readonly StoreName[];
  /** How many of `stores` must respond. */
  readonly needed: number;
  /** Whether this store has the keys, so that only the rows that it lacks are needed. */
  readonly isReplica: boolean;
  readonly requestId: string;
  readonly keys: Set<RecordKey>;
  readonly fetched: PromiseWithResolvers<ReadonlyMap<RecordKey, Versions>>;
}

const ONE_DECIDER_SINCE = 20;
/**
 * If a replica has not responded this long after its round trip, the others are asked too. One of two replicas goes on
 * alone, because it lacks a write only if it has been slow.
 */
const HEDGE_MS = 20;
/** Messages cost far more than their keys. So while a fetch is in flight, new keys wait for its end, but at most this long. */
const GATHER_MS_MAX = 2;
const NO_VERSIONS: Versions = [];

export class RegionalMajority {
  readonly #context: Dependencies;
  readonly #groups = new PendingBatch<Map<string, Group>>({
    create: () => new Map(),
    schedule: (send) => {
      const { clock } = this.#context;
      if (this.#inFlightCount === 0) clock.soon(send);
      else this.#cancelGathering = clock.timer(GATHER_MS_MAX, send);
    },
    send: (groups) => {
      this.#cancelGathering?.();
      this.#cancelGathering = undefined;
      for (const group of groups.values()) this.#send(group);
    },
  });
  #inFlightCount = 0;
  #cancelGathering: (() => void) | undefined;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /** Whether a single replica of the key may lack a write that this region has acknowledged. */
  #mayAnyReplicaLag(key: RecordKey): boolean {
    const { catalog, self } = this.#context;
    if (!catalog.hasRegionOfSeveralStores) return false;
    const nearCount = catalog.replicasInRegion(key, self.region).length;
    if (nearCount < 2 || catalog.replicas(key).length < 3) return false;
    const namespace = catalog.byId(namespaceIdOf(key));
    return namespace !== 'dropped' && namespace?.mode === 'eventual';
  }

  /** Nodes of protocol 19 write at any replica. */
  get #doAllWritesGoToDecider(): boolean {
    return this.#context.upgrade.isEnabled(ONE_DECIDER_SINCE);
  }

  isNeededToRead(key: RecordKey): boolean {
    if (!this.#mayAnyReplicaLag(key)) return false;
    return (
      !this.#doAllWritesGoToDecider || !this.#context.catalog.isReplicaHere(key) || mayLagNeighbours(this.#context, key)
    );
  }

  /** Otherwise a decider that may lag gets its neighbours' writes through `Handover`. */
  isNeededToWrite(key: RecordKey): boolean {
    return this.#mayAnyReplicaLag(key) && !this.#doAllWritesGoToDecider;
  }

  /** The replica that decides the key while all are healthy. */
  usualDecider(key: RecordKey): StoreName | undefined {
    return this.#inDeciderOrder(key)[0];
  }

  #inDeciderOrder(key: RecordKey): readonly StoreName[] {
    const { catalog, self } = this.#context;
    const replicas = catalog.replicasInRegion(key, self.region);
    return replicasInDeciderOrder(this.#context, key, self.region, replicas).map(({ store }) => store);
  }

  /**
   * Fetches the versions that one replica may lack: this store, or the store `except`. Read this store only afterwards,
   * because the writes that it has by the time of the request are left out. Never rejects. If too few replicas respond
   * in time, it returns what it has.
   */
  fetch(key: RecordKey, request: Request, except?: StoreName): Promise<Versions> {
    const versions = this.#groupFor(key, request, except).fetched.promise.then((all) => all.get(key) ?? NO_VERSIONS);
    if (request.deadline.leftMs >= 2 * NEIGHBOUR_FETCH_TIMEOUT_MS) return versions;
    return request.deadline
      .subDeadline(1 / 2)
      .race(versions, storeTooSlow)
      .catch(() => NO_VERSIONS);
  }

  /** Merges those versions into this store, which is a replica of the key. Never rejects. */
  async catchUp(key: RecordKey, request: Request): Promise<void> {
    if (!this.#context.status.isStoreFitToCoordinate) return;
    const versions = await this.fetch(key, request);
    if (versions.length === 0) return;
    const merging = mergeFetched(
      this.#context,
      versions.map((bytes) => [[key, bytes]]),
      request,
    );
    await request.deadline
      .subDeadline(1 / 2)
      .race(merging, storeTooSlow)
      .catch(() => undefined);
  }

  #groupFor(key: RecordKey, { requestId }: Request, except: StoreName | undefined): Group {
    const replicas = this.#inDeciderOrder(key);
    const stores = replicas.filter((store) => store !== (except ?? this.#context.self.store));
    const name = `${stores.join(' ')} without ${except}`;
    if ((this.#groups.current?.get(name)?.keys.size ?? 0) >= BATCHED_CALLS_MAX) this.#groups.flush();
    const group = this.#groups.open().getOrInsertComputed(name, () => ({
      stores,
      needed: majoritySize(replicas.length) - 1,
      isReplica: except === undefined,
      requestId,
      keys: new Set(),
      fetched: Promise.withResolvers(),
    }));
    group.keys.add(key);
    return group;
  }

  #send({ stores, needed, isReplica, requestId, keys, fetched }: Group): void {
    const { appliedSequences, calls, clock } = this.#context;
    const found = new Map<RecordKey, Versions>();
    const unasked = this.#sourcesOf(stores, needed);
    const knownWrites = isReplica ? appliedSequences.claimsIncludingOwn() : undefined;
    const untilMs = clock.monotonicMs() + NEIGHBOUR_FETCH_TIMEOUT_MS;
    let [missingCount, pendingCount] = [needed, 0];
    const ask = (count: number): void => {
      for (const { node } of unasked.splice(0, count)) {
        pendingCount += 1;
        void calls
          .call(node, requestId, Math.max(1, Math.ceil(untilMs - clock.monotonicMs())), {
            kind: 'fetch',
            keys: [...keys],
            knownWrites,
          })
          .then((rows) => {
            for (const [key, bytes] of rows) found.set(key, [...(found.get(key) ?? NO_VERSIONS), bytes]);
            missingCount -= 1;
          })
          .catch(() => undefined)
          .then(() => {
            pendingCount -= 1;
            ask(Math.max(0, missingCount - pendingCount));
          });
      }
      if (missingCount > 0 && pendingCount > 0) return;
      cancelHedge();
      fetched.resolve(found);
    };
    const cancelHedge = clock.timer(HEDGE_MS + (unasked[0]?.rttMs ?? 0), () =>
      stores.length === 1 ? fetched.resolve(found) : ask(unasked.length),
    );
    this.#inFlightCount += 1;
    void fetched.promise.then(this.#onFetched);
    ask(needed);
  }

  readonly #onFetched = (): void => {
    if (--this.#inFlightCount === 0 && this.#cancelGathering) this.#context.clock.soon(this.#groups.flush);
  };

  /**
   * One node of each store that can respond, the healthiest first. A bootstrapping store lacks older writes, so it is
   * asked only if too few others are left, as in the first moments of a cluster.
   */
  #sourcesOf(stores: readonly StoreName[], needed: number): Peer[] {
    const { peers } = this.#context;
    const sources = stores
      .flatMap((store) => peers.bestNodeOfStore(store) ?? [])
      .filter((peer) => !peers.isRetired(peer) && peers.gradeOf(peer) !== UNAVAILABLE)
      .sort((one, other) => peers.gradeOf(one) - peers.gradeOf(other));
    const bootstrapped = sources.filter(({ isBootstrapped }) => isBootstrapped);
    return bootstrapped.length < needed ? sources : bootstrapped;
  }
}
