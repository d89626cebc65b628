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
  readonly #loggedClients = new Set<string>();
  #unloggedRejections = 0;
  #periodStartedAtMs = 0;

  constructor(log: Log) {
    this.#log = log;
  }

  recordRejection({ client, limit }: LimitReached, { requestId, traceId, address }: Caller, nowMs: number): void {
    if (this.#loggedClients.size === 0) this.#periodStartedAtMs = nowMs;
    if (this.#loggedClients.has(client) || this.#loggedClients.size >= LINES_MAX) {
      this.#unloggedRejections += 1;
      return;
    }
    this.#loggedClients.add(client);
    this.#log.warn(
      { event: 'rate_limit.exceeded', requestId, traceId, client, address, limit },
      'a client exceeded its rate limit; its excess requests are rejected',
    );
  }

  onTick(nowMs: number): void {
    if (this.#loggedClients.size > 0 && nowMs - this.#periodStartedAtMs >= PERIOD_MS) this.endPeriod();
  }

  endPeriod(): void {
    if (this.#unloggedRejections > 0)
      this.#log.warn(
        { event: 'rate_limit.rejections_suppressed', refusalsNotLogged: this.#unloggedRejections },
        'more requests were rejected by rate limits than were logged individually',
      );
    this.#loggedClients.clear();
    this.#unloggedRejections = 0;
  }
}
