// Measured and estimated round-trip times between locations, for WAN emulation.

import table from './wan-rtt.json' with { type: 'json' };

export interface Coordinates {
  readonly latitude: number;
  readonly longitude: number;
}

export interface MeasuredRegion extends Coordinates {
  /** The region's name. */
  readonly name: string;
  readonly city: string;
}

/** Ten locations with measured round-trip times between them. `wan-rtt.json` cites the source. */
export function measuredRegions(): readonly MeasuredRegion[] {
  return table.regions;
}

export function findMeasuredRegion(region: string): MeasuredRegion | undefined {
  return table.regions.find((place) => place.name === region);
}

/** The name of the link between two regions, in either order. */
export function linkName(one: string, other: string): string {
  return one < other ? `${one}|${other}` : `${other}|${one}`;
}

/** Re-keys round-trip times by `linkName`. The input keys are `region|region`, in either order. */
export function indexByLinkName(rttMs: Readonly<Record<string, number>>): ReadonlyMap<string, number> {
  return new Map(Object.entries(rttMs).map(([link, ms]) => [link.split('|').sort().join('|'), ms]));
}

const measuredRttMsByLink = indexByLinkName(table.rttMs);

export function measuredRttMs(one: string, other: string): number | undefined {
  return measuredRttMsByLink.get(linkName(one, other));
}

const EARTH_RADIUS_KM = 6_371;
/** Light in glass fibre travels at about two thirds of its speed in vacuum. */
const FIBRE_KM_PER_MS = 200;
/**
 * Cables are longer than the direct path, and routers add delay. For the 45 pairs in `wan-rtt.json`, the measured round
 * trip takes 1.27 to 3.38 times as long as a straight fibre would. This is the median.
 */
const DETOUR_FACTOR = 1.56;

/** The estimated round trip over fibre: `2 x great-circle distance / 200 km per ms x 1.56`, and at least 1 ms. */
export function estimatedRttMs(one: Coordinates, other: Coordinates): number {
  const straightMs = (2 * distanceKm(one, other)) / FIBRE_KM_PER_MS;
  return Math.max(1, Math.round(straightMs * DETOUR_FACTOR * 10) / 10);
}

/** The great-circle distance by the haversine formula. */
export function distanceKm(one: Coordinates, other: Coordinates): number {
  const radians = Math.PI / 180;
  const latitudes = Math.sin(((other.latitude - one.latitude) * radians) / 2) ** 2;
  const longitudes = Math.sin(((other.longitude - one.longitude) * radians) / 2) ** 2;
  const haversine = latitudes + Math.cos(one.latitude * radians) * Math.cos(other.latitude * radians) * longitudes;
  return 2 * EARTH_RADIUS_KM * Math.asin(Math.sqrt(Math.min(1, haversine)));
}
