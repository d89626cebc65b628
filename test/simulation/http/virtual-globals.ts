import { setImmediate as nextTurn } from 'node:timers/promises';
import type { CancelTimer } from '@meridian/server/ports/clock';
import type { SeededRandom } from '../ports/seeded-random.ts';
import { EPOCH_MS, type VirtualTime } from '../ports/virtual-time.ts';

type Callback = (...args: unknown[]) => void;

/** What the client and the HTTP server use of Node's `Timeout`. */
class VirtualTimer {
  cancel: CancelTimer = () => undefined;

  unref(): this {
    return this;
  }
}

/** The client and the HTTP server have no ports, so this replaces the global clocks, timers and random sources that they use. */
export class VirtualGlobals {
  readonly #time: VirtualTime;
  readonly #undo: (() => void)[] = [];
  readonly #immediates: (() => void)[] = [];
  #cancelTurn: CancelTimer | undefined;

  constructor(time: VirtualTime) {
    this.#time = time;
  }

  replaceTime(): void {
    const time = this.#time;
    this.#replace(performance, 'now', () => time.nowMs);
    this.#replace(Date, 'now', () => Math.floor(EPOCH_MS + time.nowMs));
    this.#replace(globalThis, 'setTimeout', this.#timers(false));
    this.#replace(globalThis, 'setInterval', this.#timers(true));
    for (const name of ['clearTimeout', 'clearInterval'] as const) {
      const clearReal = globalThis[name];
      this.#replace(globalThis, name, (timer?: VirtualTimer | NodeJS.Timeout) =>
        timer instanceof VirtualTimer ? timer.cancel() : clearReal(timer),
      );
    }
    this.#replace(globalThis, 'setImmediate', (fire: Callback, ...args: unknown[]) => {
      this.#immediates.push(() => fire(...args));
      this.#cancelTurn ??= time.at(0, () => this.#endTurn());
    });
  }

  replaceRandomness(random: SeededRandom): void {
    this.#replace(Math, 'random', () => random.share());
    this.#replace(Object.getPrototypeOf(crypto) as object, 'getRandomValues', (array: ArrayBufferView) => {
      new Uint8Array(array.buffer, array.byteOffset, array.byteLength).set(random.bytes(array.byteLength));
      return array;
    });
  }

  /** The client warns of failures that a run causes on purpose. */
  silenceWarnings(): void {
    this.#replace(console, 'warn', () => undefined);
  }

  /** Waits for work that needs real I/O, such as loading modules. Virtual time must not be running. */
  async outsideOfTime<Result>(work: Promise<Result>): Promise<Result> {
    let isDone = false;
    const end = (): boolean => (isDone = true);
    work.then(end, end);
    while (!isDone) await this.#realTurn();
    return work;
  }

  /** Pending immediates run first. The server's modules remember that they have one, and would never schedule another. */
  async restore(): Promise<void> {
    try {
      do await this.#realTurn();
      while (this.#immediates.length > 0);
    } finally {
      for (const undo of this.#undo.splice(0).reverse()) undo();
    }
  }

  async #realTurn(): Promise<void> {
    this.#endTurn();
    await nextTurn();
  }

  #endTurn(): void {
    this.#cancelTurn?.();
    this.#cancelTurn = undefined;
    for (const fire of this.#immediates.splice(0)) fire();
  }

  /** As in Node, a timer takes at least a millisecond, so a loop that waits for a deadline cannot stop time. */
  #timers(repeats: boolean) {
    return (fire: Callback, delayMs = 0, ...args: unknown[]): VirtualTimer => {
      const timer = new VirtualTimer();
      const start = (): void => {
        timer.cancel = this.#time.at(Math.max(1, delayMs), () => {
          if (repeats) start();
          fire(...args);
        });
      };
      start();
      return timer;
    };
  }

  #replace(owner: object, name: string, value: unknown): void {
    const before = Object.getOwnPropertyDescriptor(owner, name);
    Object.defineProperty(owner, name, { value, configurable: true, writable: true });
    this.#undo.push(() => (before ? Object.defineProperty(owner, name, before) : Reflect.deleteProperty(owner, name)));
  }
}
