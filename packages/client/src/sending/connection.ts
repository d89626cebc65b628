// HTTP requests to a single node: timeouts, the in-flight limit, and fallback to the plain form of a request.
// The proxy-safe form sends PUT and DELETE as POST, and moves unusual keys into the query, so that proxies neither retry
// nor alter a request. Some gateways, and nodes with `--query-overrides off`, accept only the plain method and path.

import { orUndefined } from '../../../core/src/base/or-undefined.ts';
import { RESULT_OF_PATH_PREFIX } from '../../../core/src/base/write-id.ts';
import { MeridianUnreachableError, notMeridianError, problemOf } from '../api/errors.ts';
import { classifySendError, isClosingNotice } from '../http/endings.ts';
import { Liveness } from '../http/liveness.ts';
import type { HttpRequest, HttpResponse, Sender } from '../http/messages.ts';
import { plainForm, proxySafeForm, rejectsOverrides, type Target } from '../http/proxy-safe-form.ts';
import { type Slot, type SlotRequest, Slots } from '../http/slots.ts';
import { isFrameworkSignal } from '../runtime/runtimes.ts';
import { timerDelayMs } from '../runtime/timers.ts';
import { decodeBodyText } from '../runtime/utf8.ts';
import { fetchNetwork } from '../transport/fetch-transport.ts';
import { type Network, NoResponse, type Transport } from '../transport/transport.ts';

/** How long the client waits beyond the server's deadline, to allow for network time. */
export const TRAVEL_MS = 2_000;
/** The assumed bandwidth, 1 Mbit/s, used to extend timeouts for large bodies. */
export const BODY_BYTES_PER_MS = 125;

/** Responses of at least this size extend the deadline. For smaller ones it is not worthwhile. */
const LARGE_RESPONSE_BYTES_MIN = 8_192;

/** After an endpoint rejects the proxy-safe form, it is sent the plain form for this long. Its settings may change. */
const PLAIN_FORM_MS = 10_000;

/** A stopping node closes all its idle connections at once, so the next one in the pool may be closing too. */
const CLOSING_NOTICES_MAX = 8;

/** Sends requests to one endpoint, within its limit on in-flight requests. */
export class HttpConnection implements Sender {
  readonly endpoint: string;
  readonly slots: Slots;
  /** The failure detector for this node. */
  readonly liveness = new Liveness();
  readonly #timeoutMs: number;
  readonly #transport: Transport;
  /** Ends the wait of each routed write that is in flight. */
  readonly #routedWrites = new Set<() => void>();
  /** Until this time, requests use the plain form. */
  #plainFormUntilMs = Number.NEGATIVE_INFINITY;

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
  async send(request: HttpRequest, acquiredSlot?: Slot): Promise<HttpResponse> {
    const deadlineMs = performance.now() + (request.timeoutMs ?? this.#timeoutMs);
    try {
      return await this.attempt(request, acquiredSlot);
    } catch (error) {
      if (request.method !== 'GET' || classifySendError(error, 'read') !== 'broken') throw error;
      return this.attempt({ ...request, timeoutMs: deadlineMs - performance.now() });
    }
  }

  /** Ends the routed writes that are in flight, as if they had timed out. A node drops a write whose connection has closed. */
  abandonRoutedWrites(): void {
    for (const abandon of this.#routedWrites) abandon();
  }

  /**
   * Sends a request once, and returns the response, whatever its status.
   * @param acquiredSlot a slot of this connection, if the caller has already acquired one
   * @throws MeridianUnreachableError if no response arrived; MeridianRequestError for a redirect, which
   * nodes never send; the reason of `signal` if it aborted.
   */
  async attempt(request: HttpRequest, acquiredSlot?: Slot): Promise<HttpResponse> {
    const timeoutMs = request.timeoutMs ?? this.#timeoutMs;
    const startedMs = performance.now();
    const slotRequest = slotRequestOf(request, startedMs, timeoutMs);
    const immediateSlot = acquiredSlot ?? (slotRequest && this.slots.takeNow(slotRequest));
    const slot = immediateSlot ?? (slotRequest && (await this.slots.wait(slotRequest)));
    try {
      request.signal?.throwIfAborted();
      request.onSent?.();
      return await this.#sendWithPlainFallback(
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
   * Sends the request, and resends it in the plain form if the node or a gateway rejects the proxy-safe form.
   * `firstTimeoutMs` is the timeout of the first send: the request's full timeout, or `undefined` if the request had to
   * wait for its slot. In that case, and for the resend, the timeout is the time left until `endMs`.
   */
  async #sendWithPlainFallback(
    request: HttpRequest,
    endMs: number,
    firstTimeoutMs: number | undefined,
    slot: Slot | undefined,
  ): Promise<HttpResponse> {
    const send = (form: Target, leftMs = endMs - performance.now()) => this.#sendOnce(request, form, leftMs, slot);
    const form = performance.now() < this.#plainFormUntilMs ? plainForm(request) : proxySafeForm(request);
    let response = await send(form, firstTimeoutMs);
    for (let notices = 1; isClosingNotice(response); notices++) {
      if (notices === CLOSING_NOTICES_MAX)
        throw new MeridianUnreachableError(this.endpoint, 'the node is stopping', { isTimeout: false, wasSent: false });
      response = await send(form);
    }
    if (form.hasOverride && rejectsOverrides(response)) {
      // Lookups have a separate path prefix, which may be all that a gateway rejects. So they do not switch the form.
      if (!request.isLookup) this.#plainFormUntilMs = performance.now() + PLAIN_FORM_MS;
      response = await send(plainForm(request));
    } else if (form.hasOverride && isForbiddenByGateway(response)) {
      response = await send(plainForm(request));
      // Switches only if the plain form succeeded. The gateway may forbid this request in either form, and a needless
      // switch would send later writes as PUT or DELETE, which proxies retry.
      if (response.status >= 200 && response.status < 300) this.#plainFormUntilMs = performance.now() + PLAIN_FORM_MS;
    }
    if (isRedirect(response))
      throw notMeridianError(this.endpoint, response.status, `it redirects to ${this.#redirectTargetOf(response)}`);
    return response;
  }

  async #sendOnce(request: HttpRequest, form: Target, leftMs: number, slot: Slot | undefined): Promise<HttpResponse> {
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
    const onPart = request.batch?.onSent(this.endpoint);
    const outgoing = { method, target, headers, body, isStream, wantsNewConnection, onHead, onPart };
    const exchange = this.#transport.send(outgoing);
    let timer = setTimeout(giveUp, timerDelayMs(allowedMs));
    const abort = (): void => exchange.abort();
    signal?.addEventListener('abort', abort);
    const abandon = (): void => {
      allowedMs = performance.now() - startedMs;
      giveUp();
    };
    if (request.isRoutedWrite) this.#routedWrites.add(abandon);
    try {
      const response = await exchange.response;
      if (request.method !== 'GET' && !request.batch && isCutShort(response))
        throw new MeridianUnreachableError(this.endpoint, 'its response is cut short', {
          isTimeout: false,
          wasSent: true,
        });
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
      this.#routedWrites.delete(abandon);
      signal?.removeEventListener('abort', abort);
    }
  }

  /** The redirect target, reduced to its origin: the rest of the URL often contains a secret. */
  #redirectTargetOf({ headers }: HttpResponse): string {
    const location = headers.get('location');
    const target =
      location !== null && URL.canParse(location, this.endpoint) && new URL(location, this.endpoint).origin;
    return target && target !== new URL(this.endpoint).origin ? target : 'another page';
  }
}

/** The parameters with which a request waits for an in-flight slot. `undefined` if it needs no slot. */
export function slotRequestOf(request: HttpRequest, startedMs: number, timeoutMs: number): SlotRequest | undefined {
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

/**
 * Without `Content-Length`, a proxy may pass on half of a response as if it were whole. A write's response is then lost,
 * as if its connection had broken.
 */
function isCutShort(response: HttpResponse): boolean {
  const { status, headers, stream } = response;
  if (status >= 300 || status === 204 || stream || headers.has('content-length')) return false;
  if (!/^application\/json(;|$)/.test(headers.get('content-type') ?? '')) return false;
  const text = decodeBodyText(response);
  return /^(\{|$)/.test(text) && orUndefined(() => JSON.parse(text) as unknown) === undefined;
}

/** A node's own 403 has the code `FORBIDDEN`, so any other 403 comes from a gateway. */
function isForbiddenByGateway(response: HttpResponse): boolean {
  return response.status === 403 && problemOf(response).code !== 'FORBIDDEN';
}

/** Browsers hide redirects from the page: their status is 0. */
function isRedirect({ status }: HttpResponse): boolean {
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
