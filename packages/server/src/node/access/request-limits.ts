import { addressBlock } from '@meridian/core/access/address-block';
import { RateBuckets } from '@meridian/core/access/rate-buckets';
import { type Rate, type RateLimits, rateOf } from '@meridian/core/access/rate-limits';
import { MeridianError } from '@meridian/core/wire/errors';
import type { ReportedUsage } from '@meridian/core/wire/extra-fields';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { COUNTED_CLIENTS_MAX, PING_MS, REPORTED_CLIENTS_MAX } from '../limits.ts';
import type { Caller } from '../service/request.ts';
import type * as service from '../service/request-limits.ts';
import type { LimitReached } from '../service/request-limits.ts';
import type { ClientIdentity } from '../service/service.ts';

/**
 * A client that uses less than a twentieth of its limit at this node is not worth telling the others about with every ping. Its
 * usage comes with a later one.
 */
const REPORTED_MS_MIN = PING_MS / 20;
/** More than new clients come between two ticks. */
const CHECKED_AT_TICK = 10_000;
/** How long refusals are counted before the number of those without a line is logged. */
const PERIOD_MS = 10_000;
/** Limits the lines in this time. Further refusals are only counted. */
const LINES_MAX = 20;

type LimitName = LimitReached['limit'];

/**
 * Counts the requests of each client against the limits of the cluster file. Each node allows the whole rate, and subtracts what the
 * other nodes of the region report with their pings. So a client may use one node or all, and gets the same rate in the long run.
 */
export class RequestLimits implements service.RequestLimits {
  readonly #limits: RateLimits;
  readonly #clock: Clock;
  readonly #log: LimitLog;
  readonly #addresses = new RateBuckets(COUNTED_CLIENTS_MAX);
  readonly #clients = new RateBuckets(COUNTED_CLIENTS_MAX);
  /** Requests that were refused, by limit. */
  readonly refused: Record<LimitName, number> = { perAddress: 0, perToken: 0 };

  constructor(limits: RateLimits, clock: Clock, log: Log) {
    this.#limits = limits;
    this.#clock = clock;
    this.#log = new LimitLog(log);
  }

  countAddress(address: string, count: number, counted?: number): LimitReached | undefined {
    const { perAddress } = this.#limits;
    return perAddress && this.#count('perAddress', perAddress, addressBlock(address), count, counted);
  }

  countClient({ name, roles }: ClientIdentity, count: number, counted?: number): LimitReached | undefined {
    const rate = rateOf(this.#limits, roles);
    return rate && this.#count('perToken', rate, name, count, counted);
  }

  #count(limit: LimitName, rate: Rate, client: string, count: number, counted?: number): LimitReached | undefined {
    const buckets = limit === 'perAddress' ? this.#addresses : this.#clients;
    const waitMs = buckets.take(client, rate, count, this.#clock.monotonicMs(), counted);
    return waitMs === 0 ? undefined : { ...rate, limit, client, waitMs };
  }

  refuse(reached: LimitReached, caller: Caller): MeridianError {
    this.refused[reached.limit] += 1;
    this.#log.refused(reached, caller, this.#clock.monotonicMs());
    return tooManyRequests(reached);
  }

  /** What clients have used since the last call, for the other nodes of the region. */
  report(): ReportedUsage {
    return [
      this.#addresses.report(REPORTED_MS_MIN, REPORTED_CLIENTS_MAX),
      this.#clients.report(REPORTED_MS_MIN, REPORTED_CLIENTS_MAX),
    ];
  }

  onReport([byAddress, byName]: ReportedUsage): void {
    const nowMs = this.#clock.monotonicMs();
    this.#addresses.takeUsed(byAddress, nowMs);
    this.#clients.takeUsed(byName, nowMs);
  }

  onTick(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const buckets of [this.#addresses, this.#clients]) buckets.removeFull(CHECKED_AT_TICK, nowMs);
    this.#log.onTick(nowMs);
  }

  stop(): void {
    this.#log.finish();
  }
}

function tooManyRequests({ limit, perSecond, burst, waitMs }: LimitReached): MeridianError {
  const retryAfterSeconds = Math.ceil(waitMs / 1_000);
  const who =
    limit === 'perAddress' ? 'All clients at your address together' : 'All clients with your credentials together';
  return new MeridianError(
    'RATE_LIMITED',
    `${who} may send ${perSecond} requests per second to this region. Nothing was done. Try again in ${retryAfterSeconds} s.`,
    { limit, perSecond, burst, retryAfterSeconds },
  );
}

/** Logs that a client has reached a limit: one line for each client in ten seconds, and the number of all other refusals. */
class LimitLog {
  readonly #log: Log;
  readonly #clients = new Set<string>();
  #notLogged = 0;
  #startedAtMs = 0;

  constructor(log: Log) {
    this.#log = log;
  }

  refused({ client, limit }: LimitReached, { requestId, address }: Caller, nowMs: number): void {
    if (this.#clients.size === 0) this.#startedAtMs = nowMs;
    if (this.#clients.has(client) || this.#clients.size >= LINES_MAX) {
      this.#notLogged += 1;
      return;
    }
    this.#clients.add(client);
    this.#log.warn({ requestId, client, address, limit }, 'client refused for its number of requests');
  }

  onTick(nowMs: number): void {
    if (this.#clients.size > 0 && nowMs - this.#startedAtMs >= PERIOD_MS) this.finish();
  }

  finish(): void {
    if (this.#notLogged > 0)
      this.#log.warn({ refusalsNotLogged: this.#notLogged }, 'more clients refused for their number of requests');
    this.#clients.clear();
    this.#notLogged = 0;
  }
}
