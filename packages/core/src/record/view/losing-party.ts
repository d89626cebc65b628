/**
 * Identifies a losing version of an object by the party (put or store) whose losing field values it shows. A store has one
 * version, unless it has lost a field and also a field inside the object that won there. One version cannot show both, so the
 * inner loser gets a separate version. So does a loser inside an object that has lost as a whole.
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
