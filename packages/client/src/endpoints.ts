// Chooses the node for each request: prefers the fastest node, routes key requests to a replica, and fails over.
// A *comparison* is a race of readiness probes that picks the preferred node. A *holder* is a node whose store has a
// replica of the request's key. A *slot* is a permit for one in-flight request to a node.

import { Attempts, type Pace } from './attempts.ts';
import { claimOf, type HttpAnswer, HttpConnection, type HttpRequest, type Sender } from './connection.ts';
import { Holders } from './holders.ts';
import { computeHedgingDelayMs, SLOW_MS } from './internal/retry-policy.ts';
import type { Network } from './internal/transport/transport.ts';
import { pause } from './patience.ts';
import { lot } from './runtimes.ts';

/** A node that responds this fast is near enough, and is not compared with others. */
const NEAR_MS = 10;
/** How long a more distant node is preferred before it is compared with others again. */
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
 * @param retryUnsent whether to retry until the timeout while no node is reachable, or all report that they did nothing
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
  return {
    endpoint: node.endpoint,
    send: (request) => {
      const { timeoutMs = defaultTimeoutMs } = request;
      // `patienceMs` is the hedging delay: the wait for a response before a duplicate is sent, if that is safe.
      // `false` selects the delay for writes, because reads are not hedged when there is only one node.
      const pace = { timeoutMs, patienceMs: computeHedgingDelayMs(false, timeoutMs), retryUnsent };
      return new Attempts(nodes, request, pace).run().then(({ answer: response }) => response);
    },
  };
}

/** Spreads clients over nodes that are equally near. */
function shuffled<Item>(items: readonly Item[]): readonly Item[] {
  if (items.length < 2) return items;
  // `lot` returns a random number.
  const ranked = items.map((item) => ({ item, lot: lot() }));
  return ranked.sort((one, other) => one.lot - other.lot).map(({ item }) => item);
}

/**
 * Sends each request to the node that responds fastest, and fails over to the others. If that node's region
 * has several stores, a request for a key goes first to a node there that holds the key.
 * To find the fastest node, it sends a readiness probe to the preferred node, and to the others a
 * moment later. The first to respond becomes the preferred node. Only a request can start this
 * comparison, so that an idle client sends nothing and has no timers.
 * A request waits for a slot at its first node before any timing starts, so a long queue does not make that node appear slow.
 * Requests share only timestamps and results, and never await another request's promise. Edge runtimes drop
 * the timers and connections of a finished request, so its promises may never settle.
 */
export class Endpoints implements Sender {
  readonly #timeoutMs: number;
  readonly #retryUnsent: boolean;
  readonly #holders = new Holders();
  /** The preferred node is first. */
  #nodes: readonly HttpConnection[];
  #comparisonBeganAtMs = Number.NEGATIVE_INFINITY;
  /** When the last comparison ended. */
  #comparedAtMs = Number.NEGATIVE_INFINITY;
  #nextComparisonAtMs = Number.NEGATIVE_INFINITY;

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
  async send(request: HttpRequest): Promise<HttpAnswer> {
    const { timeoutMs = this.#timeoutMs, waitMs = 0, holdMs = 0 } = request;
    const startedMs = performance.now();
    if (startedMs >= this.#nextComparisonAtMs)
      await this.#joinOrRunComparison(Math.min(COMPARE_MS_MAX, timeoutMs / 2), request.signal);
    const isQuickRead = request.method === 'GET' || (request.routedLike !== undefined && request.repeated === 'none');
    // The hedging delay is shorter for a *quick read*: a GET, or a batch that the client formed from concurrent calls
    // (`routedLike` is set) and that only reads (`repeated` is `none`). `waitMs` is extra time for a slow request, and
    // `holdMs` the duration of a long poll.
    const patienceMs = computeHedgingDelayMs(isQuickRead, timeoutMs + waitMs, holdMs);
    // `undefined` if the request needs no slot.
    const slotRequest = claimOf(request, startedMs, timeoutMs);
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
      };
      if (request.signal?.aborted) slot?.release();
      return isForHolder ? this.#sendToHolder(nodes, request, pace) : this.#sendToPreferred(nodes, request, pace);
    }
  }

  /** Sends a request to a node that holds its key. The outcome does not affect which node is preferred as the nearest. */
  async #sendToHolder(nodes: readonly HttpConnection[], request: HttpRequest, pace: Pace): Promise<HttpAnswer> {
    const holder = nodes[0] as HttpConnection;
    // Stops routing keys to the holder. `dismiss` makes the requests in its queue choose their node again.
    const dropHolder = (): void => {
      this.#holders.forget(holder);
      holder.slots.dismiss();
    };
    // A response is overdue after `SLOW_MS`.
    const slowTimer = setTimeout(dropHolder, SLOW_MS + (request.holdMs ?? 0));
    try {
      const { answer: response, node } = await new Attempts(nodes, request, pace).run();
      if (node !== holder || response.status >= 500) dropHolder();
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

  async #sendToPreferred(nodes: readonly HttpConnection[], request: HttpRequest, pace: Pace): Promise<HttpAnswer> {
    const [preferred] = this.#nodes;
    const sentAtMs = performance.now();
    // `liveness` is the node's failure detector. If this count has not risen when the response is overdue, it suspects
    // that the node has stopped. Once another node responds, it tells its listeners, the watches on the stopped node.
    const responseCount = nodes[0]?.liveness.responseCount ?? 0;
    // Reacts to a slow node well before the timeout. If it has stopped, later requests then go to another node.
    const slowTimer = setTimeout(() => this.#onSlow(nodes[0], responseCount), SLOW_MS + (request.holdMs ?? 0));
    try {
      const { answer: response, node } = await new Attempts(nodes, request, pace).run();
      request.onServed?.(nodes.slice(nodes.indexOf(node) + 1).map(({ endpoint }) => endpoint));
      if (node !== preferred || response.status >= 500) this.#compareSoon();
      else if (performance.now() - sentAtMs <= NEAR_MS) this.#nextComparisonAtMs = sentAtMs + COMPARE_EVERY_MS;
      if (node !== nodes[0]) nodes[0]?.liveness.suspectIfSilentSince(responseCount);
      if (node !== preferred && response.status < 500) this.#prefer(node);
      this.#holders.onAnswer(this.#nodes, request, response);
      return response;
    } catch (error) {
      if (!request.signal?.aborted) this.#compareSoon();
      throw error;
    } finally {
      clearTimeout(slowTimer);
    }
  }

  /**
   * Waits for a comparison that has just started, or else runs one.
   * @throws the reason of `signal` if it aborts
   */
  async #joinOrRunComparison(withinMs: number, signal: AbortSignal | undefined): Promise<void> {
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

  async #compare(withinMs: number, signal: AbortSignal | undefined): Promise<void> {
    signal?.throwIfAborted();
    this.#comparisonBeganAtMs = performance.now();
    const end = new AbortController();
    const abort = (): void => end.abort();
    const timer = setTimeout(abort, withinMs);
    signal?.addEventListener('abort', abort);
    const request: HttpRequest = { method: 'GET', path: '/health/ready', signal: end.signal, skipsQueue: true };
    try {
      const pace = { timeoutMs: withinMs, patienceMs: NEAR_MS };
      const { answer: response, node } = await new Attempts(this.#nodes, request, pace).run();
      if (response.status < 500) this.#prefer(node);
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
   * Handles an overdue response. Normally the next request starts a comparison. But there may be no next request, while
   * watches or queued requests still depend on the slow node. In that case this starts the comparison itself.
   */
  #onSlow(node: HttpConnection | undefined, responseCount: number): void {
    node?.liveness.suspectIfSilentSince(responseCount);
    this.#compareSoon();
    const wasComparedRecently = performance.now() - this.#comparisonBeganAtMs < COMPARE_AGAIN_MS;
    const hasWaitingWork = this.#nodes[0]?.slots.hasWaiters || node?.liveness.hasListeners;
    if (hasWaitingWork && !wasComparedRecently) void this.#compare(COMPARE_MS_MAX, undefined);
  }

  #compareSoon(): void {
    this.#nextComparisonAtMs = Math.min(this.#nextComparisonAtMs, this.#comparedAtMs + COMPARE_AGAIN_MS);
  }

  /** Makes this node the preferred one. The nodes before it move to the end, because they failed or were slower. */
  #prefer(node: HttpConnection): void {
    const at = this.#nodes.indexOf(node);
    if (at <= 0) return;
    this.#nodes[0]?.slots.dismiss();
    const demoted = this.#nodes.slice(0, at);
    this.#nodes = [...this.#nodes.slice(at), ...demoted];
    for (const { liveness } of demoted) liveness.onOtherNodeResponded();
  }
}
