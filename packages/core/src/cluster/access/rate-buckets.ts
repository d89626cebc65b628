// Per-client token buckets for rate limiting, whose usage the nodes report to each other.

import type { Rate } from './rate-limits.ts';

/**
 * How much of its rate limit each client has used at one node. Usage is measured as the time that a bucket needs to
 * refill: at 50 requests per second, each request costs 20 ms.
 */
export type RateUsage = readonly (readonly [client: string, ms: number])[];

/**
 * How many buckets are checked whenever one is added. Buckets that are full again (their client is idle) are
 * removed. Checking two per new bucket removes idle buckets faster than new ones are added.
 */
const CHECKS_PER_INSERT = 2;
/** A tolerance for floating-point error, which could otherwise reject the last request of a burst. */
const ROUNDING_MS = 0.001;

interface Bucket {
  readonly client: string;
  /** When the bucket will be full again, so that the client may send a whole burst. Each request adds `1000 / perSecond` milliseconds. */
  fullAtMs: number;
  /** The usage that has not been reported to other nodes yet. */
  unreportedMs: number;
}

/**
 * Rate limits as token buckets: each client may send a burst of `burst` requests, and `perSecond`
 * sustained. A full bucket need not be stored, so idle clients soon take no memory. Beyond `bucketsMax`
 * clients, the oldest buckets are dropped, which resets their limits.
 */
export class RateBuckets {
  readonly #bucketsMax: number;
  readonly #buckets = new Map<string, Bucket>();
  readonly #unreported = new Set<Bucket>();

  constructor(bucketsMax: number) {
    this.#bucketsMax = bucketsMax;
  }

  get size(): number {
    return this.#buckets.size;
  }

  /**
   * Charges `count` requests to the client's rate limit. `prepaidCount` of them were charged a moment ago, before the
   * total was known, and are not charged again. A `count` above `burst` is allowed if the bucket is full. The client
   * then waits longer for its next request.
   *
   * @returns 0 if the requests are allowed. Otherwise nothing is charged, and the result is the milliseconds to wait
   */
  take(client: string, { perSecond, burst }: Rate, count: number, nowMs: number, prepaidCount = 0): number {
    const bucket = this.#buckets.get(client) ?? this.#add(client, nowMs);
    const usedMs = Math.max(0, bucket.fullAtMs - nowMs);
    const prepaidMs = Math.min(usedMs, (prepaidCount * 1_000) / perSecond);
    const burstMs = (burst * 1_000) / perSecond;
    const neededMs = (count * 1_000) / perSecond;
    const waitMs = usedMs + Math.min(neededMs, burstMs) - burstMs;
    if (waitMs - prepaidMs > ROUNDING_MS) return waitMs;
    bucket.fullAtMs = nowMs + usedMs - prepaidMs + neededMs;
    bucket.unreportedMs += neededMs - prepaidMs;
    this.#unreported.add(bucket);
    return 0;
  }

  /** Charges the usage that other nodes have reported. A client that used up its limit at several nodes concurrently then waits longer. */
  chargeReportedUsage(usage: RateUsage, nowMs: number): void {
    for (const [client, ms] of usage) {
      const bucket = this.#buckets.get(client) ?? this.#add(client, nowMs);
      bucket.fullAtMs = Math.max(bucket.fullAtMs, nowMs) + ms;
    }
  }

  /**
   * Returns the usage that has not been reported yet, to be sent to other nodes. Clients beyond the first `clientsMax` are left for the
   * next call. A client that has used less than `msMin` is skipped, and is considered again after its next request.
   */
  takeUnreportedUsage(msMin: number, clientsMax: number): RateUsage {
    const usage: [string, number][] = [];
    for (const bucket of this.#unreported) {
      if (usage.length >= clientsMax) break;
      this.#unreported.delete(bucket);
      if (bucket.unreportedMs < msMin) continue;
      const ms = Math.floor(bucket.unreportedMs);
      bucket.unreportedMs -= ms;
      usage.push([bucket.client, ms]);
    }
    return usage;
  }

  /** Removes buckets that are full and have no usage to report. Checks only the `count` least recently checked buckets. */
  removeFull(count: number, nowMs: number): void {
    let left = Math.min(count, this.#buckets.size);
    for (const [client, bucket] of this.#buckets) {
      if (left-- === 0) break;
      this.#buckets.delete(client);
      // A bucket that is still needed is inserted again, which moves it to the end of the map's order.
      if (bucket.fullAtMs > nowMs || this.#unreported.has(bucket)) this.#buckets.set(client, bucket);
    }
  }

  #add(client: string, nowMs: number): Bucket {
    this.removeFull(CHECKS_PER_INSERT, nowMs);
    if (this.#buckets.size >= this.#bucketsMax) {
      const [earliest] = this.#buckets.values();
      if (earliest) {
        this.#buckets.delete(earliest.client);
        this.#unreported.delete(earliest);
      }
    }
    const bucket = { client, fullAtMs: nowMs, unreportedMs: 0 };
    this.#buckets.set(client, bucket);
    return bucket;
  }
}
