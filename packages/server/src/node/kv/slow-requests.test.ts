import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '../cluster.testing.ts';
import type { SlowRequest } from '../service/status.ts';
import { inBank, put, transact } from '../strong/transactions/transactions.testing.ts';
import { SlowRequests } from './slow-requests.ts';

describe('slow requests', () => {
  it('are those that waited for other nodes, with these nodes, and without keys', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.get('us-1', 'private', { requestId: 'local' });
      await cluster.put('us-1', 'private', 'one', { requestId: 'far', level: 'quorum' });
      cluster.passes = () => false;
      await codeOf(cluster.put('us-1', 'private', 'two', { requestId: 'lost', level: 'quorum' }));
      const slow = cluster.node('us-1').service.slowRequests.list();
      expect(slow).toMatchObject([
        { requestId: 'lost', outcome: 'OUTCOME_UNKNOWN' },
        {
          requestId: 'far',
          operation: 'put',
          namespace: 'default',
          level: 'quorum',
          outcome: 'ok',
          hops: [{ round: 1 }],
        },
      ]);
      expect(JSON.stringify(slow)).not.toContain('private');
    }));

  it('include transactions', () =>
    inBank(async (cluster) => {
      await transact(cluster, 'us-1', [put('a', 1), put('b', 2)], { requestId: 'transfer' });
      expect(cluster.node('us-1').service.slowRequests.list()).toMatchObject([
        { requestId: 'transfer', operation: 'transaction', namespace: 'bank', level: 'strong', outcome: 'ok' },
      ]);
    }));

  it('include listings', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const { listing, slowRequests } = cluster.node('us-1').service;
      cluster.passes = () => false;
      await codeOf(listing.list('default', { prefix: '', limit: 10 }, optionsOf({ level: 'quorum' })));
      expect(slowRequests.list()).toMatchObject([
        { operation: 'list', level: 'quorum', outcome: 'QUORUM_UNAVAILABLE' },
      ]);
    }));

  it('have one entry for the like operations of a batch, and another for those that failed', () => {
    const slow = new SlowRequests({ monotonicMs: () => 0 });
    const add = (requestId: string, tookMs: number, outcome = 'ok') =>
      slow.add({ requestId, tookMs, outcome } as SlowRequest);
    add('single', 20);
    for (let at = 0; at < 100; at++) add('batch', 100 + ((at * 37) % 100));
    add('batch', 50, 'STORE_FULL');
    expect(slow.list()).toEqual([
      { requestId: 'batch', tookMs: 199, outcome: 'ok', count: 100 },
      { requestId: 'batch', tookMs: 50, outcome: 'STORE_FULL', count: 1 },
      { requestId: 'single', tookMs: 20, outcome: 'ok', count: 1 },
    ]);
  });

  it('are the 50 slowest, and make room for faster ones after a quarter of an hour', () => {
    let nowMs = 0;
    const slow = new SlowRequests({ monotonicMs: () => nowMs });
    const times = () => slow.list().map(({ tookMs }) => tookMs);
    for (let at = 0; at < 100; at++) slow.add({ requestId: `r${at}`, tookMs: 100 + ((at * 37) % 100) } as SlowRequest);
    expect(times()).toEqual(Array.from({ length: 50 }, (_none, at) => 199 - at));
    nowMs += 15 * 60_000;
    slow.add({ tookMs: 20 } as SlowRequest);
    expect(times()).toEqual([20]);
  });
});
