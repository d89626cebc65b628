// One request on one register. The core's proposer makes each decision. This file stands in for `OperationRun`, which sends and retries.

import type { Ballot, ProposerId } from '@meridian/core/consensus/paxos/ballot';
import type { BallotCacheEntry } from '@meridian/core/consensus/paxos/cache-entry';
import { NO_FLOOR } from '@meridian/core/consensus/paxos/floor';
import type { Member, Members, PaxosReply, Question } from '@meridian/core/consensus/paxos/messages';
import type {
  Attempt,
  Operation,
  OperationOutcome,
  OperationResult,
  Transition,
} from '@meridian/core/consensus/paxos/operation';
import {
  onLeaseExpired,
  onReplies,
  outcomeIfStopped,
  retry,
  startChanges,
  startRead,
  writeBackNow,
} from '@meridian/core/consensus/paxos/proposer';
import { findBlockingLeases } from '@meridian/core/consensus/paxos/readers';
import { request as someChange } from '@meridian/core/consensus/paxos/register.testing';
import { NO_COMPRESSION } from '@meridian/core/record/values/compressed-value.testing';
import { type Interned, intern, memoized } from './interning.ts';
import { NAMES } from './members.ts';
import { type Action, mutationOf, numberIn, type Seen } from './serial-order.ts';

export interface Request {
  readonly action: Action;
  /** The replica at whose node it arrives. Requests at one node run one after the other, and use its cached ballot. */
  readonly at: (typeof NAMES)[number];
  /** Whether it tries a write in one round trip. */
  readonly offers?: boolean;
  /** After this many attempts, its time is over. One by default. */
  readonly attempts?: number;
}

export type Client = Interned<{
  readonly request: Request;
  readonly seen: Seen;
  readonly stage: 'unsent' | 'running' | 'over';
  /** The highest round that its node has used. */
  readonly round: number;
  readonly operation?: Operation;
  readonly canSettle?: boolean;
  /** What it tells the replicas, and leaves to the next request, when it is over. */
  readonly chosen?: Ballot | null;
  readonly cache?: BallotCacheEntry | undefined;
}>;

/** A client after an event, and the question that it now sends to some replicas. */
export interface Reaction {
  readonly client: Client;
  readonly sent?: { readonly question: Interned<Question>; readonly to: readonly number[] } | undefined;
  readonly done?: OperationOutcome;
}

export function newClient(request: Request, round: number): Client {
  const seen: Seen = intern({ actions: { k: request.action }, outcome: 'refused', after: [] });
  return intern({ request, seen, stage: 'unsent', round });
}

/** `before` is the last request at the same node. */
export const begin = memoized((client: Client, seen: Seen, members: Members, before: Client | undefined): Reaction => {
  const { action, at, offers } = client.request;
  const proposer = {
    id: `${at}.1/${at}` as ProposerId,
    quorum: { required: majorityOf(members.length) },
    compression: NO_COMPRESSION,
    sendsBaseHome: true,
    // No transaction runs here, so an intent is one that has failed.
    statusOf: () => 'dropped' as const,
  };
  const attempt = attemptOf(client.request, Math.max(client.round, before?.round ?? 0), members, offers);
  const step =
    action === 'read'
      ? startRead(proposer, attempt)
      : startChanges(proposer, [{ ...someChange(), mutation: mutationOf(action) }], attempt, before?.cache);
  return react({ ...client, seen: intern({ ...seen, outcome: 'unknown' }) }, step);
});

/** Without a reply, the call to that replica has failed. */
export const hear = memoized((client: Client, from: number, reply: PaxosReply | undefined): Reaction => {
  const operation = client.operation as Operation;
  return react(client, onReplies(operation, [{ member: operation.attempt.members[from] as Member, reply }]));
});

export const timeOut = memoized((client: Client): Reaction => {
  const operation = client.operation as Operation;
  return react(
    client,
    onReplies(
      operation,
      operation.attempt.members.map((member) => ({ member, reply: undefined })),
    ),
  );
});

export const writeBack = memoized(
  (client: Client): Reaction => react(client, writeBackNow(client.operation as Operation)),
);

/** The call to the reader fails, and the grantor says that the lease is over. `undefined` if the client does not wait for that lease. */
export const giveUpOnReader = memoized((client: Client, reader: number): Reaction | undefined => {
  const { operation } = hear(client, reader, undefined).client;
  const [lease] = operation ? findBlockingLeases(operation.phase) : [];
  return lease && react(client, onLeaseExpired(operation as Operation, lease));
});

export function majorityOf(count: number): number {
  return Math.floor(count / 2) + 1;
}

function attemptOf({ at }: Request, aboveRound: number, members: Members, offers = false): Attempt {
  const near = [...members, ...members].slice(NAMES.indexOf(at)).slice(0, majorityOf(members.length) - 1);
  return { round: aboveRound + 1, wallMs: 0, members, near: offers ? { members: near, floor: NO_FLOOR } : undefined };
}

function react(client: Client, step: Transition): Reaction {
  const [{ request, seen }, { operation }] = [client, step];
  const { members } = operation.attempt;
  const round = operation.attempt.round + 1;
  if (step.kind === 'wait') {
    const { send, canSettle } = step;
    const sent = send && { question: intern(send.message), to: send.to.map((member) => members.indexOf(member)) };
    // The count of rounds is only a statistic, and would tell equal states apart.
    return {
      client: intern({ request, seen, stage: 'running', round, operation: { ...operation, rounds: 0 }, canSettle }),
      sent,
    };
  }
  if (step.kind === 'retry' && operation.attempts < (request.attempts ?? 1))
    return react(
      client,
      retry(operation, attemptOf(request, Math.max(round, step.aboveRound), members, step.reason === 'below-floor')),
    );
  const over = { request, stage: 'over', round } as const;
  if (step.kind === 'done')
    return {
      client: intern({ ...over, seen: seenIn(step.result, seen), chosen: step.chosen, cache: step.cache }),
      done: step,
    };
  return {
    client: intern({
      ...over,
      seen: intern({ ...seen, outcome: outcomeIfStopped(operation) === 'unknown' ? 'unknown' : 'refused' } as const),
    }),
  };
}

function seenIn(result: OperationResult, seen: Seen): Seen {
  if (result.kind === 'read') return intern({ ...seen, outcome: 'answered', answer: { k: numberIn(result.value) } });
  const verdict = result.kind === 'change' && result.verdicts[0];
  if (!verdict) return seen;
  const k = seen.actions.k === 'delete' ? Number(verdict.existed) || null : Number(verdict.counter);
  return intern({
    ...seen,
    outcome: 'answered',
    answer: { k },
    version: verdict.kind === 'changed' ? verdict.version : undefined,
  });
}
