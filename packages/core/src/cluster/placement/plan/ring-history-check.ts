// Validates a requested layout's history of store additions and removals, from which the hash rings are computed.

import type { LayoutStore, PlacedRegion } from '../layout.ts';
import { nextLayoutVersion } from './continued-layout.ts';

/**
 * A period during which a store belongs to a region with a fixed capacity: from layout version `joined` up to, but not including, `left`.
 * `left` is `Infinity` for a current member. `correction` is a tuning factor on the capacity.
 */
interface MembershipPeriod {
  readonly name: string;
  readonly capacity: number;
  readonly correction: number;
  readonly joined: number;
  readonly left: number;
}

/**
 * Validates the regions in a request, and describes the first problem, if any: a duplicate name, a store whose `left`
 * version is not after its `joined` version, or a store that is listed twice for the same layout version.
 */
export function findRegionProblem(regions: readonly PlacedRegion[]): string | undefined {
  const region = firstDuplicate(regions.map(({ name }) => name));
  if (region !== undefined) return `Two regions have the name ${region}. Rename one in the cluster file.`;
  const store = firstDuplicate(regions.flatMap(({ stores }) => stores.map(({ name }) => name)));
  if (store !== undefined) return `Two stores have the name ${store}. Rename one in the cluster file.`;
  for (const checkedRegion of regions) {
    const periods = periodsOf(checkedRegion);
    const byName = Map.groupBy(periods, ({ name }) => name);
    for (const period of periods) {
      if (period.left <= period.joined)
        return `The store ${period.name} must leave in a later version than it joined: in "formerStores", its "left" must be greater than its "joined".`;
      const overlapping = byName
        .get(period.name)
        ?.filter(({ joined, left }) => period.joined < left && joined < period.left);
      if (overlapping && overlapping.length > 1)
        return `The region ${checkedRegion.name} has the store ${period.name} twice in the same layout version. Set its "joined" to the version in which it rejoined.`;
    }
  }
  return undefined;
}

/**
 * Checks that a new layout extends the current layout's history of added and removed stores (`joined`,
 * `formerStores`). Returns one message per problem, with the required correction.
 * Hash rings are computed by replaying that history, so past entries must not change, or more keys than necessary would move. All
 * new changes must be in a single version, the next one, because replaying each version costs CPU time.
 */
export function findStoreHistoryProblems(
  before: readonly PlacedRegion[],
  after: readonly PlacedRegion[],
): readonly string[] {
  const newVersion = nextLayoutVersion(before);
  return after.flatMap((region) => {
    const currentRegion = before.find(({ name }) => name === region.name);
    return currentRegion
      ? findChangedRegionProblems(periodsOf(currentRegion), periodsOf(region), newVersion)
      : findNewRegionProblems(region);
  });
}

function findNewRegionProblems(region: PlacedRegion): readonly string[] {
  const periods = periodsOf(region);
  if (periods.every(({ joined, left }) => joined === periods[0]?.joined && left === Infinity)) return [];
  return [
    `The region ${region.name} is new: in the cluster file, give all its stores the same "joined", and no "formerStores".`,
  ];
}

function findChangedRegionProblems(
  before: readonly MembershipPeriod[],
  after: readonly MembershipPeriod[],
  newVersion: number,
): readonly string[] {
  const isKept = (old: MembershipPeriod) => after.some((period) => isSamePeriod(old, period, newVersion));
  const missingPeriods = before.filter((old) => !isKept(old));
  const missingProblems = missingPeriods.map((old) => {
    const left = old.left === Infinity ? newVersion : old.left;
    const entry = `{ name: ${old.name}, capacity: ${old.capacity}, joined: ${old.joined}, left: ${left} }`;
    const isStillMember =
      old.left === Infinity && after.some(({ name, left: end }) => name === old.name && end === Infinity);
    return isStillMember
      ? `The store ${old.name} has a different "capacity" or "joined" than in the current layout. In the cluster file, add ${entry} to "formerStores", and give the store "joined: ${newVersion}".`
      : `The store ${old.name} is missing from the new layout. To remove it, edit the cluster file: add ${entry} to "formerStores".`;
  });
  const isNewWithWrongVersion = (period: MembershipPeriod) =>
    period.joined !== newVersion &&
    !before.some((old) => isSamePeriod(old, period, newVersion)) &&
    !missingPeriods.some(({ name }) => name === period.name);
  return [
    ...missingProblems,
    ...after
      .filter(isNewWithWrongVersion)
      .map(
        ({ name }) =>
          `The store ${name} is new: give it "joined: ${newVersion}" (the next layout version) in the cluster file.`,
      ),
  ];
}

/**
 * Whether two entries describe the same membership period of a store: `old` in the current layout, and `period` in the new
 * layout. They must be equal, except that the new layout may remove a current member in its own version, `newVersion`.
 */
function isSamePeriod(old: MembershipPeriod, period: MembershipPeriod, newVersion: number): boolean {
  const isSameStart =
    old.name === period.name &&
    old.capacity === period.capacity &&
    old.correction === period.correction &&
    old.joined === period.joined;
  return isSameStart && (old.left === period.left || (old.left === Infinity && period.left === newVersion));
}

function periodsOf({ stores, formerStores = [] }: PlacedRegion): readonly MembershipPeriod[] {
  const periodOf = ({ name, capacity, correction = 1, joined = 1 }: LayoutStore, left: number): MembershipPeriod => ({
    name,
    capacity,
    correction,
    joined,
    left,
  });
  return [
    ...stores.map((store) => periodOf(store, Infinity)),
    ...formerStores.map((store) => periodOf(store, store.left)),
  ];
}

function firstDuplicate(names: readonly string[]): string | undefined {
  const seen = new Set<string>();
  return names.find((name) => seen.size === seen.add(name).size);
}
