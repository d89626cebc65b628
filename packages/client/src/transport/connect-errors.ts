// Tells whether an error occurred while connecting, in which case the request was not sent and is safe to retry.
// Node.js uses the same error codes for a failed TLS handshake and for a connection that fails after the request was
// sent, so connect errors are recorded where they occur. Bun and Deno only emulate Node's hooks, and record nothing.

const connectErrors = new WeakSet<Error>();
const CHANNEL = 'undici:client:connectError';
let recordingFetchCount = 0;

/** Whether `error` definitely occurred before the connection was ready for a request. */
export function isConnectError(error: unknown): boolean {
  return connectErrors.has(error as Error);
}

/**
 * Records the connection errors of Node's `fetch`, which exposes the same objects as the `cause` of its errors. Returns a
 * function that stops the recording, because in Jest a subscription would keep a test's whole context alive.
 */
export function recordConnectErrorsOfFetch(): (() => void) | undefined {
  const channels = isNode() ? process.getBuiltinModule?.('node:diagnostics_channel') : undefined;
  if (!channels) return undefined;
  if (recordingFetchCount++ === 0) channels.subscribe(CHANNEL, onMessage);
  return () => {
    if (--recordingFetchCount === 0) channels.unsubscribe(CHANNEL, onMessage);
  };
}

function onMessage(message: unknown): void {
  const { error } = message as { readonly error: unknown };
  if (typeof error === 'object' && error !== null) connectErrors.add(error as Error);
}

function isNode(): boolean {
  const { undici, bun, deno } = globalThis.process?.versions ?? {};
  return Boolean(undici) && bun === undefined && deno === undefined;
}
