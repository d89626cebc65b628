// The agreed layout as stored in the cluster's metadata, and the pure functions that retire stores and advance layout changes.

import { type NamespaceId, type StoreId, type StoreName, storeNameOf } from '../../base/ids.ts';
import {
  isSamePlacement,
  type Layout,
  type LayoutRegion,
  layoutFingerprint,
  type PlacedRegion,
  type Placement,
} from '../placement/layout.ts';
import { type LayoutPhase, phaseAfter, phaseAfterCancel } from '../placement/layout-phases.ts';
import type { NamespacePlacement } from '../placement/namespace.ts';
import type { DataSize } from '../placement/plan/placement-groups.ts';
import { voterNamesOf } from '../placement/voters.ts';

/**
 * The key of the `LayoutDefinition` in the catalog (the internal namespace for metadata). No namespace name
 * starts with "_", so the key cannot collide with the key of a namespace definition.
 */
export const LAYOUT_DEFINITION_NAME = '_layout';

/**
 * The layout (regions and stores) that the nodes agreed on, and the stores that were retired (declared lost). Both are stored
 * under one key of the catalog, so that a node that was partitioned learns all changes with one read.
 */
export interface LayoutDefinition {
  /** The version of this definition. It increases with each change, and is never below the version in the cluster file. */
  readonly version: number;
  /** Always `stable`, even during a layout change. The phase of a layout change in progress is in `running.phase`. */
  readonly phase: 'stable';
  /** The regions and their stores, without nodes or addresses. During an online change, these remain the old ones. */
  readonly regions: readonly PlacedRegion[];
  /** The stores that were ever retired, with one entry per store name. */
  readonly retired: readonly RetiredStore[];
  /** Missing until the layout is first changed *online*, by moving data in phases while the cluster runs. */
  readonly running?: RunningLayout | undefined;
  /**
   * If a majority of the catalog's replicas lose their data, an operator must agree to continue without it (*accept*
   * the loss). Each loss gets a number from the clock when it is detected (`mark` in loss.ts). The losses with a number
   * below this value have been accepted.
   */
  readonly lossesAcceptedBelow?: number | undefined;
  /** The cluster's permanent id, once the nodes have agreed on one. Setting it does not change `version`. */
  readonly clusterId?: string | undefined;
  /** Set in a new cluster whose first change is to balance its voters (`first-voters.ts`). */
  readonly wantsBalancedVoters?: boolean | undefined;
}

/** The layout of a running cluster. During a change there are two: data moves from `before` to `after`, phase by phase. */
export interface RunningLayout {
  /** The number of the current phase. It increases by one with each phase, and is not reset when a new layout change starts. */
  readonly epoch: number;
  readonly phase: LayoutPhase;
  /** The regions of the old layout, including their nodes and addresses. `after` has the regions of the new layout. */
  readonly before: readonly LayoutRegion[];
  readonly after: readonly LayoutRegion[];
  /**
   * The namespaces whose placement was changed after their creation, each with its old and its new placement. These
   * override the placement in the namespace's own definition. They are kept in the layout so that one atomic write
   * changes both a placement and the phase. The field is missing until the first such change.
   */
  readonly placements?: { readonly before: Placements; readonly after: Placements } | undefined;
  /** The `epoch` (phase number) in which the latest layout change started. It also serves as the id of that change. */
  readonly since: number;
  /** How many keys and bytes the change is planned to move. Missing if there was no plan, and after the change was cancelled. */
  readonly planned?: DataSize | undefined;
  /** Whether the change is paused: the next phase does not start until an operator resumes the change. */
  readonly isPaused?: boolean;
  /** Whether the change was cancelled and is being rolled back. The layouts are then swapped: `after` is the original one. */
  readonly isCancelled?: boolean;
  /** Why the change was cancelled, if the cluster cancelled it automatically. */
  readonly reason?: string | undefined;
}

export type Placements = Readonly<Record<NamespaceId, Placement>>;

/** A store that was permanently lost. The other stores remove tombstones without waiting for it. */
export interface RetiredStore {
  readonly store: StoreName;
  /** The `LayoutDefinition.version` in which the store was retired. Unlike `RunningLayout.since`, it is no epoch. */
  readonly since: number;
  /** The store ids that the retired store is known to have had. If it comes back, it must use an id that is not in this list. */
  readonly ids: readonly StoreId[];
  /** When the store was retired, by the cluster's clock. */
  readonly retiredAtMs: number;
  /** The id with which the store came back, if it did. */
  readonly returnedAs?: StoreId;
}

/** Builds a cluster's first `LayoutDefinition`, from the layout of its cluster file. */
export function buildLayoutDefinition({ version, regions }: Layout): LayoutDefinition {
  return { version, phase: 'stable', regions: placementFieldsOf(regions), retired: [] };
}

/** Whether a layout and a definition place every key on the same stores. */
export function isSameLayout(one: Pick<Layout, 'regions'>, { regions }: LayoutDefinition): boolean {
  return layoutFingerprint(one) === layoutFingerprint({ regions });
}

/** The voters among `regions`: during a layout change, those of the original layout. */
export function agreedVoters({ regions, running }: LayoutDefinition): readonly StoreName[] {
  if (!running) return voterNamesOf(regions);
  return voterNamesOf(running.phase === 'stable' || running.isCancelled ? running.after : running.before);
}

/** Whether these stores are a majority of the voters. During a layout change, that of either layout is enough. */
export function areMajorityOfVoters(stores: readonly StoreName[], { regions, running }: LayoutDefinition): boolean {
  const layouts = running ? [running.after, ...(running.phase === 'stable' ? [] : [running.before])] : [regions];
  return layouts
    .map(voterNamesOf)
    .some((voters) => 2 * voters.filter((name) => stores.includes(name)).length > voters.length);
}

/** Records that a store is retired. `ids` are its known store ids. Those from an earlier retirement stay listed. */
export function withStoreRetired(
  definition: LayoutDefinition,
  store: StoreName,
  ids: Iterable<StoreId>,
  retiredAtMs: number,
): LayoutDefinition {
  const version = definition.version + 1;
  const earlierEntry = definition.retired.find((entry) => entry.store === store);
  const entry = { store, since: version, ids: [...new Set([...knownStoreIds(earlierEntry), ...ids])], retiredAtMs };
  return { ...definition, version, retired: [...definition.retired.filter((other) => other !== earlierEntry), entry] };
}

/** Records that a retired store has come back under `id`. Returns `undefined` if that is recorded already, or it was not retired. */
export function withStoreReturned(definition: LayoutDefinition, id: StoreId): LayoutDefinition | undefined {
  const entry = definition.retired.find(({ store }) => store === storeNameOf(id));
  if (!entry || entry.returnedAs === id) return undefined;
  const returned = { ...entry, ids: knownStoreIds(entry), returnedAs: id };
  const retired = definition.retired.map((other) => (other === entry ? returned : other));
  return { ...definition, version: definition.version + 1, retired };
}

function knownStoreIds(entry: RetiredStore | undefined): readonly StoreId[] {
  return [...(entry?.ids ?? []), ...(entry?.returnedAs === undefined ? [] : [entry.returnedAs])];
}

/**
 * Checks whether `id` is barred from the cluster because its store was retired (declared lost). Returns that store's entry, or `undefined`
 * if the id may be used.
 *
 * Until the retired store `us-1` comes back, every id `us-1.*` is barred, because the store may have taken an id that
 * no other node has seen. Afterwards, only the ids in its entry's `ids` are barred.
 */
export function findRetirement(definition: LayoutDefinition | undefined, id: StoreId): RetiredStore | undefined {
  if (!definition || definition.retired.length === 0) return undefined;
  const name = storeNameOf(id);
  const entry = definition.retired.find(({ store }) => store === name);
  return entry && (entry.returnedAs === undefined || entry.ids.includes(id)) ? entry : undefined;
}

interface ChangeDetails {
  /** The new placements of the namespaces that this change moves. */
  readonly moved?: Placements;
  /** Whether the data of a namespace was removed, so that its placement can be forgotten. */
  readonly isRemoved?: (id: NamespaceId) => boolean;
  /** How many keys and bytes the change is planned to move. */
  readonly planned?: DataSize | undefined;
}

/** Starts a change from the layout `before` to `after`: returns the definition for its first phase, `announced`. */
export function withChangeStarted(
  definition: LayoutDefinition,
  before: readonly LayoutRegion[],
  after: readonly LayoutRegion[],
  { moved = {}, isRemoved = () => false, planned }: ChangeDetails = {},
): LayoutDefinition {
  const { running } = definition;
  const epoch = (running?.epoch ?? 0) + 1;
  const placementEntries = Object.entries(running?.placements?.after ?? {}) as [NamespaceId, Placement][];
  const currentPlacements: Placements = Object.fromEntries(placementEntries.filter(([id]) => !isRemoved(id)));
  const placements = { before: currentPlacements, after: { ...currentPlacements, ...moved } };
  const hasPlacements = Object.keys(placements.after).length > 0;
  return {
    ...definition,
    version: definition.version + 1,
    running: {
      epoch,
      phase: 'announced',
      before,
      after,
      since: epoch,
      ...(hasPlacements ? { placements } : {}),
      ...(planned ? { planned } : {}),
    },
  };
}

/**
 * The placement of a namespace in the running layout, and its old placement too while it is being moved. `defined` is the
 * placement in the namespace's definition, which applies unless the layout overrides it.
 */
export function effectivePlacement(
  { placements, phase }: RunningLayout,
  id: NamespaceId,
  defined: Placement,
): NamespacePlacement {
  const placement = placements?.after[id] ?? defined;
  const movingFrom = placements?.before[id] ?? defined;
  return phase === 'stable' || isSamePlacement(movingFrom, placement) ? { placement } : { placement, movingFrom };
}

/**
 * Returns the definition with `regions` as its only layout, and no change in progress. Namespaces that
 * were moved to another placement keep their new placement.
 */
export function withStableLayout(definition: LayoutDefinition, regions: readonly LayoutRegion[]): LayoutDefinition {
  const { epoch = 1, since = 1, placements } = definition.running ?? {};
  const finalPlacements = placements && { before: placements.after, after: placements.after };
  return {
    ...definition,
    regions: placementFieldsOf(regions),
    running: { epoch, phase: 'stable', before: regions, after: regions, placements: finalPlacements, since },
  };
}

/** Advances a change to its next phase. Returns `undefined` if no change is in progress, or if it is no longer at `epoch`. */
export function withNextPhase(definition: LayoutDefinition, epoch: number): LayoutDefinition | undefined {
  const { running } = definition;
  if (running?.epoch !== epoch || running.phase === 'stable') return undefined;
  const phase = phaseAfter(running.phase);
  const regions = phase === 'stable' ? placementFieldsOf(running.after) : definition.regions;
  return { ...definition, version: definition.version + 1, regions, running: { ...running, epoch: epoch + 1, phase } };
}

/** Pauses or resumes a change. Returns `undefined` if no change is in progress, or if it is already in the requested state. */
export function withPause(definition: LayoutDefinition, isPaused: boolean): LayoutDefinition | undefined {
  const { running } = definition;
  if (!running || running.phase === 'stable' || (running.isPaused ?? false) === isPaused) return undefined;
  return { ...definition, version: definition.version + 1, running: { ...running, isPaused } };
}

/**
 * Cancels a change by swapping its two layouts. Returns `undefined` if no change is in progress, if it is already
 * cancelled, or if it is too late because the old replicas are deleting their data.
 */
export function withChangeCancelled(definition: LayoutDefinition, reason?: string): LayoutDefinition | undefined {
  const { running } = definition;
  const phase = running && !running.isCancelled ? phaseAfterCancel(running.phase) : undefined;
  if (!running || !phase) return undefined;
  const { epoch, before, after, since } = running;
  const placements = running.placements && { before: running.placements.after, after: running.placements.before };
  const rollback = {
    epoch: epoch + 1,
    phase,
    before: after,
    after: before,
    placements,
    since,
    isCancelled: true,
    reason,
  };
  return { ...definition, version: definition.version + 1, running: rollback };
}

/** Keeps only the fields of each region that determine which stores hold a key. */
function placementFieldsOf(regions: readonly PlacedRegion[]): readonly PlacedRegion[] {
  return regions.map(({ name, stores, formerStores = [] }) => ({ name, stores, formerStores }));
}
