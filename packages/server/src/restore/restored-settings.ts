import type { Placement } from '@meridian/core/cluster/placement/layout';
import { FORMER_IDS_MAX } from '@meridian/core/cluster/placement/namespace';
import type { BackupNamespace } from './merged-rows.ts';
import type { RestoredSettings } from './surroundings.ts';

/** How many stores each region of a cluster has. */
export type Regions = ReadonlyMap<string, number>;

/** The replicas of a placement that the cluster has stores for. If that is none of them, the result is one in each region. */
export function fittedPlacement(placement: Placement, regions: Regions): Placement {
  if (placement === 'all') return placement;
  const fitted = Object.entries(placement)
    .filter(([region]) => regions.has(region))
    .map(([region, replicas]) => [region, Math.min(replicas, regions.get(region) ?? 0)] as const);
  return fitted.some(([, replicas]) => replicas > 0) ? Object.fromEntries(fitted) : 'all';
}

/** The regions that get data with the placement `after`, and that `before` had kept it out of. */
export function newRegions(before: Placement, after: Placement, regions: Regions): readonly string[] {
  const has = (placement: Placement, region: string): boolean => placement === 'all' || (placement[region] ?? 0) > 0;
  return [...regions.keys()].filter((region) => has(after, region) && !has(before, region));
}

/** The settings that a namespace had, with this placement. Regions that the cluster lacks are taken out of `localReads`. */
export function restoredSettings(
  { id, definition }: BackupNamespace,
  placement: Placement,
  regions: Regions,
): RestoredSettings {
  const { mode, conflict, defaultTtlSeconds, ledgerKeepSeconds, quotaBytes = null } = definition;
  const { localReads = [] } = definition;
  const readers = localReads === 'all' ? localReads : localReads.filter((region) => regions.has(region));
  return {
    mode,
    ...(mode === 'strong' ? {} : { conflict, ledger: { keepSeconds: ledgerKeepSeconds } }),
    placement,
    ...(definition.partitionBy === undefined ? {} : { partitionBy: definition.partitionBy }),
    defaultTtl: defaultTtlSeconds,
    quotaBytes,
    ...(mode === 'strong' ? { localReads: readers.length > 0 ? readers : 'none' } : {}),
    ...(definition.keepDeletedSeconds === undefined ? {} : { keepDeletedSeconds: definition.keepDeletedSeconds }),
    ...(definition.atomicOnly === undefined ? {} : { atomicOnly: definition.atomicOnly }),
    formerGeneration: definition.lastGeneration ?? definition.generation,
    ...(definition.versionBase === undefined ? {} : { formerVersionBase: definition.versionBase }),
    ...(mode === 'strong' ? { formerIds: [...(definition.formerIds ?? []), id].slice(-FORMER_IDS_MAX) } : {}),
  };
}
