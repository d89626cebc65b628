// @module-tag ci

import { planRestore } from '@meridian/server/restore/plan/plan-restore';
import type { BackupSource } from '@meridian/server/restore/read/read-backup';
import { assert, expect, it } from 'vitest';
import { ask } from './advised-operator.ts';
import { Operator } from './operator.ts';
import { restoreAt, restoreSimulated, SILENT, sourceOf } from './simulated-restore.ts';

/** An even seed has a continuous backup. */
const SEED = 2;

function put(key: string, number: number) {
  const value = { body: Buffer.from(String(number)), contentType: 'text/plain', ttlSeconds: null };
  return { key, action: { kind: 'put', value } } as const;
}

async function restored({ cluster }: Operator, more: Partial<BackupSource> = {}) {
  const { rows, namespaces } = await planRestore(
    { ...sourceOf(cluster), ...more },
    { kind: 'namespace', namespace: 'orders' },
    { cluster: undefined, observer: SILENT },
  );
  const shop = { orders: 0, stock: 0 };
  for await (const { key, values } of rows.keys(namespaces[0]!.from)) {
    if (key === 'stock') shop.stock = Number(String(Buffer.from(values[0]?.body ?? [])));
    else shop.orders += 1;
  }
  await rows.close();
  return shop;
}

it('leaves out lost transactions that meet later ones, and names the time that has them', async () => {
  const operator = new Operator(SEED);
  const { cluster, requests } = operator;
  const options = () => requests.options('strong');
  const transact = (...operations: ReturnType<typeof put>[]) =>
    operator.must(({ service }) => service.transactions.run('orders', { operations }, options()));
  const backUp = async () => {
    await operator.wait(5_000);
    await operator.backUp(0);
  };
  await operator.heal();
  await operator.must(({ service }) => service.namespaces.put('orders', { mode: 'strong' }, options()));
  await transact(put('stock', 59));
  await backUp();
  operator.stop(cluster.members.slice(0, 1));
  await operator.wait(5_000);
  for (let order = 1; order <= 10; order++) await transact(put('stock', 59 - order), put(`order:${order}`, 1));
  await backUp();
  const lost = cluster.members.slice(1);
  operator.stop(lost);
  for (const member of lost) cluster.replaceDisk(member);
  await operator.heal();
  await operator.wait(1_500);
  await operator.must(({ service }) => service.layout.acceptLoss(options()));
  await backUp();
  expect(await restored(operator)).toEqual({ orders: 10, stock: 49 });

  await transact(put('stock', 58), put('order:11', 1));
  await backUp();
  expect(await restored(operator)).toEqual({ orders: 1, stock: 58 });
  const wanted = { kind: 'namespace', namespace: 'orders' } as const;
  const { plan } = await ask({ source: sourceOf(cluster), wanted });
  await plan?.rows.close();
  const leftOut = plan?.rows.caveats.find((caveat) => caveat.kind === 'left-out');
  expect(leftOut?.risks).toMatchObject([
    { reason: 'written-since-loss', keyCount: 10 },
    { reason: 'overwritten-since-loss', exampleKeys: ['stock'] },
  ]);
  const [way] = leftOut?.alternatives ?? [];
  assert(leftOut && way?.kind === 'earlier');
  const [{ stores }, beforeMs] = [leftOut.risks[0]!, way.atMs];
  expect(await restored(operator, { atMs: beforeMs })).toEqual({ orders: 10, stock: 49 });
  expect(await restored(operator, { withoutStores: [...stores] })).toEqual({ orders: 1, stock: 58 });
  expect(await restored(operator, { allowsMissing: true })).toEqual({ orders: 11, stock: 58 });

  const { afterwards } = await restoreAt(cluster.members[0]!, cluster, requests, wanted);
  expect(afterwards.map(({ kind }) => kind)).toEqual(['went-on', 'left-out']);

  await restoreSimulated(cluster, requests, ['orders'], beforeMs);
  await transact(put('stock', 48), put('order:12', 1));
  await backUp();
  expect(await restored(operator)).toEqual({ orders: 11, stock: 48 });
});
