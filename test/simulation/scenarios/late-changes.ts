// Where the last writer wins, a client reads a key in eu, and then overwrites and deletes it in us, which is cut off.

import { deepStrictEqual, ok, rejects } from 'node:assert';
import { onCluster, optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace, deleteKey, isolate } from './staging.testing.ts';

const LAST = { in: 'last' } as const;

function onCutOffUs(play: (cluster: TestCluster) => Promise<void>): Promise<void> {
  return onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
    await createNamespace(cluster, LAST.in, { conflict: 'lww' });
    isolate(cluster, 'us-1');
    await play(cluster);
  });
}

async function merge(cluster: TestCluster, node: string, key: string, fields: object): Promise<void> {
  const edit = { kind: 'merge', patch: Buffer.from(JSON.stringify(fields)), create: true } as const;
  await cluster.node(node).service.keyValues.edit(LAST.in, key, edit, optionsOf());
}

async function overwriteAndDelete(cluster: TestCluster, key: string, deletesWithContext = false): Promise<void> {
  const read = await cluster.node('eu-1').service.keyValues.get(LAST.in, key, optionsOf());
  const { head } = await cluster.put('us-1', key, '{"b":2}', { ...LAST, context: read.head.context });
  const context = deletesWithContext ? head.context : undefined;
  await cluster.node('us-1').service.keyValues.delete(LAST.in, key, context, optionsOf());
}

export function overwrittenFieldsStayDeleted(): Promise<void> {
  return onCutOffUs(async (cluster) => {
    const due = { 'no context': [], context: [], 'changed meanwhile': ['{"c":3}'], 'created again': ['{"c":3}'] };
    for (const key of Object.keys(due)) {
      await merge(cluster, 'eu-1', key, { a: 1 });
      await overwriteAndDelete(cluster, key, key === 'context');
    }
    await merge(cluster, 'eu-1', 'changed meanwhile', { c: 3 });
    await merge(cluster, 'us-1', 'created again', { c: 3 });
    cluster.heal();
    await cluster.settle();
    for (const node of ['us-1', 'eu-1']) {
      const shown = await Promise.all(Object.keys(due).map(async (key) => [key, await cluster.get(node, key, LAST)]));
      deepStrictEqual(Object.fromEntries(shown), due);
    }
  });
}

/** The client has read only the winner of a field, so its delete must not take the loser out of the ledger. */
export function loserOfDeletedFieldStaysInLedger(): Promise<void> {
  return onCutOffUs(async (cluster) => {
    const isListed = async () => {
      const { items } = await cluster.node('us-1').service.ledger.list(LAST.in, 'key', optionsOf());
      return items.some(({ value }) => Buffer.from(value.body).toString() === '{"a":"loser"}');
    };
    await merge(cluster, 'ap-1', 'key', { a: 'loser' });
    await cluster.time.sleep(5);
    await merge(cluster, 'eu-1', 'key', { a: 'winner' });
    await cluster.settle();
    await overwriteAndDelete(cluster, 'key');
    cluster.heal();
    await cluster.settle();
    ok(await isListed(), 'the delete has taken the loser');
    await deleteKey(cluster, 'us-1', 'key', LAST.in);
    ok(await isListed(), 'the next write has dropped the loser');
  });
}

/** Two regions each have a put that has lost to the same merge. All three then move what they have to the ledger, while they are apart. */
export function putsThatLostToOneMergeStayInLedger(): Promise<void> {
  return onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
    await createNamespace(cluster, LAST.in, { conflict: 'lww' });
    const { ledger } = cluster.node('us-1').service;
    const list = async () => (await ledger.list(LAST.in, 'key', optionsOf())).items;
    const { context } = (await cluster.put('us-1', 'key', '{"a":0}', LAST)).head;
    await cluster.settle();
    for (const a of [1, 2]) await merge(cluster, 'ap-1', 'key', { a });
    await cluster.settle();
    isolate(cluster, 'us-1');
    for (const node of ['us-1', 'eu-1']) {
      await cluster.put(node, 'key', `{"a":"${node}"}`, { ...LAST, context });
      // An entry that has moved is found by its timestamp.
      await cluster.time.sleep(2);
    }
    await cluster.settle();
    const early = (await list()).find(({ value }) => value.region === 'us');
    ok(early);
    await merge(cluster, 'us-1', 'key', { b: 1 });
    isolate(cluster, 'ap-1');
    for (const node of ['us-1', 'eu-1', 'ap-1']) await cluster.put(node, 'key', '{}', LAST);
    cluster.heal();
    await cluster.settle();
    const listed = (await list()).map(({ value }) => Buffer.from(value.body).toString());
    deepStrictEqual(listed.filter((text) => text !== '{}').sort(), ['{"a":"eu-1"}', '{"a":"us-1","b":1}']);
    for (const id of [`x${early.id}`, early.id.slice(0, -1)])
      await rejects(ledger.restore(LAST.in, 'key', id, optionsOf()), { code: 'LEDGER_ENTRY_NOT_FOUND' });
    await ledger.restore(LAST.in, 'key', early.id, optionsOf());
    deepStrictEqual(await cluster.get('us-1', 'key', LAST), ['{"a":"us-1","b":1}']);
  });
}

/** Two regions set one field. The loser stays in the ledger when the field is set again. */
export function loserOfFieldStaysInLedger(): Promise<void> {
  return onCluster({ us: 1, eu: 1, ap: 1 }, async (cluster) => {
    await createNamespace(cluster, LAST.in, { conflict: 'lww' });
    await cluster.put('us-1', 'key', '{"a":0}', LAST);
    await cluster.settle();
    isolate(cluster, 'us-1');
    await merge(cluster, 'us-1', 'key', { a: 'loser' });
    await cluster.time.sleep(100);
    await merge(cluster, 'eu-1', 'key', { a: 'winner' });
    cluster.heal();
    await cluster.settle();
    await merge(cluster, 'eu-1', 'key', { a: 'later' });
    await cluster.settle();
    const { items } = await cluster.node('us-1').service.ledger.list(LAST.in, 'key', optionsOf());
    const listed = items.map(({ value }) => Buffer.from(value.body).toString());
    deepStrictEqual(listed, ['{"a":"loser"}'], 'the loser is not in the ledger');
  });
}
