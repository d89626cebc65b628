/** Room for 50,000 JWTs of 1 KB. */
const BYTES_MAX = 150 * 1024 * 1024;
/** The measured memory of a client with one grant that has used keys, besides its header. */
const ENTRY_BYTES = 2_100;

/** Caches clients by their `Authorization` header, so that a token or JWT is verified only once. */
export class VerifiedHeaders<Client extends { readonly expiresAtMs: number }> {
  readonly #clients = new Map<string, Client>();
  #bytes = 0;

  /** The client may have expired. */
  get(header: string): Client | undefined {
    return this.#clients.get(header);
  }

  /** Evicts the oldest entries while they have expired, or the cache is too large. */
  set(header: string, client: Client, nowMs: number): void {
    if (!this.#clients.has(header)) this.#bytes += header.length + ENTRY_BYTES;
    this.#clients.set(header, client);
    for (const [oldest, { expiresAtMs }] of this.#clients) {
      if (this.#bytes <= BYTES_MAX && expiresAtMs > nowMs) return;
      this.#clients.delete(oldest);
      this.#bytes -= oldest.length + ENTRY_BYTES;
    }
  }
}
