// @module-tag release/clients

// Like ../redis-commands.test.ts, but with more commands, against Valkey, and comparing the error messages too.

import { afterAll, beforeAll, describe } from 'vitest';
import { type Cluster, newCluster } from '../../support/cluster.ts';
import { RedisServerProcess } from '../../support/redis/redis.ts';
import { itRepliesAsTheOtherServer } from '../../support/redis/redis-comparison.ts';
import { condaProgram } from '../../support/system-packages.ts';

let cluster: Cluster;
let valkey: RedisServerProcess;
let port: number;

beforeAll(async () => {
  valkey = await RedisServerProcess.start({ program: condaProgram('valkey-server', 'valkey-server') });
  cluster = await newCluster({ us: ['us-1'] });
  port = (await cluster.startAllWithRedis()).get('us-1') as number;
  await cluster.client('us-1').putNamespace('exact', { mode: 'strong' });
});
afterAll(() => Promise.all([cluster?.remove(), valkey?.stop()]));

describe.each([
  ['default', '3'],
  ['exact', '2'],
])('the namespace %s over RESP%s, beside Valkey', (namespace, protocol) => {
  itRepliesAsTheOtherServer({ ports: () => [port, valkey.port], namespace, protocol, runs: 200, comparesTexts: true });
});
