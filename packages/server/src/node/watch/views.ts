import { MeridianError } from '@meridian/core/base/errors';
import { type RecordKey, type RegionName, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { PHASE_RULES } from '@meridian/core/cluster/placement/layout-phases';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { PARTITIONS, type Partition, partitionOf } from '@meridian/core/cluster/placement/partition';
import type { View } from '@meridian/core/replication/watch/checkpoint';
import { AWAY, type Grade, SLOW, VERY_SLOW, WELL } from '../cluster/grade.ts';
import { namespaceNotFound } from '../namespaces/namespace-errors.ts';
import { replicasPerRegion } from '../store/catalog/catalog.ts';
import type { NodeContext } from '../store/context.ts';
import { ensureMayRead } from '../store/health/readiness.ts';

export type ViewDependencies = Pick<
  NodeContext,
  'catalog' | 'clock' | 'hashes' | 'layoutFingerprint' | 'peers' | 'placement' | 'self' | 'status' | 'store'
>;

/** A store that has given no page for this long is passed over for a while, although its node seems to be well. */
const FAILING_MS = 1_000;
const SHUNNED_MS = 3_000;
/** A node that has just started may count on its own store in a moment. Two moves in that time, away and back, would cause a reset. */
const STARTING_MS = 3_000;
/** After a restart, a store normally needs less than this to get what it has missed, and to learn which of its values are chosen. */
const RESTARTING_MS = 5_000;
/** The phases `switched`, `cleaning` and `stable` of one change come before the first of the next. */
const LAST_PHASES = 3;

export interface NamespaceView extends View {
  readonly of: Namespace;
  readonly sourceOf: (key: RecordKey) => StoreId;
  /** Names the sources and the processes that answer for them. It changes when one of these may have restarted. */
  readonly servers: string;
}

interface Known {
  readonly view: NamespaceView;
  readonly region: RegionName;
  /** All that the view was made from. */
  readonly state: string;
}

/** Chooses the stores that the watchers of a namespace read: those of the nearest region that has all keys. */
export class Views {
  readonly #context: ViewDependencies;
  readonly #startedAtMs: number;
  readonly #hadData: boolean;
  readonly #byName = new Map<string, Known>();
  readonly #failingSinceMs = new Map<StoreName, number>();
  readonly #shunnedUntilMs = new Map<StoreName, number>();

  constructor(context: ViewDependencies) {
    this.#context = context;
    this.#startedAtMs = context.clock.monotonicMs();
    this.#hadData = context.store.sequence > 0;
  }

  get hasJustRestarted(): boolean {
    return this.#hadData && this.#context.clock.monotonicMs() - this.#startedAtMs < RESTARTING_MS;
  }

  /**
   * Returns the same object for as long as nothing changes for watchers.
   * @throws NAMESPACE_NOT_FOUND, REPLICA_UNAVAILABLE
   */
  of(name: string): NamespaceView {
    const { catalog, placement, status, clock } = this.#context;
    ensureMayRead(this.#context);
    if (!status.mayVote && clock.monotonicMs() - this.#startedAtMs < STARTING_MS)
      throw new MeridianError('REPLICA_UNAVAILABLE', 'This node has just started. Try again in a moment.');
    const namespace = catalog.get(name);
    const before = this.#byName.get(name);
    if (!namespace) {
      this.#byName.delete(name);
      throw namespaceNotFound(name, catalog.restorable());
    }
    const stores = placement.allStores().filter(({ region }) => replicasPerRegion(namespace, region) > 0);
    const ids = stores.flatMap((store) => this.#idOf(store.name) ?? []);
    const usable = ids.filter((id) => this.#isUsable(storeNameOf(id)));
    const state = `${catalog.fingerprint} ${ids.join()} ${this.#serversOf(usable)} ${usable.map((id) => this.#gradeOf(storeNameOf(id))).join()}`;
    if (before?.state === state) return before.view;
    const [region, assigned] = this.#assign(namespace, usable, before?.region);
    const view = this.#viewOf(namespace, ids, assigned);
    const kept = before && isSame(before.view, view) ? before.view : view;
    this.#byName.set(name, { view: kept, region, state });
    return kept;
  }

  onPage(id: StoreId): void {
    this.#failingSinceMs.delete(storeNameOf(id));
  }

  onFailure(id: StoreId): void {
    const [name, nowMs] = [storeNameOf(id), this.#context.clock.monotonicMs()];
    const sinceMs = this.#failingSinceMs.get(name) ?? nowMs;
    this.#failingSinceMs.set(name, sinceMs);
    if (nowMs - sinceMs >= FAILING_MS) this.#shunnedUntilMs.set(name, nowMs + SHUNNED_MS);
  }

  #idOf(name: StoreName): StoreId | undefined {
    const { self, store, peers, catalog } = this.#context;
    const id = name === self.store ? store.id : peers.ofStore(name)?.storeId;
    return id && !catalog.layout.isRetired(id) ? id : undefined;
  }

  #serversOf(ids: readonly StoreId[]): string {
    const { self, peers } = this.#context;
    const named = ids.map((id) => {
      const peer = storeNameOf(id) === self.store ? undefined : peers.ofStore(storeNameOf(id));
      return peer ? `${id} ${peer.node} ${peer.upAtMs}` : id;
    });
    return named.join();
  }

  /** A move has its cost, so a missed ping is no reason for one. Nor does a node leave its own store for being slow. */
  #gradeOf(name: StoreName): Grade {
    const { self, peers } = this.#context;
    const peer = name === self.store ? undefined : peers.ofStore(name);
    return peer ? peers.pastGradeOf(peer) : WELL;
  }

  #isUsable(name: StoreName): boolean {
    const { self, status, peers, clock } = this.#context;
    if ((this.#shunnedUntilMs.get(name) ?? Number.NEGATIVE_INFINITY) > clock.monotonicMs()) return false;
    if (name !== self.store) return peers.isStoreServing(name) && peers.ofStore(name)?.isBootstrapped === true;
    return status.mayVote && status.isStoreReachable;
  }

  /** Finds the source of each partition. Among other regions than its own, a node stays with the one that it has, to avoid moves. */
  #assign(
    namespace: Namespace,
    usable: readonly StoreId[],
    before?: RegionName,
  ): readonly [RegionName, readonly StoreId[]] {
    const { placement, peers, self, catalog } = this.#context;
    const distance = (region: RegionName): number =>
      region === self.region ? -2 : region === before ? -1 : peers.rttMs(region);
    const holding = placement.layout.regions
      .map(({ name }) => name)
      .filter((name) => replicasPerRegion(namespace, name) > 0);
    const idOf = new Map(usable.map((id) => [storeNameOf(id), id]));
    const side = this.#servingSide();
    const grades = new Map([...idOf.keys()].map((name) => [name, this.#gradeOf(name)]));
    for (const gradeMax of peers.own.links === WELL ? [SLOW, VERY_SLOW] : [VERY_SLOW]) {
      for (const region of holding.toSorted((one, other) => distance(one) - distance(other))) {
        const assigned: StoreId[] = [];
        while (assigned.length < PARTITIONS) {
          const replicas = catalog.replicasAt(namespace, assigned.length as Partition, side);
          const upTo = (grade: number) =>
            replicas.find((one) => one.region === region && (grades.get(one.store) ?? AWAY) <= grade);
          const source = upTo(WELL) ?? upTo(gradeMax);
          if (!source) break;
          assigned.push(idOf.get(source.store) as StoreId);
        }
        if (assigned.length === PARTITIONS) return [region, assigned];
      }
    }
    throw new MeridianError(
      'REPLICA_UNAVAILABLE',
      'No region whose stores hold the whole namespace can be reached. Try again later.',
      {
        missingRegions: holding,
      },
    );
  }

  /** Watchers stay with the old layout for as long as it decides anything. */
  #servingSide(): 'before' | 'after' {
    return PHASE_RULES[this.#context.catalog.change?.phase ?? 'stable'].deciding === 'after' ? 'after' : 'before';
  }

  #viewOf(namespace: Namespace, ids: readonly StoreId[], assigned: readonly StoreId[]): NamespaceView {
    const { catalog, hashes, placement, layoutFingerprint } = this.#context;
    const { since = 0, isCancelled = false } = catalog.layout.latest?.running ?? {};
    const isNewLayout = since > 0 && (this.#servingSide() === 'after') !== isCancelled;
    const sources = [...new Set(assigned)];
    return {
      of: namespace,
      namespace: namespace.id,
      isLww: namespace.conflict === 'lww',
      file: layoutFingerprint,
      epoch: catalog.layout.epoch,
      assignment: Number(BigInt.asUintN(32, hashes.text(assigned.join()))),
      ids,
      sources,
      servers: this.#serversOf(sources),
      staysFromEpoch: since - LAST_PHASES,
      // Only in the second phase of a change is it certain that all stores send their writes to the new replicas too.
      movesFromEpoch: isNewLayout ? since + 1 : since - LAST_PHASES,
      standingOf: (id) => {
        if (catalog.layout.isRetired(id)) return 'retired';
        const region = placement.regionOfStore(storeNameOf(id));
        return region !== undefined && replicasPerRegion(namespace, region) > 0 ? 'present' : 'left';
      },
      sourceOf: (key) =>
        assigned[sources.length === 1 ? 0 : partitionOf(hashes.text, key, namespace.partitionBy)] as StoreId,
    };
  }
}

function isSame(one: NamespaceView, other: NamespaceView): boolean {
  const fields = ['namespace', 'isLww', 'epoch', 'assignment', 'servers'] as const;
  return fields.every((field) => one[field] === other[field]) && one.ids.join() === other.ids.join();
}
