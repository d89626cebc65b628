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
  readonly #lastLogged = new BoundedMap<string, { atMs: number; repeats: number }>(KEYS_MAX);

  constructor(log: Log, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  warn(key: string, fields: LogFields, message: string): void {
    const nowMs = this.#clock.monotonicMs();
    const lastLogged = this.#lastLogged.get(key);
    if (lastLogged && nowMs - lastLogged.atMs < REPEAT_MS) {
      lastLogged.repeats++;
      return;
    }
    this.#lastLogged.set(key, { atMs: nowMs, repeats: 0 });
    this.#log.warn(
      lastLogged && lastLogged.repeats > 0 ? { ...fields, repeatsNotLogged: lastLogged.repeats } : fields,
      message,
    );
  }
}
