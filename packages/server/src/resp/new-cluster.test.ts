import { describe, expect, it } from 'vitest';
import { type TestCluster, THREE_REGIONS } from '../node/cluster.testing.ts';
import { openResp } from './resp.testing.ts';

function splitOff(cluster: TestCluster): void {
  for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
}

describe('a new cluster, one of whose nodes has met no other,', () => {
  async function open() {
    const opened = await openResp();
    await opened.node.reset({ regions: THREE_REGIONS, prepare: splitOff });
    return opened.connect();
  }

  it('applies all of a MULTI', async () => {
    const client = await open();
    expect((await client.pipeline('MULTI', 'SET order 1', 'INCR orders', 'EXEC')).at(-1)).toEqual(['+OK', 1]);
  });

  it('changes values in place, also in a script', async () => {
    const client = await open();
    expect(await client.pipeline('SET b 1', 'HSET user name ada')).toEqual(['+OK', 1]);
    const script = "redis.call('DEL', KEYS[1]) return redis.call('INCRBY', KEYS[1], 5)";
    expect(await client.send(['EVAL', script, '1', 'b'])).toBe(5);
  });
});
