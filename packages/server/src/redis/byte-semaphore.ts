/**
 * Limits the bytes that are in use concurrently. Callers that exceed the limit wait in FIFO order. The Redis front end
 * uses it to bound the memory of large values, per connection and per node.
 */
export class ByteSemaphore {
  readonly #bytesMax: number;
  #bytes = 0;
  readonly #waiting: { readonly bytes: number; readonly enter: () => void }[] = [];

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get hasWaiters(): boolean {
    return this.#waiting.length > 0;
  }

  /** Whether this many bytes can be acquired without waiting. */
  canAcquire(bytes: number): boolean {
    return !this.hasWaiters && this.#fits(bytes);
  }

  /** Counts bytes that are already in use, regardless of the limit. A negative number releases bytes. */
  add(bytes: number): void {
    this.#bytes += bytes;
    for (let next = this.#waiting[0]; next && this.#fits(next.bytes); next = this.#waiting[0]) {
      this.#waiting.shift();
      this.#bytes += next.bytes;
      next.enter();
    }
  }

  /** Resolves once the bytes are acquired. */
  acquire(bytes: number): Promise<void> {
    return new Promise((enter) => {
      this.#waiting.push({ bytes, enter });
      this.add(0);
    });
  }

  /** A request larger than the limit is admitted when nothing else is in use. */
  #fits(bytes: number): boolean {
    return this.#bytes === 0 || this.#bytes + bytes <= this.#bytesMax;
  }
}
