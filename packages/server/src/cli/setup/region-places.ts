// Estimates a new region's coordinates from its name, so that it appears in a plausible place on the map.

import { type Coordinates, findMeasuredRegion } from '../../config/measured-regions.ts';

/** Maps common region names to a location that `findMeasuredRegion` knows, or that is listed in `OTHER_PLACES`. */
const ALIASES: readonly (readonly [name: RegExp, place: string])[] = [
  [/^(?:us-?west|westus)/, 'us-west'],
  [/^(?:us-?(?:south|central)|centralus)/, 'us-south'],
  [/^(?:us|usa|na|america|north-?america|eastus)(?![a-z])/, 'us-east'],
  [/^(?:ca|canada)(?![a-z])/, 'ca-east'],
  [/^(?:sa|br|brazil|south-?america|latam)(?![a-z])/, 'sa-east'],
  [/^(?:uk|london|eu(?:rope)?-west|westeurope)(?![a-z])/, 'eu-west'],
  [/^eu(?:rope)?-south/, 'eu-south'],
  [/^(?:eu|europe|emea|de|frankfurt)(?![a-z])/, 'eu-central'],
  [/^(?:au|australia|oceania|sydney|ap-southeast-2)(?![a-z])/, 'ap-southeast'],
  [/^(?:sg|singapore|(?:ap|asia)-southeast-?1)(?![a-z])/, 'singapore'],
  [/^(?:in|india|mumbai|(?:ap|asia)-south)(?![a-z])/, 'mumbai'],
  [/^(?:ap|apac|asia|jp|japan|tokyo)(?![a-z])/, 'ap-northeast'],
];

/**
 * Further locations. `findMeasuredRegion`, the network emulation's lookup, has only those whose latencies were
 * measured.
 */
const OTHER_PLACES: Readonly<Record<string, Coordinates>> = {
  'us-west': { latitude: 45.52, longitude: -122.68 },
  singapore: { latitude: 1.35, longitude: 103.82 },
  mumbai: { latitude: 19.08, longitude: 72.88 },
};

/** The approximate coordinates of a region with this name. Latitude 0 means unknown. */
export function estimateRegionCoordinates(name: string): Coordinates {
  const [, location = ''] = ALIASES.find(([pattern]) => pattern.test(name)) ?? [];
  const { latitude = 0, longitude = 0 } =
    findMeasuredRegion(name) ?? findMeasuredRegion(location) ?? OTHER_PLACES[location] ?? {};
  return { latitude, longitude };
}
