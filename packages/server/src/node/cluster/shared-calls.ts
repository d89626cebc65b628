import type { RecordKey } from '@meridian/core/base/ids';
import { PendingBatch } from '@meridian/core/base/pending-batch';
import type { Shape } from '@meridian/core/base/shape';
import {
  BATCHED_CALLS_MAX,
  type Call,
  type EditedWriteResult,
  editedWriteResult,
  READ,
  READ_MANY,
  type ReadResult,
  readManyResult,
  readResult,
  WRITE_MANY,
  type WriteCall,
  writeManyResult,
} from '@meridian/core/protocol/calls';
import type { Extras } from '@meridian/core/protocol/extra-fields';
import type { Clock } from '../../ports/clock.ts';
import { CALLS_PENDING_MAX } from '../runtime/limits.ts';
import { CallFailed, type Calls } from './calls.ts';
import type { Peer } from './peer.ts';

/** A request may lose this share of its time, because it shares a call with one that has less. */
const DEADLINE_SHARE_LOST_MAX = 0.05;

/** What a call needs to know of the request that it serves. */
interface Requester {
  readonly requestId: string;
  readonly deadline: { readonly atMs: number; readonly timeoutMs: number; readonly leftMs: number };
}

/** A kind of call that has a form for one question, and a form for many. */
interface Sharable<Operation, Result> {
  readonly alone: (operation: Operation) => readonly [Call, Extras];
  readonly result: Shape<Result>;
  readonly together: (operations: readonly Operation[]) => Call;
  readonly results: Shape<readonly (Result | null)[]>;
}

const READS: Sharable<RecordKey, ReadResult> = {
  alone: (key) => [[READ, key, null], []],
  result: readResult,
  together: (keys) => [READ_MANY, keys],
  results: readManyResult,
};

const WRITES: Sharable<readonly [WriteCall, Extras], EditedWriteResult> = {
  alone: (write) => write,
  result: editedWriteResult,
  together: (writes) => [WRITE_MANY, writes],
  results: writeManyResult,
};

interface Member<Operation, Result> {
  readonly question: Operation;
  readonly requester: Requester;
  readonly resolve: (result: Result | Promise<Result>) => void;
  readonly reject: (error: unknown) => void;
}

interface Group<Operation, Result> {
  readonly peer: Peer;
  readonly members: Member<Operation, Result>[];
  /** The deadline of the call, which is the earliest of its members. It must not be before `notBeforeMs`. */
  atMs: number;
  notBeforeMs: number;
}

/**
 * Sends the questions that one turn of the event loop has for a peer in one call. Most of the cost of a small call is its message, its
 * timer and its checks. A call is as slow as its slowest question, so the peer answers only those that need not wait for other nodes. It
 * hands the others back, and they are sent again alone. So is the only question for a peer.
 */
class SharedCalls<Operation, Result> {
  readonly #kind: Sharable<Operation, Result>;
  readonly #calls: Calls;
  readonly #clock: Clock;
  readonly #groups = new PendingBatch<Group<Operation, Result>[]>({
    create: () => [],
    schedule: (send) => this.#clock.soon(send),
    send: (groups) => {
      for (const group of groups) this.#send(group);
    },
  });
  /** How many questions in shared calls wait for each peer. `Calls` counts such a call as one. */
  readonly #waiting = new WeakMap<Peer, number>();

  constructor(kind: Sharable<Operation, Result>, calls: Calls, clock: Clock) {
    this.#kind = kind;
    this.#calls = calls;
    this.#clock = clock;
  }

  /** @throws like `Calls.call` */
  ask(peer: Peer, operation: Operation, requester: Requester): Promise<Result> {
    const { members } = this.#groupFor(peer, requester);
    return new Promise((resolve, reject) => void members.push({ question: operation, requester, resolve, reject }));
  }

  #groupFor(peer: Peer, { deadline: { atMs, timeoutMs } }: Requester): Group<Operation, Result> {
    const notBeforeMs = atMs - DEADLINE_SHARE_LOST_MAX * timeoutMs;
    const groups = this.#groups.open();
    for (const group of groups) {
      if (group.peer !== peer || group.members.length === BATCHED_CALLS_MAX) continue;
      if (atMs < group.notBeforeMs || group.atMs < notBeforeMs) continue;
      group.atMs = Math.min(group.atMs, atMs);
      group.notBeforeMs = Math.max(group.notBeforeMs, notBeforeMs);
      return group;
    }
    const group = { peer, members: [], atMs, notBeforeMs };
    groups.push(group);
    return group;
  }

  #send({ peer, members, atMs }: Group<Operation, Result>): void {
    const first = members[0] as Member<Operation, Result>;
    if (members.length === 1) {
      first.resolve(this.#askAlone(peer, first.question, first.requester));
      return;
    }
    const waiting = this.#waiting.get(peer) ?? 0;
    if (waiting >= CALLS_PENDING_MAX) {
      const failure = new CallFailed(`too many calls are queued for ${peer.node}`, false);
      for (const { reject } of members) reject(failure);
      return;
    }
    this.#waiting.set(peer, waiting + members.length);
    const end = (): void => void this.#waiting.set(peer, (this.#waiting.get(peer) ?? 0) - members.length);
    const call = this.#kind.together(members.map(({ question: operation }) => operation));
    const leftMs = Math.max(0, atMs - this.#clock.monotonicMs());
    this.#calls.call(peer.node, first.requester.requestId, leftMs, call, this.#kind.results).then(
      (results) => {
        end();
        for (const [at, { question: operation, requester, resolve }] of members.entries())
          resolve(results[at] ?? this.#askAlone(peer, operation, requester));
      },
      (error: unknown) => {
        end();
        for (const { reject } of members) reject(error);
      },
    );
  }

  #askAlone({ node }: Peer, operation: Operation, { requestId, deadline }: Requester): Promise<Result> {
    const [call, extras] = this.#kind.alone(operation);
    return this.#calls.call(node, requestId, deadline.leftMs, call, this.#kind.result, extras);
  }
}

/** The calls of a node that are shared. */
export function sharedCallsOf(calls: Calls, clock: Clock) {
  return { reads: new SharedCalls(READS, calls, clock), writes: new SharedCalls(WRITES, calls, clock) };
}
