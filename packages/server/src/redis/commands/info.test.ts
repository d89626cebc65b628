import { expect, it } from 'vitest';
import type { RespReply } from '../../../../../test/support/redis/resp-client.ts';
import { sha256 } from '../../adapters/system/sha256.ts';
import { optionsOf } from '../../node/cluster.testing.ts';
import { openResp } from '../resp.testing.ts';

const fieldsOf = (reply: RespReply | undefined): Readonly<Record<string, string>> =>
  Object.fromEntries(Array.from((reply as string).matchAll(/^(\w+):(.*)$/gm), ([, name, value]) => [name, value]));

it('counts connections, commands and reads', async () => {
  const { connect, port } = await openResp();
  await connect().pipeline('SET a 1', 'GET a', 'GET b', 'HGET c f', 'APPEND d x', 'MGET a d');
  expect(fieldsOf(await connect().send('INFO'))).toMatchObject({
    run_id: expect.stringMatching(/^[0-9a-f]{40}$/),
    tcp_port: String(port),
    connected_clients: '2',
    total_connections_received: '2',
    total_commands_processed: '7',
    keyspace_hits: '3',
    keyspace_misses: '2',
    used_memory: expect.stringMatching(/^[1-9]\d+$/),
    used_cpu_user: expect.stringMatching(/^\d+\.\d{6}$/),
  });
});

it('has only the sections that were asked for', async () => {
  const reply = await (await openResp()).connect().send('INFO cpu Clients none');
  expect((reply as string).match(/^# \w+/gm)).toEqual(['# Clients', '# CPU']);
});

it.each([
  ['all', { db0: true, db1: true, connected_clients: true }],
  ['lister', { db0: true, db1: false, connected_clients: false }],
  ['neighbour', { db0: false, db1: false, connected_clients: false }],
])('shows the client "%s" only what its permissions allow', async (token, shown) => {
  const tokens = ['all', 'lister', 'neighbour'].map((name) => ({ name, sha256: sha256(name), roles: [name] }));
  const roles = new Map([
    ['all', [{ verbs: ['monitor'], namespace: '*', prefix: '' }] as const],
    ['lister', [{ verbs: ['list'], namespace: 'default', prefix: '' }] as const],
    ['neighbour', [{ verbs: ['list', 'read'], namespace: 'default', prefix: 'mine/' }] as const],
  ]);
  const { connect, service, logged } = await openResp({ rules: { mode: 'enforce', tokens, roles, anonymous: [] } });
  await service.namespaces.createDatabase('default-1', optionsOf());
  service.status.usage = (names) => ({
    namespaces: names.slice(0, 2).map((name) => ({ name, keys: 2, expiring: 1 })),
    mayMonitor: true,
  });
  const fields = fieldsOf((await connect().pipeline(`AUTH ${token}`, 'INFO'))[1]);
  expect(Object.fromEntries(Object.keys(shown).map((name) => [name, name in fields]))).toEqual(shown);
  expect([fields.redis_version, logged]).toEqual(['7.2.4', []]);
});
