/** Limits the bytes that are in use at once. Callers that exceed the limit wait in FIFO order. */
export class ByteSemaphore {
  readonly #bytesMax: number;
  #bytes = 0;
  readonly #waiting: { readonly bytes: number; readonly enter: () => void }[] = [];

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  get isAwaited(): boolean {
    return this.#waiting.length > 0;
  }

  /** Whether so many bytes can be taken without waiting. */
  has(bytes: number): boolean {
    return !this.isAwaited && this.#fits(bytes);
  }

  /** Counts bytes that are in use already, whatever the limit says. With a negative number, it gives bytes back. */
  add(bytes: number): void {
    this.#bytes += bytes;
    for (let next = this.#waiting[0]; next && this.#fits(next.bytes); next = this.#waiting[0]) {
      this.#waiting.shift();
      this.#bytes += next.bytes;
      next.enter();
    }
  }

  /** Resolves once the bytes are taken. */
  take(bytes: number): Promise<void> {
    return new Promise((enter) => {
      this.#waiting.push({ bytes, enter });
      this.add(0);
    });
  }

  /** What is larger than the limit gets its turn alone. */
  #fits(bytes: number): boolean {
    return this.#bytes === 0 || this.#bytes + bytes <= this.#bytesMax;
  }
}
