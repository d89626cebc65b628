// Workloads name their placements for three regions. This says what their namespaces have in the cluster of a run.

import type { Layout, Placement } from '@meridian/core/cluster/placement/layout';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import type { SimulatedNamespace } from '../cluster/targets.ts';

/** Tells the checks where to expect the keys of these namespaces. */
export function expectPlacements(cluster: SimulatedCluster, namespaces: readonly SimulatedNamespace[]): void {
  const { layout, moved, keepsOldDefaults } = cluster;
  if (layout.regions.length >= 3) return;
  if (!keepsOldDefaults) moved.set('all', [defaultOfFewRegions(layout)]);
  for (const { placement } of namespaces) if (placement !== 'all') moved.set(placement, [fitted(placement, layout)]);
}

/** The settings with which a namespace is created. In a new cluster, one that is to be everywhere leaves its placement to the nodes. */
export function askedSettings(cluster: SimulatedCluster, { name: _name, ...settings }: SimulatedNamespace) {
  const { placement, ...others } = settings;
  if (placement === 'all' && !cluster.keepsOldDefaults) return others;
  return { ...settings, placement: cluster.placementsNow(placement)[0]! };
}

/** It restates the rule of `defaultPlacement`, so that a bug there shows. */
function defaultOfFewRegions({ regions }: Layout): Placement {
  if (regions.flatMap(({ stores }) => stores).length < 3) return 'all';
  const copies = regions.length === 1 ? 3 : 2;
  return Object.fromEntries(regions.map(({ name, stores }) => [name, Math.min(copies, stores.length)]));
}

/** The first region takes the replicas of those that the cluster lacks, as far as it has stores. */
function fitted(placement: Exclude<Placement, 'all'>, { regions }: Layout): Placement {
  const counts: Record<string, number> = {};
  for (const [wanted, count] of Object.entries(placement)) {
    const { name, stores } = regions.find((region) => region.name === wanted) ?? regions[0]!;
    counts[name] = Math.min((counts[name] ?? 0) + count, stores.length);
  }
  return counts;
}
