import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, THREE_REGIONS } from '../cluster.testing.ts';
import type { SlowRequest } from '../service/status.ts';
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

  it('are the 50 slowest, and make room for faster ones after a quarter of an hour', () => {
    let nowMs = 0;
    const slow = new SlowRequests({ monotonicMs: () => nowMs });
    const times = () => slow.list().map(({ tookMs }) => tookMs);
    for (let at = 0; at < 100; at++) slow.add({ tookMs: 100 + ((at * 37) % 100) } as SlowRequest);
    expect(times()).toEqual(Array.from({ length: 50 }, (_none, at) => 199 - at));
    nowMs += 15 * 60_000;
    slow.add({ tookMs: 20 } as SlowRequest);
    expect(times()).toEqual([20]);
  });
});
