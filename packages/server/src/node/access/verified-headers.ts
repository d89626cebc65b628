/** Room for 50,000 JWTs of 1 KB. */
const BYTES_MAX = 150 * 1024 * 1024;
/** The measured memory of a client with one grant that has used keys, besides its header. */
const ENTRY_BYTES = 2_100;
/** How often the whole cache is searched for expired clients. They expire in any order, and some never do. */
const SWEEP_INTERVAL_MS = 10_000;

/** Caches clients by their `Authorization` header, so that a token or JWT is verified only once. */
export class VerifiedHeaders<Client extends { readonly expiresAtMs: number }> {
  readonly #clients = new Map<string, Client>();
  #bytes = 0;
  #sweptAtMs = Number.NEGATIVE_INFINITY;

  /** The client may have expired. */
  get(header: string): Client | undefined {
    return this.#clients.get(header);
  }

  /** Evicts expired clients, and then the oldest ones while the cache is too large. */
  set(header: string, client: Client, nowMs: number): void {
    if (Math.abs(nowMs - this.#sweptAtMs) >= SWEEP_INTERVAL_MS) this.#sweep(nowMs);
    if (!this.#clients.has(header)) this.#bytes += header.length + ENTRY_BYTES;
    this.#clients.set(header, client);
    for (const oldest of this.#clients.keys()) {
      if (this.#bytes <= BYTES_MAX) return;
      this.#delete(oldest);
    }
  }

  #sweep(nowMs: number): void {
    this.#sweptAtMs = nowMs;
    for (const [header, { expiresAtMs }] of this.#clients) if (expiresAtMs <= nowMs) this.#delete(header);
  }

  #delete(header: string): void {
    this.#clients.delete(header);
    this.#bytes -= header.length + ENTRY_BYTES;
  }
}
