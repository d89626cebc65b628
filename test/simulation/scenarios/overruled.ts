// A delete or a removal that loses is shown to have lost, and a listing finds the keys with a conflict.

import { deepStrictEqual, ok } from 'node:assert';
import { onCluster, optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace, deleteKey } from './staging.testing.ts';

type Write = (cluster: TestCluster, node: string, key: string, namespace: string) => Promise<unknown>;

const jsonOf = (value: unknown) => new TextEncoder().encode(JSON.stringify(value));
const put =
  (value: unknown): Write =>
  (cluster, node, key, namespace) =>
    cluster
      .node(node)
      .service.keyValues.put(
        namespace,
        key,
        { body: jsonOf(value), contentType: 'application/json' },
        undefined,
        optionsOf(),
      );
const merge =
  (patch: object, create = false): Write =>
  (cluster, node, key, namespace) =>
    cluster
      .node(node)
      .service.keyValues.edit(namespace, key, { kind: 'merge', patch: jsonOf(patch), create }, optionsOf());

const USER = { admin: true, address: { city: 'Ulm' } };

/** What eu does, what us does later in the same partition, and the path at which eu is overruled. */
const RACES: Readonly<Record<string, readonly [eu: readonly Write[], us: readonly Write[], path?: readonly string[]]>> =
  {
    'created again': [[deleteKey, merge({ admin: false }, true)], []],
    'deleted and merged': [[deleteKey], [merge({ seen: 1 }, true)], []],
    'deleted and put': [[deleteKey], [put(USER)], []],
    'left out': [[put({ admin: true, address: {} })], [merge({ address: { city: 'Bonn' } })], ['address', 'city']],
    'new field': [[put(USER)], [merge({ seen: 1 })]],
    'object left out': [[put({ admin: true })], [merge({ address: { zip: 1 } })], ['address']],
    'object removed': [[merge({ address: null })], [merge({ address: { zip: 1 } })], ['address']],
    'removed and set': [[merge({ admin: null })], [merge({ admin: true })], ['admin']],
    'removed and written back': [[merge({ admin: null })], [put(USER)]],
    'removed twice': [[merge({ admin: null })], [merge({ admin: null })]],
  };

async function conflictsIn(cluster: TestCluster, namespace: string, cursor?: string) {
  const range = { prefix: '', limit: 100, cursor, isOnlyConflicts: true };
  const page = await cluster.node('us-1').service.listing.list(namespace, range, optionsOf());
  return { keys: page.items.map(({ key }) => key), cursor: page.cursor };
}

export function removalsThatLoseAreListed(): Promise<void> {
  return onCluster({ us: 1, eu: 1 }, async (cluster) => {
    const races = Object.entries(RACES);
    for (const conflict of ['siblings', 'lww'] as const) {
      await createNamespace(cluster, conflict, { conflict });
      for (const [key] of races) await put(USER)(cluster, 'us-1', key, conflict);
      await cluster.settle();
      cluster.split('us-1', 'eu-1');
      for (const [key, [eu]] of races) for (const write of eu) await write(cluster, 'eu-1', key, conflict);
      await cluster.settle();
      for (const [key, [, us]] of races) for (const write of us) await write(cluster, 'us-1', key, conflict);
      cluster.heal();
      await cluster.settle();
      for (const [key, [, , path]] of races)
        for (const node of ['us-1', 'eu-1']) {
          const { values } = await cluster.node(node).service.keyValues.get(conflict, key, optionsOf());
          const listed = values[0]?.overruled?.map((one) => [one.region, one.path]);
          deepStrictEqual([key, values.length, listed], [key, 1, path && [['eu', path]]]);
        }
      const { keys } = await conflictsIn(cluster, conflict);
      deepStrictEqual(
        keys,
        races.flatMap(([key, [, , path]]) => (path ? key : [])),
      );

      for (const key of keys)
        await (key === 'removed and set' ? merge({ admin: true }) : put(USER))(cluster, 'us-1', key, conflict);
      deepStrictEqual(
        (await conflictsIn(cluster, conflict)).keys,
        [],
        'a write that has seen a conflict has not ended it',
      );
    }
  });
}

export function searchForConflictsEndsItsPages(): Promise<void> {
  return onCluster({ us: 1 }, async (cluster) => {
    for (let thousands = 0; thousands < 11; thousands++)
      await Promise.all(Array.from({ length: 1_000 }, (_none, at) => cluster.put('us-1', `k${thousands}-${at}`, '')));
    for (const key of ['a', 'z']) {
      const { context } = (await cluster.put('us-1', key, 'first')).head;
      for (const value of ['one', 'other']) await cluster.put('us-1', key, value, { context, rejectsOverlap: false });
    }
    const first = await conflictsIn(cluster, 'default');
    deepStrictEqual(first.keys, ['a'], 'one page has searched the whole namespace');
    ok(first.cursor);
    deepStrictEqual(await conflictsIn(cluster, 'default', first.cursor), { keys: ['z'], cursor: undefined });
  });
}
