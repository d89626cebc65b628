// Chooses the stores that vote on the cluster's metadata. docs/internals/placement.md has the rules.

import type { StoreName } from '../../base/ids.ts';
import { majoritySize, type Replica } from './by-distance.ts';
import type { LayoutStore, PlacedRegion } from './layout.ts';
import { haveSameStores } from './quorum.ts';

/** Which stores are voters: all, or so few of the largest region that it has fewer than half of the votes. */
export type Voting = 'all' | 'balanced';

/** The *voters* form the quorums for the cluster's metadata. Every store holds the metadata, whether or not it votes. */
export function votersOf(regions: readonly PlacedRegion[]): readonly Replica[] {
  return regions.flatMap(({ name: region, stores, nonVoters = [] }) =>
    stores.filter(({ name }) => !nonVoters.includes(name)).map(({ name }) => ({ store: name, region })),
  );
}

export function voterNamesOf(regions: readonly PlacedRegion[]): readonly StoreName[] {
  return votersOf(regions).map(({ store }) => store);
}

/**
 * Returns the regions `after` with their voters, for a change from the layout `before`. Without `voting`, a balanced
 * layout stays balanced. Any other becomes so if its stores change, and that costs no tolerance of failed stores.
 */
export function withVoters<Region extends PlacedRegion>(
  before: readonly PlacedRegion[],
  after: readonly Region[],
  retired: readonly StoreName[],
  voting: Voting | undefined,
): readonly Region[] {
  const all = after.map(({ nonVoters: _nonVoters, ...region }) => region as Region);
  if (voting === 'all') return all;
  const balanced = balance(all, voterNamesOf(before), retired);
  if (voting === 'balanced' || before.some(({ nonVoters }) => nonVoters)) return balanced;
  const isFree = toleratedFailures(balanced) >= Math.min(toleratedFailures(before), toleratedFailures(all));
  return isFree && !haveSameStores(votersOf(before), votersOf(all)) ? balanced : all;
}

function toleratedFailures(regions: readonly PlacedRegion[]): number {
  const { length } = votersOf(regions);
  return length - majoritySize(length);
}

/**
 * A region with half of the stores or more gets one vote less than all others together. Each other region then has
 * fewer than half too, because there are at least two of them.
 */
function balance<Region extends PlacedRegion>(
  regions: readonly Region[],
  formerVoters: readonly StoreName[],
  retired: readonly StoreName[],
): readonly Region[] {
  if (regions.length < 3) return regions;
  const total = votersOf(regions).length;
  return regions.map((region) => {
    const count = total - region.stores.length - 1;
    if (region.stores.length <= count) return region;
    const voters = pickVoters(region.stores, count, formerVoters, retired);
    return { ...region, nonVoters: region.stores.filter((store) => !voters.includes(store)).map(({ name }) => name) };
  });
}

/** Prefers stores that are not retired, then those in the zones with the fewest voters, and then former voters. */
function pickVoters(
  stores: readonly LayoutStore[],
  count: number,
  formerVoters: readonly StoreName[],
  retired: readonly StoreName[],
): readonly LayoutStore[] {
  const voters: LayoutStore[] = [];
  const votersIn = ({ zone }: LayoutStore): number => voters.filter((voter) => voter.zone === zone).length;
  const byPreference = (one: LayoutStore, other: LayoutStore): number =>
    Number(retired.includes(one.name)) - Number(retired.includes(other.name)) ||
    votersIn(one) - votersIn(other) ||
    Number(formerVoters.includes(other.name)) - Number(formerVoters.includes(one.name));
  while (voters.length < count) voters.push(stores.filter((store) => !voters.includes(store)).sort(byPreference)[0]!);
  return voters;
}
