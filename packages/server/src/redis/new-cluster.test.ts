import { describe, expect, it } from 'vitest';
import { type TestCluster, THREE_REGIONS } from '../node/cluster.testing.ts';
import { openResp } from './resp.testing.ts';

function splitOff(cluster: TestCluster): void {
  for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
}

/** Lets the nodes meet until `us-1` is bootstrapped, which is a moment before they have agreed on their versions. */
async function meetBriefly(cluster: TestCluster): Promise<void> {
  cluster.heal();
  while (!(await cluster.node('us-1').service.status.health()).store.isFilled) await cluster.time.sleep(10);
  splitOff(cluster);
  await cluster.settle();
}

async function open(hasMet: boolean) {
  const opened = await openResp();
  await opened.node.reset({ regions: THREE_REGIONS, prepare: splitOff });
  if (hasMet) await opened.node.onCluster(meetBriefly);
  const client = opened.connect();
  const exec = async (...commands: readonly string[]) => (await client.pipeline('MULTI', ...commands, 'EXEC')).at(-1);
  return { client, exec };
}

const SCRIPT = ['EVAL', "redis.call('DEL', KEYS[1]) return redis.call('INCRBY', KEYS[1], 5)", '1', 'b'];

describe('a new cluster with a node missing', () => {
  it('takes a MULTI, changes in place and scripts as soon as the store is bootstrapped', async () => {
    const { client, exec } = await open(true);
    expect(await exec('SET order 1', 'INCR orders')).toEqual(['+OK', 1]);
    expect(await client.pipeline('SET b 1', 'HSET user name ada')).toEqual(['+OK', 1]);
    expect(await client.send(SCRIPT)).toBe(5);
  });

  it('takes whole values before that, and nothing of a MULTI or script that changes one in place', async () => {
    const { client, exec } = await open(false);
    const rejected = expect.stringMatching(/^-TRYAGAIN REPLICA_UNAVAILABLE: .* all of its data yet/) as string;
    expect(await exec('SET a 1', 'SET b 2')).toEqual(['+OK', '+OK']);
    expect(await exec('SET order 1', 'INCR orders')).toEqual(rejected);
    expect(await client.send(SCRIPT)).toEqual(rejected);
    expect(await client.pipeline('RENAME a c', 'MGET a b c order')).toEqual(['+OK', [null, '2', '1', null]]);
  });
});
