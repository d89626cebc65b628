import type { LayoutStore, PlacedRegion } from '../layout.ts';
import { nextVersion } from './continued-layout.ts';

/** A period in which a store is in a region with one capacity: from the layout version `joined` up to, but not including, `left`. */
interface Stay {
  readonly name: string;
  readonly capacity: number;
  readonly correction: number;
  readonly joined: number;
  readonly left: number;
}

/**
 * Validates the regions in a request, and describes the first problem, if any: a duplicate name, a store that does not leave after it
 * joined, or a store that is listed twice for the same layout version.
 */
export function problemOfRegions(regions: readonly PlacedRegion[]): string | undefined {
  const region = firstTwice(regions.map(({ name }) => name));
  if (region !== undefined) return `Two regions have the name ${region}.`;
  const store = firstTwice(regions.flatMap(({ stores }) => stores.map(({ name }) => name)));
  if (store !== undefined) return `Two stores have the name ${store}.`;
  for (const at of regions) {
    const stays = staysOf(at);
    const byName = Map.groupBy(stays, ({ name }) => name);
    for (const stay of stays) {
      if (stay.left <= stay.joined) return `The store ${stay.name} must leave in a later version than it joined.`;
      const overlapping = byName.get(stay.name)?.filter(({ joined, left }) => stay.joined < left && joined < stay.left);
      if (overlapping && overlapping.length > 1)
        return `${at.name} has the store ${stay.name} twice in one version. Its "joined" must say when it rejoined.`;
    }
  }
  return undefined;
}

/**
 * Checks that a new layout continues the present layout's history of added and removed stores (`joined`, `formerStores`). Returns a
 * sentence for each mistake, which says what to write instead.
 *
 * Hash rings are computed by replaying that history. So the past must stay as it is, or more keys than necessary would move. All new
 * changes must be in one version, the next, because each version takes processor time to replay.
 */
export function problemsOfHistory(before: readonly PlacedRegion[], after: readonly PlacedRegion[]): readonly string[] {
  const next = nextVersion(before);
  return after.flatMap((region) => {
    const former = before.find(({ name }) => name === region.name);
    return former ? problemsOfRegion(staysOf(former), staysOf(region), next) : problemsOfNewRegion(region);
  });
}

function problemsOfNewRegion(region: PlacedRegion): readonly string[] {
  const stays = staysOf(region);
  if (stays.every(({ joined, left }) => joined === stays[0]?.joined && left === Infinity)) return [];
  return [`The region ${region.name} is new: give all its stores the same "joined", and no "formerStores".`];
}

function problemsOfRegion(before: readonly Stay[], after: readonly Stay[], next: number): readonly string[] {
  const isKept = (old: Stay) => after.some((stay) => isSameStay(old, stay, next));
  const lost = before.filter((old) => !isKept(old));
  const missing = lost.map((old) => {
    const left = old.left === Infinity ? next : old.left;
    const entry = `{ name: ${old.name}, capacity: ${old.capacity}, joined: ${old.joined}, left: ${left} }`;
    const isPresent =
      old.left === Infinity && after.some(({ name, left: end }) => name === old.name && end === Infinity);
    return isPresent
      ? `The store ${old.name} has another "capacity" or "joined": add ${entry} to "formerStores", and give it "joined: ${next}".`
      : `The store ${old.name} is missing: add ${entry} to "formerStores".`;
  });
  const isNew = (stay: Stay) =>
    stay.joined !== next &&
    !before.some((old) => isSameStay(old, stay, next)) &&
    !lost.some(({ name }) => name === stay.name);
  return [...missing, ...after.filter(isNew).map(({ name }) => `The store ${name} is new: give it "joined: ${next}".`)];
}

/**
 * Whether two entries describe the same period of a store's membership: `old` in the present layout, and `stay` in the new one. They must
 * be equal, except that the new layout may remove a current member in its own version, `next`.
 */
function isSameStay(old: Stay, stay: Stay, next: number): boolean {
  const isSameStart =
    old.name === stay.name &&
    old.capacity === stay.capacity &&
    old.correction === stay.correction &&
    old.joined === stay.joined;
  return isSameStart && (old.left === stay.left || (old.left === Infinity && stay.left === next));
}

function staysOf({ stores, formerStores = [] }: PlacedRegion): readonly Stay[] {
  const stayOf = ({ name, capacity, correction = 1, joined = 1 }: LayoutStore, left: number): Stay => ({
    name,
    capacity,
    correction,
    joined,
    left,
  });
  return [...stores.map((store) => stayOf(store, Infinity)), ...formerStores.map((store) => stayOf(store, store.left))];
}

function firstTwice(names: readonly string[]): string | undefined {
  const seen = new Set<string>();
  return names.find((name) => seen.size === seen.add(name).size);
}
