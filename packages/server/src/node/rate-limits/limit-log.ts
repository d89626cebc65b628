import type { Log } from '../../ports/log.ts';
import type { Caller } from '../service/request.ts';
import type { LimitReached } from '../service/request-limits.ts';

/** The period over which rejections are counted. At its end, the number of rejections that were not logged individually is logged. */
const PERIOD_MS = 10_000;
/** The maximum number of log lines per period. Further rejections are only counted. */
const LINES_MAX = 20;

/**
 * Logs the clients that have reached a rate limit, each at most once in ten seconds, up to `LINES_MAX`
 * clients. Other rejections are only counted.
 */
export class LimitLog {
  readonly #log: Log;
  readonly #clients = new Set<string>();
  #notLogged = 0;
  #startedAtMs = 0;

  constructor(log: Log) {
    this.#log = log;
  }

  rejected({ client, limit }: LimitReached, { requestId, traceId, address }: Caller, nowMs: number): void {
    if (this.#clients.size === 0) this.#startedAtMs = nowMs;
    if (this.#clients.has(client) || this.#clients.size >= LINES_MAX) {
      this.#notLogged += 1;
      return;
    }
    this.#clients.add(client);
    this.#log.warn(
      { event: 'rate_limit.exceeded', requestId, traceId, client, address, limit },
      'a client exceeded its rate limit; its excess requests are rejected',
    );
  }

  onTick(nowMs: number): void {
    if (this.#clients.size > 0 && nowMs - this.#startedAtMs >= PERIOD_MS) this.finish();
  }

  finish(): void {
    if (this.#notLogged > 0)
      this.#log.warn(
        { event: 'rate_limit.rejections_suppressed', refusalsNotLogged: this.#notLogged },
        'more requests were rejected by rate limits than were logged individually',
      );
    this.#clients.clear();
    this.#notLogged = 0;
  }
}
