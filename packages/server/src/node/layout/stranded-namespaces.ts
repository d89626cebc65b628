// Detects layout changes that would leave a namespace without replicas ("strand" it).
// `running` is the change from the layout `before` to the layout `after`. Its phase is `stable` once it is over.

import { MeridianError } from '@meridian/core/base/errors';
import { type NamespaceId, plainKeyOf, type RecordKey } from '@meridian/core/base/ids';
import { effectivePlacement, type RunningLayout } from '@meridian/core/cluster/definitions/layout-definition';
import {
  type Definition,
  isNamespaceDefinitionKey,
  namespaceIdFor,
} from '@meridian/core/cluster/definitions/namespace-definition';
import { hasReplicas, type Placement } from '@meridian/core/cluster/placement/layout';
import type { LayoutPhase } from '@meridian/core/cluster/placement/layout-phases';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { RegisterValue } from '@meridian/core/consensus/paxos/register';
import type { Catalog } from '../store/catalog/catalog.ts';

/** The phases of a change in which only the replicas of the new layout form quorums. */
const NEW_LAYOUT_ONLY_PHASES: ReadonlySet<LayoutPhase> = new Set(['switched', 'cleaning']);

/**
 * Whether a layout change would "strand" a namespace: leave it without replicas in some phase. There are two cases:
 * - The change removes all of the namespace's regions, so its data would be lost.
 * - All of its regions are only being added by this change, so it would be unusable until the new replicas take over.
 * `definedPlacement` is the placement in the namespace's definition. `effectivePlacement` applies any later move of the
 * namespace, and returns the old placement as `movingFrom` while the namespace is being moved.
 */
export function isStranded(id: NamespaceId, definedPlacement: Placement, running: RunningLayout): boolean {
  const { phase, before, after } = running;
  if (phase === 'stable') return false;
  const { placement, movingFrom = placement } = effectivePlacement(running, id, definedPlacement);
  return !hasReplicas(placement, after) || (!NEW_LAYOUT_ONLY_PHASES.has(phase) && !hasReplicas(movingFrom, before));
}

/**
 * Returns the check that a Paxos acceptor applies to each value. The check returns false, which rejects the value, if
 * the value defines a namespace that the running change would strand.
 */
export function buildStrandingGuard(catalog: Catalog): (key: RecordKey, value: RegisterValue | null) => boolean {
  return (key, value) => {
    const { isChanging, latest } = catalog.layout;
    return !isChanging || !latest?.running || !definesStrandedNamespace(key, value, latest.running);
  };
}

/** Whether this catalog entry defines a namespace that the running layout change would leave without replicas. */
export function definesStrandedNamespace(key: RecordKey, value: RegisterValue | null, running: RunningLayout): boolean {
  if (!value?.body || !isNamespaceDefinitionKey(key)) return false;
  return isDefinitionStranded(plainKeyOf(key), JSON.parse(new TextDecoder().decode(value.body)) as Definition, running);
}

/**
 * Whether the layout change would delete the last replicas of a dropped namespace that can still be
 * restored. It is false for a namespace that had no replicas even before the change, which can happen
 * if an operator has removed its regions from the cluster files.
 */
export function strandsDroppedNamespace(id: NamespaceId, definedPlacement: Placement, running: RunningLayout): boolean {
  const { placement, movingFrom = placement } = effectivePlacement(running, id, definedPlacement);
  return (
    running.phase !== 'stable' && hasReplicas(movingFrom, running.before) && !hasReplicas(placement, running.after)
  );
}

/**
 * Whether the change would strand the namespace, or a dropped one of the same name that can still be restored (`kept`).
 * Each namespace that has had the name is a *generation*, with its own id.
 */
export function isDefinitionStranded(name: string, definition: Definition, running: RunningLayout): boolean {
  const { isDropped, generation, placement, kept = [] } = definition;
  if (!isDropped && isStranded(namespaceIdFor(name, generation), placement, running)) return true;
  return kept.some((drop) => strandsDroppedNamespace(namespaceIdFor(name, drop.generation), drop.placement, running));
}

/**
 * Applies `isStrandedNow` to the live namespaces, and to dropped ones that can still be restored.
 * @throws LAYOUT_CONFLICT if it is true for any of them
 */
export function rejectStranded(
  catalog: Catalog,
  isStrandedNow: (namespace: Namespace, isDropped: boolean) => boolean,
): void {
  const liveIds = new Set(catalog.all().map(({ id }) => id));
  const stranded = catalog
    .retainedNamespaces()
    .filter((namespace) => isStrandedNow(namespace, !liveIds.has(namespace.id)));
  if (stranded.length === 0) return;
  const labels = stranded.map(({ id, name }) => (liveIds.has(id) ? name : `${name} (dropped)`));
  const namespaces = [...new Set(stranded.map(({ name }) => name))];
  throw new MeridianError('LAYOUT_CONFLICT', formatStrandedMessage(labels), { namespaces });
}

export function formatStrandedMessage(names: readonly string[]): string {
  return `The new layout would leave these namespaces without replicas: ${names.join(', ')}. Keep a region of each, or move them first with "meridian namespace create NAME --update --placement". To delete one other than default for good: meridian namespace drop NAME --purge`;
}
