import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { Dependencies } from '../dependencies.ts';
import { ServedNode } from '../served-node.testing.ts';
import { createReadingCluster, createRestoreCluster } from './backup-cluster.ts';

const node = ServedNode.forEachTest();
const dependencies = () =>
  stub<Dependencies>({ env: { MERIDIAN_ENDPOINT: node.endpoint }, workingDirectory: '/nonexistent' });

it.each([
  ['0.4.0', false],
  ['0.5.0', true],
])('beside a node of %s, a restore sends more than values: %s', async (version, sendsMore) => {
  const regions = [
    {
      name: 'us',
      nodes: [
        { name: 'us-1', store: 'us', reachable: true, version },
        { name: 'us-2', store: 'us', reachable: false },
      ],
    },
    { name: 'eu', nodes: [{ name: 'eu-1', store: 'eu', reachable: false }] },
  ];
  node.intercept = (method) => ({ status: 200, body: method === 'GET' ? { regions } : { written: 0 } });
  const cluster = createRestoreCluster({}, dependencies());
  expect(await cluster.condition()).toEqual({
    unreachable: ['us-2', 'eu'],
    olderReleaseNodes: sendsMore ? [] : ['us-1'],
  });
  expect((await cluster.regions()).get('us')).toBe(1);
  await cluster.write('default', [{ key: 'deleted', values: [], past: 'AA==' }], { replace: true, repeated: false });
  expect(node.requests.at(-1)?.body.includes('deleted')).toBe(sendsMore);
});

it('a drill tells a missing key from one that cannot be read', async () => {
  await node.put('a', '1');
  const cluster = createReadingCluster({}, dependencies());
  expect(await cluster.read('default', ['a', 'b'])).toMatchObject([[{ value: 1, expiresAtMs: null }], []]);
  node.intercept = () => ({ status: 200, body: { results: [{ status: 403, detail: 'It refuses.' }] } });
  await expect(cluster.read('default', ['a'])).rejects.toThrow('cannot be read: It refuses.');
});

it('a restore takes over a target that a new node has not tried yet', async () => {
  const body = {
    status: 'ok',
    node: 'us-1',
    region: 'us',
    stores: [{ state: 'none', target: null }],
    backups: [{ target: 'main' }, { target: 'file:///other' }],
  };
  node.intercept = () => ({ status: 200, body });
  expect(await createRestoreCluster({}, dependencies()).resumeBackups()).toEqual([]);
  const started = node.requests.filter(({ method }) => method === 'POST');
  expect(started.map((request) => JSON.parse(request.body))).toEqual([{ target: 'main', takeOver: true }]);
});

it.each([
  ['0.7.0', true, false],
  ['0.8.0', false, false],
  ['0.8.0', true, true],
  ['0.10.0', false, true],
])('a node of %s whose upgrade is finished (%s) can read at home: %s', async (version, isFinished, can) => {
  node.intercept = () => ({ status: 200, body: { version, isFinished, waitingFor: [] } });
  expect(await createRestoreCluster({}, dependencies()).supportsHomeReads()).toBe(can);
});
