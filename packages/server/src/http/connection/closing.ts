import type { Socket } from 'node:net';
import { currentResponse, incompleteRequest, replaceClose } from './node-internals.ts';

/**
 * Delays the close after the last answer until the rest of the current request has arrived, for at most `forMs`. If a server
 * closes while the client still sends, the client's system resets the connection and drops the answer.
 */
export function closeWhenSent(socket: Socket, forMs: number): void {
  replaceClose(socket, (close) => {
    const request = socket.readableEnded ? undefined : incompleteRequest(socket);
    if (!request) {
      close();
      return;
    }
    socket.end();
    request.once('end', close);
    request.resume();
    closeWithin(socket, forMs);
  });
}

/**
 * For a connection whose sending side is closed: discards what still arrives until the client closes its side too, for at most
 * `forMs`. Otherwise a client that keeps sending would keep the connection open forever.
 */
export function closeWithin(socket: Socket, forMs: number): void {
  socket.resume();
  const timer = setTimeout(() => socket.destroy(), forMs);
  socket.once('close', () => clearTimeout(timer));
}

const closedByClient = new WeakSet<Socket>();

/** Whether the client has closed its side. */
export function hasClientClosed(socket: Socket): boolean {
  return socket.destroyed || closedByClient.has(socket);
}

/**
 * For a connection whose client has closed its side: closes it unless the current answer begins within `forMs`. Some clients
 * close their side after the request and wait for the answer, but most have given up, and their connections must not use up
 * the limit while a slow operation goes on.
 */
export function closeUnlessResponding(socket: Socket, forMs: number): void {
  closedByClient.add(socket);
  const response = currentResponse(socket);
  if (!response) return;
  // Node does not notice that a body is cut off if the request also asks for another protocol, as the first request of Java's
  // HTTP client does.
  if (socket.writable && !response.req.complete) {
    socket.destroy();
    return;
  }
  const cancel = (): void => clearTimeout(timer);
  const timer = setTimeout(() => {
    socket.off('close', cancel);
    if (currentResponse(socket) === response && !response.headersSent) socket.destroy();
    else closeUnlessResponding(socket, forMs);
  }, forMs);
  socket.once('close', cancel);
}
