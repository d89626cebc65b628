// Computes the settings and placement that a restored namespace gets.

import { isDeepStrictEqual } from 'node:util';
import type { NamespaceSettings } from '@meridian/client/api/types';
import { isSamePlacement, type Placement } from '@meridian/core/cluster/placement/layout';
import { ALL_SETTINGS, API_DEFAULTS, type ApiName, toApi } from '@meridian/core/cluster/placement/namespace-settings';
import { allowsRegion, type Residency } from '@meridian/core/cluster/placement/residency';
import type { RestoredSettings } from '../contract/dependencies.ts';
import type { BackupNamespace } from '../merge/merged-rows.ts';

/** The number of stores per region of a cluster. */
export type StoreCountByRegion = ReadonlyMap<string, number>;

/** A setting that a restore changes, with its name and values in the API. */
export interface SettingChange {
  readonly setting: ApiName;
  readonly from: unknown;
  readonly to: unknown;
}

/** The order in which a plan lists the settings that change. */
const SETTINGS_IN_PLAN_ORDER = [
  ...ALL_SETTINGS.map(({ apiName }) => apiName).filter((name) => name !== 'localReads'),
  'localReads',
] as ApiName[];

/**
 * The settings that change if a namespace with the settings `restored` replaces the live one. A setting that `restored`
 * omits keeps its live value. The exception is `localReads` (the regions that serve strong reads from a lease), which
 * an eventual namespace does not have.
 */
export function settingChanges(liveSettings: NamespaceSettings, restored: NamespaceSettings): readonly SettingChange[] {
  const before = { ...API_DEFAULTS, ...liveSettings };
  const after = { ...before, ...(restored.mode === 'eventual' && { localReads: 'none' }), ...restored };
  const isSame = (setting: ApiName): boolean =>
    setting === 'placement'
      ? isSamePlacement(before.placement, after.placement)
      : isDeepStrictEqual(before[setting], after[setting]);
  return SETTINGS_IN_PLAN_ORDER.filter((setting) => !isSame(setting)).map((setting) => ({
    setting,
    from: before[setting] ?? null,
    to: after[setting],
  }));
}

/**
 * Reduces a placement to the replicas for which the cluster has stores within the residency. If none remain, the result
 * is one replica in each region that it allows.
 */
export function fitPlacementToCluster(
  placement: Placement,
  regions: StoreCountByRegion,
  residency?: Residency,
): Placement {
  const allowed = [...regions.keys()].filter((region) => allowsRegion(residency, region));
  const fittedEntries = (placement === 'all' ? [] : Object.entries(placement))
    .filter(([region]) => allowed.includes(region))
    .map(([region, replicas]) => [region, Math.min(replicas, regions.get(region) ?? 0)] as const);
  if (fittedEntries.some(([, replicas]) => replicas > 0)) return Object.fromEntries(fittedEntries);
  return residency ? Object.fromEntries(allowed.map((region) => [region, 1])) : 'all';
}

/** The regions that the placement `after` includes, and that `before` excluded. */
export function newRegions(before: Placement, after: Placement, regions: StoreCountByRegion): readonly string[] {
  const has = (placement: Placement, region: string): boolean => placement === 'all' || (placement[region] ?? 0) > 0;
  return [...regions.keys()].filter((region) => has(after, region) && !has(before, region));
}

/**
 * The settings that a namespace had, with this placement and residency. Regions that the cluster lacks are removed from `localReads`.
 */
export function restoredSettings(
  {
    from: { definition },
    placement,
    residency,
  }: { readonly from: BackupNamespace; readonly placement: Placement; readonly residency?: Residency },
  regions: StoreCountByRegion,
): RestoredSettings {
  const { mode, quotaBytes = null, localReads = [] } = definition;
  const readers = typeof localReads === 'string' ? localReads : localReads.filter((region) => regions.has(region));
  const localReadRegions = readers.length > 0 ? readers : 'none';
  const settings = toApi({
    ...definition,
    placement,
    residency: residency ?? undefined,
    quotaBytes,
    localReads: mode === 'strong' ? localReadRegions : undefined,
  });
  // `conflict` and `ledger` apply only to eventual namespaces.
  const { conflict: _, ledger: __, ...strongSettings } = settings;
  return {
    ...(mode === 'strong' ? strongSettings : settings),
    // The restored namespace continues from the backed-up one:
    // - A generation counts the reuses of a name. `lastGeneration` is the highest one that was ever used.
    // - `versionBase` is a lower bound on new key versions, so that versions never go back.
    formerGeneration: definition.lastGeneration ?? definition.generation,
    ...(definition.versionBase === undefined ? {} : { formerVersionBase: definition.versionBase }),
  };
}
