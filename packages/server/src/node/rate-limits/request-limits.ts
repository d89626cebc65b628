import { MeridianError } from '@meridian/core/base/errors';
import { addressBlock } from '@meridian/core/cluster/access/address-block';
import { RateBuckets } from '@meridian/core/cluster/access/rate-buckets';
import { type Rate, type RateLimits, rateForRoles } from '@meridian/core/cluster/access/rate-limits';
import type { ReportedUsage } from '@meridian/core/protocol/ping';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { COUNTED_CLIENTS_MAX, PING_MS, REPORTED_CLIENTS_MAX } from '../runtime/limits.ts';
import type { Caller } from '../service/request.ts';
import type * as service from '../service/request-limits.ts';
import type { LimitReached } from '../service/request-limits.ts';
import type { ClientIdentity } from '../service/service.ts';
import { LimitLog } from './limit-log.ts';

/**
 * Usage is measured in time: at a limit of 100 requests per second, one request uses 10 ms. A ping reports a client's
 * usage to the peers only once the usage reaches this amount. Pings are `PING_MS` apart, so that is a twentieth of what
 * the client may use between two pings.
 */
const REPORTED_MS_MIN = PING_MS / 20;
/**
 * Each tick examines this many token buckets, and removes the full ones, whose clients are idle. Fewer new clients than
 * this can arrive between two ticks, so the removal keeps up.
 */
const CHECKED_AT_TICK = 10_000;
type LimitName = LimitReached['limit'];

/**
 * Enforces the rate limits of the cluster file, per address and per credential. A limit applies to a whole region: each node allows the
 * full rate, and subtracts the usage that the region's other nodes report in their pings. So in the long run a client gets the same rate
 * whether it uses one node or all.
 * The limit per credential is named `perToken`. Each limit keeps a token bucket per client, for at most
 * `COUNTED_CLIENTS_MAX` clients.
 */
export class RequestLimiter implements service.RequestLimits {
  readonly #limits: RateLimits;
  readonly #clock: Clock;
  readonly #log: LimitLog;
  readonly #addressBuckets = new RateBuckets(COUNTED_CLIENTS_MAX);
  readonly #credentialBuckets = new RateBuckets(COUNTED_CLIENTS_MAX);
  /** The number of rejected requests per limit. */
  readonly rejected: Record<LimitName, number> = { perAddress: 0, perToken: 0 };

  constructor(limits: RateLimits, clock: Clock, log: Log) {
    this.#limits = limits;
    this.#clock = clock;
    this.#log = new LimitLog(log);
  }

  /**
   * Charges `count` requests to an address. Returns `undefined` if they are allowed, or else the exceeded limit.
   * `alreadyCharged` of the requests were charged earlier: a batch is charged as one request before its size is known.
   */
  chargeAddress(address: string, count: number, alreadyCharged?: number): LimitReached | undefined {
    const { perAddress } = this.#limits;
    return perAddress && this.#count('perAddress', perAddress, addressBlock(address), count, alreadyCharged);
  }

  /** Like `chargeAddress`, for the limit per credential. The client's roles may give it another rate. */
  chargeClient({ name, roles }: ClientIdentity, count: number, alreadyCharged?: number): LimitReached | undefined {
    const rate = rateForRoles(this.#limits, roles);
    return rate && this.#count('perToken', rate, name, count, alreadyCharged);
  }

  #count(
    limit: LimitName,
    rate: Rate,
    client: string,
    count: number,
    alreadyCharged?: number,
  ): LimitReached | undefined {
    const buckets = limit === 'perAddress' ? this.#addressBuckets : this.#credentialBuckets;
    const waitMs = buckets.take(client, rate, count, this.#clock.monotonicMs(), alreadyCharged);
    return waitMs === 0 ? undefined : { ...rate, limit, client, waitMs };
  }

  reject(reached: LimitReached, caller: Caller): MeridianError {
    this.rejected[reached.limit] += 1;
    this.#log.recordRejection(reached, caller, this.#clock.monotonicMs());
    return tooManyRequests(reached);
  }

  /** Returns how much of their rate limits the clients have used since the last call, to be sent to the other nodes of the region. */
  takeUsageReport(): ReportedUsage {
    return {
      byAddress: this.#addressBuckets.takeUnreportedUsage(REPORTED_MS_MIN, REPORTED_CLIENTS_MAX),
      byName: this.#credentialBuckets.takeUnreportedUsage(REPORTED_MS_MIN, REPORTED_CLIENTS_MAX),
    };
  }

  onReport({ byAddress, byName }: ReportedUsage): void {
    const nowMs = this.#clock.monotonicMs();
    this.#addressBuckets.chargeReportedUsage(byAddress, nowMs);
    this.#credentialBuckets.chargeReportedUsage(byName, nowMs);
  }

  onTick(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const buckets of [this.#addressBuckets, this.#credentialBuckets]) buckets.removeFull(CHECKED_AT_TICK, nowMs);
    this.#log.onTick(nowMs);
  }

  stop(): void {
    this.#log.endPeriod();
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
