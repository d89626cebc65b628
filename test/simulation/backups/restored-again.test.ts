// @module-tag ci

import { planRestore } from '@meridian/server/restore/plan/plan-restore';
import { expect, it } from 'vitest';
import { Operator } from './operator.ts';
import { restoreSimulated, SILENT, sourceOf } from './simulated-restore.ts';

/** With this seed, us-east has two stores, and backups are taken by hand. */
const SEED = 3;
const KEYS = 20;
const VALUE = { body: Buffer.from('1'), contentType: 'text/plain', ttlSeconds: null };

async function restoredKeys({ cluster }: Operator, atMs?: number) {
  const wanted = { kind: 'namespace', namespace: 'orders' } as const;
  const plan = await planRestore(sourceOf(cluster, atMs), wanted, { cluster: undefined, observer: SILENT });
  await plan.rows.close();
  return plan.namespaces[0]?.keys;
}

it.each(['eventual', 'strong'] as const)('never gives a part of a restored namespace in the mode %s', async (mode) => {
  const operator = new Operator(SEED);
  const { cluster, requests } = operator;
  const options = () => requests.options('quorum');
  const backUp = async () => {
    await operator.wait(5_000);
    await operator.backUp(0);
  };
  await operator.heal();
  await operator.must(({ service }) =>
    service.namespaces.put('orders', { mode, placement: { 'us-east': 1 } }, options()),
  );
  for (let key = 0; key < KEYS; key++)
    await operator.must(({ service }) => service.keyValues.put('orders', `order:${key}`, VALUE, undefined, options()));
  await backUp();
  const beforeMs = operator.nowMs;
  await restoreSimulated(cluster, requests, ['orders']);
  operator.stop(cluster.members.slice(1, 2));
  await backUp();
  await expect(restoredKeys(operator)).rejects.toMatchObject({ rejection: { doubts: [{ reason: 'copied-before' }] } });
  expect(await restoredKeys(operator, beforeMs)).toBe(KEYS);

  await operator.heal();
  await backUp();
  expect(await restoredKeys(operator)).toBe(KEYS);
});
