import type { StoreName } from '../ids.ts';
import { quorumOf, type Replica } from './by-distance.ts';

/** Which replicas are enough to decide: a majority or, while two layouts decide, a majority of each. */
export interface Quorum {
  /** The fewest replicas that can be enough. */
  readonly required: number;
  /** The replicas by each of the two layouts. Missing while there is one layout, or both have the same replicas. */
  readonly layouts?: readonly (readonly Replica[])[];
}

/** Distinct replicas: a `Set` or `Map` by their names. */
export interface Stores {
  readonly size: number;
  has(store: StoreName): boolean;
}

const MAJORITIES: Quorum[] = [];

/** A majority of so many replicas. */
export function majorityOf(count: number): Quorum {
  MAJORITIES[count] ??= { required: quorumOf(count) };
  return MAJORITIES[count];
}

/** A majority of the replicas of each layout. A layout without replicas does not count. */
export function majorityOfBoth(before: readonly Replica[], after: readonly Replica[]): Quorum {
  if (before.length === 0 || after.length === 0) return majorityOf(before.length + after.length);
  const shared = before.filter(({ store }) => after.some((replica) => replica.store === store)).length;
  const [first, second] = [quorumOf(before.length), quorumOf(after.length)];
  // Replicas in both layouts count for both majorities.
  return { required: first + second - Math.min(shared, first, second), layouts: [before, after] };
}

/** Whether any replicas that are enough for one quorum are enough for the other too. Both are of the same replicas. */
export function isAsStrict({ layouts: one }: Quorum, { layouts: other }: Quorum): boolean {
  return !other || (one?.every((replicas, at) => haveSameStores(replicas, other[at] ?? [])) ?? false);
}

export function haveSameStores(one: readonly Replica[], other: readonly Replica[]): boolean {
  if (one === other) return true;
  return one.length === other.length && one.every(({ store }) => other.some((replica) => replica.store === store));
}

export function isEnough({ required, layouts }: Quorum, stores: Stores): boolean {
  if (!layouts) return stores.size >= required;
  return layouts.every(
    (replicas) => replicas.filter(({ store }) => stores.has(store)).length >= quorumOf(replicas.length),
  );
}
