// Batches the single-key reads and writes that go to the same peer into one RPC, a *shared call*.

import type { RecordKey } from '@meridian/core/base/ids';
import { PendingBatch } from '@meridian/core/base/pending-batch';
import type { Call, Result } from '@meridian/core/protocol/calls';
import { BATCHED_CALLS_MAX } from '@meridian/core/protocol/calls/eventual';
import type { Clock } from '../../ports/clock.ts';
import { CALLS_PENDING_MAX } from '../runtime/limits.ts';
import { CallFailed, type Calls, UnsendableCall } from './calls.ts';
import type { Peer } from './peer.ts';

/** The fraction of its timeout that a request may lose by sharing a call with a request that has an earlier deadline. */
const DEADLINE_SHARE_LOST_MAX = 0.05;

/** The properties of a client request that a call needs. */
interface Requester {
  readonly requestId: string;
  readonly deadline: { readonly atMs: number; readonly timeoutMs: number; readonly leftMs: number };
}

/** The calls that can be shared, each with the call that carries a batch of them. */
interface BatchKinds {
  readonly read: 'readMany';
  readonly write: 'writeMany';
}

/** A kind of call that has one form for a single operation, and another for a batch. */
interface Sharable<Operation, Kind extends keyof BatchKinds> {
  readonly singleCall: (operation: Operation) => Call & { readonly kind: Kind };
  /** In the result of this call, `null` marks an unexecuted operation. */
  readonly batchCall: (operations: readonly Operation[]) => Call & { readonly kind: BatchKinds[Kind] };
}

const READS: Sharable<RecordKey, 'read'> = {
  singleCall: (key) => ({ kind: 'read', key }),
  batchCall: (keys) => ({ kind: 'readMany', keys }),
};

const WRITES: Sharable<Call<'write'>, 'write'> = {
  singleCall: (write) => write,
  batchCall: (writes) => ({ kind: 'writeMany', writes }),
};

interface Member<Operation, Kind extends keyof BatchKinds> {
  readonly operation: Operation;
  readonly requester: Requester;
  readonly resolve: (result: Result<Kind> | Promise<Result<Kind>>) => void;
  readonly reject: (error: unknown) => void;
}

interface Group<Operation, Kind extends keyof BatchKinds> {
  readonly peer: Peer;
  readonly members: Member<Operation, Kind>[];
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
class SharedCalls<Operation, Kind extends keyof BatchKinds> {
  readonly #kind: Sharable<Operation, Kind>;
  readonly #calls: Calls;
  readonly #clock: Clock;
  readonly #groups = new PendingBatch<Group<Operation, Kind>[]>({
    create: () => [],
    schedule: (send) => this.#clock.soon(send),
    send: (groups) => {
      for (const group of groups) this.#send(group);
    },
  });
  /** The number of operations in shared calls that are pending per peer. `Calls` counts a shared call as one. */
  readonly #pendingCounts = new WeakMap<Peer, number>();

  constructor(kind: Sharable<Operation, Kind>, calls: Calls, clock: Clock) {
    this.#kind = kind;
    this.#calls = calls;
    this.#clock = clock;
  }

  /** @throws the same errors as `Calls.call` */
  ask(peer: Peer, operation: Operation, requester: Requester): Promise<Result<Kind>> {
    const { members } = this.#groupFor(peer, requester);
    return new Promise((resolve, reject) => void members.push({ operation, requester, resolve, reject }));
  }

  #groupFor(peer: Peer, { deadline: { atMs, timeoutMs } }: Requester): Group<Operation, Kind> {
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

  #send({ peer, members, atMs }: Group<Operation, Kind>): void {
    const first = members[0] as Member<Operation, Kind>;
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
    const calling = this.#calls.call<BatchKinds[Kind]>(peer.node, first.requester.requestId, leftMs, call);
    (calling as Promise<readonly (Result<Kind> | null)[]>).then(
      (results) => {
        end();
        for (const [at, { operation, requester, resolve }] of members.entries())
          resolve(results[at] ?? this.#askAlone(peer, operation, requester));
      },
      (error: unknown) => {
        end();
        // One operation that cannot be sent must not fail the others.
        for (const { operation, requester, resolve, reject } of members)
          if (error instanceof UnsendableCall) resolve(this.#askAlone(peer, operation, requester));
          else reject(error);
      },
    );
  }

  #askAlone({ node }: Peer, operation: Operation, { requestId, deadline }: Requester): Promise<Result<Kind>> {
    return this.#calls.call<Kind>(node, requestId, deadline.leftMs, this.#kind.singleCall(operation));
  }
}

/** Creates a node's batchers for reads and writes. */
export function createSharedCalls(calls: Calls, clock: Clock) {
  return { reads: new SharedCalls(READS, calls, clock), writes: new SharedCalls(WRITES, calls, clock) };
}
