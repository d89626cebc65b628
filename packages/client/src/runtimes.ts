/** What a request adds to the options of `fetch`, so that its answer comes from a node and not from a cache. */
export interface Uncached {
  readonly options: { readonly cache?: 'no-store' };
  readonly headers: Readonly<Record<string, string>>;
}

/**
 * Frameworks such as Next.js replace `fetch` with one that keeps answers, also those to writes, whatever their `Cache-Control` says. The
 * option `cache` turns that off. Where it is overruled or unknown, a header that differs in each request keeps an answer from being found
 * again, or shared between requests. Nodes ignore that header.
 *
 * Browsers get neither. They obey the `Cache-Control` of the nodes, and with the option Chrome sends a CORS preflight for every request.
 */
export function uncachedRequests(): () => Uncached {
  if (isBrowser()) return () => ({ options: {}, headers: {} });
  const options = acceptsCacheOption() ? ({ cache: 'no-store' } as const) : {};
  return () => ({ options, headers: { 'meridian-nonce': randomHex(8) } });
}

function isBrowser(): boolean {
  return globalThis.process?.versions?.node === undefined && 'location' in globalThis;
}

/** Cloudflare Workers with a compatibility date before 2024-11-11 throw if a request has the option. */
function acceptsCacheOption(): boolean {
  const options = { method: 'GET', cache: 'no-store' } as const;
  try {
    return new Request('http://localhost/', options).method === 'GET';
  } catch {
    return false;
  }
}

/**
 * Whether a framework has thrown this from its `fetch`, in place of sending the request. Next.js does so to learn that a page cannot be
 * rendered in advance, and recognizes only the very object that it threw.
 */
export function isFrameworkSignal(error: unknown): boolean {
  const { digest, code, $$typeof: kind } = (error ?? {}) as Readonly<Record<string, unknown>>;
  return typeof digest === 'string' || code === 'NEXT_STATIC_GEN_BAILOUT' || kind === Symbol.for('react.postpone');
}

/** Avoids `crypto.randomUUID`, because browsers offer that function only in secure contexts. */
export function randomHex(bytes: number): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(bytes)), (byte) => byte.toString(16).padStart(2, '0')).join(
    '',
  );
}
