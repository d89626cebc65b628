// Sends the responses of inner requests as frames of the outer response, each as soon as it is ready.

import type { ServerResponse } from 'node:http';
import { formatFrameHead, SEND_ALONE, SHARED_RESPONSES_MEDIA, SHARING } from '@meridian/core/base/shared-requests';
import type { PlainRequest } from '../connection/plain/plain-request.ts';
import { PlainResponse } from '../connection/plain/plain-response.ts';
import type { HttpContext } from '../http-context.ts';
import { logAndDestroyConnection, toNodeHeaderList } from '../response/send.ts';

/** `X-Accel-Buffering` makes nginx pass each frame on at once. */
const OUTER_HEADERS = `Content-Type: ${SHARED_RESPONSES_MEDIA}\r\nMeridian-Batching: ${SHARING}\r\nX-Accel-Buffering: no\r\nX-Content-Type-Options: nosniff\r\nCache-Control: no-store, no-transform\r\n`;
/** On a thin link, a larger response would hold up those behind it. So such a read is repeated alone. */
const READ_BODY_BYTES_MAX = 64 * 1024;

export class OuterResponse {
  readonly #http: HttpContext;
  readonly #raw: ServerResponse;
  readonly #startedMs = performance.now();
  #pendingCount: number;
  /** Binary text. */
  #frames = '';
  #totalBytes = 0;
  /** The inner responses in `#frames` whose end somebody waits for. */
  #observed: PlainResponse[] = [];

  constructor(http: HttpContext, raw: ServerResponse, count: number) {
    this.#http = http;
    this.#raw = raw;
    this.#pendingCount = count;
  }

  /** The object to which the routes send the response of an inner request. */
  responseTo(request: PlainRequest, index: number): PlainResponse {
    return new InnerResponse(request, index, this);
  }

  sendAlone(index: number): void {
    this.#addFrame(index, SEND_ALONE, '', '');
  }

  onInnerEnd(inner: PlainResponse, index: number, headers: string, body: string): void {
    // A node that turns clients away closes the connection. After the head, it does so once the connection is idle.
    if (!inner.shouldKeepAlive && !this.#raw.headersSent) this.#raw.shouldKeepAlive = false;
    if (inner.listenerCount('finish') > 0) this.#observed.push(inner);
    if (inner.req.method === 'GET' && !this.#hasRoomForRead(body.length)) this.sendAlone(index);
    else this.#addFrame(index, inner.statusCode, headers, body);
  }

  #hasRoomForRead(bytes: number): boolean {
    if (bytes > READ_BODY_BYTES_MAX) return false;
    try {
      this.#http.responseBudget.admit(this.#raw, this.#totalBytes + bytes);
      return true;
    } catch {
      return false;
    }
  }

  #addFrame(index: number, status: number, headers: string, body: string): void {
    if (this.#frames === '') process.nextTick(this.#flush);
    const elapsedMs = Math.round(performance.now() - this.#startedMs);
    const head = formatFrameHead({ index, status, elapsedMs, headerBytes: headers.length, bodyBytes: body.length });
    this.#frames += head + headers + body;
    this.#totalBytes += body.length;
    this.#pendingCount -= 1;
  }

  readonly #flush = (): void => {
    const [frames, observed] = [this.#frames, this.#observed];
    [this.#frames, this.#observed] = ['', []];
    try {
      // The inner responses now give back their part of the budget.
      this.#http.responseBudget.admitIgnoringLimit(this.#raw, this.#totalBytes);
      writePart(this.#raw, frames, this.#pendingCount === 0);
      for (const inner of observed) inner.emit('finish');
    } catch (thrown) {
      logAndDestroyConnection(this.#http, this.#raw.req, thrown);
    }
  };
}

function writePart(raw: ServerResponse, frames: string, isLast: boolean): void {
  if (raw instanceof PlainResponse) {
    raw.writeChunk(OUTER_HEADERS, frames, isLast);
    return;
  }
  if (!raw.headersSent)
    raw.writeHead(
      200,
      toNodeHeaderList(isLast ? `${OUTER_HEADERS}Content-Length: ${frames.length}\r\n` : OUTER_HEADERS),
    );
  if (isLast) raw.end(frames, 'latin1');
  else raw.write(frames, 'latin1');
}

function ignore(): void {}

class InnerResponse extends PlainResponse {
  readonly #index: number;
  readonly #outer: OuterResponse;
  #headers = '';
  #body = '';

  constructor(request: PlainRequest, index: number, outer: OuterResponse) {
    super(request, 0, ignore);
    this.#index = index;
    this.#outer = outer;
  }

  override writeWhole(status: number, headers: string, body: string): void {
    this.statusCode = status;
    this.headersSent = true;
    this.writableEnded = true;
    this.#outer.onInnerEnd(
      this,
      this.#index,
      headers + this.extraHeaders,
      status === 204 || status === 304 ? '' : body,
    );
  }

  override writeHead(status: number, pairs: readonly string[]): this {
    this.statusCode = status;
    for (let at = 0; at < pairs.length; at += 2) this.#headers += `${pairs[at]}: ${pairs[at + 1]}\r\n`;
    return this;
  }

  override write(part: string | Buffer): boolean {
    this.#body +=
      typeof part === 'string' ? part : Buffer.from(part.buffer, part.byteOffset, part.length).toString('latin1');
    return true;
  }

  override end(part: string | Buffer = ''): this {
    this.write(part);
    this.writeWhole(this.statusCode, this.#headers, this.#body);
    return this;
  }
}
