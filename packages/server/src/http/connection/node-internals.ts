// The only file that uses undocumented fields, methods and events of Node's HTTP server. Its test runs
// Node's own server, and fails if a new Node.js version changes one of them.

import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/** The undocumented fields of a server's socket. */
interface Internals {
  /** The response that the socket is sending. Responses to pipelined requests are assigned the socket in order. */
  _httpMessage?: object | null;
  /** Node's HTTP parser. `incoming` is the request that it read last, whose body may still be arriving. */
  readonly parser?: { readonly incoming: IncomingMessage | null } | null;
  readonly _handle?: Handle | null;
}

interface Handle {
  /** Bytes that were written but that the kernel has not accepted yet. */
  readonly writeQueueSize?: number;
  /** With TLS, the handle of the underlying connection. The TLS handle itself counts only whole writes. */
  readonly _parent?: Handle | null;
}

/** The response that the connection is sending, or will send next. */
export function currentResponse(socket: Socket): ServerResponse | undefined {
  return ((socket as Internals)._httpMessage as ServerResponse | null | undefined) ?? undefined;
}

/** Marks a connection as busy with `response`, or as idle, in the same way as Node's server does. */
export function setCurrentResponse(socket: Socket, response: object | null): void {
  (socket as Internals)._httpMessage = response;
}

/** The request whose body is still arriving. */
export function incompleteRequest(socket: Socket): IncomingMessage | undefined {
  const request = (socket as Internals).parser?.incoming;
  return request && !request.complete ? request : undefined;
}

/** Calls `listener` when `response` becomes its connection's current response. */
export function onBecomingCurrent(response: ServerResponse, listener: () => void): void {
  response.once('socket', listener);
}

/** How many written bytes the kernel has not accepted yet, because the client is not reading. */
export function unsentBytes(socket: Socket): number {
  const handle = (socket as Internals)._handle;
  return (handle?._parent ?? handle)?.writeQueueSize ?? 0;
}

/** Lets clients that half-close after their last request still get their responses. */
export function allowHalfOpen(server: Server): void {
  Object.assign(server, { httpAllowHalfOpen: true });
}

/** Overrides how Node's server closes a connection after its last response. `close` receives the original function as its argument. */
export function replaceClose(socket: Socket, close: (original: () => void) => void): void {
  const original = socket.destroySoon.bind(socket);
  socket.destroySoon = () => close(original);
}

/**
 * Passes incoming bytes to `onInput`, without the overhead of the socket's readable stream. `null` marks the
 * end. When `onInput` returns `false`, the socket stops reading until `resumeReading` is called.
 */
export function interceptInput(socket: Socket, onInput: (part: Buffer | null) => boolean): void {
  socket.push = onInput;
  // The first bytes were already read if the port had to detect whether the client uses TLS.
  const bufferedInput = socket.readableLength > 0 ? (socket.read() as Buffer | null) : null;
  if (bufferedInput)
    process.nextTick(() => {
      if (!socket.destroyed) onInput(bufferedInput);
    });
}

/** Undoes `interceptInput`: incoming data goes through the stream again. */
export function stopInterceptingInput(socket: Socket): void {
  delete (socket as Partial<Pick<Socket, 'push'>>).push;
}

export function resumeReading(socket: Socket): void {
  socket._read(0);
}
