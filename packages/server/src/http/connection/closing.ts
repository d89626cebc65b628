// Closes HTTP connections without losing a response, and handles half-closed connections.

import type { Socket } from 'node:net';
import { currentResponse, incompleteRequest, replaceClose } from './node-internals.ts';

/**
 * Delays the close after the last response until the rest of the current request has arrived, for at most
 * `timeoutMs`. If a server closes while the client is still sending, the client's operating system resets the
 * connection and drops the response.
 */
export function deferCloseUntilRequestEnds(socket: Socket, timeoutMs: number): void {
  replaceClose(socket, (close) => {
    const request = socket.readableEnded ? undefined : incompleteRequest(socket);
    if (!request) {
      close();
      return;
    }
    socket.end();
    request.once('end', close);
    request.resume();
    drainAndCloseWithin(socket, timeoutMs);
  });
}

/**
 * For a connection whose sending side is closed: discards incoming data until the client closes its side too, for at
 * most `timeoutMs`. Otherwise a client that keeps sending would keep the connection open forever.
 */
export function drainAndCloseWithin(socket: Socket, timeoutMs: number): void {
  socket.resume();
  const timer = setTimeout(() => socket.destroy(), timeoutMs);
  socket.once('close', () => clearTimeout(timer));
}

const closedByClient = new WeakSet<Socket>();

/** Whether the client has closed its side of the connection. */
export function hasClientClosed(socket: Socket): boolean {
  return socket.destroyed || closedByClient.has(socket);
}

/**
 * For a connection whose client has closed its side: closes it unless the current response starts within `timeoutMs`.
 * Some clients half-close after the request and wait for the response, but most have given up, and their
 * connections must not exhaust the connection limit while a slow operation continues.
 */
export function closeUnlessResponding(socket: Socket, timeoutMs: number): void {
  closedByClient.add(socket);
  const response = currentResponse(socket);
  if (!response) return;
  // Node.js does not detect a truncated body if the request also asks for a protocol upgrade, as the
  // first request of Java's HTTP client does.
  if (socket.writable && !response.req.complete) {
    socket.destroy();
    return;
  }
  const cancel = (): void => clearTimeout(timer);
  const timer = setTimeout(() => {
    socket.off('close', cancel);
    if (currentResponse(socket) === response && !response.headersSent) socket.destroy();
    else closeUnlessResponding(socket, timeoutMs);
  }, timeoutMs);
  socket.once('close', cancel);
}
