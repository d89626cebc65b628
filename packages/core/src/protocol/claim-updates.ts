import type { Sequence, StoreId } from '../base/ids.ts';
import { EMPTY_VECTOR, type VersionVector } from '../record/causality/version-vector.ts';
import { type VectorEntries, vectorOrReuse } from './fields.ts';

/**
 * The message in which a store periodically sends its claims (replication watermarks) to a peer. It is a delta, because there can
 * be hundreds of claims and most are unchanged. Once the peer has confirmed an update, it gets only the claims that have changed
 * since. Each claim is identified by its index in the last full list, because a store id takes far more bytes than a sequence.
 * After the full list [A: 10, B: 20], the changes [1, 25] mean that the claim on B is now 25.
 */
export interface ClaimUpdate {
  /**
   * The version of the sender's claims, which increases whenever a claim changes. Two updates with the
   * same number describe the same claims.
   */
  readonly number: number;
  /** The number of the earlier update to which `changes` apply. 0 means a full update, with every claim in `all`. */
  readonly since: number;
  readonly all: VectorEntries;
  /** The changed claims as a flat list of pairs: index in the last full list, then the new sequence. */
  readonly changes: readonly number[];
}

/** The sender's side of `ClaimUpdate`: tracks when each claim of this store last changed, and builds the update for each receiver. */
export class SentClaims {
  #number = 0;
  /**
   * The number of the update in which the list of store ids last changed. A receiver that has confirmed only an earlier update needs the
   * full list again, because deltas refer to store ids by their index.
   */
  #fullListNumber = 0;
  #claims: VectorEntries = [];
  /** For each claim, the number of the update in which it changed last. */
  #lastChangeNumbers: number[] = [];

  /** Records the store's current claims. Call it before `updateSince`. */
  recordClaims(claims: VersionVector): void {
    const number = this.#number + 1;
    const isSameList = claims.size === this.#claims.length && this.#claims.every(([id]) => claims.has(id));
    if (this.#number === 0 || !isSameList) {
      this.#number = number;
      this.#fullListNumber = number;
      this.#claims = [...claims];
      this.#lastChangeNumbers = this.#claims.map(() => number);
      return;
    }
    this.#claims = this.#claims.map((previousEntry, at) => {
      const [id, sequence] = previousEntry;
      const currentSequence = claims.get(id) as Sequence;
      if (currentSequence === sequence) return previousEntry;
      this.#lastChangeNumbers[at] = number;
      this.#number = number;
      return [id, currentSequence];
    });
  }

  /** The update for a receiver that has confirmed the update numbered `confirmedNumber` (0 for none). */
  updateSince(confirmedNumber: number): ClaimUpdate {
    const number = this.#number;
    // A number that has not been issued yet confirms an update from an earlier process. No delta would match that receiver's state.
    if (confirmedNumber < this.#fullListNumber || confirmedNumber > number)
      return { number, since: 0, all: this.#claims, changes: [] };
    const changes = this.#claims.flatMap(([, sequence], at) =>
      (this.#lastChangeNumbers[at] as number) > confirmedNumber ? [at, sequence] : [],
    );
    return { number, since: confirmedNumber, all: [], changes };
  }
}

/** The receiver's copy of another store's claims. */
export interface ReceivedClaims {
  readonly number: number;
  /** The store ids of the last full list, to which deltas refer by index. */
  readonly storeIds: readonly StoreId[];
  readonly claims: VersionVector;
}

/**
 * Applies an update to this node's copy of a peer's claims. Returns `undefined` if the update is a delta that cannot be applied:
 * its base is missing here, or a later update has already arrived. The caller must then ignore the whole message, because the
 * message also carries the peer's own sequence, which is valid only together with claims from the same moment.
 */
export function applyClaimUpdate(
  received: ReceivedClaims | undefined,
  { number, since, all, changes }: ClaimUpdate,
): ReceivedClaims | undefined {
  if (since === 0)
    return {
      number,
      storeIds: all.map(([id]) => id),
      claims: vectorOrReuse(received?.claims ?? EMPTY_VECTOR, all),
    };
  if (!received || received.number < since || received.number > number) return undefined;
  if (changes.length === 0) return received;
  const claims = new Map(received.claims);
  for (let at = 0; at < changes.length; at += 2) {
    const id = received.storeIds[changes[at] as number];
    if (id === undefined) return undefined;
    claims.set(id, changes[at + 1] as Sequence);
  }
  return { ...received, number, claims };
}
