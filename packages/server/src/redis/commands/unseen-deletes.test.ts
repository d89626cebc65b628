// Under last writer wins, each way to delete a key wins over an earlier write that has not arrived.

import { expect, it } from 'vitest';
import { cutOffRegion, optionsOf } from '../../node/cluster.testing.ts';
import { TWO_REGIONS } from '../../node/simulated-node.testing.ts';
import { openResp } from '../resp.testing.ts';

/** Each has its own key. */
const DELETES: Readonly<Record<string, readonly string[]>> = {
  del: ['DEL del'],
  unlink: ['UNLINK unlink'],
  several: ['DEL several other'],
  pipelined: ['GET pipelined', 'DEL pipelined'],
  getdel: ['GETDEL getdel'],
  multi: ['MULTI', 'EXISTS multi', 'DEL multi', 'EXEC'],
  watched: ['WATCH watched', 'MULTI', 'DEL watched', 'EXEC'],
  script: ["EVAL return(redis.call('DEL',KEYS[1])) 1 script"],
  undeclared: ["EVAL return(redis.call('DEL','undeclared')) 0"],
  expired: ['EXPIRE expired 0'],
  queued: ['MULTI', 'EXPIRE queued 0', 'EXEC'],
  stored: ['SINTERSTORE stored none other'],
};
/** These find no value, and delete nothing. */
const OTHERS: Readonly<Record<string, readonly string[]>> = {
  hdel: ['HDEL hdel field'],
  expire: ['EXPIRE expire 60', 'EXPIRE expire 0 XX'],
  read: ['MULTI', 'HGET read field', 'SET unrelated 1', 'EXEC'],
};

it('hides an earlier value of another region', async () => {
  const { node, service, connect } = await openResp({ regions: TWO_REGIONS });
  await service.namespaces.put('cache', { conflict: 'lww', partitionBy: 'namespace' }, optionsOf());
  const commands = { ...DELETES, ...OTHERS };
  await node.onCluster(async (cluster) => {
    await cluster.settle();
    cutOffRegion(cluster, 'eu-central');
    for (const key of Object.keys(commands)) await cluster.put('eu-central-1', key, 'stale', { in: 'cache' });
    await cluster.time.sleep(50);
  });
  const client = connect();
  await client.send('AUTH cache none');
  for (const lines of Object.values(commands))
    expect(JSON.stringify(await client.pipeline(...lines))).not.toContain('"-');
  await node.onCluster(async (cluster) => {
    cluster.heal();
    await cluster.time.sleep(10_000);
  });
  expect(await client.send('KEYS *')).toEqual([...Object.keys(OTHERS), 'unrelated'].toSorted());
});
