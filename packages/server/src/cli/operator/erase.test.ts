import type { ErasureStatus } from '@meridian/client/api/types';
import { describe, expect, it } from 'vitest';
import { type Reply, ServedNode } from '../served-node.testing.ts';

const node = ServedNode.forEachTest();
const other = ServedNode.forEachTest();

const ENDED: ErasureStatus = {
  phase: 'ended',
  keysLeft: 0,
  waitingFor: [],
  hasOwnFiles: true,
  answersUntilMs: null,
  unerased: { keyCount: 0, keys: [], restores: [] },
  problem: null,
};
const REJECTED: Reply = { status: 403, body: { code: 'FORBIDDEN', detail: 'No.' } };
const ended = (more: Partial<ErasureStatus> = {}): Reply => ({ status: 200, body: { ...ENDED, ...more } });

/** Makes a cluster of two nodes, of which the second responds to the steps like this. Returns the steps that begin, in their order. */
function secondNodeResponses(remove = ended(), erase = ended()): readonly string[] {
  const steps: string[] = [];
  const nodes = [
    { name: 'us-east-1', http: node.address },
    { name: 'second', http: other.address },
  ];
  node.intercept = (_method, { pathname }, body) => {
    if (pathname === '/admin/regions') return { status: 200, body: { regions: [{ nodes }] } };
    if (pathname !== '/admin/erasure') return undefined;
    steps.push(JSON.parse(body).step);
    return ended();
  };
  other.intercept = (_method, _url, body) => {
    steps.push(JSON.parse(body).step);
    return steps.at(-1) === 'remove' ? remove : erase;
  };
  return steps;
}

describe('meridian erase', () => {
  it('begins nothing without a yes, also in a script', async () => {
    const steps = secondNodeResponses();
    expect(await node.run('erase')).toMatchObject({
      code: 1,
      err: expect.stringContaining('Permanently erase all deleted'),
    });
    expect(steps).toEqual([]);
  });

  it('lets every node remove its keys before any rewrites its store', async () => {
    const steps = secondNodeResponses();
    const { code, out, err } = await node.run('erase', { stdin: ' YES \n' });
    expect([code, steps]).toEqual([0, ['remove', 'remove', 'erase', 'erase']]);
    expect(out).toMatch(/us-east-1 +erased\nsecond +erased\n$/);
    expect(err).not.toMatch(/PostgreSQL|Dropped|again after/);
  });

  it.each([
    ['at its own address, because the endpoint may be a load balancer', 'us-east-1', 0],
    ['at the endpoint, if its address leads elsewhere', 'stranger', 2],
  ])('asks the node that has returned %s', async (_where, found, stepsAtEndpoint) => {
    const nodes = ['us-east-1', 'second'].map((name) => ({ name, http: other.address }));
    node.intercept = (_method, { pathname }) => {
      if (pathname === '/admin/regions') return { status: 200, body: { regions: [{ nodes }] } };
      return pathname === '/admin/erasure' ? ended() : undefined;
    };
    other.intercept = (_method, { pathname }) =>
      pathname === '/health' ? { status: 200, body: { node: found } } : ended();
    expect((await node.run('erase --yes')).code).toBe(0);
    expect(node.requests.filter(({ path }) => path === '/admin/erasure')).toHaveLength(stepsAtEndpoint);
  });

  it.each([
    ['has missed the first step', REJECTED, ended(), 'No. (FORBIDDEN)'],
    ['has missed the second step', ended(), REJECTED, 'No. (FORBIDDEN)'],
    ['has restarted', ended(), ended({ phase: 'none' }), 'the node has restarted during the erasure'],
    ['had a problem at first', ended({ problem: 'it lags' }), ended(), 'it lags'],
    ['has a problem', ended(), ended({ problem: 'its disk is full' }), 'its disk is full'],
    [
      'keeps a key',
      ended(),
      ended({ keysLeft: 1, waitingFor: ['eu-1'] }),
      'the node still holds 1 deleted or expired key, because it is waiting for eu-1',
    ],
  ])('fails if one node %s', async (_what, remove, erase, why) => {
    secondNodeResponses(remove, erase);
    const { code, out } = await node.run('erase --yes');
    expect([code, out]).toEqual([1, expect.stringContaining(`not erased: ${why}\n`)]);
  });

  it('names the keys and the restores in which values stay', async () => {
    const keys = [{ namespace: 'shop', key: 'cart' }];
    secondNodeResponses(ended(), ended({ unerased: { keyCount: 2, keys, restores: ['bank'] } }));
    const { out, err } = await node.run('erase --yes');
    expect(out).toMatch(/second +erased; old values may stay in 2 keys/);
    expect(err).toMatch(/"cart" in shop\nMore keys than.*from a backup: bank/s);
  });

  it('names the copies that it cannot reach', async () => {
    await node.putNamespace('old');
    await node.run('namespace drop old');
    const inDatabase = ended({ hasOwnFiles: false, answersUntilMs: Date.UTC(2030, 0) });
    secondNodeResponses(inDatabase, inDatabase);
    const { out, err } = await node.run('erase --yes');
    expect(out).toContain('but not from its files');
    expect(err).toMatch(/backups, exports.*again after 2030-01-01.*VACUUM FULL.*can be restored: old\./s);
  });
});
