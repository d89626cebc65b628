import { describe, expect, it } from 'vitest';
import { RateBuckets } from './rate-buckets.ts';
import { type Rate, rateForRoles } from './rate-limits.ts';

const RATE: Rate = { perSecond: 10, burst: 20 };

/** How many of `count` requests are allowed, one after the other at the same time. */
function allowed(buckets: RateBuckets, count: number, nowMs: number, client = 'a'): number {
  return Array.from({ length: count }, () => buckets.take(client, RATE, 1, nowMs)).filter((waitMs) => waitMs === 0)
    .length;
}

describe('a bucket', () => {
  it('allows a burst, then as many requests as the rate says', () => {
    const buckets = new RateBuckets(10);
    expect(allowed(buckets, 50, 0.1)).toBe(20);
    expect(buckets.take('a', RATE, 1, 0.1)).toBeCloseTo(100);
    expect(allowed(buckets, 50, 1_000.1)).toBe(10);
    expect(allowed(buckets, 50, 60_000)).toBe(20);
  });

  it('allows a burst to every client', () => {
    const buckets = new RateBuckets(10);
    expect(allowed(buckets, 50, 0, 'a')).toBe(20);
    expect(allowed(buckets, 50, 0, 'b')).toBe(20);
  });

  it('allows a batch of more operations than a burst while it is full, and lets the client wait longer', () => {
    const buckets = new RateBuckets(10);
    expect(buckets.take('a', RATE, 100, 0)).toBe(0);
    expect(buckets.take('a', RATE, 1, 0)).toBeCloseTo(8_100);
    expect(buckets.take('a', RATE, 100, 9_000)).toBeCloseTo(1_000);
    expect(buckets.take('a', RATE, 100, 10_000)).toBe(0);
  });

  it('allows a batch that was first taken for one request', () => {
    const buckets = new RateBuckets(10);
    const batch = (count: number, nowMs: number) => {
      expect(buckets.take('a', RATE, 1, nowMs)).toBe(0);
      return buckets.take('a', RATE, count, nowMs, 1);
    };
    expect(batch(100, 0)).toBe(0);
    expect(batch(100, 8_100)).toBeCloseTo(2_000);
    expect(batch(100, 10_100)).toBe(0);
    expect(buckets.takeUnreportedUsage(0, 1)).toEqual([['a', 20_100]]);
    expect(batch(1, 30_000)).toBe(0);
    expect(allowed(buckets, 50, 30_000)).toBe(19);
  });

  it('takes no memory once it is full', () => {
    const buckets = new RateBuckets(1_000);
    for (let at = 0; at < 100; at++) buckets.take(`client ${at}`, RATE, 1, 0);
    buckets.removeFull(100, 1_000);
    expect(buckets.size).toBe(100);
    buckets.takeUnreportedUsage(0, 100);
    buckets.removeFull(10, 99);
    expect(buckets.size).toBe(100);
    buckets.removeFull(90, 100);
    expect(buckets.size).toBe(10);
  });
});

describe('a flood of clients', () => {
  it('takes limited memory, and full buckets make room for new ones', () => {
    const buckets = new RateBuckets(1_000);
    for (let at = 0; at < 50_000; at++) {
      buckets.take(`client ${at}`, RATE, 1, at * 10);
      if (at % 50 === 0) buckets.takeUnreportedUsage(0, 100);
    }
    expect(buckets.size).toBeLessThan(150);
    for (let at = 0; at < 5_000; at++) buckets.take(`other ${at}`, RATE, 1, 500_000);
    expect(buckets.size).toBe(1_000);
    expect(buckets.takeUnreportedUsage(0, Number.POSITIVE_INFINITY)).toHaveLength(1_000);
  });
});

describe('the nodes of a region', () => {
  /** A client sends `perNodeEachTick` requests to each node every 10 ms. The nodes exchange reports every 500 ms. */
  function allowedIn(seconds: number, nodes: number, perNodeEachTick: number): number {
    const all = Array.from({ length: nodes }, () => new RateBuckets(10));
    let total = 0;
    for (let nowMs = 0; nowMs < seconds * 1_000; nowMs += 10) {
      for (const buckets of all) total += allowed(buckets, perNodeEachTick, nowMs);
      if (nowMs % 500 !== 0) continue;
      const reports = all.map((buckets) => buckets.takeUnreportedUsage(25, 10));
      all.forEach((buckets, at) => {
        for (const report of reports.toSpliced(at, 1)) buckets.chargeReportedUsage(report, nowMs);
      });
    }
    return total;
  }

  it.each([1, 2, 3, 8])('share a limit in the long run: %i nodes', (nodes) => {
    const total = allowedIn(600, nodes, 3);
    expect(total).toBeGreaterThanOrEqual(600 * RATE.perSecond * 0.98);
    expect(total).toBeLessThanOrEqual(600 * RATE.perSecond + nodes * RATE.burst);
  });

  it('give all of it to a client that uses one node', () => {
    const [used, other] = [new RateBuckets(10), new RateBuckets(10)];
    expect(allowed(used, 50, 0)).toBe(20);
    other.chargeReportedUsage(used.takeUnreportedUsage(25, 10), 0);
    expect(allowed(other, 50, 0)).toBe(0);
    expect(allowed(used, 50, 1_000)).toBe(10);
  });

  it('report each request once, small amounts later, and the rest of a long report with the next one', () => {
    const buckets = new RateBuckets(10);
    buckets.take('small', { perSecond: 100, burst: 10 }, 1, 0);
    expect(buckets.takeUnreportedUsage(25, 10)).toEqual([]);
    for (const client of ['small', 'small', 'a', 'b']) buckets.take(client, { perSecond: 100, burst: 10 }, 3, 0);
    expect(buckets.takeUnreportedUsage(25, 2)).toEqual([
      ['small', 70],
      ['a', 30],
    ]);
    expect(buckets.takeUnreportedUsage(25, 2)).toEqual([['b', 30]]);
    expect(buckets.takeUnreportedUsage(0, 2)).toEqual([]);
  });
});

describe('the rate of a client', () => {
  const [slow, fast, normal] = [1, 100, 10].map((perSecond) => ({ perSecond, burst: 1 })) as [Rate, Rate, Rate];
  const limits = {
    perToken: normal,
    perAddress: undefined,
    byRole: new Map([
      ['slow', slow],
      ['fast', fast],
    ]),
  };

  it('is the highest of its roles, and else that of all tokens', () => {
    expect(rateForRoles(limits, ['reader'])).toBe(normal);
    expect(rateForRoles(limits, ['reader', 'slow'])).toBe(slow);
    expect(rateForRoles(limits, ['slow', 'fast'])).toBe(fast);
    expect(rateForRoles({ ...limits, perToken: undefined }, ['reader'])).toBeUndefined();
  });
});
