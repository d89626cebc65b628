import { setTimeout as sleep } from 'node:timers/promises';
import { eventually } from '../support/eventually.ts';
import { ask } from '../support/http.ts';
import type { World } from './world.ts';

const WRITE_EVERY_MS = 100;
/** Only the measured delays depend on it. More reads would take CPU time from the nodes. */
const READ_EVERY_MS = 150;
/** Slower requests count as failed, because the probe measures for how long nothing gets through. */
const REQUEST_MS_MAX = 1_500;
/** How long the reader may need to see the last write. */
const DRAIN_MS_MAX = 60_000;

export interface Passage {
  readonly written: number;
  /** The longest time without an acknowledged write. */
  readonly longestGapMs: number;
  /** The longest time from the acknowledgement of a write until the other node returned it, or a later one. */
  readonly longestDelayMs: number;
  /** The number of rejections by error code. */
  readonly rejections: ReadonlyMap<string, number>;
}

/**
 * Writes increasing numbers at one node, and reads them at another, to measure whether writes and replication continue.
 */
export class LinkProbe {
  readonly #url: (node: string) => string;
  readonly #from: string;
  readonly #to: string;
  readonly #startedMs = performance.now();
  /** When each number was acknowledged. Numbers are removed when the reader has seen them. */
  readonly #unseen = new Map<number, number>();
  readonly #rejections = new Map<string, number>();
  readonly #writing: Promise<void>;
  readonly #watching: Promise<void>;
  #written = 0;
  #newestSeen = 0;
  #acknowledgedAtMs = this.#startedMs;
  #longestGapMs = 0;
  #longestDelayMs = 0;
  /** The last number that was sent. */
  #number = 0;
  #isOver = false;
  #isWritten = false;

  constructor(world: World, from: string, to: string) {
    // A new key for each probe, because numbers of an earlier one would be mistaken for this one's.
    const key = `probe-${from}-${to}-${Math.round(this.#startedMs)}`;
    this.#url = (node) => `${world.url(node)}/kv/${key}`;
    this.#from = from;
    this.#to = to;
    this.#writing = this.#write();
    this.#watching = this.#watch();
  }

  /** Waits until this many new writes were acknowledged, and the last one was seen at the other node. */
  async waitForWrites(writes: number): Promise<void> {
    const [written, from] = [this.#written, this.#number];
    const what = `${writes} writes from ${this.#from} to ${this.#to}`;
    // The first one may have been sent before this call.
    await eventually(async () => this.#written > written + writes && this.#newestSeen > from + writes, { what });
  }

  /**
   * Stops writing, and waits until all acknowledged writes were seen.
   * @throws Error if one is never seen, because it was lost
   */
  async end(): Promise<Passage> {
    this.#isOver = true;
    await this.#writing;
    this.#isWritten = true;
    await this.#watching;
    const { size } = this.#unseen;
    if (size > 0) throw new Error(`${size} writes at ${this.#from} were never seen at ${this.#to}`);
    return {
      written: this.#written,
      longestGapMs: Math.round(this.#longestGapMs),
      longestDelayMs: Math.round(this.#longestDelayMs),
      rejections: this.#rejections,
    };
  }

  async #write(): Promise<void> {
    while (!this.#isOver) {
      const number = ++this.#number;
      const code = await this.#put(number);
      if (code === undefined) this.#acknowledged(number);
      else this.#rejections.set(code, (this.#rejections.get(code) ?? 0) + 1);
      await sleep(WRITE_EVERY_MS);
    }
    this.#noteGap();
  }

  /** Returns an error code, or `undefined` if the write was acknowledged. */
  async #put(value: number): Promise<string | undefined> {
    try {
      const { status, body } = await ask(this.#url(this.#from), {
        method: 'PUT',
        body: { value },
        timeoutMs: REQUEST_MS_MAX,
      });
      return status < 300 ? undefined : String(body?.code);
    } catch {
      return 'NO_ANSWER';
    }
  }

  #acknowledged(number: number): void {
    this.#noteGap();
    this.#acknowledgedAtMs = performance.now();
    this.#written++;
    this.#unseen.set(number, this.#acknowledgedAtMs);
  }

  #noteGap(): void {
    this.#longestGapMs = Math.max(this.#longestGapMs, performance.now() - this.#acknowledgedAtMs);
  }

  async #watch(): Promise<void> {
    let endMs = Number.POSITIVE_INFINITY;
    while (!(this.#isWritten && this.#unseen.size === 0) && performance.now() < endMs) {
      if (this.#isWritten) endMs = Math.min(endMs, performance.now() + DRAIN_MS_MAX);
      const response = await ask(this.#url(this.#to), { timeoutMs: REQUEST_MS_MAX }).catch(() => undefined);
      if (response?.status === 200) this.#saw(Number(response.body?.value));
      await sleep(READ_EVERY_MS);
    }
  }

  #saw(value: number): void {
    this.#newestSeen = Math.max(this.#newestSeen, value);
    for (const [number, acknowledgedMs] of this.#unseen) {
      if (number > value) continue;
      this.#unseen.delete(number);
      this.#longestDelayMs = Math.max(this.#longestDelayMs, performance.now() - acknowledgedMs);
    }
  }
}
