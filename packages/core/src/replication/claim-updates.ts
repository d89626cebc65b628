import { EMPTY_VECTOR, type VersionVector } from '../causality/version-vector.ts';
import type { Sequence, StoreId } from '../ids.ts';
import type { VectorEntries } from '../wire/message-fields.ts';
import { vectorSince } from '../wire/vector-entries.ts';

/**
 * How a store tells another one, again and again, what it has merged. Of hundreds of claims most are as before, and the id of a store takes
 * far more bytes than a sequence. So once the receiver has confirmed an update, it gets only the claims that have changed since, by their
 * places in the last full list.
 */
export interface ClaimUpdate {
  /** One more each time that a claim has changed. Two updates with the same number say the same. */
  readonly number: number;
  /** The number of the update to which `changes` apply. 0: `all` has all claims. */
  readonly since: number;
  readonly all: VectorEntries;
  /** The place of a claim, its new value, the place of the next one, and so on. */
  readonly changes: readonly number[];
}

/** The claims of this store, as others get to know them. */
export class ToldClaims {
  #number = 0;
  /** The number of the first update with the present list of stores. Places in earlier lists mean other stores. */
  #listedIn = 0;
  #claims: VectorEntries = [];
  /** For each claim, the number of the update in which it changed last. */
  #changedIn: number[] = [];

  /** Call this with the present claims before `updateSince`. */
  take(claims: VersionVector): void {
    const number = this.#number + 1;
    const isSameList = claims.size === this.#claims.length && this.#claims.every(([id]) => claims.has(id));
    if (this.#number === 0 || !isSameList) {
      this.#number = number;
      this.#listedIn = number;
      this.#claims = [...claims];
      this.#changedIn = this.#claims.map(() => number);
      return;
    }
    this.#claims = this.#claims.map((before, at) => {
      const [id, sequence] = before;
      const now = claims.get(id) as Sequence;
      if (now === sequence) return before;
      this.#changedIn[at] = number;
      this.#number = number;
      return [id, now];
    });
  }

  /** `confirmed`: the number of the last update that the receiver is known to have; 0 for none. */
  updateSince(confirmed: number): ClaimUpdate {
    const number = this.#number;
    if (confirmed < this.#listedIn) return { number, since: 0, all: this.#claims, changes: [] };
    const changes = this.#claims.flatMap(([, sequence], at) =>
      (this.#changedIn[at] as number) > confirmed ? [at, sequence] : [],
    );
    return { number, since: confirmed, all: [], changes };
  }
}

/** What a receiver has of the claims of another store. */
export interface HeardClaims {
  readonly number: number;
  readonly places: readonly StoreId[];
  readonly claims: VersionVector;
}

/**
 * The claims after this update. `undefined` if the receiver lacks the one on which it builds, or has a later one already: it must then ignore
 * all that the sender has said together with this update, because claims count only together with the sequence of their store.
 */
export function afterUpdate(
  heard: HeardClaims | undefined,
  { number, since, all, changes }: ClaimUpdate,
): HeardClaims | undefined {
  if (since === 0)
    return { number, places: all.map(([id]) => id), claims: vectorSince(heard?.claims ?? EMPTY_VECTOR, all) };
  if (!heard || heard.number < since || heard.number > number) return undefined;
  if (changes.length === 0) return heard;
  const claims = new Map(heard.claims);
  for (let at = 0; at < changes.length; at += 2) {
    const id = heard.places[changes[at] as number];
    if (id === undefined) return undefined;
    claims.set(id, changes[at + 1] as Sequence);
  }
  return { ...heard, number, claims };
}
