import { namespaceIdOf, recordKey } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { describe, expect, it } from 'vitest';
import { damageDisk } from '../../../../../test/simulation/faults/corrupt-disk.ts';
import { holdBack } from '../../../../../test/simulation/scenarios/staging.testing.ts';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import type { RequestOptions } from '../service/request.ts';

const MINUTE_MS = 60_000;
const NODES = ['us-1', 'eu-1', 'ap-1'];

/** The keys of the namespace `default` on the disk of a node. */
const held = (cluster: TestCluster, node: string) =>
  [...cluster.disk(node).durableKeys()]
    .filter((key) => namespaceIdOf(key) === 'default.1')
    .map((key) => key.slice(key.indexOf('\0') + 1));

const retire = (cluster: TestCluster, node: string, store: string) =>
  cluster.node(node).service.layout.retire(store, optionsOf());

describe('a store', () => {
  it('is retired only while no node can reach it', async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      expect(await codeOf(retire(cluster, 'us-1', 'nobody'))).toBe('INVALID_BODY');
      expect(await codeOf(retire(cluster, 'us-1', 'us-1'))).toBe('LAYOUT_CONFLICT');
      expect(await codeOf(retire(cluster, 'us-1', 'ap-1'))).toBe('LAYOUT_CONFLICT');
      cluster.split('us-1', 'ap-1');
      await cluster.settle();
      const rejected = retire(cluster, 'us-1', 'ap-1');
      await expect(rejected).rejects.toMatchObject({ code: 'LAYOUT_CONFLICT', figures: { reachedBy: ['eu-1'] } });
      cluster.crash('ap-1');
      await cluster.settle();
      expect(await retire(cluster, 'us-1', 'ap-1')).toMatchObject({ version: 2, retired: [{ store: 'ap-1' }] });
      expect(await retire(cluster, 'eu-1', 'ap-1')).toMatchObject({ version: 2 });
      expect(await cluster.node('eu-1').service.status.health()).toMatchObject({
        layout: { version: 2, retired: ['ap-1'] },
      });
    });
  });

  it('is not retired if it has the only replica of some keys', async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('local', { placement: { ap: 1 } }, optionsOf());
      await cluster.node('us-1').service.namespaces.put('pair', { placement: { ap: 1, eu: 1 } }, optionsOf());
      cluster.crash('ap-1');
      await cluster.settle();
      const rejected = retire(cluster, 'us-1', 'ap-1');
      await expect(rejected).rejects.toMatchObject({ code: 'LAYOUT_CONFLICT', figures: { namespaces: ['local'] } });
      await cluster.node('us-1').service.drops.drop('local', optionsOf());
      await retire(cluster, 'us-1', 'ap-1');
    });
  });

  it('comes back with a new id, and the others get what only it has', { tags: 'ci' }, async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'old', 'value');
      await cluster.settle();
      for (const other of ['us-1', 'eu-1']) cluster.split(other, 'ap-1');
      await cluster.put('ap-1', 'young', 'only here');
      const former = cluster.storeId('ap-1');
      await cluster.settle();
      await retire(cluster, 'us-1', 'ap-1');
      cluster.heal();
      await cluster.settle();
      await cluster.settle();
      const id = cluster.storeId('ap-1');
      expect(id).not.toBe(former);
      expect(await cluster.node('us-1').service.layout.agreed(optionsOf())).toMatchObject({
        version: 3,
        retired: [{ store: 'ap-1', ids: [former], returnedAs: id }],
      });
      for (const node of ['us-1', 'eu-1', 'ap-1']) {
        expect(await cluster.get(node, 'young', { level: 'quorum' })).toEqual(['only here']);
        expect(cluster.node(node).metrics().isFilled).toBe(true);
      }
      await cluster.put('ap-1', 'old', 'new', { level: 'strong' });
      expect(await cluster.get('us-1', 'old')).toEqual(['new']);
    });
  });

  it('comes back although it has a write that another store lost with its disk', { tags: 'ci' }, async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      // The disk of ap-1 is slow, and takes the write only after eu-1 has been bootstrapped from it.
      const slowDisk = holdBack(cluster, 'ap-1', 'update', (keys) => keys.endsWith('young'));
      cluster.split('eu-1', 'us-1');
      await cluster.put('eu-1', 'young', 'only at ap');
      await cluster.time.sleep(300);
      cluster.wipe('eu-1');
      cluster.heal();
      await cluster.start('eu-1');
      await cluster.settle();
      expect(cluster.node('eu-1').metrics().isFilled).toBe(true);
      for (const other of ['us-1', 'eu-1']) cluster.split(other, 'ap-1');
      slowDisk.release();
      await cluster.settle();
      await retire(cluster, 'us-1', 'ap-1');
      cluster.heal();
      await cluster.time.sleep(MINUTE_MS);
      for (const node of NODES) {
        expect(cluster.node(node).metrics().isFilled).toBe(true);
        expect(await cluster.get(node, 'young')).toEqual(['only at ap']);
      }
    });
  });
});

describe('a cluster of three that loses a disk while another store is retired', () => {
  const losses = {
    'is replaced': async (cluster: TestCluster) => cluster.wipe('eu-1'),
    'is damaged': (cluster: TestCluster) => {
      const id = namespaceIdFor('default', 1);
      return damageDisk(cluster.simulated, cluster.member('eu-1'), { from: recordKey(id, ''), to: recordKey(id, '~') });
    },
  };

  async function retireAndLose(cluster: TestCluster, lose: (cluster: TestCluster) => Promise<void>): Promise<void> {
    await cluster.node('us-1').service.namespaces.put('exact', { mode: 'strong' }, optionsOf());
    await cluster.put('us-1', 'lock', 'taken', { in: 'exact', level: 'strong' });
    await cluster.put('us-1', 'key', 'value', { level: 'quorum' });
    await cluster.settle();
    cluster.crash('ap-1');
    await cluster.settle();
    await retire(cluster, 'us-1', 'ap-1');
    await lose(cluster);
    await cluster.start('eu-1');
    await cluster.time.sleep(MINUTE_MS);
    expect(await codeOf(cluster.get('us-1', 'key', { level: 'quorum' }))).toBe('QUORUM_UNAVAILABLE');
  }

  it.each(Object.entries(losses))(
    'has a quorum again once the retired store starts empty, if the disk %s',
    { tags: 'ci' },
    async (_name, lose) => {
      await onCluster(THREE_REGIONS, async (cluster) => {
        await retireAndLose(cluster, lose);
        cluster.wipe('ap-1');
        // The store learns that it was retired, and takes a write, before the other one can learn of it.
        cluster.split('eu-1', 'ap-1');
        await cluster.start('ap-1');
        await cluster.time.sleep(MINUTE_MS);
        await cluster.put('ap-1', 'young', 'only here');
        cluster.crash('ap-1');
        await cluster.start('ap-1');
        cluster.heal();
        await cluster.time.sleep(MINUTE_MS);
        await expect(cluster.get('us-1', 'lock', { in: 'exact', level: 'strong' })).rejects.toThrow('accept-loss');
        await cluster.node('us-1').service.layout.acceptLoss(optionsOf());
        for (const node of NODES) {
          expect(cluster.node(node).metrics().isFilled).toBe(true);
          expect(await cluster.get(node, 'key', { level: 'quorum' })).toEqual(['value']);
          expect(await cluster.get(node, 'young', { level: 'quorum' })).toEqual(['only here']);
          expect(await cluster.get(node, 'lock', { in: 'exact', level: 'strong' })).toEqual(['taken']);
        }
      });
    },
  );

  it.each(Object.entries(losses))(
    'loses nothing if the retired store comes back as it was, and the disk %s',
    { tags: 'ci' },
    (_name, lose) =>
      onCluster(THREE_REGIONS, async (cluster) => {
        await retireAndLose(cluster, lose);
        await cluster.start('ap-1');
        await cluster.time.sleep(MINUTE_MS);
        for (const node of NODES) {
          expect(await cluster.node(node).service.status.health()).toMatchObject({
            status: 'ok',
            layout: { retired: [] },
          });
          expect(await cluster.get(node, 'key', { level: 'quorum' })).toEqual(['value']);
          expect(await cluster.get(node, 'lock', { in: 'exact', level: 'strong' })).toEqual(['taken']);
        }
      }),
  );
});

describe('a store with several nodes', () => {
  it('comes back with one new id', { tags: 'ci' }, async () => {
    await onCluster({ us: 1, eu: { sharing: 2 }, ap: 1 }, async (cluster) => {
      await cluster.put('eu-2', 'key', 'value');
      for (const other of ['us-1', 'ap-1']) for (const node of ['eu-1', 'eu-2']) cluster.split(other, node);
      await cluster.settle();
      const former = cluster.storeId('eu-1');
      await retire(cluster, 'us-1', 'eu-1');
      cluster.heal();
      await cluster.time.sleep(MINUTE_MS);
      const id = cluster.storeId('eu-1');
      expect(cluster.storeId('eu-2')).toBe(id);
      const { retired } = await cluster.node('us-1').service.layout.agreed(optionsOf());
      expect(retired).toMatchObject([{ store: 'eu-1', ids: [former], returnedAs: id }]);
      expect(cluster.simulated.log.filter((line) => line.includes('"store.new_id"'))).toHaveLength(1);
      for (const node of ['eu-1', 'eu-2']) {
        expect(cluster.node(node).metrics().isFilled).toBe(true);
        expect(await cluster.get(node, 'key', { level: 'quorum' })).toEqual(['value']);
      }
    });
  });
});

describe('deletions', () => {
  /**
   * ap-1 is retired while it still has `gone`, which the others have deleted and removed. Returns the session that has deleted it.
   */
  async function removeWithoutAp(cluster: TestCluster): Promise<string> {
    for (const key of ['gone', 'kept']) await cluster.put('us-1', key, 'old');
    await cluster.settle();
    for (const other of ['us-1', 'eu-1']) cluster.split(other, 'ap-1');
    await cluster.put('ap-1', 'young', 'only here');
    await cluster.settle();
    const { head } = await cluster.node('us-1').service.keyValues.delete('default', 'gone', undefined, optionsOf());
    await cluster.time.sleep(MINUTE_MS);
    expect(held(cluster, 'us-1')).toEqual(['gone', 'kept']);
    await retire(cluster, 'eu-1', 'ap-1');
    await cluster.time.sleep(MINUTE_MS);
    for (const node of ['us-1', 'eu-1']) expect(held(cluster, node)).toEqual(['kept']);
    return head.session;
  }

  it('are removed without a retired store, and it brings nothing back', { tags: 'ci' }, async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      await removeWithoutAp(cluster);
      cluster.heal();
      for (let waitedMs = 0; waitedMs < MINUTE_MS; waitedMs += 50) {
        for (const node of ['us-1', 'eu-1']) expect(await cluster.get(node, 'gone')).toEqual([]);
        await cluster.time.sleep(50);
      }
      for (const node of NODES) {
        expect(held(cluster, node)).toEqual(['kept', 'young']);
        expect(await cluster.get(node, 'young', { level: 'quorum' })).toEqual(['only here']);
      }
    });
  });

  it.each([[[]], [['eu-1']]])(
    'never show while the retired store learns that it was, with %j down',
    { tags: 'ci' },
    async (down) => {
      await onCluster(THREE_REGIONS, async (cluster) => {
        const session = await removeWithoutAp(cluster);
        for (const node of down) cluster.crash(node);
        cluster.heal();
        const shown = new Set<string>();
        const look = (node: string, more: Partial<RequestOptions>) =>
          cluster.get(node, 'gone', { timeoutMs: 300, ...more }).then(
            (values) => values.forEach((value) => void shown.add(`${node} shows ${value} at level ${more.level}`)),
            () => undefined,
          );
        for (let waitedMs = 0; waitedMs < 20_000; waitedMs += 20) {
          for (const node of NODES.filter((name) => !down.includes(name))) {
            void look(node, { level: 'quorum' });
            void look(node, { level: 'session', session });
          }
          await cluster.time.sleep(20);
        }
        expect([...shown]).toEqual([]);
      });
    },
  );

  it('are not shown by a store that came back, and reaches too few others to be bootstrapped', {
    tags: 'ci',
  }, async () => {
    await onCluster(THREE_REGIONS, async (cluster) => {
      await removeWithoutAp(cluster);
      cluster.heal();
      cluster.split('us-1', 'ap-1');
      await cluster.settle();
      await cluster.node('us-1').service.keyValues.delete('default', 'kept', undefined, optionsOf());
      await cluster.time.sleep(MINUTE_MS);
      // It does not count before a majority knows that it is back.
      expect(held(cluster, 'us-1')).toEqual(['young']);
      for (const key of ['gone', 'kept']) expect(await cluster.get('ap-1', key)).toEqual([]);
      cluster.heal();
      await cluster.time.sleep(MINUTE_MS);
      for (const node of NODES) expect(held(cluster, node)).toEqual(['young']);
    });
  });
});
