// Provides `fetch`, `TextEncoder` and `TextDecoder` to the rest of the client. Usually these are the globals. But Jest
// with jsdom runs a program in a context that lacks them, and there the client falls back to Node's own.

/**
 * The current global object if it has `name`, otherwise that of Node's main context. `node:vm` is not imported, so that
 * browser bundlers do not try to resolve it.
 */
function globalsWith(name: keyof typeof globalThis): typeof globalThis {
  if (name in globalThis) return globalThis;
  return globalThis.process?.getBuiltinModule?.('node:vm').runInThisContext('globalThis') ?? globalThis;
}

export const TextEncoder: typeof globalThis.TextEncoder = globalsWith('TextEncoder').TextEncoder;
export const TextDecoder: typeof globalThis.TextDecoder = globalsWith('TextDecoder').TextDecoder;

export function platformFetch(): typeof fetch {
  const globals = globalsWith('fetch');
  if (globals === globalThis) return fetch;
  return (input, init) => {
    // Node rejects jsdom's abort signals.
    const abortController = new globals.AbortController();
    init?.signal?.addEventListener('abort', () => abortController.abort());
    return globals.fetch(input, { ...init, signal: abortController.signal });
  };
}
