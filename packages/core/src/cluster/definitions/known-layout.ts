import type { StoreId, StoreName } from '../../base/ids.ts';
import { findRetirement, type LayoutDefinition, type RetiredStore, type RunningLayout } from './layout-definition.ts';

/**
 * The cluster's layout as this node knows it, in two versions: the *latest* that it has received, and the one *saved*
 * on its disk, to which a restart would revert it.
 *
 * The layout lists the retired stores. A retired store is *away* until it *returns* with a new id (`returnedAs`). Where
 * the two versions disagree about a store, the node makes the choice that is safe under both:
 * - It removes tombstones without waiting for the store only if both versions say that the store is away.
 * - It shuts a store id out if either version says that the id is retired.
 */
export class KnownLayout {
  /**
   * The cluster's id, once it is agreed. It is kept apart from `latest`, because setting the id does not raise the
   * layout's version, so `learn` would ignore the definition that brings it.
   */
  clusterId: string | undefined;
  #latest: LayoutDefinition | undefined;
  #saved: LayoutDefinition | undefined;

  get latest(): LayoutDefinition | undefined {
    return this.#latest;
  }

  /** The layout takes one row in this node's store once it is saved. Status reports leave it out of their row count. */
  get storedRowCount(): number {
    return this.#saved ? 1 : 0;
  }

  /**
   * An *online* layout change moves data in phases while the cluster runs, and the layout's `running` field describes
   * the latest such change. The epoch counts the phases of all online changes so far. While it is 0, nodes place keys
   * by the first layout.
   */
  get epoch(): number {
    return this.#latest?.running?.epoch ?? 0;
  }

  /** Whether a layout change is in progress. */
  get isChanging(): boolean {
    return (this.#latest?.running?.phase ?? 'stable') !== 'stable';
  }

  /** The layout and phase of the latest online change, as saved on this node's disk. `undefined` if no such change was saved. */
  get savedRunningLayout(): RunningLayout | undefined {
    return this.#saved?.running;
  }

  /** Records a definition that this node has received. It becomes `latest` if its version is higher. */
  learn(definition: LayoutDefinition | undefined): void {
    this.clusterId ??= definition?.clusterId;
    if (definition && definition.version > (this.#latest?.version ?? 0)) this.#latest = definition;
  }

  /** Records that this definition has been saved to this node's disk. */
  recordSaved(definition: LayoutDefinition | undefined): void {
    this.learn(definition);
    if (definition && definition.version > (this.#saved?.version ?? 0)) this.#saved = definition;
  }

  /** Whether any store was ever retired. */
  get hasRetiredStores(): boolean {
    return (this.#latest?.retired.length ?? 0) > 0 || (this.#saved?.retired.length ?? 0) > 0;
  }

  /**
   * Whether this store id is retired, so that the other stores must treat it as down. That holds for any id of a store
   * that is away, and for the old ids of one that has returned. Such a disk may have missed deletes whose tombstones
   * are gone by now. If it rejoined, it would serve the deleted values while appearing to be up to date.
   */
  isRetired(id: StoreId): boolean {
    return findRetirement(this.#latest, id) !== undefined || findRetirement(this.#saved, id) !== undefined;
  }

  /** Whether the store is retired and has not returned, so that tombstones are removed without waiting for it to see them. */
  isRetiredAndAway(store: StoreName): boolean {
    return isAway(this.#latest, store) && isAway(this.#saved, store);
  }

  /** Whether the store was ever retired, even if it has returned. */
  wasRetired(store: StoreName): boolean {
    return this.#latest?.retired.some((entry) => entry.store === store) ?? false;
  }

  /** The stores that are away. Unlike `isRetiredAndAway`, this goes by the latest version alone. */
  absentRetiredStores(): readonly RetiredStore[] {
    return this.#latest?.retired.filter(({ returnedAs }) => returnedAs === undefined) ?? [];
  }
}

function isAway(definition: LayoutDefinition | undefined, store: StoreName): boolean {
  return definition?.retired.some((entry) => entry.store === store && entry.returnedAs === undefined) ?? false;
}
