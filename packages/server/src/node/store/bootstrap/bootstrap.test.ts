import {
  type NodeName,
  type RecordKey,
  recordKey,
  type Sequence,
  type StoreId,
  type StoreName,
} from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { type Layout, type LayoutRegion, layoutFingerprint } from '@meridian/core/cluster/placement/layout';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import { PlacementTable } from '@meridian/core/cluster/placement/placement-table';
import type { Message } from '@meridian/core/protocol/messages';
import { encodeMessage } from '@meridian/core/protocol/wire';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import { describe, expect, it, vi } from 'vitest';
import { SeededRandom } from '../../../../../../test/simulation/ports/seeded-random.ts';
import type { SimulatedDisk } from '../../../../../../test/simulation/ports/simulated-store.ts';
import { xxh3Hashes } from '../../../adapters/system/xxh3-hashes.ts';
import type { Log } from '../../../ports/log.ts';
import { Peers } from '../../cluster/peers.ts';
import { codeOf, layoutOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS } from '../../cluster.testing.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { stub } from '../context.testing.ts';
import { onStore, type StoreAlone } from '../store.testing.ts';
import { Bootstrap } from './bootstrap.ts';

const BOOTSTRAPPED_ENTRY = 'filled-under-layout';
const FILLING_ANEW = 'filling-anew';
const random = new SeededRandom(1);
const isBootstrapped = (cluster: TestCluster, node: string): boolean => cluster.node(node).metrics().isFilled;

/** The second of the region's stores is the larger by far: keys move to it from the first. */
function growSecondStore(region: LayoutRegion): LayoutRegion {
  return { ...region, stores: region.stores.map((store, at) => ({ ...store, capacity: at === 1 ? 9 : 1 })) };
}

function holderIn(region: string, key: RecordKey, layout: Layout): string | undefined {
  const replicas = new PlacementTable(layout, xxh3Hashes.text).replicas(
    'all',
    partitionOf(xxh3Hashes.text, key, 'key'),
  );
  return replicas.find((replica) => replica.region === region)?.store;
}

/** A key that us-1 holds, and that us-2 holds once its store has grown. */
function keyThatMoves(): string {
  const before = layoutOf(FOUR_STORES);
  const after = { ...before, regions: before.regions.map(growSecondStore) };
  for (let at = 0; ; at++) {
    const key = recordKey(namespaceIdFor('default', 2), `key-${at}`);
    if (holderIn('us', key, before) === 'us-1' && holderIn('us', key, after) === 'us-2') return `key-${at}`;
  }
}

const FOUR_STORES = { us: 2, eu: 1, ap: 1 };
const NODES = ['us-1', 'us-2', 'eu-1', 'ap-1'];
const MOVED = keyThatMoves();

/** All nodes stop. The node `away` has not seen the acknowledged write of the key. */
async function stopWithWriteUnseenBy(cluster: TestCluster, away: string): Promise<void> {
  for (const node of NODES) if (node !== away) cluster.split(node, away);
  await cluster.put('eu-1', MOVED, 'acknowledged', { level: 'quorum' });
  await cluster.time.sleep(500);
  for (const node of NODES) cluster.crash(node);
  cluster.heal();
}

describe('an empty store whose cluster file gives it fewer keys than the agreed layout', () => {
  it('never counts as bootstrapped before it has them, wherever it is stopped', { tags: 'ci' }, () =>
    onCluster(
      FOUR_STORES,
      async (cluster) => {
        await stopWithWriteUnseenBy(cluster, 'us-2');
        cluster.wipe('us-2');
        cluster.member('us-2').file = layoutOf(FOUR_STORES);
        for (const node of ['us-1', 'eu-1', 'ap-1']) await cluster.start(node);
        await cluster.settle();
        const { disk } = cluster.member('us-2');
        const holdsMoved = () => [...disk.durableKeys()].includes(recordKey(namespaceIdFor('default', 2), MOVED));
        expect(holdsMoved()).toBe(false);
        let lives = 0;
        for (let isWhole = false; !isWhole; lives++) {
          const started = cluster.start('us-2').catch(() => undefined);
          await cluster.time.sleep(1 + lives * 10);
          isWhole = cluster.member('us-2').process?.node.metrics().isFilled ?? false;
          expect(!isWhole || holdsMoved(), `after ${lives} lives`).toBe(true);
          if (!isWhole) cluster.crash('us-2');
          else await started;
        }
        expect(lives).toBeGreaterThan(5);
        await cluster.settle();
        expect(await cluster.get('us-2', MOVED)).toEqual(['acknowledged']);
      },
      (cluster) => cluster.changeClusterFile(growSecondStore),
    ),
  );
});

describe('a store that is started again', () => {
  it('counts at once if the cluster file changed but places all keys as before', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const node of ['us-1', 'eu-1', 'ap-1']) cluster.crash(node);
      cluster.changeClusterFile((region) => ({
        ...region,
        latitude: 12,
        nodes: region.nodes.map((node) => ({ ...node, http: 'moved:80' })),
      }));
      await cluster.start('us-1');
      expect(isBootstrapped(cluster, 'us-1')).toBe(true);
    }));
});

describe('a wiped store', () => {
  it('waits for both others of three, because each may lack writes that the other acknowledged with it', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.split('us-1', 'ap-1');
      cluster.split('eu-1', 'ap-1');
      await cluster.put('us-1', 'key', 'acknowledged', { level: 'quorum' });
      cluster.wipe('us-1');
      cluster.crash('eu-1');
      cluster.heal();
      await cluster.start('us-1');
      await cluster.settle();
      expect(isBootstrapped(cluster, 'us-1')).toBe(false);
      expect(await codeOf(cluster.get('us-1', 'key', { level: 'quorum' }))).toBe('QUORUM_UNAVAILABLE');
      await cluster.start('eu-1');
      await cluster.settle();
      expect(isBootstrapped(cluster, 'us-1')).toBe(true);
      expect(await cluster.get('us-1', 'key')).toEqual(['acknowledged']);
    }));
});

/** With placement on three of them: a majority of these is fewer than a majority of all. */
const FIVE_STORES = { us: 1, eu: 1, ap: 1, sa: 1, af: 1 };

describe('a wiped store of five, three of which hold a namespace', () => {
  it('waits for every store that may have been in a majority of three', { tags: 'ci' }, () =>
    onCluster(FIVE_STORES, async (cluster) => {
      await cluster
        .node('us-1')
        .service.namespaces.put('west', { mode: 'strong', placement: { us: 1, eu: 1, ap: 1 } }, optionsOf());
      await cluster.settle();
      for (const node of ['us-1', 'eu-1']) cluster.split(node, 'ap-1');
      // On us-1 and eu-1 alone.
      await cluster.put('us-1', 'deed', 'signed', { in: 'west' });
      await cluster.time.sleep(500);
      cluster.crash('eu-1');
      cluster.wipe('us-1');
      cluster.heal();
      await cluster.start('us-1');
      await cluster.settle();
      // Three of the four others are there and bootstrapped: a majority of all stores, and yet none of them has the deed.
      expect(isBootstrapped(cluster, 'us-1')).toBe(false);
      for (const node of ['us-1', 'ap-1'])
        expect(await codeOf(cluster.get(node, 'deed', { in: 'west', level: 'strong' }))).toBe('QUORUM_UNAVAILABLE');
      await cluster.start('eu-1');
      await cluster.settle();
      expect(isBootstrapped(cluster, 'us-1')).toBe(true);
      cluster.crash('eu-1');
      for (const node of ['us-1', 'ap-1', 'sa-1'])
        expect(await cluster.get(node, 'deed', { in: 'west', level: 'strong' })).toEqual(['signed']);
    }),
  );

  it('need not wait for one store if every key has five replicas', { tags: 'ci' }, () =>
    onCluster(FIVE_STORES, async (cluster) => {
      await cluster.put('us-1', 'deed', 'signed', { level: 'quorum' });
      cluster.crash('eu-1');
      cluster.wipe('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      expect(isBootstrapped(cluster, 'us-1')).toBe(true);
      expect(await cluster.get('us-1', 'deed', { level: 'quorum' })).toEqual(['signed']);
    }),
  );
});

describe('two wiped stores of five', () => {
  it.each([false, true])(
    'take in once more what the other had, once that is bootstrapped; restarted meanwhile: %s',
    { tags: 'ci' },
    (isRestarted) =>
      onCluster(FIVE_STORES, async (cluster) => {
        const untouched = ['sa-1', 'af-1'];
        for (const one of ['us-1', 'eu-1', 'ap-1']) for (const other of untouched) cluster.split(one, other);
        await cluster.put('us-1', 'deed', 'signed', { level: 'quorum' });
        await cluster.time.sleep(500);
        // Of all that have it only ap-1 is left, which us-1 does not reach.
        cluster.wipe('us-1');
        cluster.wipe('eu-1');
        cluster.heal();
        for (const other of ['us-1', 'eu-1', ...untouched]) cluster.split('ap-1', other);
        await cluster.start('us-1');
        await cluster.start('eu-1');
        await cluster.settle();
        expect([isBootstrapped(cluster, 'us-1'), isBootstrapped(cluster, 'eu-1')]).toEqual([false, false]);
        if (isRestarted) {
          cluster.crash('us-1');
          await cluster.start('us-1');
          await cluster.settle();
        }
        cluster.passes = (from, to) => ![from, to].includes('ap-1') || [from, to].includes('eu-1');
        cluster.heal();
        while (!isBootstrapped(cluster, 'us-1')) await cluster.time.sleep(5);
        expect(isBootstrapped(cluster, 'eu-1')).toBe(true);
        expect(await cluster.get('us-1', 'deed')).toEqual(['signed']);
      }),
  );
});

describe('a wiped store of five, four of which hold a namespace', () => {
  it('does not take over claims from a store that holds no key of the namespace', { tags: 'ci' }, () =>
    onCluster(FIVE_STORES, async (cluster) => {
      const others = ['us-1', 'eu-1', 'ap-1'];
      await cluster
        .node('us-1')
        .service.namespaces.put('four', { placement: { us: 1, eu: 1, ap: 1, af: 1 } }, optionsOf());
      await cluster.settle();
      for (const node of others) cluster.split(node, 'af-1');
      await cluster.put('af-1', 'deed', 'signed', { in: 'four' });
      // sa-1, which holds nothing of the namespace, now claims all that af-1 has written.
      await cluster.time.sleep(3_000);
      cluster.crash('af-1');
      cluster.wipe('us-1');
      cluster.heal();
      await cluster.start('us-1');
      await cluster.settle();
      expect(isBootstrapped(cluster, 'us-1')).toBe(true);
      await cluster.start('af-1');
      await cluster.settle();
      for (const node of others) expect(await cluster.get(node, 'deed', { in: 'four' })).toEqual(['signed']);
    }),
  );

  it('waits for every store that is up, although fewer would be enough', { tags: 'ci' }, () =>
    onCluster(FIVE_STORES, async (cluster) => {
      // The catalog, which all five hold, may lack one of them; so may keys with four replicas.
      let silent = ['eu-1', 'ap-1', 'sa-1', 'af-1'];
      cluster.passes = (from, to, message) =>
        !(silent.includes(from) && to === 'us-1' && message.kind === 'replicationBatch');
      cluster.wipe('us-1');
      await cluster.start('us-1');
      // Only once all are connected do the others send their records.
      await cluster.settle();
      silent = ['af-1'];
      await cluster.settle();
      await cluster.settle();
      expect(isBootstrapped(cluster, 'us-1')).toBe(false);
      cluster.crash('af-1');
      await cluster.settle();
      expect(isBootstrapped(cluster, 'us-1')).toBe(true);
    }),
  );

  it('takes over what all stores of the namespace claim', { tags: 'ci' }, () =>
    onCluster(FIVE_STORES, async (cluster) => {
      await cluster
        .node('us-1')
        .service.namespaces.put('four', { placement: { us: 1, eu: 1, ap: 1, af: 1 } }, optionsOf());
      const written = await cluster.put('af-1', 'deed', 'signed', { in: 'four', level: 'session' });
      await cluster.settle();
      cluster.wipe('af-1');
      cluster.wipe('us-1');
      await cluster.start('us-1');
      await cluster.settle();
      expect(isBootstrapped(cluster, 'us-1')).toBe(true);
      for (const node of ['eu-1', 'ap-1', 'sa-1']) cluster.crash(node);
      const session = written.head.session;
      expect(await cluster.get('us-1', 'deed', { in: 'four', level: 'session', session })).toEqual(['signed']);
    }),
  );
});

describe('a new cluster', () => {
  it('counts as bootstrapped only when all its stores have been up, because a missing one may be old', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const nodes = ['us-1', 'eu-1', 'ap-1'];
      for (const node of nodes) cluster.wipe(node);
      for (const node of ['us-1', 'eu-1']) await cluster.start(node);
      await cluster.settle();
      expect([isBootstrapped(cluster, 'us-1'), isBootstrapped(cluster, 'eu-1')]).toEqual([false, false]);
      await cluster.put('us-1', 'key', 'value');
      await cluster.start('ap-1');
      await cluster.settle();
      expect(nodes.map((node) => isBootstrapped(cluster, node))).toEqual([true, true, true]);
      cluster.crash('eu-1');
      expect(await cluster.get('ap-1', 'key', { level: 'quorum' })).toEqual(['value']);
    }));
});

describe('a bootstrap', () => {
  const eu = 'eu-1.bbbb' as StoreId;
  const ap = 'ap-1.cccc' as StoreId;
  const gone = 'us-1.gone' as StoreId;
  const placement = new PlacementTable(layoutOf(THREE_REGIONS), xxh3Hashes.text);
  const fingerprint = layoutFingerprint(placement.layout);
  const silent: Log = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };

  /** A store that was bootstrapped, and has taken in all that its peers hold. */
  const onFilledStore = (play: (alone: StoreAlone) => Promise<void>): Promise<void> =>
    onStore(async (alone) => {
      await alone.store.setMetadataEntry(BOOTSTRAPPED_ENTRY, fingerprint);
      await takeIn(alone);
      await play(alone);
    });

  function takeIn({ store }: StoreAlone, origins = [eu, ap]): Promise<void> {
    const position = { cursor: 5 as Sequence, applied: 5 as Sequence, isFilled: true };
    const positions = new Map(origins.map((id) => [id, position]));
    return store.update([], () => ({ writes: [], positions, result: undefined }));
  }

  /** Bootstrapped, and with a hello from both peers. */
  function fillingOf(
    alone: StoreAlone,
    log: Log = silent,
    inherited: VersionVector = new Map(),
    parts: Partial<ConstructorParameters<typeof Bootstrap>[0]> = {},
  ): Bootstrap {
    const { clock, store } = alone;
    const deciding = [{ sources: placement.allStores().map(({ name }) => name), replicaCounts: [3], voters: [] }];
    const catalog = { quorumLayouts: () => deciding, layoutChange: {}, layout: {} } as unknown as Catalog;
    const peers = greetedPeers(alone, true);
    return new Bootstrap(
      {
        clock,
        store,
        peers,
        placement,
        catalog,
        random,
        log,
        inheritedClaims: () => inherited,
        recordLosses: async () => {},
        removeAbsent: async () => {},
        ...parts,
      },
      fingerprint,
    );
  }

  function greetedPeers({ clock }: StoreAlone, areBootstrapped: boolean): Peers {
    const nodes = placement.layout.regions.flatMap((region) => region.nodes);
    const peers = new Peers(nodes, 'us-1' as NodeName, clock, () => false);
    for (const peer of peers.all()) {
      const id = peer.region === 'eu' ? eu : ap;
      peers.recordHello(peer, {
        kind: 'hello',
        storeName: peer.storeName,
        storeId: id,
        sequence: 5 as Sequence,
        isBootstrapped: areBootstrapped,
        claims: [],
      });
    }
    return peers;
  }

  it.each([0, 0.05])('that was begun %d ms after the end of the one before stands', (afterMs) =>
    onFilledStore(async (alone) => {
      const bootstrap = fillingOf(alone);
      await bootstrap.restart('a reason');
      await takeIn(alone);
      const ended = bootstrap.finishIfComplete();
      if (afterMs > 0) await alone.time.sleep(afterMs);
      await bootstrap.restart('another reason');
      await ended;
      expect(bootstrap.isBootstrapped()).toBe(false);
      expect(alone.store.metadataEntry(BOOTSTRAPPED_ENTRY)).toMatch(FILLING_ANEW);
      expect(alone.store.positions.size).toBe(0);
    }),
  );

  it.each([
    ['ends without', 'stays', undefined, true],
    ['waits for', 'changes', {}, false],
  ])(
    'of a new disk %s an absent store that shares no partition with it while the layout %s',
    (_does, _how, layoutChange, ends) =>
      onStore(async (alone) => {
        const catalog = {
          layoutChange,
          layout: { epoch: 1 },
          replicaListsIncluding: () => [[{ store: 'us-1' }, { store: 'eu-1' }]],
          quorumLayouts: () => [{ sources: ['us-1', 'eu-1', 'ap-1'], replicaCounts: [2], voters: [] }],
          voters: [],
        } as unknown as Catalog;
        const peers = greetedPeers(alone, true);
        peers.isStoreLive = (name) => name !== 'ap-1';
        const bootstrap = fillingOf(alone, silent, new Map(), { catalog, peers });
        await takeIn(alone, [eu]);
        await bootstrap.finishIfComplete();
        expect(bootstrap.isBootstrapped()).toBe(ends);
      }),
  );

  it('ends once, however often it is checked', () =>
    onFilledStore(async (alone) => {
      await alone.store.setMetadataEntry(BOOTSTRAPPED_ENTRY, FILLING_ANEW);
      const said: string[] = [];
      const bootstrap = fillingOf(alone, { ...silent, info: (_figures, event) => said.push(event) });
      await Promise.all([bootstrap.finishIfComplete(), bootstrap.finishIfComplete()]);
      await bootstrap.finishIfComplete();
      expect(said).toEqual(['bootstrap complete']);
    }));

  it.each([['again', fingerprint] as const, ['under another layout', 'former'] as const])(
    'that is begun %s is owed by whatever a stop on the way leaves on the disk',
    (_how, note) =>
      onFilledStore(async (alone) => {
        await alone.store.setMetadataEntry(BOOTSTRAPPED_ENTRY, note);
        const bootstrap = fillingOf(alone);
        const left: SimulatedDisk[] = [];
        let isBegun = false;
        const begun = bootstrap.restart('a reason').finally(() => {
          isBegun = true;
        });
        for (; !isBegun; await alone.time.sleep(0.05)) left.push(alone.disk.copy());
        left.push(alone.disk.copy());
        await begun;
        const notes = new Set<string | undefined>();
        for (const disk of left) {
          const store = alone.open(disk);
          notes.add(store.metadataEntry(BOOTSTRAPPED_ENTRY));
          const isUntouched = store.metadataEntry(BOOTSTRAPPED_ENTRY) === fingerprint && store.positions.size === 2;
          const afterwards = fillingOf({ ...alone, store });
          await afterwards.start();
          expect(afterwards.isBootstrapped()).toBe(isUntouched);
        }
        expect(notes.size).toBeGreaterThan(2);
      }),
  );

  it('forgets its positions as soon as the disk has room, and uses none of them before', () =>
    onFilledStore(async (alone) => {
      const bootstrap = fillingOf(alone);
      alone.disk.isFull = true;
      await expect(bootstrap.restart('a reason')).rejects.toThrow();
      await expect(bootstrap.finishIfComplete()).rejects.toThrow();
      expect([bootstrap.isBootstrapped(), alone.store.positions.size]).toEqual([false, 2]);
      alone.disk.isFull = false;
      await bootstrap.finishIfComplete();
      expect([bootstrap.isBootstrapped(), alone.store.positions.size]).toEqual([false, 0]);
      await takeIn(alone);
      await bootstrap.finishIfComplete();
      expect([bootstrap.isBootstrapped(), alone.store.metadataEntry(BOOTSTRAPPED_ENTRY)]).toEqual([true, fingerprint]);
    }));

  it('reports missing stores once, after ten seconds', () =>
    onFilledStore(async (alone) => {
      const told: string[] = [];
      const log = { ...silent, warn: (_figures: object, text: string) => told.push(text) };
      const bootstrap = fillingOf(alone, log);
      for (const fill of [1, 2]) {
        await bootstrap.restart('a reason');
        const from = told.length;
        for (let at = 0; at < 50; at++) await bootstrap.finishIfComplete();
        await alone.time.sleep(9_000);
        await bootstrap.finishIfComplete();
        expect(told.length, `fill ${fill}`).toBe(from);
        await alone.time.sleep(2_000);
        for (let at = 0; at < 50; at++) await bootstrap.finishIfComplete();
        expect(told.slice(from)).toEqual([expect.stringContaining('waiting for unreachable stores')]);
      }
    }));

  it('takes over the claims of its origins for lost stores only', () =>
    onFilledStore(async (alone) => {
      await alone.store.setMetadataEntry(BOOTSTRAPPED_ENTRY, FILLING_ANEW);
      const bootstrap = fillingOf(
        alone,
        silent,
        new Map([
          [gone, 7 as Sequence],
          [eu, 9 as Sequence],
          [alone.store.id, 3 as Sequence],
        ]),
      );
      await bootstrap.start();
      expect(bootstrap.isBootstrapped()).toBe(true);
      const claims = new Map([...alone.store.positions].map(([id, { applied }]) => [id, applied]));
      expect(claims).toEqual(
        new Map([
          [eu, 5],
          [ap, 5],
          [gone, 7],
        ]),
      );
    }));
});

describe('a store that is bootstrapped again', () => {
  it('does not count batches that were requested before the bootstrap', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'key', 'value');
      await cluster.settle();
      const taken: Message[] = [];
      cluster.passes = (from, to, message) => {
        if (from !== 'eu-1' || to !== 'ap-1' || message.kind !== 'replicationBatch') return true;
        taken.push(message);
        return false;
      };
      // Of a store under a new id its own writes alone are wanted, all of them.
      cluster.wipe('eu-1');
      await cluster.start('eu-1');
      while (taken.length === 0) await cluster.time.sleep(1);
      const { transport, store } = cluster.member('ap-1').process ?? {};
      const { sequence } = cluster.node('us-1').metrics();
      const former = ['ap-1.former' as StoreId, 9 as Sequence] as const;
      const ping = encodeMessage({
        kind: 'ping',
        wallMs: 1,
        storeId: cluster.storeId('us-1') as StoreId,
        sequence: sequence as Sequence,
        isBootstrapped: true,
        claims: [former],
        catalogHash: 0,
        isServing: true,
      });
      transport?.handler?.onMessage(cluster.member('us-1').name, ping);
      while (store?.positions.size !== 0) await cluster.time.sleep(0.1);
      transport?.handler?.onMessage(cluster.member('eu-1').name, encodeMessage(taken[0] as Message));
      await cluster.time.sleep(1_000);
      expect(cluster.node('ap-1').metrics().isFilled).toBe(false);
      cluster.passes = () => true;
      await cluster.settle();
      expect(cluster.node('ap-1').metrics().isFilled).toBe(true);
    }));
});

describe('a store beside four others', () => {
  const USUAL = { entries: {} as Record<string, string>, change: undefined as object | undefined, epoch: 0, since: 1 };
  const REFILLING = { [BOOTSTRAPPED_ENTRY]: FILLING_ANEW, 'refill-after': '7' };

  /** It shares its keys only with eu and ap, and ap is retired. */
  function bootstrapWith(situation: Partial<typeof USUAL>, store: object = {}) {
    const { entries, change: layoutChange, epoch, since } = { ...USUAL, ...situation };
    const stores = [{ name: 'us', joined: since }, { name: 'eu' }];
    return new Bootstrap(
      stub({
        store: { id: 'us.a', metadataEntry: (name: string) => entries[name], ...store },
        peers: { count: 4, all: () => [], isBackWithNewDisk: (name: string) => name === 'back' },
        placement: { layout: { regions: [{ stores, formerStores: [] }] }, regionOfStore: () => 'us' },
        catalog: {
          layoutChange,
          layout: { latest: epoch > 0 ? {} : undefined, isRetiredAndAway: (name: string) => name === 'ap' },
          replicaListsIncluding: () => [[{ store: 'us' }, { store: 'eu' }, { store: 'ap' }]],
          quorumLayouts: () => [{ sources: ['eu', 'ap', 'sa', 'back'], replicaCounts: [3], voters: [] }],
          voters: [],
        },
      }),
      'layout',
    );
  }

  it.each<[string, string, Partial<typeof USUAL>, boolean]>([
    ['sa', 'it replaces a lost disk', {}, true],
    ['sa', 'it replaces a lost disk of a store that joined online', { since: 2, epoch: 1 }, true],
    ['sa', 'a change may be about to add it', { since: 2 }, false],
    ['sa', 'keys are moving', { change: {} }, false],
    ['sa', 'it had data before', { entries: { [BOOTSTRAPPED_ENTRY]: FILLING_ANEW } }, false],
    ['eu', 'it replaces a lost disk', {}, false],
    ['ap', 'it replaces a lost disk', {}, false],
    ['ap', 'it is being refilled', { entries: REFILLING }, true],
    ['eu', 'it is being refilled', { entries: REFILLING }, false],
    ['back', 'that store has returned with a new disk', { change: {} }, true],
  ])('decides whether its bootstrap may end without %s if %s', (unread, _name, situation, mayFinish) => {
    expect(bootstrapWith(situation).mayFinishWithout([unread as StoreName])).toBe(mayFinish);
  });

  it.each([
    ['is being refilled', REFILLING, 7, false],
    ['has been refilled', { ...REFILLING, [BOOTSTRAPPED_ENTRY]: 'layout' }, undefined, false],
    ['is bootstrapping for another reason', { ...REFILLING, 'refill-after': '' }, undefined, true],
  ])('knows after a restart whether it may have missed deletes if it %s', (_name, entries, currentUpTo, mayHave) => {
    const bootstrap = bootstrapWith({ entries });
    expect([bootstrap.refillStartSequence, bootstrap.mayHaveMissedDeletes]).toEqual([currentUpTo, mayHave]);
  });

  it('keeps its rows in a refill whose start could not be saved yet', async () => {
    const bootstrap = bootstrapWith({}, { setMetadataEntry: () => Promise.reject(new Error('no room')) });
    await expect(bootstrap.restart('a refill', undefined, 7 as Sequence)).rejects.toThrow('no room');
    expect([bootstrap.refillStartSequence, bootstrap.mayHaveMissedDeletes]).toEqual([7, false]);
  });

  it.each([
    [{}, 1],
    [{ shared: undefined }, 0],
    [{ isNew: false }, 0],
    [{ sequence: 0 }, 0],
  ])('looks for deleted records only in a database with records but no metadata: %j', async (store, restarts) => {
    const bootstrap = bootstrapWith({}, { shared: {}, isNew: true, sequence: 3, ...store });
    const begin = vi.spyOn(bootstrap, 'restart').mockResolvedValue();
    vi.spyOn(bootstrap, 'finishIfComplete').mockResolvedValue();
    await bootstrap.start();
    expect(begin).toHaveBeenCalledTimes(restarts);
  });
});
