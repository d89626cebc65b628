import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';

/**
 * The only file that uses fields, methods and events of Node's HTTP server that Node does not document. Its test runs Node's
 * own server and fails when a new version of Node changes one of them.
 */
interface Internals {
  /** The response that the socket is sending. Responses to pipelined requests get the socket one after the other. */
  _httpMessage?: object | null;
  /** Node's HTTP parser. `incoming` is the request that it read last, whose body may still be arriving. */
  readonly parser?: { readonly incoming: IncomingMessage | null } | null;
  readonly _handle?: Handle | null;
}

interface Handle {
  /** Bytes that were written and that the system has not taken. */
  readonly writeQueueSize?: number;
  /** With TLS, the handle of the connection below it. That of TLS itself only counts whole writes. */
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

/** Calls `listener` when `response` becomes the one that its connection sends. */
export function onBecomingCurrent(response: ServerResponse, listener: () => void): void {
  response.once('socket', listener);
}

/** How many bytes of what is being written the system has not taken yet, because the client does not receive them. */
export function unsentBytes(socket: Socket): number {
  const handle = (socket as Internals)._handle;
  return (handle?._parent ?? handle)?.writeQueueSize ?? 0;
}

/** Lets clients that close their side after the last request still get their answers. */
export function allowHalfOpen(server: Server): void {
  Object.assign(server, { httpAllowHalfOpen: true });
}

/**
 * Replaces what Node's server does to close a connection after its last answer. `close` gets the original as its argument.
 */
export function replaceClose(socket: Socket, close: (original: () => void) => void): void {
  const original = socket.destroySoon.bind(socket);
  socket.destroySoon = () => close(original);
}

/**
 * Hands the bytes that arrive to `take`, without the overhead of the socket's readable stream. `null` is the end. The socket
 * stops reading when `take` returns `false`, until `readMore`.
 */
export function interceptInput(socket: Socket, take: (part: Buffer | null) => boolean): void {
  socket.push = take;
  // The first bytes were read if the port had to find out whether the client uses TLS.
  const first = socket.readableLength > 0 ? (socket.read() as Buffer | null) : null;
  if (first)
    process.nextTick(() => {
      if (!socket.destroyed) take(first);
    });
}

/** Undoes `interceptInput`: what arrives goes through the stream again. */
export function releaseInput(socket: Socket): void {
  delete (socket as Partial<Pick<Socket, 'push'>>).push;
}

export function readMore(socket: Socket): void {
  socket._read(0);
}
