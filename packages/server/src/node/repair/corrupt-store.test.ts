import { type RecordKey, recordKey } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { describe, expect, it } from 'vitest';
import { CORRUPTION_REPORTED_MS } from '../../../../../test/simulation/cluster/simulated-cluster.ts';
import { CORRUPT_FILE, damageDisk } from '../../../../../test/simulation/faults/corrupt-disk.ts';
import type { SimulatedDisk } from '../../../../../test/simulation/ports/simulated-store.ts';
import { type KeySpan, StoreFailedError } from '../../ports/store.ts';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';
import { SILENT_LOG, stub } from '../store/context.testing.ts';
import { EXACT, NODES, onStrongCluster } from '../strong/registers/strong-cluster.testing.ts';
import { CorruptStore } from './corrupt-store.ts';

const EVERYTHING = { from: '' as RecordKey, to: '\u{10ffff}' as RecordKey };
const REPLACE_IT = 'its disk has returned corrupt data (other bytes than were written): replace it soon';

/** The keys that begin with `lost`. */
function lostIn(namespace: string): KeySpan {
  const id = namespaceIdFor(namespace, 1);
  return { from: recordKey(id, 'lost'), to: recordKey(id, 'losu') };
}

async function startSalvaged(cluster: TestCluster, lost: KeySpan, older?: SimulatedDisk): Promise<void> {
  await damageDisk(cluster.simulated, cluster.member('us-1'), lost, older);
  await cluster.start('us-1');
  await cluster.settle();
}

const health = (cluster: TestCluster) => cluster.node('us-1').service.status.health();
const list = (cluster: TestCluster, namespace: string) =>
  cluster.node('us-1').service.listing.list(namespace, { prefix: '', limit: 10 }, optionsOf());

function cutOff(cluster: TestCluster): void {
  for (const other of ['eu-1', 'ap-1']) cluster.split('us-1', other);
}

describe('a salvaged store', () => {
  it('serves no lost key while it is alone, gets them back, and passes on the writes that only it had', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const key of ['lost/changed', 'lost/deleted']) await cluster.put('us-1', key, 'old');
      await cluster.settle();
      const older = cluster.disk('us-1').copy();
      for (const key of ['lost/changed', 'lost/new']) await cluster.put('us-1', key, 'new');
      await cluster.node('us-1').service.keyValues.delete('default', 'lost/deleted', undefined, optionsOf());
      await cluster.settle();
      cutOff(cluster);
      await cluster.put('us-1', 'unsent', 'only here');
      await startSalvaged(cluster, lostIn('default'), older);
      for (const key of ['lost/changed', 'lost/deleted', 'lost/new'])
        expect(await codeOf(cluster.get('us-1', key))).toBe('REPLICA_UNAVAILABLE');
      expect(await codeOf(list(cluster, 'default'))).toBe('REPLICA_UNAVAILABLE');
      expect(await cluster.get('us-1', 'unsent')).toEqual(['only here']);
      expect(await health(cluster)).toMatchObject({
        status: 'degraded',
        problems: expect.arrayContaining([REPLACE_IT]),
      });
      cluster.heal();
      await cluster.settle();
      await cluster.settle();
      expect(await health(cluster)).toMatchObject({ status: 'ok', problems: [REPLACE_IT] });
      cutOff(cluster);
      for (const node of NODES) {
        const keys = ['lost/changed', 'lost/deleted', 'lost/new', 'unsent'];
        expect(await Promise.all(keys.map((key) => cluster.get(node, key)))).toEqual([
          ['new'],
          [],
          ['new'],
          ['only here'],
        ]);
      }
    }));

  it('is not reported again if its node restarts right after the repair', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await damageDisk(cluster.simulated, cluster.member('us-1'), lostIn('default'));
      await cluster.start('us-1');
      while (!cluster.node('us-1').isBootstrapped) await cluster.time.sleep(1);
      cluster.crash('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      expect((await health(cluster)).problems).toEqual([]);
    }));

  it('forms no majority with a store that has missed what it has forgotten', { tags: 'ci' }, () =>
    onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
      await clients.put('us-1', 'lost', 'one');
      await cluster.settle();
      const older = cluster.disk('us-1').copy();
      for (const other of ['us-1', 'eu-1']) cluster.split('ap-1', other);
      await clients.put('us-1', 'lost', 'two');
      cluster.crash('eu-1');
      cluster.crash('us-1');
      cluster.heal();
      await startSalvaged(cluster, lostIn(EXACT), older);
      for (const node of ['us-1', 'ap-1']) expect(await codeOf(clients.get(node, 'lost'))).toBe('QUORUM_UNAVAILABLE');
      await cluster.start('eu-1');
      await cluster.settle();
      cluster.crash('eu-1');
      await cluster.settle();
      for (const node of ['us-1', 'ap-1']) expect(await clients.get(node, 'lost')).toBe('two');
    }),
  );

  it.each([
    ['eventual', lostIn('near')],
    ['strong', lostIn('near')],
    ['eventual', EVERYTHING],
  ] as const)('goes on rejecting the lost keys that no other store has, and no others (%s)', (mode, lost) =>
    onCluster(
      THREE_REGIONS,
      async (cluster) => {
        await cluster.node('us-1').service.namespaces.put('near', { mode, placement: { us: 1 } }, optionsOf());
        const inNear = { in: 'near', level: mode } as const;
        for (const key of ['lost', 'whole', 'removed']) await cluster.put('us-1', key, 'value', inNear);
        await cluster.put('us-1', 'lost', 'replicated');
        // A bootstrap looks through the registers only if the store has removed some.
        await cluster.node('us-1').service.keyValues.delete('near', 'removed', undefined, optionsOf(inNear));
        await cluster.settle();
        await startSalvaged(cluster, lost);
        cluster.crash('us-1');
        await cluster.start('us-1');
        await cluster.settle();
        for (const node of ['us-1', 'eu-1']) {
          expect(await codeOf(cluster.get(node, 'lost', inNear))).toMatch(/_UNAVAILABLE$/);
          expect(await codeOf(cluster.put(node, 'lost', 'other', inNear))).not.toBe('no error');
        }
        expect(await codeOf(list(cluster, 'near'))).toMatch(/_UNAVAILABLE$/);
        if (lost !== EVERYTHING) expect(await cluster.get('us-1', 'whole', inNear)).toEqual(['value']);
        expect(await cluster.get('us-1', 'lost')).toEqual(['replicated']);
        expect(await health(cluster)).toMatchObject({
          status: 'degraded',
          store: { isFilled: true, isWritable: true },
          problems: [expect.stringContaining(`(${CORRUPT_FILE}) held keys that no other store has`), REPLACE_IT],
        });
        expect(cluster.node('us-1').metrics()).toMatchObject({ isCorrupt: true, filesCorrupt: 1 });
        await cluster.node('us-1').service.drops.drop('near', optionsOf());
        expect(cluster.node('us-1').metrics().isCorrupt).toBe(false);
      },
      ({ simulated }) => {
        simulated.tombstonesKeptMs = 0;
        simulated.removeEveryMs = 500;
      },
    ),
  );

  it('is reported until some time after it has stopped lacking keys, without a restart', () =>
    onCluster({ us: 1, eu: 1 }, async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('near', { placement: { us: 1 } }, optionsOf());
      await startSalvaged(cluster, lostIn('near'));
      await cluster.time.sleep(CORRUPTION_REPORTED_MS);
      await cluster.node('us-1').service.drops.drop('near', optionsOf());
      await cluster.settle();
      expect((await health(cluster)).problems).toEqual([REPLACE_IT]);
      await cluster.time.sleep(CORRUPTION_REPORTED_MS);
      expect((await health(cluster)).problems).toEqual([]);
    }));

  it('is not backed up while it lacks keys', () =>
    onCluster(
      THREE_REGIONS,
      async (cluster) => {
        await cluster.node('us-1').service.namespaces.put('near', { placement: { us: 1 } }, optionsOf());
        await startSalvaged(cluster, lostIn('near'));
        await cluster.settle();
        expect((await health(cluster)).problems).toContainEqual(expect.stringContaining('nightly'));
        expect(cluster.simulated.log.join('\n')).toContain('corrupt store files held keys');
      },
      ({ simulated }) => {
        simulated.backupSchedules = [{ name: 'nightly', everyMs: 1_000, keepMs: 60_000 }];
      },
    ));
});

describe('a store with corruption that only the read of a key finds', () => {
  it('makes no other store delete what it cannot read', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('eu-1', 'lost', 'value');
      await cluster.settle();
      const { store } = cluster.member('us-1').process!;
      const { from: key } = lostIn('default');
      await store.update([key], () => ({ writes: [{ key, record: null }], result: undefined }));
      const get = store.get.bind(store);
      store.get = (asked) => (asked === key ? Promise.reject(new StoreFailedError('damaged')) : get(asked));
      cluster.crash('ap-1');
      // A commit makes the store count its digest again.
      await cluster.put('us-1', 'lost/neighbour', 'value');
      await cluster.settle();
      const compared = cluster.node('eu-1').service.storeComparison.compareRegions('us', undefined, optionsOf());
      expect(await codeOf(compared)).toBe('STORE_UNAVAILABLE');
      expect(await cluster.get('eu-1', 'lost')).toEqual(['value']);
    }));
});

it.each([
  [['eu'], 1],
  [[], 0],
])('a corrupt store beside the stores %j restarts its node %i times', (others, expected) => {
  const metrics = { filesCorrupt: 0 };
  let restarts = 0;
  const corrupt = new CorruptStore(
    stub({
      store: { corruptFiles: [] },
      metrics,
      log: SILENT_LOG,
      peers: { otherStores: () => others.map((name) => [name]) },
    }),
    () => restarts++,
    0,
  );
  corrupt.job.onTick();
  corrupt.job.onTick();
  expect([restarts, metrics.filesCorrupt]).toEqual([expected, 1]);
});

it.each([
  ['salvaged', true, false, 1],
  ['filling', false, false, 1],
  ['filling', true, false, 0],
  ['filled', false, false, 0],
  ['filled', true, true, 1],
])(
  'a restarted store in the stage %s (bootstrapped: %s, lacks keys: %s) reports %i corrupt files',
  async (stage, isBootstrapped, hasAny, expected) => {
    const metrics = { filesCorrupt: 0 };
    const context = stub<ConstructorParameters<typeof CorruptStore>[0]>({
      bootstrap: { isBootstrapped: () => isBootstrapped, restart: async () => {} },
      lostKeys: { salvage: { stage, files: ['a'] }, hasAny },
      metrics,
      store: { setMetadataEntry: async () => {} },
    });
    await new CorruptStore(context, () => {}, 0).beginBootstrap();
    expect(metrics.filesCorrupt).toBe(expected);
  },
);
