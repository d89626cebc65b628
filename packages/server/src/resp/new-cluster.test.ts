import { describe, expect, it } from 'vitest';
import { type TestCluster, THREE_REGIONS } from '../node/cluster.testing.ts';
import { openResp } from './resp.testing.ts';

const REFUSED = expect.stringMatching(
  /^-TRYAGAIN UPGRADE_NOT_READY: .* once all nodes have met\. Missing: ap-1\./,
) as string;

function splitOff(cluster: TestCluster): void {
  for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
}

/** Lets the nodes meet until `us-1` is filled, which is a moment before they would turn their features on. */
async function meetBriefly(cluster: TestCluster): Promise<void> {
  cluster.heal();
  while (!(await cluster.node('us-1').service.status.health()).store.isFilled) await cluster.time.sleep(10);
  splitOff(cluster);
  await cluster.settle();
}

describe.each([
  ['has met no other', false],
  ['was cut off just after the stores were filled', true],
])('a new cluster, one of whose nodes %s,', (_what, hasMet) => {
  async function open() {
    const opened = await openResp();
    await opened.node.reset({ regions: THREE_REGIONS, prepare: splitOff });
    if (hasMet) await opened.node.onCluster(meetBriefly);
    const client = opened.connect();
    const exec = async (...commands: readonly string[]) => (await client.pipeline('MULTI', ...commands, 'EXEC')).at(-1);
    return { ...opened, client, exec };
  }

  it('applies nothing of a MULTI, and all of it once the nodes have met', async () => {
    const { node, client, exec } = await open();
    expect(await exec('SET order 1', 'INCR orders')).toEqual(REFUSED);
    expect(await exec('SET order 1', 'DBSIZE', 'INCR orders')).toEqual(REFUSED);
    expect(await exec('GET order', 'GET orders')).toEqual([null, null]);
    await node.onCluster((cluster) => {
      cluster.heal();
      return cluster.settle();
    });
    expect(await exec('SET order 1', 'INCR orders')).toEqual(['+OK', 1]);
    expect(await client.send('HSET user name ada')).toBe(1);
  });

  it('applies nothing of a MULTI or a script that deletes one key, and then changes it in place', async () => {
    const { client, exec } = await open();
    expect(await client.send('SET b 1')).toBe('+OK');
    expect(await exec('DEL b', 'INCRBY b 5')).toEqual(REFUSED);
    const script = "redis.call('DEL', KEYS[1]) return redis.call('INCRBY', KEYS[1], 5)";
    expect(await client.send(['EVAL', script, '1', 'b'])).toEqual(REFUSED);
    expect(await client.send('GET b')).toBe('1');
  });

  it('takes commands on whole values outside a MULTI', async () => {
    const { client } = await open();
    expect(await client.pipeline('MSET a 1 b 2', 'RENAME a c', 'MGET a b c')).toEqual(['+OK', '+OK', [null, '2', '1']]);
  });
});
