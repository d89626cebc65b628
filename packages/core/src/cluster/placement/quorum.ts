import type { StoreName } from '../../base/ids.ts';
import { majoritySize, type Replica } from './by-distance.ts';

/**
 * Defines which sets of a key's replicas form a quorum: normally any majority, and in some phases of a
 * layout change a majority of the old replicas together with a majority of the new ones.
 */
export interface Quorum {
  /** The size of the smallest quorum. If `layouts` is set, not every set of this size is a quorum. */
  readonly required: number;
  /**
   * The old and the new replicas, if a majority of each is required. Unset if there is only one layout,
   * or if both layouts have the same replicas.
   */
  readonly layouts?: readonly (readonly Replica[])[];
}

/** A set of distinct replicas: a `Set` of their store names, or a `Map` keyed by them. */
export interface StoreNameSet {
  readonly size: number;
  has(store: StoreName): boolean;
}

const MAJORITIES: Quorum[] = [];

/** The quorum that is a simple majority of `count` replicas. */
export function majorityQuorum(count: number): Quorum {
  MAJORITIES[count] ??= { required: majoritySize(count) };
  return MAJORITIES[count];
}

/**
 * The joint quorum that needs a majority of the old replicas and a majority of the new ones. If one of the two lists is empty, a majority
 * of the other is enough.
 */
export function jointQuorum(before: readonly Replica[], after: readonly Replica[]): Quorum {
  if (before.length === 0 || after.length === 0) return majorityQuorum(before.length + after.length);
  const shared = before.filter(({ store }) => after.some((replica) => replica.store === store)).length;
  const [first, second] = [majoritySize(before.length), majoritySize(after.length)];
  // Replicas in both layouts count for both majorities.
  return { required: first + second - Math.min(shared, first, second), layouts: [before, after] };
}

/** Whether every set of replicas that satisfies the first quorum also satisfies the second. Both must be quorums of the same replicas. */
export function isQuorumAtLeastAsStrict({ layouts: one }: Quorum, { layouts: other }: Quorum): boolean {
  return !other || (one?.every((replicas, at) => haveSameStores(replicas, other[at] ?? [])) ?? false);
}

export function haveSameStores(one: readonly Replica[], other: readonly Replica[]): boolean {
  if (one === other) return true;
  return one.length === other.length && one.every(({ store }) => other.some((replica) => replica.store === store));
}

/** Whether these stores, which must be replicas of the key, form a quorum. */
export function satisfiesQuorum({ required, layouts }: Quorum, stores: StoreNameSet): boolean {
  if (!layouts) return stores.size >= required;
  return layouts.every(
    (replicas) => replicas.filter(({ store }) => stores.has(store)).length >= majoritySize(replicas.length),
  );
}

/** Whether the replicas that satisfy the predicate `counts` form a quorum. */
export function hasQuorum(
  quorum: Quorum,
  replicas: readonly Replica[],
  counts: (replica: Replica) => boolean,
): boolean {
  const counted = replicas.filter(counts);
  return quorum.layouts
    ? satisfiesQuorum(quorum, new Set(counted.map(({ store }) => store)))
    : counted.length >= quorum.required;
}
