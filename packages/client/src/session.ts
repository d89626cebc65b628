import { ByteReader } from '../../core/src/base/bytes.ts';

/** The number of characters of the signature at the end of a token. */
const SIGNATURE_LENGTH = 22;

/**
 * What a client has read and written, as tokens signed by nodes. Usually this is one token, because the token of an
 * answer covers the one of the request. Parallel requests, and requests to several nodes, get tokens that do not cover
 * each other. These are kept until a node has merged them.
 */
export class Session {
  #tokens: readonly string[];
  /** False for nodes of earlier releases, which refuse several tokens. */
  #canSendSeveral = true;

  /** @param text the `text` of another session */
  constructor(text = '') {
    this.#tokens = text.split(',').flatMap((token) => token.trim() || []);
  }

  get text(): string | undefined {
    return this.#tokens.length === 0 ? undefined : this.#tokens.join(',');
  }

  /** @param sent the `text` that was sent with the request; the answer's token covers it */
  add(token: string, sent: string | undefined): void {
    const tokens = sent === this.text ? [token] : latest([token, ...this.#tokens]);
    this.#tokens = this.#canSendSeveral ? tokens : tokens.slice(0, 1);
  }

  /** For nodes that accept only one token. */
  keepOne(): void {
    this.#canSendSeveral = false;
    this.#tokens = this.#tokens.slice(0, 1);
  }
}

/** The fewest tokens that cover all others: for each store, the one with the latest write. */
function latest(tokens: readonly string[]): readonly string[] {
  const most = new Map<string, { readonly token: string; readonly sequence: number }>();
  for (const token of tokens) {
    const seen = seenBy(token);
    // Tokens of later releases may be unreadable.
    if (!seen) return tokens.slice(0, 1);
    for (const [store, sequence] of seen)
      if (sequence > (most.get(store)?.sequence ?? 0)) most.set(store, { token, sequence });
  }
  return [...new Set([...most.values()].map(({ token }) => token))];
}

/** The latest write of each store that the token covers, by the store's id. */
function seenBy(token: string): ReadonlyMap<string, number> | undefined {
  try {
    const reader = new ByteReader(payloadOf(token));
    const seen = new Map<string, number>();
    for (let left = reader.count(); left > 0; left--) seen.set(reader.shortText(), reader.varint());
    return reader.isAtEnd ? seen : undefined;
  } catch {
    return undefined;
  }
}

/** The bytes of a session token or a context, without the signature. */
export function payloadOf(token: string): Uint8Array {
  const base64 = token.slice(0, -SIGNATURE_LENGTH).replaceAll('-', '+').replaceAll('_', '/');
  const binary = atob(base64);
  // `Uint8Array.from` would go through an iterator, which is many times slower.
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}
