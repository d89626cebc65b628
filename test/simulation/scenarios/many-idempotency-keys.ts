// A key gets more writes with idempotency keys than its register has room for.

import { deepStrictEqual, ok } from 'node:assert';
import { REQUESTS_MAX } from '@meridian/core/consensus/paxos/applied-requests';
import { codeOf, optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { inBank } from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';

import { unlessRejected } from './staging.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];

function count(cluster: TestCluster, node: string, idempotencyKey: string, by = 1) {
  const options = optionsOf({ timeoutMs: 30_000, conditions: { idempotencyKey } });
  return cluster.node(node).service.keyValues.edit('bank', 'sold', { kind: 'increment', by }, options);
}

/** Returns the numbers that the orders from `first` on have got. */
async function order(cluster: TestCluster, first: number, orders: number, turn = 0): Promise<string[]> {
  const send = (at: number) => count(cluster, NODES[(at + turn) % NODES.length] as string, `order-${at}`);
  const responses = await Promise.all(Array.from({ length: orders }, (_none, at) => send(first + at)));
  return responses.map(({ counter }) => counter as string);
}

async function fill(cluster: TestCluster, orders: number): Promise<string[]> {
  const numbers: string[] = [];
  while (numbers.length < orders) numbers.push(...(await order(cluster, numbers.length, 100)));
  return numbers;
}

export function eachOrderCountsOnce(): Promise<void> {
  return inBank(async (cluster) => {
    const numbers = await fill(cluster, REQUESTS_MAX + 200);
    deepStrictEqual(new Set(numbers).size, numbers.length);
    cluster.crash('eu-1');
    await cluster.start('eu-1');
    await cluster.settle();
    for (const first of [0, REQUESTS_MAX - 10, REQUESTS_MAX + 180])
      deepStrictEqual(await order(cluster, first, 20, 1), numbers.slice(first, first + 20));
    for (const used of ['order-0', `order-${REQUESTS_MAX + 50}`])
      deepStrictEqual(await codeOf(count(cluster, 'ap-1', used, 2)), 'IDEMPOTENCY_KEY_REUSED');
    deepStrictEqual((await count(cluster, 'us-1', 'last')).counter, String(numbers.length + 1));
  });
}

/** The retry comes through a node that has never found the key full, and its condition no longer holds. */
export function conditionalRetryIsRecognized(): Promise<void> {
  return inBank(async (cluster) => {
    const { etag } = (await count(cluster, 'us-1', 'first')).head;
    for (let first = 1; first < REQUESTS_MAX; first += 111)
      await Promise.all(Array.from({ length: 111 }, (_none, at) => count(cluster, 'us-1', `order-${first + at}`)));
    const remove = (node: string, idempotencyKey: string, ifMatch = '*') =>
      cluster
        .node(node)
        .service.keyValues.delete('bank', 'sold', undefined, optionsOf({ conditions: { idempotencyKey, ifMatch } }));
    deepStrictEqual(await codeOf(remove('us-1', 'outdated', `"${etag}"`)), 'CONDITION_FAILED');
    const removed = await remove('us-1', 'removal');
    await cluster.settle();
    const again = await unlessRejected(remove('ap-1', 'removal'));
    ok(removed.existed && again?.existed, 'a retry is not recognized');
    deepStrictEqual(again.head.etag, removed.head.etag);
  });
}
