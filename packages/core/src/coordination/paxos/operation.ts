import type { StoreName } from '../../ids.ts';
import type { Quorum } from '../../placement/quorum.ts';
import type { Packing } from '../../wire/packed-value.ts';
import type { Ballot, ProposerId } from './ballot.ts';
import type { CacheEntry } from './cache-entry.ts';
import type { ChangeRequest, Verdict } from './change.ts';
import type { Accept, AcceptReply, Members, Prepare, PrepareReply, Query, QueryReply, Reply } from './messages.ts';
import type { Proposal, RegisterValue } from './register.ts';
import type { Tally } from './tally.ts';

/** What the caller provides for each attempt. */
export interface Attempt {
  /** Of `Rounds.above`, with `aboveRound` of the last retry, or 0. */
  readonly round: number;
  /** The time by the proposer's clock. */
  readonly wallMs: number;
  /** The replicas whose ids are known now. */
  readonly members: Members;
}

export interface Proposer {
  readonly id: ProposerId;
  /** Of all replicas of the key. */
  readonly quorum: Quorum;
  readonly packing: Packing;
  /** For how many versions all proposers of the key remember changes without idempotency keys. By default `OWN_REQUEST_VERSIONS`. */
  readonly keptVersions?: number | undefined;
}

/** What an attempt proposed, and may have had accepted. */
export interface SentChanges {
  /** See `ownRequestId`. */
  readonly id: string;
  /** The first new version. */
  readonly version: number;
  readonly verdicts: readonly Verdict[];
}

export type Phase =
  | { readonly kind: 'query'; readonly queries: Tally<QueryReply> }
  /** A read has replicas accept the highest proposal that it has seen. */
  | {
      readonly kind: 'settle';
      readonly queries: Tally<QueryReply>;
      readonly proposal: Proposal;
      readonly accepts: Tally<AcceptReply>;
    }
  | { readonly kind: 'prepare'; readonly ballot: Ballot; readonly promises: Tally<PrepareReply> }
  | {
      readonly kind: 'accept';
      readonly proposal: Proposal;
      readonly next: Ballot;
      readonly accepts: Tally<AcceptReply>;
      /** The answers to the changes, once the proposal is chosen. */
      readonly verdicts: readonly Verdict[];
    }
  | { readonly kind: 'over' };

/** The state of a read, or of one or several changes that are made together. Immutable. */
export interface Operation {
  readonly proposer: Proposer;
  /** None for a read. */
  readonly changes: readonly ChangeRequest[];
  readonly attempt: Attempt;
  readonly attempts: number;
  /** How many rounds of messages have begun. */
  readonly rounds: number;
  readonly phase: Phase;
  /** Whether a read has found that it must propose something, because the value has expired. */
  readonly mustPrepare: boolean;
  /** Whether to propose the current value retry, even if it is known to be chosen: see `startIdentity`. */
  readonly mustPropose: boolean;
  /** The attempts that may have made the changes. */
  readonly sent: readonly SentChanges[];
  /** Whether this operation has proposed the change of an earlier request retry, which may not have been chosen before. */
  readonly hasRevived: boolean;
  /** The highest round in any reply so far. */
  readonly seenRound: number;
}

/** A question to send. */
export interface Outgoing {
  readonly to: Members;
  readonly message: Prepare | Accept | Query;
  /** Fewer replies than this cannot decide anything, so the caller may collect them and pass them on together. */
  readonly repliesNeeded: number;
  /** Which round of the operation this is, from 1. */
  readonly round: number;
}

export type OperationResult =
  | { readonly kind: 'read'; readonly value: RegisterValue | null; readonly rounds: number }
  | {
      readonly kind: 'change';
      /** One for each change. */
      readonly verdicts: readonly Verdict[];
      /** The value that is chosen, as far as this operation knows. */
      readonly value: RegisterValue | null;
      readonly rounds: number;
    }
  /** The changes may have taken effect, or may yet. */
  | { readonly kind: 'unknown' };

export type RetryReason =
  /** A replica has promised a higher ballot. Wait for a random time. */
  | 'refused'
  /** Too few replicas answered. */
  | 'failed'
  /** A replica has another id than the question named. */
  | 'stale-member';

/** The outcome of an operation. */
export interface Done {
  readonly result: OperationResult;
  /** This proposal is chosen, and not all replicas know it. The caller should tell them. */
  readonly chosen: Ballot | null;
  /** Replicas that have not accepted what a read found to be chosen. */
  readonly behind: readonly StoreName[];
  /** After a read: whether the replicas that have accepted the value, or a later one, are enough to decide. */
  readonly isSpread: boolean;
  readonly cache: CacheEntry | undefined;
  /** After a read that proposed no new ballot. */
  readonly found?: Found | undefined;
}

/** What a read has found to be chosen, and what the replicas held. No ballot: the register was never written. */
export interface Found {
  readonly ballot: Ballot | undefined;
  readonly queries: Tally<QueryReply>;
}

export type Step =
  | {
      readonly kind: 'wait';
      readonly operation: Operation;
      /** The question to send now, if any. */
      readonly send: Outgoing | undefined;
      /** A majority has replied, but differently. More replies can decide the read; `settleNow` decides it without them. */
      readonly canSettle: boolean;
    }
  | {
      readonly kind: 'retry';
      readonly operation: Operation;
      /** The round of the next attempt must be above this. */
      readonly aboveRound: number;
      readonly reason: RetryReason;
    }
  | ({ readonly kind: 'done'; readonly operation: Operation } & Done);

export function waiting(operation: Operation, canSettle = false): Step {
  return { kind: 'wait', operation, send: undefined, canSettle };
}

/** Begins a new round of messages. */
export function sending(
  operation: Operation,
  phase: Phase,
  to: Members,
  message: Outgoing['message'],
  repliesNeeded: number,
): Step {
  const round = operation.rounds + 1;
  const send = { to, message, repliesNeeded, round };
  return { kind: 'wait', operation: { ...operation, phase, rounds: round }, send, canSettle: false };
}

export function retrying(operation: Operation, replies: readonly Reply[]): Step {
  let aboveRound = operation.seenRound;
  let reason: RetryReason = 'failed';
  for (const reply of replies) {
    if (reply.kind === 'refused') aboveRound = Math.max(aboveRound, reply.promised.round);
    if (reply.kind === 'stale-member') reason = 'stale-member';
    else if (reply.kind === 'refused' && reason === 'failed') reason = 'refused';
  }
  const over: Operation = { ...operation, phase: { kind: 'over' }, seenRound: aboveRound };
  return { kind: 'retry', operation: over, aboveRound, reason };
}

export interface Ending {
  readonly chosen?: Ballot | null;
  readonly behind?: readonly StoreName[];
  readonly isSpread?: boolean;
  readonly found?: Found;
  readonly cache?: CacheEntry | undefined;
}

export function ended(operation: Operation, result: OperationResult, ending: Ending = {}): Step {
  const { chosen = null, behind = [], isSpread = false, cache, found } = ending;
  const over: Operation = { ...operation, phase: { kind: 'over' } };
  return { kind: 'done', operation: over, result, chosen, behind, isSpread, cache, found };
}
