import { SeededRandom } from '../simulation/ports/seeded-random.ts';

/** The values of one option that are worth trying. */
export interface Boundaries<Value> {
  readonly within: readonly Value[];
  /** Values that a front end should reject. They are drawn rarely, because one spoils its whole request. */
  readonly beyond?: readonly Value[];
  /** Values that take long, and are left to the long run. */
  readonly large?: readonly Value[];
}

const BEYOND_SHARE = 0.04;
const LARGE_SHARE = 0.06;

/** Seeded choices. It deals the values of each list like cards, so that even a short run gets to all of them. */
export class Draws extends SeededRandom {
  readonly #decks = new Map<readonly unknown[], unknown[]>();
  readonly #withLarge: boolean;

  constructor(seed: number, withLarge: boolean) {
    super(seed);
    this.#withLarge = withLarge;
  }

  /** `values` must be the same array in each call. */
  deal<Value>(values: readonly Value[]): Value {
    const left = this.#decks.get(values);
    const deck = left?.length ? left : this.shuffled(values);
    this.#decks.set(values, deck);
    return deck.pop() as Value;
  }

  from<Value>({ within, beyond, large }: Boundaries<Value>): Value {
    if (beyond && this.chance(BEYOND_SHARE)) return this.deal(beyond);
    return this.deal(large && this.#withLarge && this.chance(LARGE_SHARE) ? large : within);
  }

  /** A value in `share` of all calls. */
  maybe<Value>(share: number, boundaries: Boundaries<Value>): Value | undefined {
    return this.chance(share) ? this.from(boundaries) : undefined;
  }
}

export function times<Item>(length: number, make: (at: number) => Item): Item[] {
  return Array.from({ length }, (_none, at) => make(at));
}
