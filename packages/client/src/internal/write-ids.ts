// Gives writes the ids by which nodes recognize their copies (docs/internals/retries.md).

import { BoundedMap } from '../../../core/src/base/bounded-map.ts';
import { acceptHeaderOf, type Ticket, ticketIn, WRITE_ID, type WriteId } from '../../../core/src/base/write-id.ts';
import type { HttpAnswer, HttpRequest, Sender } from '../connection.ts';
import { problemOf } from '../errors.ts';
import { repeatedEffectOf } from '../retries.ts';
import { randomHex } from '../runtimes.ts';

const NAMESPACES_MAX = 1_000;
const NONCES = 2 ** 28;
const KEY_PATH = /^((?:\/namespaces\/[^/]+)?\/kv\/)[^/]+$/;

/** The lanes of a key that has writes in flight. */
interface Lanes {
  count: number;
  readonly free: number[];
}

export class WriteIds implements Sender {
  readonly #sender: Sender;
  readonly #timeoutMs: number;
  /** By the path of the namespace. Their times are relative to `performance.now()`, so they stay valid while the client is idle. */
  readonly #tickets = new BoundedMap<string, Ticket>(NAMESPACES_MAX);
  readonly #lanes = new Map<string, Lanes>();
  /** Drawn on first use, because edge runtimes forbid randomness outside of a request. */
  #client: string | undefined;
  #sequence = 0;

  constructor(sender: Sender, defaultTimeoutMs: number) {
    this.#sender = sender;
    this.#timeoutMs = defaultTimeoutMs;
  }

  get endpoint(): string {
    return this.#sender.endpoint;
  }

  // These methods are not async, because their frames would push the caller out of the stack of an error.
  send(request: HttpRequest): Promise<HttpAnswer> {
    const namespace = KEY_PATH.exec(request.keyPath ?? request.path)?.[1];
    if (namespace === undefined) return this.#sender.send(request);
    const sending =
      repeatedEffectOf(request) === 'again' ? this.#write(request, namespace) : this.#sender.send(request);
    return sending.then((answer) => {
      const ticket = ticketIn(answer.headers.get('meridian-ticket') ?? '');
      if (ticket) this.#tickets.set(namespace, { epoch: ticket.epoch, timeMs: ticket.timeMs - performance.now() });
      return answer;
    });
  }

  #write(request: HttpRequest, namespace: string): Promise<HttpAnswer> {
    const isBatch = request.method === 'POST' && request.keyPath === undefined;
    if (isBatch) return this.#sendWithId(request, undefined);
    const deadlineMs = performance.now() + (request.timeoutMs ?? this.#timeoutMs);
    return this.#sendWithId(request, this.#tickets.get(namespace)).then((answer) => {
      // Such a success has come through a proxy or node that ignores ids.
      if (answer.status < 300 && !answer.headers.has('meridian-ticket')) this.#tickets.delete(namespace);
      if (answer.status !== 400 || problemOf(answer).figures.parameter !== WRITE_ID) return answer;
      // No copy was applied, or `Attempts` would have reported the doubt. The process has slept or been cloned, or the namespace replaced.
      this.#tickets.delete(namespace);
      this.#client = undefined;
      return this.#sendWithId({ ...request, timeoutMs: deadlineMs - performance.now() }, undefined);
    });
  }

  #sendWithId(request: HttpRequest, ticket: Ticket | undefined): Promise<HttpAnswer> {
    const key = request.keyPath ?? request.path;
    let id: WriteId | undefined;
    // The id is drawn when the first copy leaves the queue, so a burst takes no more lanes than it has requests in flight.
    const identify = (isRetry: boolean): string => {
      id ??= this.#draw(key, ticket);
      return acceptHeaderOf({ ...id, isRetry });
    };
    return this.#sender.send({ ...request, identify, repeated: ticket ? 'same' : 'again' }).finally(() => {
      if (id) this.#release(key, id.lane);
    });
  }

  #draw(key: string, ticket: Ticket | undefined): WriteId {
    const lanes = this.#lanes.get(key) ?? { count: 0, free: [] };
    this.#lanes.set(key, lanes);
    this.#client ??= randomHex(8);
    const nowMs = performance.now();
    return {
      client: this.#client,
      lane: lanes.free.pop() ?? lanes.count++,
      sequence: ++this.#sequence,
      // A memory snapshot can include the state of the random generator, so the clock takes part.
      nonce: Math.floor(Number.parseInt(randomHex(4), 16) + nowMs * 1_000) % NONCES,
      ticket: ticket && { epoch: ticket.epoch, timeMs: Math.floor(ticket.timeMs + nowMs) },
      isRetry: false,
    };
  }

  #release(key: string, lane: number): void {
    const lanes = this.#lanes.get(key) as Lanes;
    if (lanes.free.push(lane) === lanes.count) this.#lanes.delete(key);
  }
}
