// Chooses the order in which a request tries the client's nodes. `Attempts` then sends it, with hedging and failover.
// - Normally the *preferred node* is first. It is chosen by a *comparison*: a readiness probe goes to the current
//   preferred node, and to the others a moment later, and the first node to respond wins.
// - A request for a key goes first to a *holder*, if one is known: a node in the preferred node's region whose store
//   has the key. That saves forwarding the request.
// - The client leaves a node that is draining, and returns when it is ready again (`home.ts`).
// Each node has a limited number of *slots*, which are permits for one in-flight request each.

import { classifyRequest, isDraining } from '../http/endings.ts';
import type { HttpRequest, HttpResponse, Sender } from '../http/messages.ts';
import { computeHedgingDelayMs, SLOW_MS } from '../http/retry-policy.ts';
import type { Signal } from '../runtime/cancellation.ts';
import { randomFraction } from '../runtime/runtimes.ts';
import { pause } from '../runtime/timers.ts';
import type { Network } from '../transport/transport.ts';
import { type AttemptSettings, Attempts, type Served } from './attempts.ts';
import { HttpConnection, slotRequestOf } from './connection.ts';
import { FrozenNodes } from './frozen-nodes.ts';
import { HedgeBudget } from './hedge-budget.ts';
import { Holders } from './holders.ts';
import { Home, hasReadyNode, NEAR_MS, READINESS_PROBE } from './home.ts';

/** How long a node that is not near is preferred before it is compared with others again. */
const COMPARE_EVERY_MS = 30_000;
/** After a failure, the nodes are compared sooner, but at most once per this interval. */
const COMPARE_AGAIN_MS = 1_000;
/** The longest that a request waits for a comparison. */
const COMPARE_MS_MAX = 1_000;
/** If a comparison started less than `JOIN_WINDOW_MS` ago, a request polls for its end instead of starting another. */
const [JOIN_WINDOW_MS, POLL_INTERVAL_MS] = [50, 2];
/**
 * The default limit on in-flight requests per node. Each takes a connection, and many systems limit a
 * process to 1,024 open files. A client of several nodes may hold connections to three of them after
 * failovers. A lower limit would cost bursts an extra round trip.
 */
const IN_FLIGHT_MAX = { ofOneNode: 512, ofSeveral: 300 };
/**
 * Bun's `fetch` allows 256 requests per process, and queues the rest. This total is divided among the nodes, so that
 * requests to an unresponsive node can block neither the other nodes nor watches.
 */
const IN_FLIGHT_MAX_IN_BUN = 208;

function defaultInFlightLimit(nodeCount: number): number {
  if (nodeCount < 2) return IN_FLIGHT_MAX.ofOneNode;
  const isBun = globalThis.process?.versions?.bun !== undefined;
  return isBun ? Math.floor(IN_FLIGHT_MAX_IN_BUN / Math.min(nodeCount, 3)) : IN_FLIGHT_MAX.ofSeveral;
}

/**
 * Creates the sender for these endpoints.
 * @param retryUnsent whether to retry until the timeout if each node is unreachable, or rejects the request unexecuted
 * @throws TypeError if there is no endpoint, or if one is not an http or https URL
 */
export function senderTo(
  endpoints: readonly string[],
  timeoutMs: number,
  network: Network | typeof fetch,
  maxInFlight = defaultInFlightLimit(new Set(endpoints).size),
  retryUnsent = false,
): Sender {
  const nodes = endpoints.map((endpoint) => new HttpConnection(endpoint, timeoutMs, network, maxInFlight));
  const [first, ...others] = shuffled([...new Map(nodes.map((node) => [node.endpoint, node])).values()]);
  if (!first)
    throw new TypeError(
      "The client has no endpoint. Name a node: new MeridianClient({ endpoint: 'http://127.0.0.1:8001' }).",
    );
  return others.length === 0
    ? singleNodeSender(first, timeoutMs, retryUnsent)
    : new Endpoints([first, ...others], timeoutMs, retryUnsent);
}

function singleNodeSender(node: HttpConnection, defaultTimeoutMs: number, retryUnsent: boolean): Sender {
  const nodes = [node];
  const budget = new HedgeBudget();
  return {
    endpoint: node.endpoint,
    send: (request) => {
      const { timeoutMs = defaultTimeoutMs } = request;
      budget.onCall();
      // The endpoint may be a load balancer, which sends a duplicate to another node.
      const isHedged = isQuickRead(request) && !request.isStream && request.holdMs === undefined;
      // `patienceMs` is the hedging delay: the wait for a response before a duplicate is sent, if that is safe.
      const patienceMs = computeHedgingDelayMs(isHedged, timeoutMs);
      const pace = { timeoutMs, patienceMs, retryUnsent, hedgeBudget: isHedged ? budget : undefined };
      return new Attempts(nodes, request, pace).run().then(({ answer: response }) => response);
    },
  };
}

/** A *quick read* is hedged sooner. It is a GET, or an automatic batch (`routedLike` is set) that only reads. */
function isQuickRead({ method, routedLike, repeated }: HttpRequest): boolean {
  return method === 'GET' || (routedLike !== undefined && repeated === 'none');
}

/** Spreads clients over nodes that are equally near. */
function shuffled<Item>(items: readonly Item[]): readonly Item[] {
  if (items.length < 2) return items;
  const ranked = items.map((item) => ({ item, randomFraction: randomFraction() }));
  return ranked.sort((one, other) => one.randomFraction - other.randomFraction).map(({ item }) => item);
}

/**
 * The sender for several nodes. It keeps three rules:
 * - Only a request can start a comparison, so an idle client sends nothing and has no timers.
 * - A node's response time is measured from when the request has a slot, so a long queue does not make it appear slow.
 * - A request never awaits another request's promise, but polls for the result. Edge runtimes drop the timers and
 *   connections of a finished request, so its promises may never settle.
 */
export class Endpoints implements Sender {
  readonly #timeoutMs: number;
  readonly #retryUnsent: boolean;
  readonly #holders = new Holders();
  readonly #frozenNodes = new FrozenNodes();
  readonly #home = new Home((node) => this.#prefer(node));
  /** The preferred node is first. */
  #nodes: readonly HttpConnection[];
  #comparisonBeganAtMs = Number.NEGATIVE_INFINITY;
  /** When the last comparison ended. */
  #comparedAtMs = Number.NEGATIVE_INFINITY;
  #nextComparisonAtMs = Number.NEGATIVE_INFINITY;
  #nextDrainingCheckAtMs = 0;

  constructor(nodes: readonly HttpConnection[], timeoutMs: number, retryUnsent = false) {
    this.#retryUnsent = retryUnsent;
    this.#nodes = nodes;
    this.#timeoutMs = timeoutMs;
  }

  /** The endpoint of the preferred node. */
  get endpoint(): string {
    return this.#nodes[0]?.endpoint ?? '';
  }

  /** The endpoint that receives the requests for this key. `undefined` if that is the preferred endpoint. */
  holderOf(keyPath: string): string | undefined {
    const orderedNodes = this.#holders.inOrder(this.#nodes, { method: 'GET', path: keyPath });
    return orderedNodes === this.#nodes ? undefined : orderedNodes[0]?.endpoint;
  }

  /** @throws the same errors as `HttpConnection.send`; if no node responded, a single error that names all nodes tried */
  async send(request: HttpRequest): Promise<HttpResponse> {
    const { timeoutMs = this.#timeoutMs, waitMs = 0, holdMs = 0 } = request;
    const startedMs = performance.now();
    if (startedMs >= this.#nextComparisonAtMs)
      await this.#joinOrRunComparison(Math.min(COMPARE_MS_MAX, timeoutMs / 2), request.signal);
    this.#home.probeIfAway(this.#nodes[0] as HttpConnection);
    // `waitMs` is extra time for a request that is known to be slow, and `holdMs` the duration of a long poll.
    const patienceMs = computeHedgingDelayMs(isQuickRead(request), timeoutMs + waitMs, holdMs);
    // The parameters of the wait for a slot. `undefined` if the request needs none, such as a stream.
    // A call that its batch has sent already must not fail here as unsent.
    const slotRequest = request.batchAttempts?.length ? undefined : slotRequestOf(request, startedMs, timeoutMs);
    for (;;) {
      const orderedNodes = this.#holders.inOrder(this.#nodes, request);
      const isForHolder = orderedNodes !== this.#nodes;
      const nodes = orderedNodes.filter(({ endpoint }) => request.among?.includes(endpoint) ?? true);
      const slots = nodes[0]?.slots;
      const slot = slotRequest && slots && (slots.takeNow(slotRequest) ?? (await slots.waitOrMove(slotRequest)));
      // The wait for a slot was cancelled because another node is now a better choice, so the node is chosen again.
      if (slotRequest && slots && !slot) continue;
      const pace = {
        timeoutMs: timeoutMs - (performance.now() - startedMs),
        patienceMs,
        slot,
        retryUnsent: this.#retryUnsent,
        // Other kinds of call go on at the next node.
        isRoutedWrite: classifyRequest(request) === 'identified' && this.#holders.routes(request),
      };
      if (request.signal?.aborted) slot?.release();
      return isForHolder ? this.#sendToHolder(nodes, request, pace) : this.#sendToPreferred(nodes, request, pace);
    }
  }

  /** Sends a request to a node that holds its key. The outcome does not affect which node is preferred as the nearest. */
  async #sendToHolder(
    nodes: readonly HttpConnection[],
    request: HttpRequest,
    pace: AttemptSettings,
  ): Promise<HttpResponse> {
    const holder = nodes[0] as HttpConnection;
    // Stops routing keys to the holder. `dismiss` makes the requests in its queue choose their node again.
    const dropHolder = (): void => {
      this.#holders.forget(holder);
      holder.slots.dismiss();
    };
    const onSlow = (): void => {
      dropHolder();
      if (pace.isRoutedWrite) this.#frozenNodes.check(holder, nodes);
    };
    const slowTimer = setTimeout(onSlow, SLOW_MS + (request.holdMs ?? 0));
    try {
      const { answer: response, node } = await new Attempts(nodes, request, pace).run();
      if (node !== holder || response.status >= 500 || isDraining(response)) dropHolder();
      else this.#holders.onHeard(node);
      // If the response shows that the request was forwarded, this refreshes the cache of which node holds which keys.
      this.#holders.onAnswer(this.#nodes, request, response);
      return response;
    } catch (error) {
      if (!request.signal?.aborted) dropHolder();
      throw error;
    } finally {
      clearTimeout(slowTimer);
    }
  }

  async #sendToPreferred(
    nodes: readonly HttpConnection[],
    request: HttpRequest,
    pace: AttemptSettings,
  ): Promise<HttpResponse> {
    const [preferred] = this.#nodes;
    const sentAtMs = performance.now();
    // Remember how many responses the node has sent so far. If this request becomes overdue and the count is unchanged,
    // the node has responded to nothing in the meantime. Its failure detector, `liveness`, then suspects it.
    const responseCount = nodes[0]?.liveness.responseCount ?? 0;
    // React to a slow node well before the timeout, so that later requests can avoid it.
    const onSlow = (): void => {
      this.#onSlow(nodes[0], responseCount);
      if (!pace.isRoutedWrite || !nodes[0]) return;
      this.#holders.forget(nodes[0]);
      this.#frozenNodes.check(nodes[0], nodes);
    };
    const slowTimer = setTimeout(onSlow, SLOW_MS + (request.holdMs ?? 0));
    try {
      const served = await new Attempts(nodes, request, pace).run();
      const { answer: response, node } = served;
      // Tell the caller which endpoints come after the one that responded. It can restrict a request to them (`among`).
      request.onServed?.(nodes.slice(nodes.indexOf(node) + 1).map(({ endpoint }) => endpoint));
      if (node !== nodes[0]) nodes[0]?.liveness.suspectIfSilentSince(responseCount);
      if (node === preferred) this.#onPreferredResponded(node, response, sentAtMs);
      else this.#onFailedOver(served);
      this.#holders.onAnswer(this.#nodes, request, response);
      return response;
    } catch (error) {
      if (!request.signal?.aborted) this.#compareSoon();
      throw error;
    } finally {
      clearTimeout(slowTimer);
    }
  }

  #onPreferredResponded(node: HttpConnection, response: HttpResponse, sentAtMs: number): void {
    const elapsedMs = performance.now() - sentAtMs;
    if (response.status < 500) this.#home.onResponse(node, elapsedMs);
    if (response.status >= 500) this.#compareSoon();
    // A draining node still serves, so no request needs to wait for the comparison.
    else if (isDraining(response)) void this.#leaveUnlessReady(node);
    else if (elapsedMs <= NEAR_MS) this.#nextComparisonAtMs = sentAtMs + COMPARE_EVERY_MS;
  }

  async #leaveUnlessReady(node: HttpConnection): Promise<void> {
    if (performance.now() < this.#nextDrainingCheckAtMs) return;
    this.#nextDrainingCheckAtMs = performance.now() + COMPARE_AGAIN_MS;
    if (!(await hasReadyNode(node))) this.#compareInBackground();
  }

  #onFailedOver({ node, answer: response, wasFirstUnreachable }: Served): void {
    this.#compareSoon();
    if (response.status >= 500 || isDraining(response)) return;
    this.#prefer(node);
    if (wasFirstUnreachable) this.#home.onUnready(node);
  }

  /**
   * Waits for a comparison that has just started, or else runs one.
   * @throws the reason of `signal` if it aborts
   */
  async #joinOrRunComparison(withinMs: number, signal: Signal | undefined): Promise<void> {
    const endMs = performance.now() + withinMs;
    const comparedAtMs = this.#comparedAtMs;
    for (
      let nowMs = performance.now();
      nowMs < endMs && this.#comparedAtMs === comparedAtMs;
      nowMs = performance.now()
    ) {
      if (nowMs - this.#comparisonBeganAtMs >= JOIN_WINDOW_MS) return this.#compare(endMs - nowMs, signal);
      await pause(POLL_INTERVAL_MS, signal);
    }
  }

  async #compare(withinMs: number, signal: Signal | undefined): Promise<void> {
    signal?.throwIfAborted();
    const beganAtMs = performance.now();
    this.#comparisonBeganAtMs = beganAtMs;
    const end = new AbortController();
    const abort = (): void => end.abort();
    const timer = setTimeout(abort, withinMs);
    signal?.addEventListener('abort', abort);
    const request = { ...READINESS_PROBE, signal: end.signal };
    try {
      const pace = { timeoutMs: withinMs, patienceMs: NEAR_MS };
      const { answer: response, node } = await new Attempts(this.#nodes, request, pace).run();
      if (response.status < 500) {
        this.#prefer(node);
        this.#home.onResponse(node, performance.now() - beganAtMs);
        this.#home.onUnready(node);
      }
    } catch {
      // No node is ready. The waiting requests try all nodes themselves, and report the reason.
    }
    clearTimeout(timer);
    signal?.removeEventListener('abort', abort);
    signal?.throwIfAborted();
    this.#comparedAtMs = performance.now();
    this.#nextComparisonAtMs = this.#comparedAtMs + COMPARE_EVERY_MS;
  }

  /**
   * Handles an overdue response. Normally it leaves the comparison to the next request. But requests that wait for a
   * slot, and watches (the listeners of `liveness`), may be stuck at the slow node. If so, it compares now, unless a
   * comparison has started recently.
   */
  #onSlow(node: HttpConnection | undefined, responseCount: number): void {
    node?.liveness.suspectIfSilentSince(responseCount);
    this.#compareSoon();
    if (this.#nodes[0]?.slots.hasWaiters || node?.liveness.hasListeners) this.#compareInBackground();
  }

  #compareInBackground(): void {
    const wasComparedRecently = performance.now() - this.#comparisonBeganAtMs < COMPARE_AGAIN_MS;
    if (!wasComparedRecently) void this.#compare(COMPARE_MS_MAX, undefined);
  }

  #compareSoon(): void {
    this.#nextComparisonAtMs = Math.min(this.#nextComparisonAtMs, this.#comparedAtMs + COMPARE_AGAIN_MS);
  }

  /**
   * Makes `node` the preferred node. The nodes before it move to the end, because they failed or were slower. Its
   * response shows that the client's own network works, so those that are suspected now tell their watches.
   */
  #prefer(node: HttpConnection): void {
    const at = this.#nodes.indexOf(node);
    if (at <= 0) return;
    this.#nodes[0]?.slots.dismiss();
    const demoted = this.#nodes.slice(0, at);
    this.#nodes = [...this.#nodes.slice(at), ...demoted];
    for (const { liveness } of demoted) liveness.onOtherNodeResponded();
  }
}
