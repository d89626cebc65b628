// Node gives the same error codes to a failed TLS handshake and to a connection that fails after the request was sent. So the errors of
// connection attempts are recorded where they occur. Other runtimes only emulate these hooks, and record nothing.

import type { ClientRequest } from 'node:http';

const connectErrors = new WeakSet<Error>();
const CHANNEL = 'undici:client:connectError';
let fetches = 0;

/** Whether `error` certainly occurred before the connection was ready for a request. */
export function isConnectError(error: unknown): boolean {
  return connectErrors.has(error as Error);
}

/**
 * Records the connection errors of Node's `fetch`, which passes the same objects on as the `cause` of its errors. Returns the function that
 * ends this, because a subscription would keep a test's whole context alive in Jest.
 */
export function recordConnectErrorsOfFetch(): (() => void) | undefined {
  const channels = isNode() ? process.getBuiltinModule?.('node:diagnostics_channel') : undefined;
  if (!channels) return undefined;
  if (fetches++ === 0) channels.subscribe(CHANNEL, onMessage);
  return () => {
    if (--fetches === 0) channels.unsubscribe(CHANNEL, onMessage);
  };
}

function onMessage(message: unknown): void {
  record((message as { readonly error: unknown }).error);
}

/** Records the error of an HTTPS request if it occurs before the end of the handshake. */
export function recordConnectErrorOf(request: ClientRequest): void {
  if (!isNode()) return;
  request.once('socket', (socket) => {
    if (!socket.connecting) return;
    request.prependOnceListener('error', record);
    socket.once('secureConnect', () => request.off('error', record));
  });
}

function record(error: unknown): void {
  if (typeof error === 'object' && error !== null) connectErrors.add(error as Error);
}

export function isNode(): boolean {
  const { undici, bun, deno } = globalThis.process?.versions ?? {};
  return Boolean(undici) && bun === undefined && deno === undefined;
}
