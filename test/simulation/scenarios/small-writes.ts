// A small write costs little and arrives soon, whatever large values there are.

import { deepStrictEqual, ok } from 'node:assert';
import {
  optionsOf,
  type Regions,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { bytesOf, MB, onLinks, putBytes } from './links.testing.ts';
import { createNamespace, deleteKey, isolate } from './staging.testing.ts';
import { Watcher } from './watcher.testing.ts';

const SHOP = { in: 'shop' };
const TWO_REGIONS = { us: 1, eu: 1 };

const noise = (seed: number, length: number) =>
  Buffer.from(new SeededRandom(seed).bytes(length)).toString('base64').slice(0, length);
const jsonOf = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));

function setFields(cluster: TestCluster, node: string, fields: object) {
  return cluster
    .node(node)
    .service.keyValues.edit(SHOP.in, 'object', { kind: 'merge', patch: jsonOf(fields), create: true }, optionsOf());
}

async function fieldAt(cluster: TestCluster, node: string, field: string): Promise<unknown> {
  return JSON.parse((await cluster.get(node, 'object', SHOP))[0] ?? '{}')[field];
}

/** Creates a namespace that every store holds, with an object of 100 KB. */
async function createShop(cluster: TestCluster, isMadeOfChanges = false): Promise<void> {
  const placement = Object.fromEntries(
    cluster.simulated.layout.regions.map(({ name, stores }) => [name, stores.length]),
  );
  await createNamespace(cluster, SHOP.in, { placement });
  const fields = Object.fromEntries(Array.from({ length: 500 }, (_none, at) => [`part-${at}`, noise(at, 200)]));
  const value = { body: jsonOf(fields), contentType: 'application/json' };
  if (isMadeOfChanges) await setFields(cluster, 'us-1', fields);
  else await cluster.node('us-1').service.keyValues.put(SHOP.in, 'object', value, undefined, optionsOf());
  await cluster.settle();
}

/** Each node sets a field of its own in one object, faster than the others learn of it. */
function changeTogether(
  regions: Regions,
  { changes = 20, bytesMax = 700, isMadeOfChanges = false } = {},
): Promise<void> {
  return onLinks(2, regions, async (cluster) => {
    await createShop(cluster, isMadeOfChanges);
    const nodes = cluster.simulated.members.map(({ name }) => name);
    const random = new SeededRandom(1);
    const change = async (node: string): Promise<void> => {
      for (let count = 1; count <= changes; count++) {
        await setFields(cluster, node, { [node]: count });
        await cluster.time.sleep(random.uint32() % 150);
      }
      await cluster.time.sleep(1_000);
      for (const reader of nodes) deepStrictEqual(await fieldAt(cluster, reader, node), changes, 'a change is late');
    };
    const bytes = await bytesOf(cluster, () => Promise.all(nodes.map(change)));
    const bytesOfCopy = Math.round(bytes / changes / nodes.length / (nodes.length - 1));
    ok(bytesOfCopy < bytesMax, `a change takes ${bytesOfCopy} bytes to each replica`);
  });
}

export const changesOfThreeRegionsCostLittle = () => changeTogether(THREE_REGIONS);
export const changesOfSeveralReplicasCostLittle = () => changeTogether({ us: 1, eu: 2 }, { isMadeOfChanges: true });
export const changesAtASharedStoreCostLittle = () => changeTogether({ us: { sharing: 2 }, eu: 1 });
export const firstConcurrentChangesCostLittle = () => changeTogether(THREE_REGIONS, { changes: 1, bytesMax: 4_000 });

const nodesShareStores = (regions: Regions) => Object.values(regions).some((stores) => typeof stores === 'object');

/** A value needs the link for 16 seconds. Small writes of all kinds come with it and after it, in its own namespace. */
function passLargeValue(regions: Regions, isCatchingUp = false): Promise<void> {
  return onLinks(1, regions, async (cluster) => {
    await createShop(cluster);
    await cluster.put('us-1', 'old', 'value', SHOP);
    await cluster.settle();
    const reader = cluster.simulated.members.at(-1)?.name as string;
    const watcher = new Watcher(cluster, SHOP.in);
    await watcher.connect(reader);
    if (isCatchingUp) isolate(cluster, 'us-1');
    await cluster.settle();
    const burst = Array.from({ length: 30 }, (_none, at) => `key-${at}`);
    await Promise.all([
      putBytes(cluster, SHOP.in, 'film', new SeededRandom(1).bytes(2 * MB)),
      ...burst.map((key, at) => cluster.put('us-1', key, noise(at, 1_000), SHOP)),
    ]);
    await cluster.time.sleep(100);
    await cluster.put('us-1', 'page', noise(1, 20_000), SHOP);
    await deleteKey(cluster, 'us-1', 'old', SHOP.in);
    await setFields(cluster, 'us-1', { state: 'paid' });
    const { head } = await cluster.put('us-1', 'flag', 'on', { ...SHOP, level: 'session' });
    cluster.heal();
    await cluster.time.sleep(4_000);
    deepStrictEqual(watcher.keys, new Set([...burst, 'object', 'page', 'flag']), 'small writes wait');
    deepStrictEqual(await fieldAt(cluster, reader, 'state'), 'paid', 'a small change of a large object waits');
    deepStrictEqual(await cluster.get(reader, 'flag', { ...SHOP, level: 'session', session: head.session }), ['on']);
    // Between shared stores, it takes up to four times as long in about one run of 20.
    await cluster.time.sleep(nodesShareStores(regions) ? 90_000 : 40_000);
    ok(watcher.keys.has('film'), 'the large value does not arrive');
  });
}

export const smallWritesPassALargeValue = () => passLargeValue(TWO_REGIONS);
export const smallWritesPassWhileCatchingUp = () => passLargeValue(TWO_REGIONS, true);
export const smallWritesPassToASecondReplica = () => passLargeValue({ us: 1, eu: 2 });
export const smallWritesPassBetweenSharedStores = () => passLargeValue({ us: { sharing: 2 }, eu: { sharing: 2 } });
