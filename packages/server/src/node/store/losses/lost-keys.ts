import { compareKeys, endOfNamespace, type RecordKey, type RegionName, recordKey } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import { type KeySpan, parseSalvage, SALVAGE_METADATA, type Salvage, type Store } from '../../../ports/store.ts';
import { type Catalog, replicasPerRegion } from '../catalog/catalog.ts';
import { lostToCorruptionError } from '../store-errors.ts';

interface Dependencies {
  readonly store: Store;
  readonly catalog: Catalog;
  readonly placement: PlacementTable;
  readonly self: { readonly region: RegionName };
  readonly isBootstrapped: () => boolean;
}

/**
 * Tracks the key ranges that a store may have lost when it was salvaged from corrupt files.
 * Invariant: the store never reports such a key as absent, and never returns a possibly older value for
 * it. Most keys are restored when the store is bootstrapped from other replicas. Keys without another
 * replica stay unavailable until the operator accepts their loss.
 * The stages of recovery are `salvaged`, `filling` (the bootstrap is running) and `filled` (it has finished).
 */
export class LostKeys {
  readonly #dependencies: Dependencies;
  #entry: string | undefined;
  #salvage: Salvage | undefined;

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies;
  }

  /**
   * The record of the last salvage from corrupt files: the lost key ranges, and the stage of recovery.
   * `undefined` if there was no salvage.
   */
  get salvage(): Salvage | undefined {
    const entry = this.#dependencies.store.metadataEntry(SALVAGE_METADATA);
    if (entry !== this.#entry) this.#salvage = parseSalvage(entry);
    this.#entry = entry;
    return this.#salvage;
  }

  /** The lost key ranges that no other replica can restore, in the given namespaces. The default is all live namespaces. */
  unrecoverableRanges(namespaces?: readonly Namespace[]): readonly KeySpan[] {
    const { catalog, placement, self } = this.#dependencies;
    const { lost = [], stage } = this.salvage ?? {};
    if (lost.length === 0) return [];
    const isOnlyHere = (namespace: Namespace): boolean =>
      placement.layout.regions.every(
        ({ name }) => replicasPerRegion(namespace, name) === (name === self.region ? 1 : 0),
      );
    // At stage `filled`, `lost` has only the keys that the bootstrap could not recover. They stay lost even if their
    // namespace has gained replicas since.
    return (namespaces ?? catalog.all())
      .filter((namespace) => stage === 'filled' || isOnlyHere(namespace))
      .flatMap(({ id }) =>
        lost.flatMap((span) => intersection(span, { from: recordKey(id, ''), to: endOfNamespace(id) }) ?? []),
      );
  }

  /** The keys that this store cannot serve at the moment. */
  #unavailableSpans(): readonly KeySpan[] {
    const { lost = [], stage } = this.salvage ?? {};
    const isBootstrapped = stage === 'filled' || (stage === 'filling' && this.#dependencies.isBootstrapped());
    return isBootstrapped ? this.unrecoverableRanges() : lost;
  }

  /** Whether any keys that were lost with corrupt files are still missing, so that a backup of the store would be incomplete. */
  get hasAny(): boolean {
    return this.#unavailableSpans().length > 0;
  }

  /** Whether any key from `from` up to `to` may be lost. Without `to`, it checks only the key `from`. */
  mayBeLost(from: RecordKey, to?: RecordKey): boolean {
    return overlapsAny(this.#unavailableSpans(), from, to);
  }

  /**
   * Throws if any of these keys may be lost. Call this before the store serves them without consulting another replica.
   * @throws REPLICA_UNAVAILABLE
   */
  rejectIfLost(from: RecordKey, to?: RecordKey): void {
    if (this.mayBeLost(from, to)) throw lostToCorruptionError();
  }

  /** Whether any of these keys is lost and has no other replica. The store rejects reads and updates of such keys. */
  isUnrecoverable(from: RecordKey, to?: RecordKey): boolean {
    return overlapsAny(this.salvage?.lost ?? [], from, to) && overlapsAny(this.unrecoverableRanges(), from, to);
  }

  /**
   * Wraps the store so that reads and updates fail for lost keys that have no other replica. A store that has lost nothing is returned
   * unwrapped.
   */
  guardedStore(): Store {
    const { store } = this.#dependencies;
    if (!this.salvage?.lost.length) return store;
    const guard = <Result>(keys: readonly RecordKey[], call: () => Result, to?: RecordKey) =>
      keys.some((key) => this.isUnrecoverable(key, to)) ? Promise.reject<never>(lostToCorruptionError()) : call();
    const guarded: Partial<Store> = {
      get: (key) => guard([key], () => store.get(key)),
      getRow: (key) => guard([key], () => store.getRow(key)),
      getTogether: (keys) => guard(keys, () => store.getTogether?.(keys)),
      getRecent: (key, isEnough) => guard([key], () => store.getRecent(key, isEnough)),
      update: (keys, decide) => guard(keys, () => store.update(keys, decide)),
      scan: (from, to, limits, mayLeaveOut) => guard([from], () => store.scan(from, to, limits, mayLeaveOut), to),
      // Hide lost keys from the garbage collection of tombstones, because updates of lost keys fail, which would block the removal of the
      // other rows.
      deadRows: async (...page) => {
        const { rows, next } = await store.deadRows(...page);
        return { rows: rows.filter(({ key }) => !this.isUnrecoverable(key)), next };
      },
    };
    return new Proxy(store, {
      get: (_store, name) => {
        const value: unknown = Reflect.get(guarded, name) ?? Reflect.get(store, name);
        return typeof value === 'function' ? value.bind(store) : value;
      },
    });
  }
}

function overlapsAny(spans: readonly KeySpan[], from: RecordKey, to?: RecordKey): boolean {
  return spans.some((span) => intersection(span, { from, to: to ?? (`${from}\0` as RecordKey) }) !== undefined);
}

/** The keys that are in both spans; `undefined` if there are none. */
function intersection(one: KeySpan, other: KeySpan): KeySpan | undefined {
  const from = compareKeys(one.from, other.from) > 0 ? one.from : other.from;
  const to = compareKeys(one.to, other.to) < 0 ? one.to : other.to;
  return compareKeys(from, to) < 0 ? { from, to } : undefined;
}
