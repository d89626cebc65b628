// Remote procedure calls between nodes: sends this node's calls, matches their responses, and executes peers' calls.

import { MalformedBytes } from '@meridian/core/base/bytes';
import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName } from '@meridian/core/base/ids';
import type { Call, CallKind, Result } from '@meridian/core/protocol/calls';
import type { Failure, Message } from '@meridian/core/protocol/messages';
import { callIdOf, decodeResult, encodeResult, kindOf, type WireMessage } from '@meridian/core/protocol/wire';
import type { CancelTimer, Clock } from '../../ports/clock.ts';
import type { Transfer } from '../links/bulk-sender.ts';
import type { Links } from '../links/links.ts';
import { FLOW, TRAFFIC_OF_CALL } from '../links/traffic.ts';
import type { WritePermit } from '../runtime/deadline.ts';
import { CALLS_PENDING_MAX, PEER_TIMEOUT_MS } from '../runtime/limits.ts';
import type { Sleeps } from '../runtime/sleeps.ts';
import type { Traffic } from '../service/status.ts';
import { EarlyCalls, seriesOf } from './call-order.ts';
import type { MessageHandlers } from './handlers.ts';
import { decodeFailure, encodeFailure, failureResponse, malformedRequest, malformedResponse } from './responses.ts';
import { WritePermits } from './write-permits.ts';

/** A call to a peer got no response. `wasSent` is false only if the peer cannot have received the call, and so did not execute it. */
export class CallFailed extends Error {
  override readonly name = 'CallFailed';
  readonly wasSent: boolean;

  constructor(reason: string, wasSent: boolean) {
    super(reason);
    this.wasSent = wasSent;
  }
}

/** A call breaks a limit of the protocol, so it was not sent. Front ends reject such input, so this is a bug. */
export class UnsendableCall extends MeridianError {
  constructor({ detail }: MalformedBytes) {
    super(
      'INTERNAL',
      `This request cannot be passed to another node (${detail}). Nothing was sent. Please report this bug.`,
    );
  }
}

/**
 * A timeout that restarts while the call or its response may still be in transit. With a fixed timeout, a
 * message that takes longer to send would be retried forever, and never arrive in time.
 */
export interface SlidingTimeout {
  readonly timeoutMs: number;
  /** Once this returns false, the call is dropped unless its transfer has started. */
  readonly isWanted?: () => boolean;
}

/** Even a call that makes progress ends after this time. The largest record takes 13 minutes at 1 Mbit/s. */
const SLIDING_TIMEOUT_MS_MAX = 15 * 60_000;

/**
 * Options of a forwarded write. Such a write carries a *permit*: a time limit, after which the receiver must not apply
 * the write, because the sender may have stopped waiting for it.
 */
interface Forwarding {
  /** Set for a transaction that writes nothing, and so needs no permit. */
  readonly isRead?: boolean;
  /** The permit of a write that was itself forwarded to this node. The next node gets at most its remaining time. */
  readonly permit?: WritePermit | undefined;
}

interface Pending {
  readonly to: NodeName;
  readonly sentAtMs: number;
  readonly timeout: number | SlidingTimeout;
  readonly hasPermit: boolean;
  readonly series: string | undefined;
  /** The request's transmission. Its `cancel()` returns true only if the peer cannot have received the request. */
  transfer: Transfer | undefined;
  /** Whether the request was in transit when the current timeout started. */
  wasInTransit: boolean;
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: Error) => void;
  cancelTimer: CancelTimer;
}

/** How many call ids are remembered per peer to detect duplicates. It is more than a peer can have pending at once. */
const REMEMBERED_MAX = 2 * CALLS_PENDING_MAX;

/** The delay before retrying a response that did not fit in the link's queue. */
const RESEND_MS = 50;
/**
 * The calls whose responses are retried if the link's queue is full. These responses are small, and a caller must not
 * conclude that a completed write was lost. Any other call gets the error `NO_ROOM` instead of its response.
 */
const RESPONSES_RESENT: ReadonlySet<CallKind> = new Set([
  'merge',
  'write',
  'writeMany',
  'writeStep',
  'change',
  'status',
  'latest',
  'transact',
]);
const NO_ROOM: Failure = {
  code: 'REPLICA_UNAVAILABLE',
  detail:
    'Another node could not send its response, because it is too large for the link between the nodes at the moment. Request less data, or try again later.',
  figuresJson: '{}',
};

export function isForwardedWrite({ kind }: Call): boolean {
  return kind === 'write' || kind === 'writeMany' || kind === 'writeStep' || kind === 'change' || kind === 'transact';
}

export type RequestHandler = (
  from: NodeName,
  request: Message<'request'>,
  permit?: WritePermit,
) => Promise<Result<CallKind>>;

/**
 * Remote procedure calls between nodes, in both directions.
 * Invariants:
 * - Every outgoing call ends exactly once: with a result, with the peer's error, or with `CallFailed`. It is never retried here.
 * - When a call ends, any part of its request or response that has not been transmitted is discarded.
 * - A duplicate of a forwarded write or of a Paxos call is recognized by its id and is not executed again.
 * - One request's forwarded writes of one key start in the order in which they were sent (`call-order.ts`).
 * - A forwarded write that may have arrived fails only after its permit has expired (`WritePermits`).
 */
export class Calls {
  readonly messages: MessageHandlers<'request' | 'response' | 'cancel'> = {
    request: (request, peer) => this.onRequest(peer.node, request),
    response: (response, peer) => this.onResponse(peer.node, response),
    cancel: ({ id }, peer) => this.onCancel(peer.node, id),
  };
  readonly #links: Links;
  readonly #clock: Clock;
  readonly #sleeps: Sleeps;
  readonly #handler: RequestHandler;
  readonly #epoch: () => number;
  readonly #pending = new Map<number, Pending>();
  /** The number of pending calls to each peer. The limit applies per peer, so that an unresponsive peer cannot block calls to others. */
  readonly #pendingCounts = new Map<NodeName, number>();
  /** For each peer, the ids of its calls that must not be executed twice. */
  readonly #executed = new Map<NodeName, { readonly recent: Set<number>; readonly earlier: Set<number> | undefined }>();
  /** The large responses that are in transit, by peer and call id, oldest first. */
  readonly #responses = new Map<string, Transfer>();
  /** The write permits of each open connection. */
  readonly #permits = new Map<NodeName, WritePermits>();
  /** The id of the last pending call of each series. */
  readonly #lastOfSeries = new Map<string, number>();
  readonly #early: EarlyCalls;
  #lastId: number;
  /** The number of calls from peers that this node is executing. */
  #executingCount = 0;

  /**
   * `firstId` is random, so that late responses to calls from before a restart match no new call. `epoch`
   * returns a counter that rises with each phase of a layout change, or 0 if the layout was never changed online. Each
   * call carries the epoch, because the peer may be in another phase. `sleeps` detects suspensions of the machine,
   * which end permits.
   */
  constructor(
    links: Links,
    clock: Clock,
    sleeps: Sleeps,
    firstId: number,
    handler: RequestHandler,
    epoch: () => number,
  ) {
    this.#links = links;
    this.#clock = clock;
    this.#sleeps = sleeps;
    this.#early = new EarlyCalls(clock);
    this.#lastId = firstId;
    this.#handler = handler;
    this.#epoch = epoch;
  }

  get pendingCount(): number {
    return this.#pending.size;
  }

  /** Whether this node is executing a peer's call. */
  get isExecutingCall(): boolean {
    return this.#executingCount > 0;
  }

  /**
   * Sends a call to a peer, and resolves with the peer's result. `requestId` names the client's request in the logs, and
   * is not the call's id. A numeric `timeout` is a fixed limit in ms for the whole call.
   * @throws CallFailed if no response arrived; MeridianError if the peer responded with an error, or if the call or its
   * result is malformed
   */
  async call<Kind extends CallKind>(
    to: NodeName,
    requestId: string,
    timeout: number | SlidingTimeout,
    call: Call & { readonly kind: Kind },
    forwarding?: Forwarding,
  ): Promise<Result<Kind>> {
    // The failures in this method happen before anything is sent, so they pass `false` for `wasSent`.
    const pendingCount = this.#pendingCounts.get(to) ?? 0;
    if (pendingCount >= CALLS_PENDING_MAX)
      throw new CallFailed(`too many calls are queued for the node ${to}; check its load and the network`, false);
    this.#pendingCounts.set(to, pendingCount + 1);
    const id = ++this.#lastId;
    const timeoutMs = typeof timeout === 'number' ? timeout : timeout.timeoutMs;
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    const cancelTimer = this.#clock.timer(timeoutMs, () => this.#onTimeout(id, timeoutMs));
    const sentAtMs = this.#clock.monotonicMs();
    const permits = isForwardedWrite(call) && !forwarding?.isRead ? this.#permits.get(to) : undefined;
    const series = seriesOf(to, requestId, call);
    const pending: Pending = {
      to,
      sentAtMs,
      timeout,
      hasPermit: permits !== undefined,
      series,
      transfer: undefined,
      wasInTransit: false,
      resolve,
      reject,
      cancelTimer,
    };
    this.#pending.set(id, pending);
    const request: Message<'request'> = {
      kind: 'request',
      id,
      requestId,
      timeoutMs: Math.max(0, Math.floor(timeoutMs)),
      epoch: this.#epoch(),
      permit: permits?.issue(Math.min(timeoutMs, forwarding?.permit?.leftMs() ?? timeoutMs)),
      follows: series === undefined ? undefined : this.#lastOfSeries.get(series),
      call,
    };
    const transfer = this.#links.sendTracked(to, request, TRAFFIC_OF_CALL[call.kind]);
    if (transfer instanceof MalformedBytes) this.#settle(id)?.reject(new UnsendableCall(transfer));
    else if (transfer) {
      pending.transfer = transfer;
      pending.wasInTransit = transfer.isPending;
      if (series !== undefined) this.#lastOfSeries.set(series, id);
    } else {
      const reason = this.#links.isUp(to)
        ? `too much data is queued for the link to ${to}; check the network's bandwidth`
        : `the node ${to} is not connected; check that node and the network`;
      this.#settle(id)?.reject(new CallFailed(reason, false));
    }
    const result = await promise;
    try {
      return decodeResult<Kind>(call.kind, result);
    } catch (error) {
      throw error instanceof MalformedBytes ? malformedResponse(error) : error;
    }
  }

  #onTimeout(id: number, timeoutMs: number): void {
    const pending = this.#pending.get(id) as Pending;
    if (this.#mayStillCome(pending)) {
      pending.wasInTransit = pending.transfer?.isPending ?? false;
      pending.cancelTimer = this.#clock.timer(timeoutMs, () => this.#onTimeout(id, timeoutMs));
      return;
    }
    this.#fail(id, `no response within ${timeoutMs} ms from the node ${pending.to}; check that node and the network`);
    this.#links.send(pending.to, { kind: 'cancel', id });
  }

  /** Whether a sliding timeout restarts, because the request or its response may still be in transit. */
  #mayStillCome({ to, sentAtMs, timeout, transfer, wasInTransit }: Pending): boolean {
    if (typeof timeout === 'number' || this.#clock.monotonicMs() - sentAtMs >= SLIDING_TIMEOUT_MS_MAX) return false;
    const isWanted = timeout.isWanted?.() ?? true;
    if (wasInTransit && (isWanted || transfer?.hasBegun)) return true;
    // Responses from the peer are still arriving, and this call's response may be among them.
    return isWanted && this.#links.isArriving(to, FLOW.responses);
  }

  #settle(id: number): Pending | undefined {
    const pending = this.#pending.get(id);
    if (!pending) return undefined;
    this.#pending.delete(id);
    this.#pendingCounts.set(pending.to, (this.#pendingCounts.get(pending.to) ?? 0) - 1);
    pending.cancelTimer();
    if (pending.series !== undefined && this.#lastOfSeries.get(pending.series) === id)
      this.#lastOfSeries.delete(pending.series);
    return pending;
  }

  #fail(id: number, reason: string): void {
    const pending = this.#settle(id);
    pending?.reject(new CallFailed(reason, !pending.transfer?.cancel()));
  }

  onUp(node: NodeName): void {
    this.#permits.set(node, new WritePermits(this.#clock, this.#sleeps));
  }

  permitsOf(node: NodeName): WritePermits | undefined {
    return this.#permits.get(node);
  }

  onDown(node: NodeName): void {
    this.#permits.get(node)?.close();
    this.#permits.delete(node);
    const reason = `the connection to ${node} was lost; check that node and the network`;
    for (const [id, { to, hasPermit, transfer }] of this.#pending) {
      if (to !== node) continue;
      const wasSent = !transfer?.cancel();
      const fail = (): void => this.#settle(id)?.reject(new CallFailed(reason, wasSent));
      // Fail a forwarded write only once its permit has expired. Until then the peer may still apply the write, unaware
      // that the connection is gone. A permit expires within `PEER_TIMEOUT_MS` unless ping responses renew it.
      if (hasPermit && wasSent) this.#clock.timer(PEER_TIMEOUT_MS, fail);
      else fail();
    }
  }

  /**
   * Called for a peer that has sent nothing for `PEER_TIMEOUT_MS`. Fails the calls that have waited at least
   * that long, instead of letting them run into their full timeout.
   */
  failCallsToSilentPeer(node: NodeName): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [id, { to, sentAtMs }] of this.#pending) {
      if (to !== node || nowMs - sentAtMs < PEER_TIMEOUT_MS) continue;
      this.#permits.get(node)?.onCallAbandoned(id);
      this.#fail(id, `the node ${node} has sent nothing for ${PEER_TIMEOUT_MS} ms; check that node and the network`);
    }
  }

  stop(): void {
    for (const id of [...this.#pending.keys()])
      this.#fail(id, 'a call to another node was cancelled, because this node is stopping');
  }

  #hasStarted(from: NodeName, id: number): boolean {
    const ids = this.#executed.get(from);
    return ids !== undefined && (ids.recent.has(id) || ids.earlier?.has(id) === true);
  }

  #markAsStarted(from: NodeName, id: number): void {
    // The ids are kept in two sets. When `recent` is full, it replaces `earlier`, so that the oldest ids are forgotten.
    let ids = this.#executed.get(from);
    if (!ids || ids.recent.size >= REMEMBERED_MAX) {
      ids = { recent: new Set(), earlier: ids?.recent };
      this.#executed.set(from, ids);
    }
    ids.recent.add(id);
  }

  onResponse(from: NodeName, { id, failure, result }: Message<'response'>): void {
    if (this.#pending.get(id)?.to !== from) return;
    const pending = this.#settle(id);
    if (failure) pending?.reject(decodeFailure(failure));
    else pending?.resolve(result);
  }

  onRequest(from: NodeName, request: Message<'request'>): void {
    const { id, follows } = request;
    if (follows === undefined || this.#hasStarted(from, follows)) this.#executeSeries(from, request);
    else this.#early.hold(from, follows, request, () => this.#skip(from, id));
  }

  /** Makes sure that a call is never executed, and lets those that follow it start. */
  #skip(from: NodeName, id: number): void {
    this.#markAsStarted(from, id);
    this.#executeSeries(from, this.#early.takeFollower(from, id));
  }

  #executeSeries(from: NodeName, first: Message<'request'> | undefined): void {
    for (let next = first; next; next = this.#early.takeFollower(from, next.id)) this.#execute(from, next);
  }

  #execute(from: NodeName, request: Message<'request'>): void {
    const { id, timeoutMs, call } = request;
    // Ignore a duplicate of a forwarded write. Executing it again would overwrite whatever was written in between. Also
    // ignore a duplicate Paxos call (`register`): a replica that has accepted a proposal might reject the duplicate,
    // and the proposer takes a rejection as proof that the replica never accepted it.
    if (isForwardedWrite(call) || call.kind === 'register') {
      if (this.#hasStarted(from, id)) return;
      this.#markAsStarted(from, id);
    }
    const untilMs = this.#clock.monotonicMs() + timeoutMs;
    const traffic = TRAFFIC_OF_CALL[call.kind];
    this.#executingCount++;
    const permit = isForwardedWrite(call) ? this.#permits.get(from)?.permitOfRequest(request) : undefined;
    this.#handler(from, request, permit).then(
      (result) => {
        this.#executingCount--;
        const response = this.#responseWith(from, id, call.kind, result);
        if (RESPONSES_RESENT.has(call.kind)) this.#sendResponse(from, response, traffic, untilMs);
        else if (!this.#trySend(from, response, traffic))
          this.#sendResponse(from, failureResponse(id, NO_ROOM), traffic, untilMs);
      },
      (error: unknown) => {
        this.#executingCount--;
        // The write may still be waiting for the disk. End its permit, so that it is not applied after this failure.
        permit?.end();
        this.#sendResponse(from, failureResponse(id, encodeFailure(error)), traffic, untilMs);
      },
    );
  }

  #responseWith(to: NodeName, id: number, kind: CallKind, result: Result<CallKind>): Message<'response'> {
    try {
      return { kind: 'response', id, failure: null, result: encodeResult(kind, result) };
    } catch (error) {
      if (!(error instanceof MalformedBytes)) return failureResponse(id, encodeFailure(error));
      this.#links.logUnsendable(to, error);
      return failureResponse(id, encodeFailure(malformedResponse(error)));
    }
  }

  /** Fails the call to which a malformed request or response belongs. Other calls are not affected. */
  onMalformed(from: NodeName, message: WireMessage, problem: MalformedBytes): void {
    const [kind, id] = [kindOf(message), callIdOf(message)];
    if (id === undefined) return;
    if (kind === 'request') this.#links.send(from, failureResponse(id, encodeFailure(malformedRequest(problem))));
    if (kind === 'response' && this.#pending.get(id)?.to === from) this.#settle(id)?.reject(malformedResponse(problem));
  }

  /** Cancels the response to a call that the caller has abandoned. */
  onCancel(from: NodeName, id: number): void {
    this.#responses.get(`${from} ${id}`)?.cancel();
  }

  #trySend(to: NodeName, response: Message<'response'>, traffic: Traffic): boolean {
    const transfer = this.#links.sendTracked(to, response, traffic);
    if (transfer instanceof MalformedBytes) return false;
    if (transfer?.isPending) this.#responses.set(`${to} ${response.id}`, transfer);
    return transfer !== undefined;
  }

  onTick(): void {
    for (const [name, { isPending }] of this.#responses) if (!isPending) this.#responses.delete(name);
  }

  /** Sends a response, and retries until the link accepts it, the peer disconnects, or the call has timed out. */
  #sendResponse(to: NodeName, response: Message<'response'>, traffic: Traffic, untilMs: number): void {
    if (this.#trySend(to, response, traffic) || !this.#links.isUp(to) || this.#clock.monotonicMs() >= untilMs) return;
    this.#clock.timer(RESEND_MS, () => this.#sendResponse(to, response, traffic, untilMs));
  }
}
