// `meridian erase`: what it reports as erased is on no disk, and nothing else is touched.

import { deepStrictEqual, ok } from 'node:assert';
import { plainKeyOf } from '@meridian/core/base/ids';
import {
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { until } from '../cluster/waits.ts';
import { createNamespace, deleteKey, isolate, LOCKS } from './staging.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];
const A_DAY = { keepDeletedSeconds: 86_400 };
const LAST = { in: 'last' };

/** As the command does it. Returns how many keys each node says that it has left. */
async function erase(cluster: TestCluster, hasProblem = false): Promise<readonly number[]> {
  const statuses = () => NODES.map((node) => cluster.node(node).service.erasure.status());
  for (const step of ['remove', 'erase'] as const) {
    for (const node of NODES) await cluster.node(node).service.erasure.begin(step);
    while (statuses().some(({ phase }) => phase !== 'ended')) await cluster.time.sleep(500);
  }
  const problems = statuses().flatMap(({ problem }) => problem ?? []);
  deepStrictEqual(problems.length > 0, hasProblem, `the erasure reports these problems: [${problems.join(', ')}]`);
  return statuses().map(({ keysLeft }) => keysLeft);
}

function rowsOf(cluster: TestCluster, beginning: string): readonly string[] {
  return NODES.flatMap((node) => [...cluster.disk(node).durableKeys()].map(plainKeyOf)).filter((key) =>
    key.startsWith(beginning),
  );
}

/** The keys whose rows have this text at any node. */
function keysWith(cluster: TestCluster, text: string): readonly string[] {
  const keys = NODES.map((node) => cluster.disk(node)).flatMap((disk) =>
    [...disk.durableKeys()].filter((key) => Buffer.from(disk.durableRecord(key) ?? []).includes(text)),
  );
  return [...new Set(keys.map(plainKeyOf))].sort();
}

async function ledgerOf(cluster: TestCluster, node: string, key: string): Promise<number> {
  return (await cluster.node(node).service.ledger.list(LAST.in, key, optionsOf())).items.length;
}

export function erasedKeysLeaveNoRow(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createNamespace(cluster, LAST.in, { conflict: 'lww', ...A_DAY });
    await createNamespace(cluster, LOCKS.in, { mode: 'strong', ...A_DAY });
    isolate(cluster, 'ap-1');
    for (const node of ['ap-1', 'us-1']) for (const key of ['gone', 'kept']) await cluster.put(node, key, node, LAST);
    cluster.heal();
    await cluster.settle();
    await cluster.put('us-1', 'kept', 'newest', LAST);
    await cluster.put('us-1', 'gone-lock', 'secret', LOCKS);
    for (const namespace of [LAST.in, LOCKS.in]) {
      const value = { body: Uint8Array.of(1), contentType: 'application/octet-stream', ttlSeconds: 1 };
      const options = optionsOf(namespace === LOCKS.in ? { level: 'strong' } : {});
      await cluster.node('eu-1').service.keyValues.put(namespace, 'gone-soon', value, undefined, options);
    }
    await cluster.time.sleep(2_000);
    await deleteKey(cluster, 'eu-1', 'gone-lock', LOCKS.in);
    await deleteKey(cluster, 'eu-1', 'gone', LAST.in);
    deepStrictEqual(await ledgerOf(cluster, 'eu-1', 'gone'), 1);

    deepStrictEqual(await erase(cluster), [0, 0, 0]);
    deepStrictEqual(rowsOf(cluster, 'gone'), [], 'an erased key has a row');
    await cluster.settle();
    deepStrictEqual(rowsOf(cluster, 'gone'), [], 'an erased key has come back');
    for (const node of NODES)
      deepStrictEqual([await cluster.get(node, 'kept', LAST), await ledgerOf(cluster, node, 'kept')], [['newest'], 1]);
  });
}

/** A transaction can be repeated for an hour, and must then get its result again. */
export function erasureSaysThatAnswersStay(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const untilMs = () => cluster.node('eu-1').service.erasure.status().answersUntilMs;
    await createNamespace(cluster, LOCKS.in, { mode: 'strong' });
    await cluster.put('us-1', 'gone', 'secret', LOCKS);
    await erase(cluster);
    deepStrictEqual(untilMs(), null);
    const value = { body: Uint8Array.of(1), contentType: 'application/octet-stream', ttlSeconds: null };
    const operations = [
      { key: 'gone', action: 'get' },
      { key: 'other', action: { kind: 'put', value } },
    ] as const;
    const options = optionsOf({ level: 'strong', conditions: { idempotencyKey: 'once' } });
    await cluster.node('us-1').service.transactions.run(LOCKS.in, { operations }, options);
    await deleteKey(cluster, 'eu-1', 'gone', LOCKS.in);
    await cluster.put('us-1', 'gone-too', 'secret', LOCKS);
    const deletes = ['gone-too', 'other'].map((key) => ({ key, action: { kind: 'delete' } }) as const);
    await cluster
      .node('us-1')
      .service.transactions.run(LOCKS.in, { operations: deletes }, optionsOf({ level: 'strong' }));
    await erase(cluster);
    deepStrictEqual(rowsOf(cluster, 'gone'), [], 'a key that a transaction has deleted has a row');
    ok(untilMs() !== null, 'an answer stays, and the erasure does not say so');
  });
}

/** The node that is cut off still has the value, so the others must keep the tombstone, and say so. */
export function erasureBesideNodeThatIsCutOff(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await cluster.put('us-1', 'gone', 'secret');
    await cluster.settle();
    isolate(cluster, 'ap-1');
    await deleteKey(cluster, 'eu-1', 'gone');
    ok(
      (await erase(cluster, true)).some((left) => left > 0),
      'a value counts as erased although a replica has it',
    );
    cluster.heal();
    await cluster.settle();
    deepStrictEqual([await erase(cluster), rowsOf(cluster, 'gone')], [[0, 0, 0], []]);
  });
}

export function replacedValuesAreErased(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const { keyValues } = cluster.node('us-1').service;
    await createNamespace(cluster, LOCKS.in, { mode: 'strong' });
    const value = { body: Buffer.from('{"mail":"secret"}'), contentType: 'application/json', ttlSeconds: null };
    await keyValues.put('default', 'merged', value, undefined, optionsOf());
    await keyValues.edit('default', 'merged', { kind: 'merge', patch: Buffer.from('{"mail":"new"}') }, optionsOf());
    for (const text of ['secret', 'new']) await cluster.put('us-1', 'strong', text, LOCKS);
    deepStrictEqual(keysWith(cluster, 'secret'), ['merged', 'strong']);
    await erase(cluster);
    deepStrictEqual(keysWith(cluster, 'secret'), [], 'a replaced value stays');
  });
}

/** No tombstone tells that the node which is cut off has an old value. */
export function erasureFailsWhileReplicaHasReplacedValue(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await cluster.put('us-1', 'key', 'secret');
    await cluster.settle();
    isolate(cluster, 'ap-1');
    await cluster.put('us-1', 'key', 'new');
    await erase(cluster, true);
    cluster.heal();
    await erase(cluster);
    deepStrictEqual(keysWith(cluster, 'secret'), []);
  });
}

export function erasureEndsPurgeThatHasFailed(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createNamespace(cluster, 'tenant', {});
    await cluster.put('us-1', 'key', 'secret', { in: 'tenant' });
    const store = cluster.member('us-1').process?.store;
    ok(store);
    const scan = store.scan.bind(store);
    let failures = 0;
    store.scan = (from, ...more) =>
      from.startsWith('tenant') ? Promise.reject(new Error(`failure ${++failures}`)) : scan(from, ...more);
    await cluster.node('us-1').service.drops.purge('tenant', optionsOf());
    // The erasure begins just after a late attempt, so that it ends before the purge tries again by itself.
    await until(cluster.time, 'six attempts', 60_000, () => failures >= 6);
    store.scan = scan;
    deepStrictEqual(keysWith(cluster, 'secret'), ['key']);
    await erase(cluster);
    deepStrictEqual(keysWith(cluster, 'secret'), [], 'a value of a purged namespace stays');
  });
}

/** One value loses to a put, and one to a delete. The advice of the command must end both. */
export function erasureNamesKeysWithLosers(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    const named = () =>
      cluster
        .node('eu-1')
        .service.erasure.status()
        .unerased?.keys.map(({ key }) => key);
    const keys = ['deleted', 'replaced'];
    await createNamespace(cluster, LAST.in, { conflict: 'lww' });
    isolate(cluster, 'ap-1');
    for (const key of keys) await cluster.put('ap-1', key, 'secret', LAST);
    await cluster.time.sleep(100);
    for (const key of [...keys, 'plain']) await cluster.put('us-1', key, 'new', LAST);
    await deleteKey(cluster, 'us-1', 'deleted', LAST.in);
    cluster.heal();
    await erase(cluster);
    deepStrictEqual([named(), keysWith(cluster, 'secret')], [keys, keys]);
    for (const key of keys) await deleteKey(cluster, 'us-1', key, LAST.in);
    await erase(cluster);
    deepStrictEqual([named(), keysWith(cluster, 'secret')], [[], []]);
  });
}

/** Stores get new ids here, and write nothing under them. */
export function erasureEndsAfterRestarts(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createNamespace(cluster, 'home', { placement: { [cluster.node('us-1').service.region]: 1 } });
    await cluster.put('us-1', 'key', 'value', { in: 'home' });
    await cluster.put('us-1', 'key', 'value');
    for (const node of NODES) cluster.crash(node);
    cluster.wipe('ap-1');
    for (const node of NODES) {
      await cluster.start(node);
      await cluster.time.sleep(15_000);
    }
    deepStrictEqual(await erase(cluster), [0, 0, 0]);
  });
}
