// Chooses the replicas that watchers read. docs/internals/watch.md has the rules.
//
// A watcher reads each partition from one replica, its *source*, in *pages* of changed rows. A *view* is a choice of
// sources for a namespace: one for each partition, or just one for a *focused* watcher, whose keys are all in one
// partition. Watchers that use the same view object can share pages, so views are cached.
//
// The nearest healthy replicas are the best sources, but changing sources (a *move*) is risky. To move from store A to
// B, a watcher needs a *watermark*, which A provides and which says where to resume in B. The move discards the
// watermark. If the watcher must move again before B has provided a new one, it is *reset*: it receives the full state
// again. So while stores come and go, as in a rolling restart, a watcher may take a *detour*: a view whose sources are
// not the nearest. This file builds the views, and `moves.ts` picks one for each watcher.

import { MeridianError } from '@meridian/core/base/errors';
import { type RecordKey, recordKey, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { PHASE_RULES } from '@meridian/core/cluster/placement/layout-phases';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { ALL_PARTITIONS, type Partition, partitionOf } from '@meridian/core/cluster/placement/partition';
import { chooseSources } from '@meridian/core/cluster/placement/sources';
import type { SinglePartitionInfo, WatchView } from '@meridian/core/replication/watch/checkpoint';
import { isSinglePartition, type WatchScope } from '@meridian/core/replication/watch/scope';
import { type Grade, SLOW, VERY_SLOW, WELL } from '../cluster/grade.ts';
import { namespaceNotFound } from '../namespaces/namespace-errors.ts';
import { noPartitionReplicaReached } from '../runtime/errors.ts';
import { PING_MS } from '../runtime/limits.ts';
import { replicasPerRegion } from '../store/catalog/catalog.ts';
import type { NodeContext } from '../store/context.ts';
import { ensureMayRead } from '../store/health/readiness.ts';
import { type LackingStoresContext, mayTrustOtherReplicas, storesLackingRows } from '../store/losses/lacking-stores.ts';

export type ViewDependencies = LackingStoresContext &
  Pick<NodeContext, 'catalog' | 'clock' | 'hashes' | 'layoutFingerprint' | 'placement' | 'status'>;

/** A store that has returned no page for this long is avoided for `AVOIDED_MS`, even if its node seems healthy. */
const FAILING_MS = 1_000;
const AVOIDED_MS = 3_000;
/**
 * For this long after startup, a node whose own store is not usable yet rejects watchers. They would otherwise move
 * twice, to another store and back, which causes a reset.
 */
const STARTING_MS = 3_000;
/** After connecting, a peer needs up to this long to report in a ping whether it is checking its disk for rollback. */
const RETURNING_MS = 2 * PING_MS;
/** After a restart, a store normally needs less than this to catch up, and to learn which of its values are chosen. */
const RESTARTING_MS = 5_000;
/**
 * The number of phases that end a layout change: `switched` (the new replicas take over), `cleaning` and `stable`. Each
 * phase raises the layout's *epoch* by one. So if a change started in epoch 10, the replicas of the previous change
 * took over in epoch 7.
 */
const LAST_PHASES = 3;
/**
 * When no store has come or gone for this long, a rolling restart is probably over. Watchers on a detour then try to
 * move back this often.
 */
const CALM_MS = 15_000;
/**
 * When no store has come or gone for this long, all detours end, even if that resets a watcher without a watermark. A
 * source that has provided no watermark in all this time may be lagging.
 */
const DETOURS_MS_MAX = 120_000;

export interface NamespaceView extends WatchView {
  /** The namespace's definition. */
  readonly definition: Namespace;
  /** The source of each partition. A focused view has only one element. */
  readonly sourceByPartition: readonly StoreId[];
  readonly sourceOf: (key: RecordKey) => StoreId;
  /** Identifies the sources and the processes that serve them. It changes when any of these may have restarted. */
  readonly sourceProcesses: string;
  /**
   * Set only in a focused view: the unavailable stores that do not hold the watched partition. The source leaves them
   * out of its watermark and its staleness, which they would otherwise hold back.
   */
  readonly unrelated?: readonly StoreName[];
}

/** The view for one watcher's keys (its `WatchScope`). */
export interface ScopedView {
  readonly view: NamespaceView;
  /** Set for a focused watcher. */
  readonly focus?: SinglePartitionInfo;
}

/**
 * The cache of a namespace's detours. It is replaced when the namespace's `Sourcing` is recomputed, and at `endMs`,
 * which is at most `CALM_MS` after its creation.
 */
export interface Detours {
  /** The stores that can currently serve as sources. */
  readonly usableStores: readonly StoreId[];
  /** Whether no store has come or gone for `CALM_MS`. */
  readonly isMembershipStable: boolean;
  readonly endMs: number;
  /** Caches detours by what was asked for: sources to keep, or stores to avoid. `undefined` if none is possible. */
  readonly byRequest: Map<string, ScopedView | undefined>;
  /** The same views by their sources, so that different requests with the same result get the same object. */
  readonly views: Map<string, NamespaceView>;
}

/** The nearest sources of one namespace, with the views that are cached for as long as `inputsKey` is unchanged. */
interface Sourcing {
  readonly namespace: Namespace;
  /** All inputs from which this object was computed, as text. */
  readonly inputsKey: string;
  /** The known ids of the stores that hold the namespace, whether or not they can serve as sources now. */
  readonly ids: readonly StoreId[];
  /** The source of each partition that has one. */
  readonly sourceByPartition: readonly (StoreId | undefined)[];
  /** The stores that hold the namespace, but cannot be used as sources at the moment. */
  readonly unavailableStores: readonly StoreName[];
  /** The view of all partitions, unless a partition has no source. */
  readonly allPartitionsView: NamespaceView | undefined;
  /** The focused views. Partitions share a view if they have the same source and the same unavailable replicas. */
  readonly singlePartitionViews: Map<string, NamespaceView>;
  /** Those of `ids` that can serve as sources now. */
  readonly usableStores: readonly StoreId[];
  /** A fingerprint of the usable stores and the processes that serve them. It changes when a store comes or goes. */
  readonly servers: string;
  /** When `servers` last changed. */
  readonly serversSinceMs: number;
  detours?: Detours;
}

/** Computes and caches the views of each namespace. Normally a partition's source is its nearest healthy replica. */
export class Views {
  readonly #context: ViewDependencies;
  readonly #startedAtMs: number;
  readonly #hadData: boolean;
  readonly #byName = new Map<string, Sourcing>();
  readonly #failingSinceMs = new Map<StoreName, number>();
  readonly #avoidedUntilMs = new Map<StoreName, number>();

  constructor(context: ViewDependencies) {
    this.#context = context;
    this.#startedAtMs = context.clock.monotonicMs();
    this.#hadData = context.store.sequence > 0;
  }

  /** Whether this node's store existed before the node started, and may still be catching up. */
  get hasJustRestarted(): boolean {
    return this.#hadData && this.#context.clock.monotonicMs() - this.#startedAtMs < RESTARTING_MS;
  }

  /**
   * The view of the nearest sources for a watcher of these keys. It stays the same object as long as nothing changes
   * for its watchers.
   * @throws NAMESPACE_NOT_FOUND, REPLICA_UNAVAILABLE
   */
  nearestView(name: string, scope: WatchScope): ScopedView {
    const { catalog } = this.#context;
    const sourcing = this.#sourcingOf(name);
    const { namespace, sourceByPartition, allPartitionsView } = sourcing;
    const onlyPartition = this.#onlyPartitionOf(namespace, scope);
    if (onlyPartition === undefined && allPartitionsView) return { view: allPartitionsView };
    // Either the watcher is focused, or some partition has no source. In the second case, pick that partition, for
    // which the error below is thrown.
    const partition = onlyPartition ?? (sourceByPartition.indexOf(undefined) as Partition);
    const replicas = catalog.replicasOfPartition(namespace, partition, this.#servingSide());
    const source = sourceByPartition[partition];
    if (!source) throw noPartitionReplicaReached(replicas);
    // The stores that hold the partition. `undefined` during a layout change, when any store may hold it.
    const names = catalog.layoutChange ? undefined : replicas.map(({ store }) => store);
    const unrelated = names ? sourcing.unavailableStores.filter((store) => !names.includes(store)) : [];
    const cacheKey = cacheKeyOf([source], unrelated);
    const view = sourcing.singlePartitionViews.get(cacheKey) ?? {
      ...this.#viewOf(namespace, sourcing.ids, [source]),
      unrelated,
    };
    sourcing.singlePartitionViews.set(cacheKey, view);
    return { view, focus: { replicas: names, fullAssignmentHash: allPartitionsView?.assignmentHash } };
  }

  /** `undefined` if all watchers must read the nearest sources, as during a layout change. */
  allowedDetours(name: string): Detours | undefined {
    const { catalog, clock } = this.#context;
    const sourcing = this.#sourcingOf(name);
    const mustUseNearest = clock.monotonicMs() - sourcing.serversSinceMs >= DETOURS_MS_MAX;
    return catalog.layoutChange || mustUseNearest ? undefined : this.#currentDetours(sourcing);
  }

  /** The detour that keeps the sources of an earlier view, unless one of them is no longer a healthy replica. */
  viewKeepingSources(formerChoice: NamespaceView, scope: WatchScope): ScopedView | undefined {
    return this.#findDetour(
      formerChoice.definition.name,
      scope,
      `keeping ${formerChoice.assignmentHash}`,
      ({ namespace }, healthyIds) =>
        (partition) => {
          const id = formerChoice.sourceByPartition[formerChoice.sources.length === 1 ? 0 : partition] as StoreId;
          const replicas = this.#context.catalog.replicasOfPartition(namespace, partition, this.#servingSide());
          return healthyIds.includes(id) && replicas.some(({ store }) => store === storeNameOf(id)) ? id : undefined;
        },
    );
  }

  /** The detour that reads the `avoided` stores only for partitions that have no other healthy replica. */
  viewAvoidingStores(name: string, scope: WatchScope, avoided: readonly StoreId[]): ScopedView {
    return this.#findDetour(name, scope, `avoiding ${avoided.join()}`, (sourcing, healthyIds) => {
      const preferredSources = this.#assign(
        sourcing.namespace,
        healthyIds.filter((id) => !avoided.includes(id)),
        sourcing,
      );
      return (partition) => preferredSources[partition] ?? sourcing.sourceByPartition[partition];
    }) as ScopedView;
  }

  /**
   * Builds a detour, or takes it from the cache under `detourName`. `chooser` returns the function that picks each
   * partition's source. The result is `undefined` if a watched partition gets no source.
   */
  #findDetour(
    name: string,
    scope: WatchScope,
    detourName: string,
    chooser: (sourcing: Sourcing, healthyIds: readonly StoreId[]) => (partition: Partition) => StoreId | undefined,
  ): ScopedView | undefined {
    const { view: nearest, focus } = this.nearestView(name, scope);
    const sourcing = this.#sourcingOf(name);
    const { namespace, ids, usableStores } = sourcing;
    const { byRequest, views } = this.#currentDetours(sourcing);
    const onlyPartition = this.#onlyPartitionOf(namespace, scope);
    const cacheKey = `${detourName} ${onlyPartition}`;
    if (byRequest.has(cacheKey)) return byRequest.get(cacheKey);
    // Passing `undefined` turns off the penalty for a store that has just returned.
    const healthyIds = usableStores.filter(
      (id) => this.#gradeOf(id, undefined) <= SLOW && !this.#context.incompleteStores.has(id),
    );
    const assigned = (onlyPartition === undefined ? ALL_PARTITIONS : [onlyPartition]).map(
      chooser(sourcing, healthyIds),
    );
    byRequest.set(cacheKey, undefined);
    if (!assigned.every((id) => id !== undefined)) return undefined;
    const newView = { ...this.#viewOf(namespace, ids, assigned), ...(focus && { unrelated: nearest.unrelated }) };
    const view = views.get(detourCacheKeyOf(newView)) ?? newView;
    views.set(detourCacheKeyOf(view), view);
    // With `fullAssignmentHash`, a focused watcher could resume from a cursor made for all partitions. Clear it,
    // because such a cursor holds this partition's position in the nearest source, and not in the detour's.
    byRequest.set(cacheKey, { view, ...(focus && { focus: { ...focus, fullAssignmentHash: undefined } }) });
    return byRequest.get(cacheKey);
  }

  #currentDetours(sourcing: Sourcing): Detours {
    const nowMs = this.#context.clock.monotonicMs();
    if (sourcing.detours && nowMs < sourcing.detours.endMs) return sourcing.detours;
    const calmAtMs = sourcing.serversSinceMs + CALM_MS;
    const isMembershipStable = nowMs >= calmAtMs;
    const endMs = isMembershipStable ? nowMs + CALM_MS : calmAtMs;
    sourcing.detours = {
      usableStores: sourcing.usableStores,
      isMembershipStable,
      endMs,
      byRequest: new Map(),
      views: new Map(),
    };
    return sourcing.detours;
  }

  /** The partition of a focused watcher. `undefined` if a watcher of these keys reads all partitions. */
  #onlyPartitionOf(namespace: Namespace, scope: WatchScope): Partition | undefined {
    const { catalog } = this.#context;
    const isFocused = catalog.hasRegionOfSeveralStores && isSinglePartition(scope, namespace.partitionBy);
    return isFocused ? catalog.partitionIn(namespace, recordKey(namespace.id, scope.text)) : undefined;
  }

  /** Whether watchers still use this view of their namespace. */
  isCurrent(view: NamespaceView): boolean {
    try {
      const sourcing = this.#sourcingOf(view.definition.name);
      return (
        view === sourcing.allPartitionsView ||
        view === sourcing.singlePartitionViews.get(cacheKeyOf(view.sources, view.unrelated)) ||
        view === this.#currentDetours(sourcing).views.get(detourCacheKeyOf(view))
      );
    } catch (error) {
      if (error instanceof MeridianError) return false;
      throw error;
    }
  }

  /** Returns a namespace's sources, recomputed if any input has changed. Unchanged views keep their identity. */
  #sourcingOf(name: string): Sourcing {
    const { catalog, placement, status, clock } = this.#context;
    ensureMayRead(this.#context);
    // `mayVote`: the local store is bootstrapped, verified and not fenced, so watchers may rely on it to be complete.
    if (!status.mayVote && clock.monotonicMs() - this.#startedAtMs < STARTING_MS)
      throw new MeridianError('REPLICA_UNAVAILABLE', 'This node has just started. Try again in a moment.');
    const namespace = catalog.get(name);
    const previousSourcing = this.#byName.get(name);
    if (!namespace) {
      this.#byName.delete(name);
      throw namespaceNotFound(name, catalog.restorable());
    }
    const stores = placement.allStores().filter(({ region }) => replicasPerRegion(namespace, region) > 0);
    const ids = stores.flatMap((store) => this.#idOf(store.name) ?? []);
    const usableStores = ids.filter((id) => this.#isUsable(storeNameOf(id)));
    const servers = this.#describeProcesses(usableStores);
    const grades = usableStores.map((id) => this.#gradeOf(id, previousSourcing));
    const inputsKey = `${catalog.fingerprint} ${ids.join()} ${servers} ${grades.join()} ${storesLackingRows(this.#context).join()}`;
    if (previousSourcing?.inputsKey === inputsKey) return previousSourcing;
    const sourceByPartition = this.#assign(namespace, usableStores, previousSourcing);
    const usableNames = new Set(usableStores.map(storeNameOf));
    const unavailableStores = stores.map((store) => store.name).filter((store) => !usableNames.has(store));
    const newView = sourceByPartition.every((id) => id !== undefined)
      ? this.#viewOf(namespace, ids, sourceByPartition)
      : undefined;
    const isUnchanged =
      newView !== undefined &&
      previousSourcing?.allPartitionsView !== undefined &&
      isSameView(previousSourcing.allPartitionsView, newView);
    const keepsFocused = isUnchanged && previousSourcing.unavailableStores.join() === unavailableStores.join();
    const singlePartitionViews = keepsFocused
      ? previousSourcing.singlePartitionViews
      : new Map<string, NamespaceView>();
    const allPartitionsView = isUnchanged ? previousSourcing.allPartitionsView : newView;
    const serversSinceMs =
      previousSourcing?.servers === servers ? previousSourcing.serversSinceMs : clock.monotonicMs();
    const sourcing = {
      namespace,
      inputsKey,
      ids,
      sourceByPartition,
      unavailableStores,
      allPartitionsView,
      singlePartitionViews,
      usableStores,
      servers,
      serversSinceMs,
    };
    this.#byName.set(name, sourcing);
    return sourcing;
  }

  onPage(id: StoreId): void {
    this.#failingSinceMs.delete(storeNameOf(id));
  }

  onFailure(id: StoreId): void {
    const [name, nowMs] = [storeNameOf(id), this.#context.clock.monotonicMs()];
    const sinceMs = this.#failingSinceMs.get(name) ?? nowMs;
    this.#failingSinceMs.set(name, sinceMs);
    if (nowMs - sinceMs >= FAILING_MS) this.#avoidedUntilMs.set(name, nowMs + AVOIDED_MS);
  }

  #idOf(name: StoreName): StoreId | undefined {
    const { self, store, peers, catalog } = this.#context;
    const id = name === self.store ? store.id : peers.bestNodeOfStore(name)?.storeId;
    return id && !catalog.layout.isRetired(id) ? id : undefined;
  }

  #describeProcesses(ids: readonly StoreId[]): string {
    const { self, peers } = this.#context;
    const descriptions = ids.map((id) => {
      const peer = storeNameOf(id) === self.store ? undefined : peers.bestNodeOfStore(storeNameOf(id));
      return peer ? `${id} ${peer.node} ${peer.connectedAtMs}` : id;
    });
    return descriptions.join();
  }

  /**
   * Rates a store as a source, from best to worst: `WELL`, `SLOW`, `VERY_SLOW`. A move is costly, so one missed ping
   * does not worsen the grade. The node's own store is always `WELL`. `before` is the previous choice of sources.
   */
  #gradeOf(id: StoreId, before: Sourcing | undefined): Grade {
    const { self, peers, clock } = this.#context;
    const peer = storeNameOf(id) === self.store ? undefined : peers.bestNodeOfStore(storeNameOf(id));
    if (!peer) return WELL;
    // A store that has just returned serves no pages yet, so it must not become a new source. Watchers that moved to it
    // would soon move again and be reset.
    const isReturning = peer.state === 'verifying' || clock.monotonicMs() - peer.connectedAtMs < RETURNING_MS;
    return isReturning && before && !before.sourceByPartition.includes(id) ? VERY_SLOW : peers.recentGradeOf(peer);
  }

  #isUsable(name: StoreName): boolean {
    const { self, status, peers, clock } = this.#context;
    if ((this.#avoidedUntilMs.get(name) ?? Number.NEGATIVE_INFINITY) > clock.monotonicMs()) return false;
    if (name !== self.store) return peers.isStoreServing(name) && peers.bestNodeOfStore(name)?.isBootstrapped === true;
    return status.mayVote && status.isStoreReachable;
  }

  /** Finds the source of each partition. Among remote regions, prefers the one already being read, to avoid moves. */
  #assign(namespace: Namespace, usable: readonly StoreId[], before?: Sourcing): readonly (StoreId | undefined)[] {
    const { placement, peers, self, catalog } = this.#context;
    const idOf = new Map(usable.map((id) => [storeNameOf(id), id]));
    const grades = new Map(usable.map((id) => [storeNameOf(id), this.#gradeOf(id, before)]));
    const distances = new Map(placement.layout.regions.map(({ name }) => [name, peers.rttMs(name)]));
    const side = this.#servingSide();
    const lacking = storesLackingRows(this.#context);
    return ALL_PARTITIONS.map((partition) => {
      const formerChoice = before?.sourceByPartition[partition];
      const formerRegion = formerChoice && placement.regionOfStore(storeNameOf(formerChoice));
      const replicas = catalog.replicasOfPartition(namespace, partition, side);
      // A client takes each key that a snapshot omits as absent, so no source is better than one that lacks rows.
      const candidates =
        lacking.length > 0 && mayTrustOtherReplicas(replicas, lacking)
          ? replicas.filter(({ store }) => !lacking.includes(store))
          : replicas;
      const [source] = chooseSources(candidates, {
        rankOf: (store) => grades.get(store) ?? Number.POSITIVE_INFINITY,
        // If this node's own links are slow, all peers look slow, so a worse grade is tolerated.
        worstToleratedRank: peers.ownHealth.links === WELL ? SLOW : VERY_SLOW,
        // Round-trip times are never negative, so the local region ranks first, and the region already read second.
        distanceOf: (region) =>
          region === self.region ? -2 : region === formerRegion ? -1 : (distances.get(region) as number),
      });
      return source && idOf.get(source.store);
    });
  }

  /** Which replicas serve requests and form quorums now: those from `before` a layout change, or those `after` it. */
  #servingSide(): 'before' | 'after' {
    return PHASE_RULES[this.#context.catalog.layoutChange?.phase ?? 'stable'].deciding === 'after' ? 'after' : 'before';
  }

  #viewOf(namespace: Namespace, ids: readonly StoreId[], assigned: readonly StoreId[]): NamespaceView {
    const { catalog, hashes, placement, layoutFingerprint } = this.#context;
    // `since` is the epoch in which the latest layout change started, or 0 if there has been none.
    const { since = 0, isCancelled = false } = catalog.layout.latest?.running ?? {};
    // Whether the sources are the replicas that the change introduced. Cancelling a change swaps `before` and `after`.
    const isNewLayout = since > 0 && (this.#servingSide() === 'after') !== isCancelled;
    const sources = [...new Set(assigned)];
    return {
      definition: namespace,
      namespace: namespace.id,
      isLww: namespace.conflict === 'lww',
      clusterFileFingerprint: layoutFingerprint(),
      epoch: catalog.layout.epoch,
      assignmentHash: Number(BigInt.asUintN(32, hashes.text(assigned.join()))),
      ids,
      sources,
      sourceByPartition: assigned,
      sourceProcesses: this.#describeProcesses(sources),
      // A cursor is too old if it predates the switch of the previous change. It would span two changes, in which a
      // source could have lost keys and regained them.
      minEpochToKeepOffsets: since - LAST_PHASES,
      // To move to a new replica, a watcher needs a watermark from a time when that replica was sent every write. In
      // epoch `since`, some nodes may not know of the change yet. In `since + 1`, all do.
      minEpochToMove: isNewLayout ? since + 1 : since - LAST_PHASES,
      isIncomplete: (id) => this.#context.incompleteStores.has(id),
      membershipStatusOf: (id) => {
        if (catalog.layout.isRetired(id)) return 'retired';
        const region = placement.regionOfStore(storeNameOf(id));
        return region !== undefined && replicasPerRegion(namespace, region) > 0 ? 'present' : 'left';
      },
      sourceOf: (key) =>
        assigned[sources.length === 1 ? 0 : partitionOf(hashes.text, key, namespace.partitionBy)] as StoreId,
    };
  }
}

function cacheKeyOf(sources: readonly StoreId[], unrelated: readonly StoreName[] = []): string {
  return [...sources, ...unrelated].join();
}

function detourCacheKeyOf({ assignmentHash, unrelated }: NamespaceView): string {
  return `${assignmentHash} ${unrelated?.join()}`;
}

function isSameView(one: NamespaceView, other: NamespaceView): boolean {
  const fields = ['namespace', 'isLww', 'epoch', 'assignmentHash', 'sourceProcesses'] as const;
  return fields.every((field) => one[field] === other[field]) && one.ids.join() === other.ids.join();
}
