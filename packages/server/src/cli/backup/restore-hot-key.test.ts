// @module-tag ci

import { REQUESTS_MAX } from '@meridian/core/consensus/paxos/applied-requests';
import { expect, it } from 'vitest';
import { optionsOf } from '../../node/cluster.testing.ts';
import { ServedNode } from '../served-node.testing.ts';

const ORDERS = REQUESTS_MAX + 20;
const node = ServedNode.forEachTest();

/** Counts each order under an idempotency key of its own, and returns the numbers that they have got. */
async function order(name: string, orders: number): Promise<readonly (string | undefined)[]> {
  const send = async (at: number) => {
    const options = optionsOf({ timeoutMs: 30_000, conditions: { idempotencyKey: `${name}-${at}` } });
    return (await node.simulated.service.keyValues.edit('shop', 'sold', { kind: 'increment', by: 1 }, options)).counter;
  };
  const numbers: (string | undefined)[] = [];
  while (numbers.length < orders)
    numbers.push(...(await Promise.all(Array.from({ length: 60 }, (_none, at) => send(numbers.length + at)))));
  return numbers;
}

it.each([
  ['--namespace shop', 0],
  ['--namespace shop --prefix so --replace', ORDERS],
])('restore %s brings back all idempotency keys of a hot key, beside %i newer ones', async (flags, newer) => {
  await node.putNamespace('shop', { mode: 'strong' });
  const numbers = await order('order', ORDERS);
  await node.simulated.service.backups.start({ target: 'file:///backups' }, optionsOf());
  const backup = await node.simulated.onCluster((cluster) => cluster.settle().then(() => cluster.simulated.backups));
  await node.simulated.service.drops.drop('shop', optionsOf());
  await node.putNamespace('shop', { mode: 'strong' });
  await order('newer', newer);
  const { code, err } = await node.run(`backup restore ./backups ${flags} --yes`, { openBackup: async () => backup });
  expect(code, err).toBe(0);
  expect(await order('order', ORDERS)).toEqual(numbers);
  expect(await order('next', 1)).toContain(String(ORDERS + 1));
});
