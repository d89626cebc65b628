// The response to `GET /watch`. The node passes a watch's events to an `EventStream`, which writes them to the client's
// connection as server-sent events.

import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { MeridianError } from '@meridian/core/base/errors';
import type { Reidentify, Watch, WatchEvent, WatchSink } from '../../node/service/watch.ts';
import type { HttpContext } from '../http-context.ts';
import { binaryText } from '../json/writer.ts';
import { traceIdOf } from '../request/trace-parent.ts';
import { formatEventLines, renderWatchEvent } from './event-text.ts';
import { publicError, renderProblem } from './problem.ts';
import { SAME_ORIGIN_ONLY_HEADER, sendFailure, toNodeHeaderList } from './send.ts';

/** Proxies must neither buffer nor compress the events. nginx needs its own header for that. */
const HEADERS = `Content-Type: text/event-stream\r\nCache-Control: no-cache, no-store, no-transform\r\nX-Accel-Buffering: no\r\nX-Content-Type-Options: nosniff\r\n${SAME_ORIGIN_ONLY_HEADER}`;
/**
 * Backpressure: a connection accepts no more events while this many bytes wait in memory because the
 * kernel's buffer is full. The limit is higher for TLS, which buffers the latest writes even if the kernel has room.
 */
const UNSENT_BYTES_MAX = { plain: 1, tls: 64 * 1024 };

/** One client's stream. A failure before the first event is an ordinary error response, and later an `error` event. */
export class EventStream implements WatchSink {
  /** Authenticates the client again, because its token may expire or be revoked during the watch. */
  readonly reidentify: Reidentify;
  readonly #http: HttpContext;
  readonly #response: ServerResponse;
  readonly #socket: Socket;
  readonly #requestId: string;
  readonly #withValues: boolean;
  /** Removes this stream from the server's long-running requests, which are ended when the node stops. */
  readonly #unregister: () => void;
  #watch: Watch | undefined;
  #hasEnded = false;

  constructor(http: HttpContext, raw: ServerResponse, requestId: string, withValues: boolean, reidentify: Reidentify) {
    this.reidentify = reidentify;
    this.#http = http;
    this.#response = raw;
    this.#socket = raw.req.socket;
    this.#requestId = requestId;
    this.#withValues = withValues;
    const end = (): void =>
      this.fail(new MeridianError('SHUTTING_DOWN', 'This node is stopping. Reconnect to another node.'));
    this.#unregister = http.longRequests.begin(this.#socket, end);
    // `closesConnections` is set once the node is about to stop.
    if (http.closesConnections) end();
    // Treat a half-closed connection as a disconnect, but only once the response has begun. Before that, the client may
    // only be signalling the end of its request. A pipelined response has no `socket` yet.
    else if (raw.socket) this.#socket.once('end', () => raw.headersSent && this.#socket.destroy());
    else this.fail(new MeridianError('INVALID_REQUEST', 'A watch needs a dedicated connection. Do not pipeline it.'));
  }

  /** Attaches the opened watch, so that it is closed when this stream ends. */
  attachWatch(watch: Watch): void {
    this.#watch = watch;
    if (this.#hasEnded) watch.close();
  }

  hasRoom(): boolean {
    return this.#socket.writableLength < ('encrypted' in this.#socket ? UNSENT_BYTES_MAX.tls : UNSENT_BYTES_MAX.plain);
  }

  /** Calls `callback` once the buffered bytes have been flushed, unless the stream has ended. */
  onRoom(callback: () => void): void {
    this.#socket.write('', () => this.#hasEnded || callback());
  }

  /** `cursor` is the position from which a client can resume the watch. It becomes the `id` of the last event. */
  send(events: readonly WatchEvent[], cursor: string | undefined): void {
    if (this.#hasEnded) return;
    if (!this.#response.headersSent) this.#sendHeaders();
    let text = '';
    for (const [at, event] of events.entries()) {
      const lines = renderWatchEvent(event, this.#withValues);
      if (typeof lines === 'string') text += lines;
      else if (this.#writeLarge(text, lines)) text = '';
      else return;
      text += cursor !== undefined && at === events.length - 1 ? `id: ${cursor}\n\n` : '\n';
    }
    this.#write(text);
  }

  #sendHeaders(): void {
    const raw = this.#response;
    raw.shouldKeepAlive = false;
    raw.writeHead(
      200,
      toNodeHeaderList(
        `${HEADERS}X-Request-Id: ${this.#requestId}\r\n${this.#isChunked ? 'Transfer-Encoding: chunked\r\n' : ''}`,
      ),
    );
    raw.flushHeaders();
  }

  /** nginx uses HTTP/1.0 by default, which has no chunked encoding. */
  get #isChunked(): boolean {
    return this.#response.req.httpVersion === '1.1';
  }

  /**
   * Writes directly to the socket. Node's response would use four writes per chunk, and hide whether the kernel has
   * accepted the data.
   */
  #write(text: string): void {
    if (text === '') return;
    this.#socket.write(this.#isChunked ? `${text.length.toString(16)}\r\n${text}\r\n` : text, 'latin1');
  }

  /**
   * Writes `precedingText`, and then a large event, which is charged to the node's memory budget for unsent responses.
   * If that budget is exhausted, ends the watch and returns `false`.
   */
  #writeLarge(precedingText: string, lines: Buffer): boolean {
    const { responseBudget } = this.#http;
    this.#write(precedingText);
    try {
      responseBudget.admit(this.#response, lines.length);
    } catch (error) {
      this.fail(error);
      return false;
    }
    if (this.#isChunked) this.#socket.write(`${lines.length.toString(16)}\r\n`);
    this.#socket.write(lines, () => responseBudget.release(this.#response));
    if (this.#isChunked) this.#socket.write('\r\n');
    return true;
  }

  fail(thrown: unknown): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#watch?.close();
    this.#unregister();
    const [http, raw, requestId] = [this.#http, this.#response, this.#requestId];
    if (this.#socket.destroyed) return;
    if (!raw.headersSent) {
      sendFailure(http, raw, requestId, thrown);
      return;
    }
    const error = publicError(thrown);
    http.spans?.openSpanOf(raw.req)?.onFailure(requestId, error);
    if (error.code === 'INTERNAL')
      http.log.error(
        { event: 'http.watch_failed', requestId, traceId: traceIdOf(raw.req), err: thrown },
        'a watch ended with an internal error; please report this as a bug',
      );
    // A client that does not read would keep the connection open, and so delay the node's shutdown.
    if (this.#socket.writableLength > UNSENT_BYTES_MAX.tls || (http.isStopping && !this.hasRoom())) raw.destroy();
    else raw.end(`${formatEventLines('error', binaryText(renderProblem(error, requestId)))}\n`, 'latin1');
  }
}
