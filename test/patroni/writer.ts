import { setTimeout as sleep } from 'node:timers/promises';
import { send } from '../chaos/request.ts';
import { eventually } from '../support/eventually.ts';

/** The resolution of the measured pauses. */
const INTERVAL_MS = 100;

interface Write {
  readonly key: string;
  readonly sentMs: number;
  readonly acknowledgedMs: number;
}

/** Writes new keys through one node, one at a time. No key is overwritten, so a later write cannot hide a lost one. */
export class Writer {
  readonly #name: string;
  readonly #keyPrefixUrl: string;
  readonly #writes: Write[] = [];
  readonly #running: Promise<void>;
  #isStopped = false;

  constructor(name: string, keyPrefixUrl: string) {
    this.#name = name;
    this.#keyPrefixUrl = keyPrefixUrl;
    this.#running = this.#run();
  }

  /** Waits until a write that is sent from now on is acknowledged. */
  async waitForWrite(withinMs: number): Promise<void> {
    const nowMs = performance.now();
    const isWritten = async () => this.#writes.some(({ sentMs }) => sentMs >= nowMs);
    await eventually(isWritten, { what: `a write (${this.#name})`, withinMs, everyMs: INTERVAL_MS });
  }

  /** The longest time without an acknowledgement, between `fromMs` and the last one. */
  longestPauseMs(fromMs: number): number {
    const times = this.#writes.map(({ acknowledgedMs }) => acknowledgedMs).filter((atMs) => atMs > fromMs);
    return Math.max(...times.map((atMs, at) => atMs - (times[at - 1] ?? fromMs)));
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    return this.#running;
  }

  /** Reads back every acknowledged write, and describes those that are missing. */
  async lostWrites(): Promise<readonly string[]> {
    const lost = [];
    for (const { key } of this.#writes) {
      const read = async () => {
        const result = await send({ method: 'GET', url: this.#keyPrefixUrl + key });
        return (result.type === 'ok' || result.error === 'KEY_NOT_FOUND') && result;
      };
      const result = await eventually(read, { what: `a read (${this.#name})` });
      if (result.type !== 'ok' || result.body?.value !== key) lost.push(`${this.#name}: ${key}`);
    }
    return lost;
  }

  async #run(): Promise<void> {
    for (let count = 0; !this.#isStopped; count++) {
      const [key, sentMs] = [String(count), performance.now()];
      const { type } = await send({ method: 'PUT', url: this.#keyPrefixUrl + key, body: { value: key } });
      if (type === 'ok') this.#writes.push({ key, sentMs, acknowledgedMs: performance.now() });
      await sleep(INTERVAL_MS);
    }
  }
}
