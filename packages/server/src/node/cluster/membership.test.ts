import type { NodeName } from '@meridian/core/base/ids';
import type { StoreOrigin } from '@meridian/core/cluster/cluster-identity';
import { describe, expect, it, vi } from 'vitest';
import { CLUSTER_ID_METADATA as ID } from '../../ports/store.ts';
import { recordedLog } from '../recorded-log.testing.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import { Membership } from './membership.ts';

const FORMER = 'former-cluster-names';
const BLANK = { id: null, isBlank: true };
const FOREIGN = { id: 'two' };
const DEFAULTS = {
  metadata: { [ID]: 'one', cluster: 'shop' } as Record<string, string>,
  others: ['a', 'b', 'c'],
  sharing: [] as string[],
  layout: {} as { clusterId?: string; latest?: object },
  retired: '',
  isNew: false,
  isShared: false,
  blanksConfirmRename: false,
};
type Setup = Partial<typeof DEFAULTS>;
const NEW: Setup = { metadata: {}, isNew: true };
const MISNAMED: Setup = { metadata: { [ID]: 'one', cluster: 'old' } };

/** A started node whose cluster file has the name `shop`. Each of the `others` has its own store. */
function start(setup: Setup = {}) {
  const { others, sharing, retired, isNew, isShared, blanksConfirmRename, ...rest } = { ...DEFAULTS, ...setup };
  const [metadata, clock, log] = [{ ...rest.metadata }, manualClock(), recordedLog()];
  const layout = { ...rest.layout, isRetiredAndAway: (name: string) => name === retired };
  const [refresh, onConfirmed, record] = [vi.fn(async () => {}), vi.fn(async () => {}), vi.fn()];
  const update = vi.fn().mockImplementation(async (_keys, plan) => {
    Object.assign(metadata, Object.fromEntries(plan().metadataEntries));
  });
  const store = { id: 'us.1', positions: new Map(), metadataEntry: (name: string) => metadata[name], update };
  const membership = new Membership(
    stub({
      nameInFile: 'shop',
      store: isShared ? { ...store, shared: { refresh } } : store,
      peers: {
        get: (node) => (others.includes(node) ? { node } : undefined),
        otherStores: () => others.map((node) => [node, [{ node, storeName: node }]] as const),
        nodesSharingOwnStore: () => sharing.map((node) => ({ node, storeName: 'us' })),
      },
      rejections: { record },
      isNeverBootstrapped: () => isNew,
      layout,
      blanksConfirmRename,
      clock,
      log,
    }),
  );
  membership.start(onConfirmed);
  const meet = (node: string, origin: object = {}) => {
    const usual = { id: 'one', name: 'shop', formerNames: [], isBlank: false, storeIds: [`${node}.1`] };
    membership.recordPeerOrigin(node as NodeName, stub<StoreOrigin>({ ...usual, ...origin }));
    membership.update();
  };
  const tick = async () => void (await Promise.resolve(membership.update()));
  const verdict = (node: string) => membership.verdictOn(node as NodeName);
  return { membership, metadata, layout, clock, log, refresh, onConfirmed, record, update, meet, tick, verdict };
}

describe('a store that has never joined a cluster', () => {
  it.each<[string, Setup, boolean]>([
    ['has nothing', {}, true],
    ['has a cluster id', { metadata: { [ID]: 'one' } }, false],
    ['knows a layout', { layout: { latest: {} } }, false],
    ['has bootstrapped', { isNew: false }, false],
  ])('fits any cluster only if it is blank: it %s', (_name, setup, isBlank) => {
    expect(start({ ...NEW, ...setup }).membership.origin.isBlank).toBe(isBlank);
  });

  it('takes the name in the cluster file, whatever it has stored', () => {
    expect(start({ ...NEW, metadata: { cluster: 'typo' } }).membership.origin.name).toBe('shop');
  });

  it('stays blank until it meets a store that is not', () => {
    const { membership, meet } = start(NEW);
    meet('a', BLANK);
    expect(membership.origin.isBlank).toBe(true);
    meet('b', { id: null });
    expect(membership.origin.isBlank).toBe(false);
  });

  it('adopts a cluster that contradicts the cluster file only once two stores agree', () => {
    const { membership, meet, verdict } = start(NEW);
    meet('a', { name: 'old' });
    expect([membership.id, verdict('a')]).toEqual([null, undefined]);
    meet('b', { name: 'old' });
    expect([membership.id, verdict('a'), verdict('c')]).toEqual(['one', 'same', undefined]);
  });

  it('rejects an earlier peer once it has adopted another cluster', () => {
    const { meet, verdict } = start(NEW);
    meet('a', { ...FOREIGN, name: 'old' });
    meet('b');
    expect([verdict('a'), verdict('b')]).toEqual(['other', 'same']);
  });
});

describe('a store with another name than the cluster file', () => {
  it.each<[string, Setup, boolean]>([
    ['other stores', {}, true],
    ['only another node of its store', { others: [], sharing: ['twin'] }, true],
    ['only a retired store', { others: ['a'], retired: 'a' }, false],
    ['no peers', { others: [] }, false],
  ])('waits for confirmation if a peer can give it: there are %s', (_name, setup, isBarred) => {
    const { membership, log } = start({ ...MISNAMED, ...setup });
    expect(membership.mustRejectRequests).toBe(isBarred);
    expect(log.lines).toMatchObject([{ event: 'cluster.name_mismatch' }]);
  });

  it('is the only kind that waits or warns', async () => {
    const { membership, log, onConfirmed } = start();
    expect([membership.mustRejectRequests, log.lines]).toEqual([false, []]);
    await membership.confirm();
    expect(onConfirmed).not.toHaveBeenCalled();
  });

  it('serves after one store has confirmed it, and takes the new name after all have', async () => {
    const { membership, metadata, onConfirmed, meet, tick } = start(MISNAMED);
    meet('a', { name: 'old' });
    expect([membership.isUnconfirmed, membership.mustRejectRequests]).toEqual([false, true]);
    await tick();
    meet('b', { name: 'old' });
    expect([membership.mustRejectRequests, metadata.cluster]).toEqual([false, 'old']);
    meet('c', { name: 'old' });
    expect(metadata).toEqual({ [ID]: 'one', cluster: 'shop', [FORMER]: 'old' });
    expect(onConfirmed).toHaveBeenCalledOnce();
  });

  it.each([false, true])('is renamed by blank stores only if that is allowed: %s', (blanksConfirmRename) => {
    const { membership, meet } = start({ ...MISNAMED, others: ['a'], blanksConfirmRename });
    meet('a', BLANK);
    expect([!membership.hasNameMismatch, !membership.isUnconfirmed]).toEqual([
      blanksConfirmRename,
      blanksConfirmRename,
    ]);
  });

  it('is not confirmed by a node that shares it, if there are other stores', () => {
    const { membership, meet } = start({ ...MISNAMED, sharing: ['twin'] });
    meet('twin', { name: 'old' });
    expect(membership.isUnconfirmed).toBe(true);
  });

  it('is not confirmed while a store of the named cluster contradicts it', () => {
    const { membership, meet } = start(MISNAMED);
    meet('a', FOREIGN);
    meet('b', { name: 'old' });
    expect([membership.isUnconfirmed, membership.describeClusterMismatch()]).toEqual([
      true,
      'old [one], not shop [two]',
    ]);
  });

  it('is not written to before it is confirmed', async () => {
    const { update, tick } = start({ metadata: { cluster: 'old' }, layout: { clusterId: 'one' } });
    await tick();
    expect(update).not.toHaveBeenCalled();
  });

  it('does not undo a rename by another node of the store', () => {
    const { metadata, meet } = start(MISNAMED);
    Object.assign(metadata, { cluster: 'shop', [FORMER]: 'old' });
    meet('a', { name: 'old' });
    expect(metadata.cluster).toBe('shop');
  });

  it('reports why its peers do not connect, and ignores unknown nodes', () => {
    const { membership, record } = start(MISNAMED);
    for (const node of ['a', 'unknown']) membership.onRejected(node as NodeName, undefined);
    expect(record.mock.calls).toEqual([[{ node: 'a' }, undefined]]);
  });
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
    expect([membership.mustRejectRequests, membership.problems().length === 0]).toEqual([isBarred, isBarred]);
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
    const { membership, update } = start({ metadata: { ...DEFAULTS.metadata, [FORMER]: 'old' } });
    expect([membership.update(), membership.update(), update.mock.calls]).toEqual([true, false, []]);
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
    meet(node, { storeIds: [id] });
    expect(refresh).toHaveBeenCalledTimes(queries);
  });

  it.each<[string, Setup]>([
    ['the store is embedded', { isShared: false }],
    ['the store is blank', NEW],
    ['it is a former name', { metadata: { ...DEFAULTS.metadata, [FORMER]: 'blog' } }],
  ])('is not reported for a changed name if %s', async (_name, setup) => {
    const { membership, metadata, tick } = start({ isShared: true, ...setup });
    await tick();
    metadata.cluster = 'blog';
    await tick();
    expect([membership.problems(), metadata.cluster]).toEqual([[], 'shop']);
  });

  it('is not reported for a name that it had before this node stored its own', () => {
    const { membership, meet } = start({ isShared: true, metadata: { cluster: 'typo' }, isNew: true });
    meet('a');
    expect(membership.problems()).toEqual([]);
  });

  it('is reported for five minutes after another cluster last used it, and logged once', async () => {
    const { membership, metadata, clock, log, tick } = start({ isShared: true });
    const counts = [];
    for (const [nowMs, cluster] of [
      [0, 'shop'],
      [1, 'blog'],
      [1_000, 'blog'],
      [300_999, 'shop'],
      [301_000, 'shop'],
    ] as const) {
      [clock.nowMs, metadata.cluster] = [nowMs, cluster];
      await tick();
      counts.push(membership.problems().length);
    }
    expect(counts).toEqual([0, 1, 1, 1, 0]);
    expect(log.lines).toMatchObject([{ event: 'cluster.database_shared', cluster: 'blog' }]);
  });
});
