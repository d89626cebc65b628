import { BoundedMap } from '@meridian/core/base/bounded-map';
import type { Clock } from '../../ports/clock.ts';
import type { Log, LogFields } from '../../ports/log.ts';

const REPEAT_MS = 10_000;
/** Bounds memory use: unknown clients can connect from many addresses. */
const KEYS_MAX = 1_000;

/** Logs a warning immediately, then at most once every ten seconds with a repeat count, so that nobody can fill the disk with log lines. */
export class RateLimitedLog {
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #seen = new BoundedMap<string, { atMs: number; repeats: number }>(KEYS_MAX);

  constructor(log: Log, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  warn(key: string, fields: LogFields, message: string): void {
    const nowMs = this.#clock.monotonicMs();
    const seen = this.#seen.get(key);
    if (seen && nowMs - seen.atMs < REPEAT_MS) {
      seen.repeats++;
      return;
    }
    this.#seen.set(key, { atMs: nowMs, repeats: 0 });
    this.#log.warn(seen && seen.repeats > 0 ? { ...fields, repeatsNotLogged: seen.repeats } : fields, message);
  }
}
