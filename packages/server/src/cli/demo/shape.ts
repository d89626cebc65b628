// Reads from the flags of `meridian demo` which regions it has, and how many nodes in each.

import { SettingError } from '../../config/setting-error.ts';
import { SETTINGS } from '../../config/settings.ts';
import { lookUpRegionLocation } from './plan.ts';
import type { DemoSettings } from './settings.ts';

export interface ShapeFlags {
  readonly regions?: string;
  readonly nodesPerRegion?: string;
  readonly zones?: string;
}

/**
 * `regions` is the value of that setting, from any source. With `--zones`, its default is only the first region.
 * @throws SettingError
 */
export function parseShape(
  flags: ShapeFlags,
  regions: readonly string[],
): Pick<DemoSettings, 'places' | 'nodesPerRegion' | 'hasZones'> {
  const { zones, nodesPerRegion = '1' } = flags;
  const places = regions.map(lookUpRegionLocation);
  if (!/^[1-6]$/.test(nodesPerRegion))
    throw new SettingError('--nodes-per-region', `expected a number from 1 to 6, found '${nodesPerRegion}'`);
  if (zones === undefined) return { places, nodesPerRegion: Number(nodesPerRegion) };
  if (!/^[23]$/.test(zones)) throw new SettingError('--zones', `expected 2 or 3, found '${zones}'`);
  const areRegionsGiven = flags.regions !== undefined || regions.join() !== SETTINGS.regions.defaultText;
  return { places: areRegionsGiven ? places : places.slice(0, 1), nodesPerRegion: Number(zones), hasZones: true };
}
