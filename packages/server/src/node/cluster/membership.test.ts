import type { NodeName } from '@meridian/core/base/ids';
import { describe, expect, it, vi } from 'vitest';
import { CLUSTER_ID_METADATA as ID } from '../../ports/store.ts';
import { recordedLog } from '../recorded-log.testing.ts';
import { stub } from '../store/context.testing.ts';
import { Membership, type StoreOrigin } from './membership.ts';

const BLANK = { id: null };
const FOREIGN = { id: 'two' };
const DEFAULTS = {
  metadata: { [ID]: 'one', cluster: 'shop' } as Record<string, string>,
  others: ['a', 'b', 'c'],
  sharing: [] as string[],
  layout: {} as { clusterId?: string },
  retired: '',
  isShared: false,
};
type Setup = Partial<typeof DEFAULTS>;

/** A started node whose cluster file has the name `shop`. Each of the `others` has its own store. */
function start(setup: Setup = {}) {
  const { others, sharing, retired, isShared, ...rest } = { ...DEFAULTS, ...setup };
  const [metadata, log] = [{ ...rest.metadata }, recordedLog()];
  const layout = { ...rest.layout, isRetiredAndAway: (name: string) => name === retired };
  const [refresh, record] = [vi.fn(async () => {}), vi.fn()];
  const update = vi.fn().mockImplementation(async (_keys, plan) => {
    Object.assign(metadata, Object.fromEntries(plan().metadataEntries));
  });
  const store = { id: 'us.1', metadataEntry: (name: string) => metadata[name], update };
  const membership = new Membership(
    stub({
      name: 'shop',
      store: isShared ? { ...store, shared: { refresh } } : store,
      peers: {
        get: (node) => (others.includes(node) ? { node } : undefined),
        otherStores: () => others.map((node) => [node, [{ node, storeName: node }]] as const),
        nodesSharingOwnStore: () => sharing.map((node) => ({ node, storeName: 'us' })),
      },
      rejections: { record },
      layout,
      log,
    }),
  );
  const meet = (node: string, origin: object = {}) => {
    const usual = { id: 'one', name: 'shop', storeId: `${node}.1` };
    membership.recordPeerOrigin(node as NodeName, stub<StoreOrigin>({ ...usual, ...origin }));
    membership.update();
  };
  const tick = async () => void (await Promise.resolve(membership.update()));
  const verdict = (node: string) => membership.verdictOn(node as NodeName);
  return { membership, metadata, layout, log, refresh, record, update, meet, tick, verdict };
}

it('a store without a cluster id takes that of its first peer, and then rejects other ids', () => {
  const { membership, meet, verdict } = start({ metadata: {} });
  meet('a');
  meet('b', FOREIGN);
  expect([membership.id, verdict('a'), verdict('b'), verdict('c')]).toEqual(['one', 'same', 'other', undefined]);
});

it('records why its peers do not connect, and ignores unknown nodes', () => {
  const { membership, record } = start();
  for (const node of ['a', 'unknown']) membership.onRejected(node as NodeName, undefined);
  expect(record.mock.calls).toEqual([[{ node: 'a' }, undefined]]);
});

it('a retired store is not awaited', () => {
  const { membership, meet } = start({ others: ['a', 'b'], retired: 'b' });
  expect(membership.isUnanimous).toBe(false);
  meet('a');
  expect(membership.isUnanimous).toBe(true);
});

describe('a peer of another cluster', () => {
  it.each<[string, object[], boolean]>([
    ['no store has agreed yet', [FOREIGN], true],
    ['it contradicts its own cluster file', [{ ...FOREIGN, name: 'old' }], false],
    ['the stores are tied', [{}, FOREIGN, FOREIGN], false],
    ['a blank store makes a tie', [BLANK, FOREIGN, FOREIGN], false],
    ['its side has more stores', [{}, FOREIGN, FOREIGN, FOREIGN], true],
  ])('stops this node only if this store is probably the wrong one: %s', (_name, origins, isBarred) => {
    const { membership, meet } = start({ others: ['0', '1', '2', '3'] });
    for (const [at, origin] of origins.entries()) meet(String(at), origin);
    expect([membership.isOutvoted, membership.problems().length === 0]).toEqual([isBarred, isBarred]);
  });

  it('is logged once', () => {
    const { log, meet } = start();
    for (const _time of [1, 2]) meet('a', FOREIGN);
    expect(log.lines).toMatchObject([{ event: 'cluster.foreign_peer', peer: 'a' }]);
  });
});

describe('the stored identity', () => {
  it.each<[Record<string, string>, string]>([
    [{}, 'agreed'],
    [{ [ID]: 'one' }, 'one'],
  ])('takes the id of the layout only if it has none: %o', async (stored, id) => {
    const { membership, metadata, layout, tick } = start({ metadata: { ...stored, cluster: 'shop' } });
    await tick();
    expect(metadata).toEqual({ ...stored, cluster: 'shop' });
    layout.clusterId = 'agreed';
    await tick();
    expect([membership.id, metadata[ID]]).toEqual([id, id]);
  });

  it('is neither written nor announced again if it has not changed', () => {
    const { membership, update } = start();
    expect([membership.update(), membership.update(), update.mock.calls]).toEqual([false, false, []]);
  });

  it('is saved by one write at a time, which is retried after a failure', async () => {
    const { metadata, update, tick } = start({ metadata: {} });
    update.mockRejectedValueOnce(new Error('full'));
    await Promise.all([tick(), tick()]);
    expect(metadata).toEqual({});
    await tick();
    expect(metadata).toEqual({ cluster: 'shop' });
  });
});

describe('a shared database', () => {
  it.each([
    ['twin', 'us.2', 1],
    ['twin', 'us.1', 0],
    ['a', 'a.1', 0],
  ])('is queried only if a node that shares it has another id: %s has %s', (node, id, queries) => {
    const { refresh, meet } = start({ isShared: true, sharing: ['twin'] });
    meet(node, { storeId: id });
    expect(refresh).toHaveBeenCalledTimes(queries);
  });
});
