// Identifies and orders the losing versions of an object whose fields are in conflict.
// Stores A and B concurrently set the field `size`, to 1 and 2, and B wins. Readers get the object with `size` 2, and
// also a losing *version* of it with `size` 1. Each losing version shows the values of one writer, called a *party*:
// either a store that edited fields, as A did, or the put that stored the whole object.

/**
 * Identifies a losing version. A writer normally has one. But suppose that A wrote both `a = 5` and `a.x = 1`, and the
 * winner is `a = {x: 2}`. One version cannot show both of A's values. So `a = 5` is in A's version of depth 0, and
 * `a.x = 1` in a version of depth 1.
 */
export interface LosingVersionId {
  /** The writer: the id of the store that edited the fields, or the empty string for the put. */
  readonly party: string;
  /**
   * Whether the conflict is inside a nested object that has itself lost a conflict, and so is not part of the winner.
   * The losing values of such conflicts get separate versions too.
   */
  readonly isInLostObject: boolean;
  /** The number of enclosing fields in which the same writer's value has also lost a conflict. */
  readonly depth: number;
}

/** `undefined` represents the winner. */
export function sameLosingVersion(one: LosingVersionId | undefined, other: LosingVersionId | undefined): boolean {
  return one?.party === other?.party && one?.isInLostObject === other?.isInLostObject && one?.depth === other?.depth;
}

/** Whether `loser` is the main losing version of the writer `party`, rather than an extra one for a nested conflict. */
export function isMainLosingVersionOf(party: string, loser: LosingVersionId | undefined): boolean {
  return loser?.party === party && !loser.isInLostObject && loser.depth === 0;
}

/**
 * Orders losing versions with the same timestamp: main versions come before those for nested conflicts. All depths
 * above 0 rank equally, and this must not change, because every release has to show the same order.
 */
export function mainVersionsFirst(one: LosingVersionId, other: LosingVersionId): number {
  return rankOf(one) - rankOf(other);
}

function rankOf({ isInLostObject, depth }: LosingVersionId): number {
  return Number(isInLostObject) + Number(depth > 0);
}
