import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import type { Dependencies } from '../dependencies.ts';
import { ServedNode } from '../served-node.testing.ts';
import { createReadingCluster, createRestoreCluster } from './backup-cluster.ts';

const node = ServedNode.forEachTest();
const dependencies = () =>
  stub<Dependencies>({ env: { MERIDIAN_ENDPOINT: node.endpoint }, workingDirectory: '/nonexistent' });

it('a restore names an unreachable region, or else its unreachable nodes', async () => {
  const regions = [
    {
      name: 'us',
      nodes: [
        { name: 'us-1', store: 'us', reachable: true },
        { name: 'us-2', store: 'us', reachable: false },
      ],
    },
    { name: 'eu', nodes: [{ name: 'eu-1', store: 'eu', reachable: false }] },
  ];
  node.intercept = () => ({ status: 200, body: { regions } });
  const cluster = createRestoreCluster({}, dependencies());
  expect(await cluster.unreachable()).toEqual(['us-2', 'eu']);
  expect((await cluster.regions()).get('us')).toBe(1);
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
