import { expect, it, vi } from 'vitest';
import type { StoreMetrics } from '../../ports/store.ts';
import { onCluster, optionsOf } from '../cluster.testing.ts';
import { manualClock, stub } from '../store/context.testing.ts';
import { KeyCount } from './key-count.ts';

it('counts neither deleted keys, idempotency records nor namespaces, also right after the writes', () =>
  onCluster({ us: 1, eu: 1 }, async (cluster) => {
    const { keyValues, namespaces, status, transactions } = cluster.node('us-1').service;
    await namespaces.put('bank', { mode: 'strong' }, optionsOf());
    const value = { body: new TextEncoder().encode('1'), contentType: 'application/json' };
    const operations = ['ada', 'bob'].map((key) => ({ key, action: { kind: 'put', value } }) as const);
    for (const idempotencyKey of ['first', 'second'])
      await transactions.run('bank', { operations }, optionsOf({ conditions: { idempotencyKey } }));
    await cluster.put('us-1', 'gone', '1');
    await keyValues.delete('default', 'gone', undefined, optionsOf());
    await cluster.time.sleep(300);
    expect((await status.regions()).map(({ keys }) => keys)).toEqual([2, 2]);
    const { store } = await status.health();
    expect(store.keys).toBe(2);
    expect(store.records).toBe(6);
  }));

it('follows the number of records while a namespace is not scanned', () => {
  let size = { keys: 0, isComplete: false };
  const count = new KeyCount({
    catalog: { retainedNamespaces: () => [{ id: 'a' }], layout: { storedRowCount: 1 }, defaultDefinitionRowCount: 1 },
    storeChunks: { usage: () => size },
  } as never);
  const keysAt = (records: number) => count.countKeys({ records } as StoreMetrics);
  expect(keysAt(12)).toBe(10);
  size = { keys: 2, isComplete: true };
  expect(keysAt(103)).toBe(2);
  size = { keys: 0, isComplete: false };
  expect([keysAt(108), keysAt(50)]).toEqual([7, 0]);
});

it.each([
  [10_000, 1],
  [10_001, 0],
])('a status request rescans only a small store: it has %i records', async (records, scans) => {
  const scanStale = vi.fn(async () => {});
  const clock = { ...manualClock(), timer: () => () => {} };
  const context = {
    clock,
    catalog: { retainedNamespaces: () => [{ id: 'a' }] },
    storeChunks: { chunksOf: () => ({ scanStale }) },
  };
  await new KeyCount(stub(context)).refresh(stub({ records }));
  expect(scanStale).toHaveBeenCalledTimes(scans);
});
