import type { RateLimits } from '@meridian/core/cluster/access/rate-limits';
import { describe, expect, it } from 'vitest';
import type { Clock } from '../../ports/clock.ts';
import { onCluster, optionsOf, type TestCluster } from '../cluster.testing.ts';
import { RequestLimiter } from './request-limits.ts';

const LIMITS: RateLimits = {
  perAddress: { perSecond: 10, burst: 20 },
  perToken: { perSecond: 100, burst: 100 },
  byRole: new Map([['importer', { perSecond: 1_000, burst: 1_000 }]]),
};
const SHOP = { name: 'token shop', roles: ['reader'] };
const IMPORT = { name: 'token import', roles: ['importer'] };

function open() {
  const lines: object[] = [];
  const write = (fields: object) => void lines.push(fields);
  const passed = { ms: 0 };
  const clock = { monotonicMs: () => passed.ms } as Clock;
  const limits = new RequestLimiter(LIMITS, clock, { debug: write, info: write, warn: write, error: write });
  return { lines, passed, limits };
}

describe('the limits of a node', () => {
  it('count each client and each address on its own, and the addresses of a /64 together', () => {
    const { limits } = open();
    expect(limits.chargeAddress('10.0.0.1', 20)).toBeUndefined();
    expect(limits.chargeAddress('::ffff:10.0.0.1', 1)).toMatchObject({ limit: 'perAddress', client: '10.0.0.1' });
    expect(limits.chargeAddress('10.0.0.2', 1)).toBeUndefined();
    expect(limits.chargeAddress('2001:db8::1', 20)).toBeUndefined();
    expect(limits.chargeAddress('2001:db8::2', 1)).toMatchObject({ client: '2001:db8:0:0::/64' });
    expect(limits.chargeClient(SHOP, 100)).toBeUndefined();
    expect(limits.chargeClient(SHOP, 1)).toMatchObject({ limit: 'perToken', client: 'token shop', perSecond: 100 });
    expect(limits.chargeClient(IMPORT, 1_000)).toBeUndefined();
    expect(limits.chargeClient(IMPORT, 1)).toMatchObject({ perSecond: 1_000 });
  });

  it('are named in the rejection, with the time after which the client may come back', () => {
    const { limits } = open();
    limits.chargeAddress('10.0.0.1', 45);
    const reached = limits.chargeAddress('10.0.0.1', 1);
    expect(reached && limits.reject(reached, { requestId: 'r' })).toMatchObject({
      code: 'RATE_LIMITED',
      message:
        'All clients at your address together may send 10 requests per second to this region. Nothing was done. Try again in 3 s.',
      figures: { limit: 'perAddress', perSecond: 10, burst: 20, retryAfterSeconds: 3 },
    });
    expect(limits.rejected).toEqual({ perAddress: 1, perToken: 0 });
  });

  it('log a client once in ten seconds, and count its other rejections', () => {
    const { limits, lines, passed } = open();
    const reject = (client: string, requestId: string) =>
      limits.reject({ limit: 'perToken', client, perSecond: 1, burst: 1, waitMs: 1 }, { requestId, address: '::1' });
    for (const id of ['r1', 'r2', 'r3']) reject('token shop', id);
    expect(lines).toEqual([
      {
        event: 'rate_limit.exceeded',
        requestId: 'r1',
        client: 'token shop',
        address: '::1',
        limit: 'perToken',
      },
    ]);
    for (let at = 0; at < 1_000; at++) reject(`token ${at}`, 'r');
    expect(lines).toHaveLength(20);
    passed.ms = 10_000;
    limits.onTick();
    expect(lines.slice(20)).toMatchObject([{ refusalsNotLogged: 983 }]);
    reject('token shop', 'r4');
    expect(lines).toHaveLength(22);
  });
});

describe('the limits of a cluster', () => {
  const count = (cluster: TestCluster, node: string, requests: number) =>
    cluster.node(node).requestLimits?.chargeClient(SHOP, requests);

  it('hold for the nodes of a region together, and for each region on its own', () =>
    onCluster(
      { us: 3, eu: 1 },
      async (cluster) => {
        expect(count(cluster, 'us-1', 100)).toBeUndefined();
        expect(count(cluster, 'us-2', 60)).toBeUndefined();
        await cluster.time.sleep(600);
        // 160 of 100 were used 600 ms ago.
        for (const node of ['us-1', 'us-2', 'us-3']) expect(count(cluster, node, 10)?.waitMs).toBeGreaterThan(50);
        expect(count(cluster, 'eu-1', 100)).toBeUndefined();
        await cluster.time.sleep(600);
        expect(count(cluster, 'us-3', 10)).toBeUndefined();
      },
      ({ simulated }) => {
        simulated.rateLimits = LIMITS;
      },
    ));

  it('count a request once that another node serves', () =>
    onCluster(
      { us: 2 },
      async (cluster) => {
        for (let at = 0; at < 300; at++)
          await cluster.node('us-1').service.keyValues.get('default', `key ${at}`, optionsOf());
        expect(count(cluster, 'us-2', 100)).toBeUndefined();
      },
      ({ simulated }) => {
        simulated.rateLimits = LIMITS;
      },
    ));
});
