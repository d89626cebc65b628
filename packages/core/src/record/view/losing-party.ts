// If concurrent writes conflict in fields of an object, readers get the winning object and additional losing
// *versions* of it. Each shows the losing values of one *party*: the put that stored the object, or an editing store.

/**
 * Identifies a losing version. A party normally has one. But suppose that a store's value for `a` lost to an object,
 * and that the store also lost `a.x` inside that object. One version cannot show both values, so the value of `a.x`
 * gets a separate version. So does a losing value inside a nested object that has itself lost.
 */
export interface LosingParty {
  /** The put or the store, as in `Rival.party`. */
  readonly party: string;
  readonly isInLostObject: boolean;
  /** The number of enclosing fields that the same party has also lost. */
  readonly depth: number;
}

/** `undefined` represents the winner. */
export function sameLoser(one: LosingParty | undefined, other: LosingParty | undefined): boolean {
  return one?.party === other?.party && one?.isInLostObject === other?.isInLostObject && one?.depth === other?.depth;
}

/** Whether this is the version of `party` that has its outermost losses. */
export function isOutermostOf(party: string, loser: LosingParty | undefined): boolean {
  return loser?.party === party && !loser.isInLostObject && loser.depth === 0;
}

/**
 * Orders losers with the same timestamp. All depths above 0 rank equally, and this must not change,
 * because every release has to show the same order.
 */
export function outermostFirst(one: LosingParty, other: LosingParty): number {
  return rankOf(one) - rankOf(other);
}

function rankOf({ isInLostObject, depth }: LosingParty): number {
  return Number(isInLostObject) + Number(depth > 0);
}
