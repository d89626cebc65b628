// Sends the results of a streamed batch. Those that end in one iteration of the event loop share a write to the socket.

import { BODY_MEMBER, RECORD_SEPARATOR, RESULTS_MEDIA } from '@meridian/core/base/streamed-batch';
import { ticketText, WRITE_ID_PARAMETER } from '@meridian/core/base/write-id';
import type { FastifyReply, FastifyRequest } from 'fastify';
import { RejectedError, type ResultHead } from '../../../../node/service/key-values.ts';
import type { Caller } from '../../../../node/service/request.ts';
import type { Service } from '../../../../node/service/service.ts';
import { COMPRESSED_BYTES_MIN } from '../../../codings.ts';
import type { HttpContext } from '../../../http-context.ts';
import { binaryText, JsonWriter } from '../../../json/writer.ts';
import { FORWARDED_HEADER, receiptText } from '../../../response/envelope.ts';
import { renderProblem } from '../../../response/problem.ts';
import { commonHeaders, sendBody, sendPart, sendReadResponse } from '../../../response/send.ts';
import { reportableError } from '../batch-results.ts';
import type { WithCall } from './call-fields.ts';

/** What one call would have got if it had come alone. */
export interface CallResult {
  readonly status: number;
  /** A string is binary text. */
  readonly body: JsonWriter | string;
  readonly head?: ResultHead | undefined;
  /** Of a transaction, which has no `head` of its own. */
  readonly heads?: readonly ResultHead[];
  readonly etag?: string;
  /** Whether the body has the head's context. */
  readonly hasContext?: boolean;
}

/** The status of a read that the client must repeat alone. */
export const SEND_ALONE: CallResult = { status: 408, body: '{"code":"REQUEST_TIMEOUT"}' };
/** On a thin link, a larger result would hold up those behind it. */
export const STREAMED_READ_BYTES_MAX = 64 * 1024;
/** `X-Accel-Buffering` makes nginx pass each part on at once, and `no-transform` keeps proxies from compressing it. */
const PART_HEADERS = 'X-Accel-Buffering: no\r\nCache-Control: no-transform\r\n';

interface Options {
  readonly service: Service;
  readonly caller: Caller;
  /** At least one. */
  readonly calls: readonly WithCall[];
  /** Whether no call changes anything, so that any of them may be repeated. */
  readonly isReadOnly: boolean;
}

export class ResultStream {
  readonly #http: HttpContext;
  readonly #request: FastifyRequest;
  readonly #reply: FastifyReply;
  readonly #options: Options;
  readonly #end = Promise.withResolvers<void>();
  readonly #startedMs = performance.now();
  readonly #hasResult: boolean[];
  #leftCount: number;
  #positions: number[] = [];
  #results: CallResult[] = [];
  #sentBytes = 0;
  /** A ticket tells the client that its write ids arrive, so only a request with that parameter gets one. */
  #owesTicket: boolean;
  #wasForwarded = false;

  constructor(http: HttpContext, request: FastifyRequest, reply: FastifyReply, options: Options) {
    this.#http = http;
    this.#request = request;
    this.#reply = reply;
    this.#options = options;
    this.#owesTicket = request.headers.accept?.includes(WRITE_ID_PARAMETER) === true;
    this.#leftCount = options.calls.length;
    this.#hasResult = new Array<boolean>(this.#leftCount).fill(false);
  }

  /** Resolves once the last result is on its way. */
  get ended(): Promise<void> {
    return this.#end.promise;
  }

  has(at: number): boolean {
    return this.#hasResult[at] === true;
  }

  /** Only the first result of a call counts. */
  add(at: number, result: CallResult): void {
    if (this.has(at)) return;
    this.#hasResult[at] = true;
    this.#positions.push(at);
    this.#results.push(result);
    if (--this.#leftCount === 0) this.#flush();
    else if (this.#results.length === 1) setImmediate(this.#flush);
  }

  fail(at: number, thrown: unknown, head = thrown instanceof RejectedError ? thrown.head : undefined): void {
    const error = reportableError(this.#http, thrown, this.#options.caller);
    this.add(at, { status: error.status, body: binaryText(renderProblem(error, this.#request.id)), head });
  }

  readonly #flush = (): void => {
    if (this.#results.length === 0) return;
    try {
      const sending = this.#send();
      if (this.#leftCount === 0) this.#end.resolve(sending);
    } catch (thrown) {
      this.#end.reject(thrown);
    }
  };

  #send(): void | Promise<void> {
    const [http, { raw }, { calls, isReadOnly, service }] = [this.#http, this.#reply, this.#options];
    const isWhole = this.#results.length === calls.length;
    if (isReadOnly && !isWhole) this.#results = this.#results.map((one) => (isLarge(one) ? SEND_ALONE : one));
    const body = this.#renderRecords(isWhole);
    const forwarded = this.#wasForwarded ? FORWARDED_HEADER : '';
    const headers = `${commonHeaders(this.#request.id, RESULTS_MEDIA)}Meridian-Region: ${service.region}\r\n${forwarded}`;
    // For small values, compression would cost a tenth of the batch's CPU time.
    if (isWhole && isReadOnly && body.byteLength >= COMPRESSED_BYTES_MIN * calls.length)
      return sendReadResponse(http, raw, headers, body);
    this.#sentBytes += body.byteLength;
    http.responseBudget.admitIgnoringLimit(raw, this.#sentBytes);
    if (isWhole) sendBody(http, raw, headers, body);
    else sendPart(http, raw, headers + PART_HEADERS, body, this.#leftCount === 0);
  }

  /** A separator follows each record too, so that the client can tell that the last one is complete. */
  #renderRecords(isWhole: boolean): JsonWriter {
    const [positions, results] = [this.#positions, this.#results];
    [this.#positions, this.#results] = [[], []];
    const tokens = this.#sessionTokens(positions, results);
    const json = new JsonWriter();
    if (this.#sentBytes === 0) json.ascii(RECORD_SEPARATOR);
    for (let index = 0; index < results.length; index++) {
      const result = results[index] as CallResult;
      const time = index === 0 && !isWhole ? `,"ms":${Math.round(performance.now() - this.#startedMs)}` : '';
      const session = tokens[index] ? `,"session":"${tokens[index]}"` : '';
      json.ascii(`{"at":${positions[index]},"status":${result.status}${time}${session}${this.#members(result)}`);
      json.ascii(BODY_MEMBER);
      if (typeof result.body === 'string') json.ascii(result.body);
      else json.append(result.body);
      json.ascii(`}\n${RECORD_SEPARATOR}`);
    }
    return json;
  }

  /** One token per session, at the index of its first result. Signing one per result would cost more than a read. */
  #sessionTokens(positions: readonly number[], results: readonly CallResult[]): readonly (string | undefined)[] {
    const { calls, service } = this.#options;
    const bySession = new Map<number, { readonly index: number; readonly heads: ResultHead[] }>();
    for (let index = 0; index < results.length; index++) {
      const { head, heads } = results[index] as CallResult;
      if (!head && !heads) continue;
      const session = calls[positions[index] as number]?.call?.session ?? 0;
      const entry = bySession.get(session) ?? { index, heads: [] };
      if (entry.index === index) bySession.set(session, entry);
      if (heads) entry.heads.push(...heads);
      else entry.heads.push(head as ResultHead);
    }
    const tokens = new Array<string | undefined>(results.length);
    for (const { index, heads } of bySession.values()) tokens[index] = service.tokens.joinSessions(heads);
    return tokens;
  }

  #members({ head, heads, etag, hasContext }: CallResult): string {
    const ticket = this.#owesTicket ? (head ?? heads?.[0])?.ticket : undefined;
    if (ticket) this.#owesTicket = false;
    let text = ticket ? `,"ticket":"${ticketText(ticket)}"` : '';
    if (!head) return text;
    const { receipt } = head;
    this.#wasForwarded ||= head.isForwarded === true;
    text += hasContext ? ',"context":true' : `,"context":"${head.context}"`;
    if (etag !== undefined) text += `,"etag":"${etag}"`;
    if (receipt.region !== this.#options.service.region) text += `,"region":"${receipt.region}"`;
    if (head.conflict) text += `,"conflict":"${head.conflict}"`;
    if (head.isOptimistic) text += ',"guess":true';
    return this.#request.headers['meridian-receipt'] === '1' ? `${text},"receipt":${receiptText(receipt)}` : text;
  }
}

export function isLarge({ body }: CallResult): boolean {
  return (typeof body === 'string' ? body.length : body.byteLength) > STREAMED_READ_BYTES_MAX;
}
