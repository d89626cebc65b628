import type { StoreId } from '../../ids.ts';

declare const brand: unique symbol;
/**
 * Names one run of a proposing process, `<store id>/<random>`. It is new with each start, so a proposer that has forgotten which
 * ballots it used cannot use one of them again.
 */
export type ProposerId = string & { readonly [brand]: 'ProposerId' };

/** The rank of a proposal: by round, then by proposer. One ballot stands for one value, for ever. */
export interface Ballot {
  readonly round: number;
  readonly proposer: ProposerId;
}

/** Rounds have 48 bits. No message can bring a register to a round after which there is none. */
export const ROUND_MAX = 2 ** 48 - 1;

/** Below all ballots that proposers use. */
export const ZERO_BALLOT: Ballot = { round: 0, proposer: '' as ProposerId };

export function proposerIdFor(store: StoreId, random: string): ProposerId {
  return `${store}/${random}` as ProposerId;
}

/** The last result of `partsOf`. Each change calls it several times, mostly with the same id. */
let lastParts = { proposer: '', store: '' as StoreId, life: '' };

/** The store of a proposer, and the random part of its id. */
export function partsOf(proposer: ProposerId): { readonly store: StoreId; readonly life: string } {
  if (proposer !== lastParts.proposer) {
    const at = proposer.lastIndexOf('/');
    lastParts = { proposer, store: proposer.slice(0, at) as StoreId, life: proposer.slice(at + 1) };
  }
  return lastParts;
}

export function proposerStoreOf(proposer: ProposerId): StoreId {
  return partsOf(proposer).store;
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
 * Gives out the round numbers of one proposer, for all its registers. Each is given out once while the process runs. An attempt
 * gets two: its own and the next one, which replicas may promise ahead.
 */
export class Rounds {
  #last = 0;

  /** A round above `floor` and above all rounds given out before. The caller may also use the round after it. */
  above(floor: number): number {
    const round = Math.max(this.#last, floor) + 1;
    this.#last = round + 1;
    return round;
  }
}
