/** The most log text that is queued while the log's reader is slow: a few thousand lines. */
export const WAITING_CHARS_MAX = 1024 * 1024;

export interface LogOutputOptions {
  /**
   * Writes without blocking, and returns the number of bytes written.
   * @throws the system's error
   */
  readonly write: (bytes: Buffer) => number;
  /** Calls `retry` a moment later. Must not keep the process alive. */
  readonly retryLater: (retry: () => void) => void;
  /** Called with the number of lost lines, once lines can be written again. */
  readonly onLost: (lines: number) => void;
}

/**
 * Writes log lines without blocking. If nobody reads the pipe, or the disk is full, lines are dropped, but the node
 * keeps working. The logging library's own output would block the whole process until somebody reads.
 */
export class LogOutput {
  readonly #options: LogOutputOptions;
  #waiting: string[] = [];
  #waitingChars = 0;
  /** The remainder of a partially written line. */
  #lineRemainder: Buffer | undefined;
  #lostLines = 0;
  /** Whether the last write ended within a line. */
  #isMidLine = false;
  #isPipeClosed = false;

  constructor(options: LogOutputOptions) {
    this.#options = options;
  }

  write(line: string): void {
    if (this.#isPipeClosed) return;
    const isIdle = this.#waiting.length === 0 && !this.#lineRemainder;
    if (this.#waitingChars + line.length > WAITING_CHARS_MAX) {
      this.#lostLines += 1;
      return;
    }
    this.#waiting.push(line);
    this.#waitingChars += line.length;
    // If other lines are queued, the next retry writes this line too.
    if (isIdle) this.flush();
  }

  /** Writes as many queued lines as the output accepts. */
  flush(): void {
    try {
      while (this.#lineRemainder || this.#waiting.length > 0) this.#writeNext();
    } catch (error) {
      this.#onWriteError((error as NodeJS.ErrnoException).code);
      return;
    }
    const droppedLines = this.#lostLines;
    this.#lostLines = 0;
    if (droppedLines > 0) this.#options.onLost(droppedLines);
  }

  #writeNext(): void {
    if (!this.#lineRemainder) {
      const line = this.#waiting.shift() as string;
      this.#waitingChars -= line.length;
      this.#lineRemainder = Buffer.from(this.#isMidLine ? `\n${line}` : line);
    }
    const writtenBytes = this.#options.write(this.#lineRemainder);
    this.#lineRemainder =
      writtenBytes < this.#lineRemainder.length ? this.#lineRemainder.subarray(writtenBytes) : undefined;
    this.#isMidLine = this.#lineRemainder !== undefined;
  }

  #onWriteError(code: string | undefined): void {
    if (code === 'EAGAIN') {
      this.#options.retryLater(() => this.flush());
      return;
    }
    this.#isPipeClosed = code === 'EPIPE';
    this.#lostLines += this.#waiting.length + (this.#lineRemainder ? 1 : 0);
    this.#lineRemainder = undefined;
    this.#waiting = [];
    this.#waitingChars = 0;
  }
}
