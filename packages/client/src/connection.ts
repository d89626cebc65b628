import { RESULT_OF } from '../../core/src/base/write-id.ts';
import { type Doubt, foreign, MeridianUnreachableError, problemOf } from './errors.ts';
import { endingOfError } from './internal/endings.ts';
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

export interface HttpRequest extends Target {
  /** The path of the key, for a request that names it only in its body. */
  readonly keyPath?: string | undefined;
  /** For an automatic batch: the path of one of its keys, which all have the same holder. */
  readonly routedLike?: string | undefined;
  readonly headers?: Readonly<Record<string, string | undefined>>;
  readonly body?: string | Uint8Array;
  /** How long the server may take for an operation. */
  readonly timeoutMs?: number | undefined;
  /** How much longer the whole request may take. */
  readonly waitMs?: number;
  /** For how long the server may hold a read back on purpose, because it waits for a change. Until then no other node is asked. */
  readonly holdMs?: number;
  /** The body of a successful answer is not read, but returned as `stream`. */
  readonly isStream?: boolean;
  /** Aborts the wait. The server may still apply a change that was sent. */
  readonly signal?: AbortSignal | undefined;
  /** The request neither waits for a slot nor takes one. Nor does a stream, or a read that the server holds back. */
  readonly skipsQueue?: boolean | undefined;
  /** Called when the request has left the queue. */
  readonly onSent?: (() => void) | undefined;
  /** Called when an answer begins. The rest of a long answer may take a while. */
  readonly onHead?: (() => void) | undefined;
  /** The effect of sending the request twice. By default, the method and the idempotency key decide. */
  readonly repeated?: RepeatedEffect;
  /**
   * For a caller that settles doubts itself. It gets a node's refusal even if another node may have applied the change, and this is
   * called first. Without it, the doubt is reported in place of the refusal.
   */
  readonly onDoubt?: (() => void) | undefined;
  /** Returns the `Accept` header with the id of a write. */
  readonly identify?: (isRetry: boolean) => string;
  /** A header `Authorization` that has been fetched already. The first send takes it, so that a later one gets a fresh token. */
  readonly unusedTokens?: string[];
  /** Set on a copy of a write that is sent while another may be applied. */
  readonly isRetry?: boolean;
  /** Set on a request that only asks for the result of the write that it repeats. No node can apply it. */
  readonly isLookup?: boolean;
  /** By endpoint. The concurrent writes of a key share it. */
  readonly keyProgress?: Map<string, KeyProgress>;
  /** Of several endpoints, only these are asked. */
  readonly among?: readonly string[] | undefined;
  /** With several endpoints, it is called with those that come after the one that has answered. */
  readonly onServed?: (untried: readonly string[]) => void;
  /** The request has no choice of consistency, so the client's default is not sent. */
  readonly isAlwaysStrong?: boolean;
}

export interface HttpAnswer {
  readonly status: number;
  /** Takes names in lower case. */
  readonly headers: Pick<Headers, 'get' | 'has'>;
  readonly bytes: Uint8Array;
  /** The body, if it has been parsed already and has no rounded numbers. */
  readonly json?: unknown;
  /** See `isStream`. Whoever gets it must read it to its end, or cancel it. */
  readonly stream?: ReadableStream<Uint8Array>;
  /** Of the node that sends `stream`. */
  readonly liveness?: Liveness;
  /** Says why a later attempt was denied, if that has left the outcome unknown. */
  readonly denial?: string;
  /** Set if the answer leaves open whether a write was applied. */
  readonly doubt?: Doubt;
}

/** How much longer the client waits than the server's deadline, for the time on the network. */
export const TRAVEL_MS = 2_000;
/** Large bodies take longer. This is a link of 1 Mbit/s. */
export const BODY_BYTES_PER_MS = 125;

/** A shorter response is not worth a later deadline. */
const LONG_FROM_BYTES = 8_192;

/** After a node has refused the new form of a request, its endpoint gets the older one for this long. It may be upgraded at any time. */
const OLDER_FORM_MS = 10_000;

/** The longest timeout that timers support. */
const DELAY_MS_MAX = 2 ** 31 - 1;
/** @deprecated Use `timerDelayMs`. */
export const TIMER_MS_MAX = DELAY_MS_MAX;

/** The nearest delay that timers support. Node prints a warning for any other, such as the time until a deadline that has passed. */
export function timerDelayMs(ms: number): number {
  return Math.min(Math.max(0, ms), DELAY_MS_MAX);
}

/** Sends requests to one node, or to the best of several. */
export interface Sender {
  readonly endpoint: string;
  send(request: HttpRequest): Promise<HttpAnswer>;
}

/** Sends requests to one endpoint, within its bound on the requests in flight. */
export class HttpConnection implements Sender {
  readonly endpoint: string;
  readonly slots: Slots;
  readonly liveness = new Liveness();
  readonly #timeoutMs: number;
  readonly #transport: Transport;
  #olderUntilMs = Number.NEGATIVE_INFINITY;

  /**
   * @throws TypeError if `endpoint` is not an http or https URL. `localhost:8001` is read as `http://localhost:8001`.
   */
  constructor(
    endpoint: string,
    timeoutMs: number,
    network: Network | typeof fetch,
    maxInFlight = Number.POSITIVE_INFINITY,
  ) {
    this.endpoint = urlOf(endpoint).href.replace(/\/+$/, '');
    this.slots = new Slots(this.endpoint, maxInFlight);
    this.#timeoutMs = timeoutMs;
    this.#transport = (typeof network === 'function' ? fetchNetwork(network) : network).transportTo(this.endpoint);
  }

  /** Like `attempt`, but a read whose connection breaks is sent once more, in the time that is left. */
  async send(request: HttpRequest, taken?: Slot): Promise<HttpAnswer> {
    const deadlineMs = performance.now() + (request.timeoutMs ?? this.#timeoutMs);
    try {
      return await this.attempt(request, taken);
    } catch (error) {
      if (request.method !== 'GET' || endingOfError(error, 'read') !== 'broken') throw error;
      return this.attempt({ ...request, timeoutMs: deadlineMs - performance.now() });
    }
  }

  /**
   * Sends a request once, and returns the response, whatever its status.
   * @param taken a slot of this connection, if the caller has already waited for one
   * @throws MeridianUnreachableError if no response came; MeridianRequestError for a redirect, which no node sends; the
   * reason of `signal` if it aborted.
   */
  async attempt(request: HttpRequest, taken?: Slot): Promise<HttpAnswer> {
    const timeoutMs = request.timeoutMs ?? this.#timeoutMs;
    const startedMs = performance.now();
    const claim = claimOf(request, startedMs, timeoutMs);
    const immediateSlot = taken ?? (claim && this.slots.takeNow(claim));
    const slot = immediateSlot ?? (claim && (await this.slots.wait(claim)));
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

  async #sendWithFormatFallback(
    request: HttpRequest,
    endMs: number,
    firstTimeoutMs: number | undefined,
    slot: Slot | undefined,
  ): Promise<HttpAnswer> {
    const send = (form: Target, leftMs = endMs - performance.now()) => this.#exchange(request, form, leftMs, slot);
    const form = performance.now() < this.#olderUntilMs ? olderForm(request) : proxySafeForm(request);
    let response = await send(form, firstTimeoutMs);
    if (form.isNew && refusesNewForm(response)) {
      // A gateway may reject only the path of lookups.
      if (!request.isLookup) this.#olderUntilMs = performance.now() + OLDER_FORM_MS;
      response = await send(olderForm(request));
    } else if (form.isNew && isForbiddenByGateway(response)) {
      response = await send(olderForm(request));
      // The gateway may forbid this request in any form. That must not expose other writes to a proxy's retries.
      if (response.status >= 200 && response.status < 300) this.#olderUntilMs = performance.now() + OLDER_FORM_MS;
    }
    if (isRedirect(response))
      throw foreign(this.endpoint, response.status, `it redirects to ${this.#redirectTargetOf(response)}`);
    return response;
  }

  async #exchange(request: HttpRequest, form: Target, leftMs: number, slot: Slot | undefined): Promise<HttpAnswer> {
    const { signal, body, isStream = false } = request;
    signal?.throwIfAborted();
    // Round up, because nodes accept whole milliseconds only.
    const timeoutMs = Math.max(1, Math.ceil(leftMs));
    const startedMs = performance.now();
    let waitedMs = timeoutMs + overtimeOf(request);
    let isLate = false;
    const giveUp = (): void => {
      isLate = true;
      exchange.abort();
    };
    const onHead = (bytes: number): void => {
      this.liveness.onHeard();
      request.onHead?.();
      if (bytes < LONG_FROM_BYTES || isStream) return;
      slot?.prolong(bytes / BODY_BYTES_PER_MS);
      waitedMs += bytes / BODY_BYTES_PER_MS;
      clearTimeout(timer);
      timer = setTimeout(giveUp, timerDelayMs(waitedMs - (performance.now() - startedMs)));
    };
    const target = (request.isLookup ? RESULT_OF : '') + form.path + queryText(form.query);
    const headers = headersOf(request, timeoutMs);
    const exchange = this.#transport.send({ method: form.method, target, headers, body, isStream, onHead });
    let timer = setTimeout(giveUp, timerDelayMs(waitedMs));
    const abort = (): void => exchange.abort();
    signal?.addEventListener('abort', abort);
    try {
      const response = await exchange.response;
      return response.stream ? { ...response, liveness: this.liveness } : response;
    } catch (error) {
      signal?.throwIfAborted();
      if (!(error instanceof NoResponse)) throw error;
      if (isFrameworkSignal(error.thrown)) throw error.thrown;
      const { cause, reason, wasSent } = error.failure;
      if (!isLate) throw new MeridianUnreachableError(this.endpoint, reason, { isTimeout: false, wasSent, cause });
      const late = { isTimeout: true, wasSent: true, cause: error.thrown };
      throw new MeridianUnreachableError(this.endpoint, `no response within ${Math.round(waitedMs)} ms`, late);
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', abort);
    }
  }

  /** Only the origin: the rest of a redirect's URL often contains a secret. */
  #redirectTargetOf({ headers }: HttpAnswer): string {
    const location = headers.get('location');
    const target =
      location !== null && URL.canParse(location, this.endpoint) && new URL(location, this.endpoint).origin;
    return target && target !== new URL(this.endpoint).origin ? target : 'another page';
  }
}

/** What a request needs to wait for a slot. `undefined` if it takes none. */
export function claimOf(request: HttpRequest, startedMs: number, timeoutMs: number): Claim | undefined {
  if (request.skipsQueue || request.isStream || request.holdMs !== undefined) return undefined;
  const isRead = request.method === 'GET' || request.repeated === 'none';
  return { startedMs, timeoutMs, overtimeMs: overtimeOf(request), signal: request.signal, isRead };
}

/** How much longer than its timeout the client waits for an answer to begin, in milliseconds. */
function overtimeOf({ waitMs = 0, holdMs = 0, body }: HttpRequest): number {
  return waitMs + holdMs + TRAVEL_MS + (body?.length ?? 0) / BODY_BYTES_PER_MS;
}

/** Accepts `localhost:8001` too, as many tools do. */
function urlOf(endpoint: string): URL {
  if (Array.isArray(endpoint)) throw new TypeError('An endpoint is one URL. Name several nodes in `endpoints`.');
  const text = String(endpoint);
  const withScheme = text.includes('://') ? text : `http://${text}`;
  if (!URL.canParse(withScheme)) throw new TypeError(`${text} is not a URL. Name a node like http://127.0.0.1:8001.`);
  const url = new URL(withScheme);
  if (url.protocol !== 'http:' && url.protocol !== 'https:')
    throw new TypeError(`${text} is not an http or https URL. Name a node like http://127.0.0.1:8001.`);
  // With this path, every key would get `kv/` before its name.
  if (/^\/(namespaces\/[^/]+\/)?kv\/*$/.test(url.pathname))
    throw new TypeError(`${text} is the address of keys, not of a node. Leave out the path: ${url.origin}`);
  return url;
}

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
      PLAIN.test(String(value)) && PLAIN.test(name)
        ? `${name}=${value}`
        : new URLSearchParams([[name, String(value)]]).toString();
    text += `${text === '' ? '?' : '&'}${pair}`;
  }
  return text;
}

/** What a query holds unchanged. */
const PLAIN = /^[\w.-]*$/;

function headersOf({ headers: given, identify, isRetry }: HttpRequest, timeoutMs: number): Record<string, string> {
  const headers: Record<string, string> = { accept: 'application/json', 'meridian-timeout': String(timeoutMs) };
  for (const name in given) if (given[name] !== undefined) headers[name] = given[name];
  if (identify) headers.accept = identify(isRetry === true);
  return headers;
}
