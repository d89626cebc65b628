// Batches the single-key reads and writes that go to the same peer into one RPC, a *shared call*.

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

/** The fraction of its timeout that a request may lose by sharing a call with a request that has an earlier deadline. */
const DEADLINE_SHARE_LOST_MAX = 0.05;

/** The properties of a client request that a call needs. */
interface Requester {
  readonly requestId: string;
  readonly deadline: { readonly atMs: number; readonly timeoutMs: number; readonly leftMs: number };
}

/** A kind of call that has one form for a single operation, and another for a batch. */
interface Sharable<Operation, Result> {
  /** The call for a single operation, with its optional fields (`Extras`). `result` validates the response. */
  readonly singleCall: (operation: Operation) => readonly [Call, Extras];
  readonly result: Shape<Result>;
  /** The call for a batch. `results` validates the response, in which `null` marks an unexecuted operation. */
  readonly batchCall: (operations: readonly Operation[]) => Call;
  readonly results: Shape<readonly (Result | null)[]>;
}

const READS: Sharable<RecordKey, ReadResult> = {
  // `null`: the read has no session token.
  singleCall: (key) => [[READ, key, null], []],
  result: readResult,
  batchCall: (keys) => [READ_MANY, keys],
  results: readManyResult,
};

const WRITES: Sharable<readonly [WriteCall, Extras], EditedWriteResult> = {
  singleCall: (write) => write,
  result: editedWriteResult,
  batchCall: (writes) => [WRITE_MANY, writes],
  results: writeManyResult,
};

interface Member<Operation, Result> {
  readonly operation: Operation;
  readonly requester: Requester;
  readonly resolve: (result: Result | Promise<Result>) => void;
  readonly reject: (error: unknown) => void;
}

interface Group<Operation, Result> {
  readonly peer: Peer;
  readonly members: Member<Operation, Result>[];
  /** The call's deadline, which is the earliest deadline of its members. */
  atMs: number;
  /** The earliest deadline that all members can accept, given `DEADLINE_SHARE_LOST_MAX`. */
  notBeforeMs: number;
}

/**
 * Sends all operations for a peer from one event loop iteration in a single call. Most of the cost of a small call is
 * its message, its timer and its checks. A call is as slow as its slowest operation, so the peer executes only
 * operations that need not wait for other nodes. It returns the others unexecuted, and they are resent individually.
 * If there is only one operation for a peer, it is also sent individually.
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
  /** The number of operations in shared calls that are pending per peer. `Calls` counts a shared call as one. */
  readonly #pendingCounts = new WeakMap<Peer, number>();

  constructor(kind: Sharable<Operation, Result>, calls: Calls, clock: Clock) {
    this.#kind = kind;
    this.#calls = calls;
    this.#clock = clock;
  }

  /** @throws the same errors as `Calls.call` */
  ask(peer: Peer, operation: Operation, requester: Requester): Promise<Result> {
    const { members } = this.#groupFor(peer, requester);
    return new Promise((resolve, reject) => void members.push({ operation, requester, resolve, reject }));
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
      first.resolve(this.#askAlone(peer, first.operation, first.requester));
      return;
    }
    const pendingCount = this.#pendingCounts.get(peer) ?? 0;
    if (pendingCount >= CALLS_PENDING_MAX) {
      // `false`: the call was not sent, so the peer has certainly not executed it.
      const failure = new CallFailed(
        `too many calls are queued for the node ${peer.node}; check its load and the network`,
        false,
      );
      for (const { reject } of members) reject(failure);
      return;
    }
    this.#pendingCounts.set(peer, pendingCount + members.length);
    const end = (): void => void this.#pendingCounts.set(peer, (this.#pendingCounts.get(peer) ?? 0) - members.length);
    const call = this.#kind.batchCall(members.map(({ operation }) => operation));
    const leftMs = Math.max(0, atMs - this.#clock.monotonicMs());
    this.#calls.call(peer.node, first.requester.requestId, leftMs, call, this.#kind.results).then(
      (results) => {
        end();
        for (const [at, { operation, requester, resolve }] of members.entries())
          resolve(results[at] ?? this.#askAlone(peer, operation, requester));
      },
      (error: unknown) => {
        end();
        for (const { reject } of members) reject(error);
      },
    );
  }

  #askAlone({ node }: Peer, operation: Operation, { requestId, deadline }: Requester): Promise<Result> {
    const [call, extras] = this.#kind.singleCall(operation);
    return this.#calls.call(node, requestId, deadline.leftMs, call, this.#kind.result, extras);
  }
}

/** Creates a node's batchers for reads and writes. */
export function createSharedCalls(calls: Calls, clock: Clock) {
  return { reads: new SharedCalls(READS, calls, clock), writes: new SharedCalls(WRITES, calls, clock) };
}
