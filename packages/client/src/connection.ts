// HTTP requests to a single node: timeouts, the in-flight limit, and fallback to the request format of older nodes.
// The *new format* sends PUT and DELETE as POST, and moves unusual keys into the query, so that proxies neither retry
// nor alter a request. Nodes before 0.8.0 accept only the *older format*, which has the plain method and path.
// A *slot* is a permit for one in-flight request. A `Claim` here is a request for a slot, not a replication watermark.

import { CLOSED, DRAINING_HEADER } from '../../core/src/base/draining.ts';
import { RESULT_OF_PATH_PREFIX } from '../../core/src/base/write-id.ts';
import { type Doubt, foreign, MeridianUnreachableError, problemOf } from './errors.ts';
import { classifySendError } from './internal/endings.ts';
import { Liveness } from './internal/liveness.ts';
import type { KeyProgress } from './internal/retry-policy.ts';
import { fetchNetwork } from './internal/transport/network.ts';
import { type Network, NoResponse, type Transport } from './internal/transport/transport.ts';
import { olderForm, proxySafeForm, refusesNewForm, type Target } from './proxy-safe-form.ts';
import { isFrameworkSignal } from './runtimes.ts';
import { type Claim, type Slot, Slots } from './slots.ts';

/**
 * The effect of sending a request twice.
 * - `none`: it only reads.
 * - `same`: the change is applied once, however often it is sent.
 * - `again`: the change would be applied again.
 */
export type RepeatedEffect = 'none' | 'same' | 'again';

/** A request and its sending options. `Target` supplies the method, path and query. */
export interface HttpRequest extends Target {
  /** The key's path, for a request that has the key only in its body. */
  readonly keyPath?: string | undefined;
  /** Set on a batch that the client formed from concurrent calls: the path of one of its keys, which picks the node. */
  readonly routedLike?: string | undefined;
  readonly headers?: Readonly<Record<string, string | undefined>>;
  readonly body?: string | Uint8Array;
  /** How long the server may take for an operation. */
  readonly timeoutMs?: number | undefined;
  /** Extra time allowed for the whole request, beyond `timeoutMs`. */
  readonly waitMs?: number;
  /** How long the server may deliberately hold a read while waiting for a change (long poll). No other node is tried during this time. */
  readonly holdMs?: number;
  /** If set, the body of a successful response is not buffered, but returned as `stream`. */
  readonly isStream?: boolean;
  /** Aborts the wait. The server may still apply a change that was sent. */
  readonly signal?: AbortSignal | undefined;
  /** The request bypasses the in-flight limit: it neither waits for a slot nor takes one. Streams and long polls always bypass it. */
  readonly skipsQueue?: boolean | undefined;
  /** Called when the request has left the queue. */
  readonly onSent?: (() => void) | undefined;
  /** Called when the response headers arrive. The body of a large response may take longer. */
  readonly onHead?: (() => void) | undefined;
  /** The effect of sending the request twice. By default, it is derived from the method and the idempotency key. */
  readonly repeated?: RepeatedEffect;
  /**
   * For a caller that resolves unknown outcomes itself. Suppose that node A never responds to a write, and node B
   * rejects the retry. A may still have applied the write, so the call normally fails with an unknown outcome. With
   * this callback, the caller is notified instead, and gets B's rejection.
   */
  readonly onDoubt?: (() => void) | undefined;
  /**
   * Set on a write that has an id, by which nodes detect duplicates. Returns the `Accept` header that carries the id.
   */
  readonly identify?: (isRetry: boolean) => string;
  /**
   * Holds at most one `Authorization` header, already obtained from the application's token function. The first send
   * removes it, so that later sends call that function again.
   */
  readonly unusedTokens?: string[];
  /** Set on a duplicate of a write, sent while an earlier attempt may still be applied. */
  readonly isRetry?: boolean;
  /** Set on a request that only looks up the result of the write that it repeats. No node can apply it. */
  readonly isLookup?: boolean;
  /** Set on a duplicate that should reach another node behind the same load balancer. */
  readonly wantsNewConnection?: boolean | undefined;
  /** When each endpoint last completed a write to this key. Shared by the key's concurrent writes, to time retries. */
  readonly keyProgress?: Map<string, KeyProgress>;
  /** With several endpoints, restricts the request to these. */
  readonly among?: readonly string[] | undefined;
  /** With several endpoints, called on a response. `untried` has the endpoints after its sender, in failover order. */
  readonly onServed?: (untried: readonly string[]) => void;
  /** Set on a request that is always strongly consistent, so that the client's default level is not sent with it. */
  readonly isAlwaysStrong?: boolean;
}

export interface HttpAnswer {
  readonly status: number;
  /** Header names must be given in lower case. */
  readonly headers: Pick<Headers, 'get' | 'has'>;
  readonly bytes: Uint8Array;
  /** The body, if it has been parsed already. Unset if parsing rounded an integer beyond 2^53: use `bytes` then. */
  readonly json?: unknown;
  /** See `isStream`. The receiver must read the stream to its end, or cancel it. */
  readonly stream?: ReadableStream<Uint8Array>;
  /** Notifies the reader of `stream` if the node that sends it stops responding. */
  readonly liveness?: Liveness;
  /** A sentence to append to the error if a retry got 401 or 403, so that it could not learn a write's outcome. */
  readonly denial?: string;
  /** Set if the response leaves it unknown whether a write was applied. Has the write's idempotency key, if any. */
  readonly doubt?: Doubt;
}

/** How long the client waits beyond the server's deadline, to allow for network time. */
export const TRAVEL_MS = 2_000;
/** The assumed bandwidth, 1 Mbit/s, used to extend timeouts for large bodies. */
export const BODY_BYTES_PER_MS = 125;

/** Responses of at least this size extend the deadline. For smaller ones it is not worthwhile. */
const LARGE_RESPONSE_BYTES_MIN = 8_192;

/**
 * After a node rejects the new request format, its endpoint is sent the older format for this long. The node may be upgraded at any time.
 */
const OLDER_FORMAT_MS = 10_000;

/** A stopping node closes all its idle connections at once, so the next one in the pool may be closing too. */
const CLOSING_NOTICES_MAX = 8;
const DRAINING = DRAINING_HEADER.toLowerCase();

/** The longest timeout that timers support. */
const DELAY_MS_MAX = 2 ** 31 - 1;
/** @deprecated Use `timerDelayMs`. */
export const TIMER_MS_MAX = DELAY_MS_MAX;

/**
 * Clamps a delay to the range that timers support. Node.js prints a warning for other values, such as
 * the time until a deadline that has passed.
 */
export function timerDelayMs(ms: number): number {
  return Math.min(Math.max(0, ms), DELAY_MS_MAX);
}

/** Sends requests to one node, or to the best of several. */
export interface Sender {
  readonly endpoint: string;
  send(request: HttpRequest): Promise<HttpAnswer>;
}

/** Sends requests to one endpoint, within its limit on in-flight requests. */
export class HttpConnection implements Sender {
  readonly endpoint: string;
  readonly slots: Slots;
  /** The failure detector for this node. */
  readonly liveness = new Liveness();
  readonly #timeoutMs: number;
  readonly #transport: Transport;
  /** Until this time, requests use the older format. */
  #olderFormatUntilMs = Number.NEGATIVE_INFINITY;

  /**
   * @throws TypeError if `endpoint` is not an http or https URL. `localhost:8001` is read as `http://localhost:8001`.
   */
  constructor(
    endpoint: string,
    timeoutMs: number,
    network: Network | typeof fetch,
    maxInFlight = Number.POSITIVE_INFINITY,
  ) {
    this.endpoint = parseEndpointUrl(endpoint).href.replace(/\/+$/, '');
    this.slots = new Slots(this.endpoint, maxInFlight);
    this.#timeoutMs = timeoutMs;
    this.#transport = (typeof network === 'function' ? fetchNetwork(network) : network).transportTo(this.endpoint);
  }

  /** Like `attempt`, but a read whose connection breaks is retried once, within the remaining time. */
  async send(request: HttpRequest, acquiredSlot?: Slot): Promise<HttpAnswer> {
    const deadlineMs = performance.now() + (request.timeoutMs ?? this.#timeoutMs);
    try {
      return await this.attempt(request, acquiredSlot);
    } catch (error) {
      if (request.method !== 'GET' || classifySendError(error, 'read') !== 'broken') throw error;
      return this.attempt({ ...request, timeoutMs: deadlineMs - performance.now() });
    }
  }

  /**
   * Sends a request once, and returns the response, whatever its status.
   * @param acquiredSlot a slot of this connection, if the caller has already acquired one
   * @throws MeridianUnreachableError if no response arrived; MeridianRequestError for a redirect, which
   * nodes never send; the reason of `signal` if it aborted.
   */
  async attempt(request: HttpRequest, acquiredSlot?: Slot): Promise<HttpAnswer> {
    const timeoutMs = request.timeoutMs ?? this.#timeoutMs;
    const startedMs = performance.now();
    const slotRequest = claimOf(request, startedMs, timeoutMs);
    const immediateSlot = acquiredSlot ?? (slotRequest && this.slots.takeNow(slotRequest));
    const slot = immediateSlot ?? (slotRequest && (await this.slots.wait(slotRequest)));
    try {
      request.signal?.throwIfAborted();
      request.onSent?.();
      return await this.#sendWithFormatFallback(
        request,
        startedMs + timeoutMs,
        slot === immediateSlot ? timeoutMs : undefined,
        slot,
      );
    } finally {
      slot?.release();
    }
  }

  /**
   * Sends the request, and resends it in the older format if the node or a gateway rejects the new format.
   * `firstTimeoutMs` is the timeout of the first send: the request's full timeout, or `undefined` if the request had to
   * wait for its slot. In that case, and for the resend, the timeout is the time left until `endMs`.
   */
  async #sendWithFormatFallback(
    request: HttpRequest,
    endMs: number,
    firstTimeoutMs: number | undefined,
    slot: Slot | undefined,
  ): Promise<HttpAnswer> {
    const send = (form: Target, leftMs = endMs - performance.now()) => this.#sendOnce(request, form, leftMs, slot);
    // `proxySafeForm` builds the new format. It sets `isNew` only if the result differs from the older format.
    const form = performance.now() < this.#olderFormatUntilMs ? olderForm(request) : proxySafeForm(request);
    let response = await send(form, firstTimeoutMs);
    for (let notices = 1; isClosingNotice(response); notices++) {
      if (notices === CLOSING_NOTICES_MAX)
        throw new MeridianUnreachableError(this.endpoint, 'the node is stopping', { isTimeout: false, wasSent: false });
      response = await send(form);
    }
    if (form.isNew && refusesNewForm(response)) {
      // Lookups have a separate path prefix, which may be all that a gateway rejects. So they do not switch the format.
      if (!request.isLookup) this.#olderFormatUntilMs = performance.now() + OLDER_FORMAT_MS;
      response = await send(olderForm(request));
    } else if (form.isNew && isForbiddenByGateway(response)) {
      response = await send(olderForm(request));
      // Switches only if the older format succeeded. The gateway may forbid this request in any format, and a needless
      // switch would send later writes as PUT or DELETE, which proxies retry.
      if (response.status >= 200 && response.status < 300)
        this.#olderFormatUntilMs = performance.now() + OLDER_FORMAT_MS;
    }
    // `foreign` is the error for a response from a server that is not a Meridian node.
    if (isRedirect(response))
      throw foreign(this.endpoint, response.status, `it redirects to ${this.#redirectTargetOf(response)}`);
    return response;
  }

  async #sendOnce(request: HttpRequest, form: Target, leftMs: number, slot: Slot | undefined): Promise<HttpAnswer> {
    const { signal, body, isStream = false, wantsNewConnection } = request;
    signal?.throwIfAborted();
    // Round up, because nodes accept whole milliseconds only.
    const timeoutMs = Math.max(1, Math.ceil(leftMs));
    const startedMs = performance.now();
    let allowedMs = timeoutMs + extraWaitMs(request);
    let hasTimedOut = false;
    const giveUp = (): void => {
      hasTimedOut = true;
      exchange.abort();
    };
    const onHead = (bytes: number): void => {
      this.liveness.recordResponse();
      request.onHead?.();
      if (bytes < LARGE_RESPONSE_BYTES_MIN || isStream) return;
      slot?.prolong(bytes / BODY_BYTES_PER_MS);
      allowedMs += bytes / BODY_BYTES_PER_MS;
      clearTimeout(timer);
      timer = setTimeout(giveUp, timerDelayMs(allowedMs - (performance.now() - startedMs)));
    };
    // `RESULT_OF_PATH_PREFIX` is the path prefix under which a node returns the stored result of a write.
    const target = (request.isLookup ? RESULT_OF_PATH_PREFIX : '') + form.path + queryText(form.query);
    const headers = buildHeaders(request, timeoutMs);
    const { method } = form;
    const exchange = this.#transport.send({ method, target, headers, body, isStream, wantsNewConnection, onHead });
    let timer = setTimeout(giveUp, timerDelayMs(allowedMs));
    const abort = (): void => exchange.abort();
    signal?.addEventListener('abort', abort);
    try {
      const response = await exchange.response;
      return response.stream ? { ...response, liveness: this.liveness } : response;
    } catch (error) {
      signal?.throwIfAborted();
      if (!(error instanceof NoResponse)) throw error;
      // Next.js throws from its own `fetch` to stop prerendering, and must get the same object back.
      if (isFrameworkSignal(error.originalError)) throw error.originalError;
      const { cause, reason, wasSent } = error.failure;
      if (!hasTimedOut) throw new MeridianUnreachableError(this.endpoint, reason, { isTimeout: false, wasSent, cause });
      const timeoutDetails = { isTimeout: true, wasSent: true, cause: error.originalError };
      throw new MeridianUnreachableError(
        this.endpoint,
        `no response within ${Math.round(allowedMs)} ms`,
        timeoutDetails,
      );
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', abort);
    }
  }

  /** The redirect target, reduced to its origin: the rest of the URL often contains a secret. */
  #redirectTargetOf({ headers }: HttpAnswer): string {
    const location = headers.get('location');
    const target =
      location !== null && URL.canParse(location, this.endpoint) && new URL(location, this.endpoint).origin;
    return target && target !== new URL(this.endpoint).origin ? target : 'another page';
  }
}

/** The parameters with which a request waits for an in-flight slot. `undefined` if it needs no slot. */
export function claimOf(request: HttpRequest, startedMs: number, timeoutMs: number): Claim | undefined {
  if (request.skipsQueue || request.isStream || request.holdMs !== undefined) return undefined;
  const isRead = request.method === 'GET' || request.repeated === 'none';
  return { startedMs, timeoutMs, overtimeMs: extraWaitMs(request), signal: request.signal, isRead };
}

/** How long the client waits beyond the request's timeout for the response to start, in milliseconds. */
function extraWaitMs({ waitMs = 0, holdMs = 0, body }: HttpRequest): number {
  return waitMs + holdMs + TRAVEL_MS + (body?.length ?? 0) / BODY_BYTES_PER_MS;
}

/** Accepts `localhost:8001` too, as many tools do. */
function parseEndpointUrl(endpoint: string): URL {
  if (Array.isArray(endpoint))
    throw new TypeError('An endpoint must be a single URL. For several nodes, pass an array as `endpoints`.');
  const text = String(endpoint);
  const withScheme = text.includes('://') ? text : `http://${text}`;
  if (!URL.canParse(withScheme)) throw new TypeError(`${text} is not a URL. Name a node like http://127.0.0.1:8001.`);
  const url = new URL(withScheme);
  if (url.protocol !== 'http:' && url.protocol !== 'https:')
    throw new TypeError(`${text} is not an http or https URL. Name a node like http://127.0.0.1:8001.`);
  // The client appends `/kv/<key>` itself, so with this path every key would get the prefix `kv/`.
  if (/^\/(namespaces\/[^/]+\/)?kv\/*$/.test(url.pathname))
    throw new TypeError(
      `${text} is the address of keys, but an endpoint must be the base URL of a node. Leave out the path: ${url.origin}`,
    );
  return url;
}

/** Whether the node that sent the response is about to stop, or to leave the cluster. */
export function isDraining({ headers }: HttpAnswer): boolean {
  return headers.has(DRAINING);
}

/** Whether the request crossed a stopping node's notice that it closes the connection, and so was not executed. */
function isClosingNotice({ status, headers }: HttpAnswer): boolean {
  return status === 408 && headers.get(DRAINING) === CLOSED;
}

/** A node's own 403 has the code `FORBIDDEN`, so any other 403 comes from a gateway. */
function isForbiddenByGateway(response: HttpAnswer): boolean {
  return response.status === 403 && problemOf(response).code !== 'FORBIDDEN';
}

/** Browsers hide redirects from the page: their status is 0. */
function isRedirect({ status }: HttpAnswer): boolean {
  return status === 0 || (status >= 300 && status < 400 && status !== 304);
}

function queryText(query: Target['query']): string {
  let text = '';
  for (const name in query) {
    const value = query[name];
    if (value === undefined) continue;
    const pair =
      URL_SAFE_TEXT.test(String(value)) && URL_SAFE_TEXT.test(name)
        ? `${name}=${value}`
        : new URLSearchParams([[name, String(value)]]).toString();
    text += `${text === '' ? '?' : '&'}${pair}`;
  }
  return text;
}

/** Matches text that needs no escaping in a query string. */
const URL_SAFE_TEXT = /^[\w.-]*$/;

function buildHeaders({ headers: given, identify, isRetry }: HttpRequest, timeoutMs: number): Record<string, string> {
  const headers: Record<string, string> = { accept: 'application/json', 'meridian-timeout': String(timeoutMs) };
  for (const name in given) if (given[name] !== undefined) headers[name] = given[name];
  if (identify) headers.accept = identify(isRetry === true);
  return headers;
}
