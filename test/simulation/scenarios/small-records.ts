// Records name only the stores that matter for their keys. That must bring no deleted value back, and must keep causal order.

import { deepStrictEqual, ok } from 'node:assert';
import { recordKey } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { onCluster, optionsOf, type TestCluster, valuesOf } from '../../../packages/server/src/node/cluster.testing.ts';
import {
  createNamespace,
  deleteKey,
  isolate,
  KEYS,
  REMOVAL_MS,
  removeSoon,
  unlessRejected,
  until,
  untilRemoved,
  withoutStream,
} from './staging.testing.ts';

const SHOP = { in: 'shop' } as const;
const ONE_EACH = { us: 1, eu: 1, ap: 1 };

const rowOf = (cluster: TestCluster, node: string, key: string) =>
  cluster.disk(node).durableRecord(recordKey(namespaceIdFor(SHOP.in, 1), key));
const nodesOf = ({ simulated }: TestCluster) => simulated.members.map(({ name }) => name);

async function move(cluster: TestCluster, placement: Record<string, number>): Promise<void> {
  const phase = () => cluster.node('us-1').metrics().layout.phase;
  await cluster.node('us-1').service.namespaces.put(SHOP.in, { placement }, optionsOf({ timeoutMs: 5_000 }));
  await until(cluster, 'the move has begun', () => phase() !== 'stable');
  await until(cluster, 'the move has ended', () => phase() === 'stable');
  await cluster.settle();
}

/** Deletes the keys one after the other and writes them again. Then eu-1 returns with a disk that still has the old values. */
async function assertOldValuesStayDeleted(cluster: TestCluster, beforeWrites?: () => Promise<void>): Promise<void> {
  const older = cluster.disk('eu-1').copy();
  for (const key of KEYS) {
    await deleteKey(cluster, 'us-1', key, SHOP.in);
    await untilRemoved(cluster, nodesOf(cluster), key);
  }
  await beforeWrites?.();
  cluster.crash('eu-1');
  for (const key of KEYS) await cluster.put('us-1', key, 'new', SHOP);
  cluster.member('eu-1').disk = older;
  await cluster.start('eu-1');
  const isNew = (key: string) => Buffer.from(rowOf(cluster, 'eu-1', key) ?? []).includes('new');
  await until(cluster, 'eu-1 has the new values', () => KEYS.every(isNew));
  for (const key of KEYS) deepStrictEqual(await cluster.get('eu-1', key, SHOP), ['new'], `the old ${key} is back`);
}

async function writeInAp(cluster: TestCluster): Promise<void> {
  await createNamespace(cluster, SHOP.in, { placement: ONE_EACH, keepDeletedSeconds: 0 });
  for (const key of KEYS) await cluster.put('ap-1', key, 'old', SHOP);
  await cluster.settle();
}

/** The deleted values were written by a store that is no longer a replica. */
export function newValueSupersedesWriteOfFormerReplica(): Promise<void> {
  return onCluster(
    { us: 2, eu: 1, ap: 1 },
    async (cluster) => {
      await writeInAp(cluster);
      await move(cluster, { us: 1, eu: 1 });
      await assertOldValuesStayDeleted(cluster);
    },
    removeSoon,
  );
}

/** The new values are written on a new disk, which knows only from its peers what was removed. */
export function newDiskSupersedesWhatPeersRemoved(): Promise<void> {
  return onCluster(
    { us: 2, eu: 1, ap: 1 },
    async (cluster) => {
      await writeInAp(cluster);
      await assertOldValuesStayDeleted(cluster, async () => {
        cluster.wipe('us-1');
        await cluster.start('us-1');
        await until(cluster, 'us-1 is bootstrapped', () => cluster.node('us-1').isBootstrapped);
      });
    },
    removeSoon,
  );
}

/** All stores have deleted keys, and the writer has read from all of them. A value stays small, also after a move and on a new disk. */
export function valueDoesNotNameEveryStore(): Promise<void> {
  return onCluster(
    { us: 3, eu: 3, ap: 3 },
    async (cluster) => {
      const nodes = nodesOf(cluster);
      await createNamespace(cluster, SHOP.in, { placement: { us: 1, eu: 1 }, keepDeletedSeconds: 0 });
      await move(cluster, ONE_EACH);
      const keys = Array.from({ length: 90 }, (_none, at) => `key-${at}`);
      const written = await Promise.all(keys.map((key, at) => cluster.put(nodes[at % 9] as string, key, 'old', SHOP)));
      const session = written.map(({ head }) => head.session).join();
      await cluster.settle();
      await Promise.all(keys.map((key, at) => deleteKey(cluster, nodes[(at + 3) % 9] as string, key, SHOP.in)));
      for (const key of keys) await untilRemoved(cluster, nodes, key);
      cluster.wipe('us-1');
      await cluster.start('us-1');
      await until(cluster, 'us-1 is bootstrapped', () => cluster.node('us-1').isBootstrapped);
      await cluster.settle();
      for (const key of keys) await cluster.put('us-1', key, 'x'.repeat(100), { ...SHOP, level: 'session', session });
      const sizes = keys.flatMap((key) => rowOf(cluster, 'us-1', key)?.length ?? []);
      ok(sizes.length > 0 && Math.max(...sizes) <= 250, `values of 100 bytes take ${sizes.join(', ')}`);
    },
    removeSoon,
  );
}

/** A session writes `cause`, waits, and writes `effect` in the strong namespace. Returns the token of another session that has read it. */
async function readEffect(cluster: TestCluster): Promise<string> {
  const { session } = (await cluster.put('us-1', 'cause', 'new', SHOP)).head;
  await cluster.settle();
  await cluster.put('us-1', 'effect', 'new', { in: 'locks', level: 'strong', session });
  return (await cluster.node('us-2').service.keyValues.get('locks', 'effect', optionsOf({ level: 'strong' }))).head
    .session;
}

async function assertShowsCause(cluster: TestCluster, session: string): Promise<void> {
  const options = optionsOf({ level: 'session', session });
  const read = await unlessRejected(
    Promise.resolve(cluster.node('eu-1').service.keyValues.get(SHOP.in, 'cause', options)),
  );
  if (read) deepStrictEqual(valuesOf(read), ['new'], 'a session has read an effect, and misses its cause');
}

function withCauses(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster({ us: 2, eu: 1, ap: 1 }, async (cluster) => {
    await createNamespace(cluster, SHOP.in, { placement: { us: 2, eu: 1 } });
    await createNamespace(cluster, 'locks', { mode: 'strong', placement: { us: 2, ap: 1 } });
    await play(cluster);
  });
}

/** One replica has not received the cause. */
export function lateReplicaKeepsCausalOrder(): Promise<void> {
  return withCauses(async (cluster) => {
    const [first, second] = [withoutStream('us-1', 'eu-1'), withoutStream('us-2', 'eu-1')];
    cluster.passes = (...sent) => first(...sent) && second(...sent);
    await assertShowsCause(cluster, await readEffect(cluster));
  });
}

function onChangedDisk(isEmpty: boolean): Promise<void> {
  return withCauses(async (cluster) => {
    const older = cluster.disk('eu-1').copy();
    const session = await readEffect(cluster);
    cluster.wipe('eu-1');
    if (!isEmpty) cluster.member('eu-1').disk = older;
    isolate(cluster, 'eu-1');
    await cluster.start('eu-1');
    await cluster.settle();
    await assertShowsCause(cluster, session);
    cluster.heal();
    await cluster.settle();
    deepStrictEqual(await cluster.get('eu-1', 'cause', { ...SHOP, level: 'session', session }), ['new']);
  });
}

/** All stores had the cause, but then one is rolled back to a snapshot, and starts in a network partition. */
export function olderDiskKeepsCausalOrder(): Promise<void> {
  return onChangedDisk(false);
}

export function emptyDiskKeepsCausalOrder(): Promise<void> {
  return onChangedDisk(true);
}

/** ap-1 crashes when its last write has reached only some stores. Keys that it does not hold are still removed within seconds. */
export function removalGoesOnBesideAbsentStore(): Promise<void> {
  return onCluster(
    { us: 2, eu: 1, ap: 1 },
    async (cluster) => {
      await createNamespace(cluster, SHOP.in, { placement: { us: 2, eu: 1 }, keepDeletedSeconds: 0 });
      cluster.passes = withoutStream('ap-1', 'eu-1');
      await cluster.put('ap-1', 'last', 'value');
      await cluster.time.sleep(1_000);
      cluster.crash('ap-1');
      await cluster.put('us-1', 'key', 'value', SHOP);
      await deleteKey(cluster, 'us-1', 'key', SHOP.in);
      await cluster.time.sleep(REMOVAL_MS);
      deepStrictEqual(rowOf(cluster, 'eu-1', 'key'), undefined, 'a removal waits for a store without the key');
    },
    removeSoon,
  );
}
