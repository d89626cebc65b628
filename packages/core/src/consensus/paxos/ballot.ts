import type { StoreId } from '../../base/ids.ts';

declare const brand: unique symbol;
/**
 * Identifies one run of a proposing process: `<store id>/<random>`. The id changes on every start, so a
 * restarted proposer, which no longer knows the ballots it used, cannot reuse any of them.
 */
export type ProposerId = string & { readonly [brand]: 'ProposerId' };

/**
 * A Paxos ballot. Ballots are ordered by round, then by proposer. Invariant: no two different values are ever proposed under one
 * ballot.
 */
export interface Ballot {
  readonly round: number;
  readonly proposer: ProposerId;
}

/** The highest round, limited to 48 bits. Decoders reject higher rounds, so that a bad message cannot exhaust a register's rounds. */
export const ROUND_MAX = 2 ** 48 - 1;

/** The ballot of a register that has promised nothing. It is below all ballots that proposers use. */
export const ZERO_BALLOT: Ballot = { round: 0, proposer: '' as ProposerId };

export function proposerIdFor(store: StoreId, random: string): ProposerId {
  return `${store}/${random}` as ProposerId;
}

/** Caches the last result of `splitProposerId`. Each change calls it several times, mostly with the same id. */
let lastSplit = { proposer: '', store: '' as StoreId, incarnation: '' };

/** Splits a proposer's id into its store and `incarnation`, the random suffix that is new with each start of the process. */
export function splitProposerId(proposer: ProposerId): { readonly store: StoreId; readonly incarnation: string } {
  if (proposer !== lastSplit.proposer) {
    const at = proposer.lastIndexOf('/');
    lastSplit = { proposer, store: proposer.slice(0, at) as StoreId, incarnation: proposer.slice(at + 1) };
  }
  return lastSplit;
}

export function proposerStoreOf(proposer: ProposerId): StoreId {
  return splitProposerId(proposer).store;
}

export function compareBallots(left: Ballot, right: Ballot): number {
  if (left.round !== right.round) return left.round - right.round;
  if (left.proposer === right.proposer) return 0;
  return left.proposer < right.proposer ? -1 : 1;
}

export function sameBallot(left: Ballot | null | undefined, right: Ballot | null | undefined): boolean {
  if (!left || !right) return false;
  return left.round === right.round && left.proposer === right.proposer;
}

export function higherBallot(left: Ballot, right: Ballot): Ballot {
  return compareBallots(left, right) >= 0 ? left : right;
}

export function ballotText({ round, proposer }: Ballot): string {
  return `${round}@${proposer}`;
}

/**
 * Allocates the round numbers of one proposer's ballots, for all its registers. No number is issued twice while the
 * process runs. Each Paxos attempt gets two consecutive numbers. The first is for its ballot, and the second for the
 * ballot that replicas promise in advance, so that the next change can skip the prepare phase.
 */
export class RoundNumbers {
  #last = 0;

  /** Returns a round above `floor` and above all rounds issued so far. The caller may also use the round after it. */
  allocateAbove(floor: number): number {
    const round = Math.max(this.#last, floor) + 1;
    this.#last = round + 1;
    return round;
  }
}
