import { expect, it } from 'vitest';
import { codeOf, optionsOf } from '../cluster.testing.ts';
import type { NamespaceChange } from '../service/namespaces.ts';
import { SimulatedNode } from '../simulated-node.testing.ts';

const { service } = await SimulatedNode.start();
const put = (name: string, change: NamespaceChange) => service.namespaces.put(name, change, optionsOf());

it.each<[NamespaceChange, NamespaceChange]>([
  [{ defaultTtlSeconds: 1 }, { defaultTtlSeconds: 0 }],
  [{ ledgerKeepSeconds: 1 }, { ledgerKeepSeconds: 0 }],
  [{ keepDeletedSeconds: 0 }, { keepDeletedSeconds: -1 }],
  [{ keepDeletedSeconds: 2 }, { keepDeletedSeconds: 1.5 }],
  [{ quotaBytes: 1 }, { quotaBytes: 0 }],
  [{ quotaBytes: 2 }, { quotaBytes: 1.5 }],
  [{ mode: 'strong' }, { conflict: 'lww' }],
])('a namespace takes %j, rejects %j, and keeps what a later change does not name', async (valid, invalid) => {
  await put('shop', valid);
  expect(await codeOf(put('shop', invalid))).toBe('INVALID_NAMESPACE');
  expect(await put('shop', {})).toMatchObject({ namespace: valid, isNew: false });
  await service.drops.purge('shop', optionsOf());
});

it('a namespace never changes how its keys are partitioned', async () => {
  await put('carts', { partitionBy: 'key' });
  expect(await codeOf(put('carts', { partitionBy: 'key' }))).toBe('no error');
  expect(await codeOf(put('carts', { partitionBy: 'tag' }))).toBe('NAMESPACE_CONFLICT');
});

it('a name has at most 63 characters', async () => {
  expect(await codeOf(put('n'.repeat(63), {}))).toBe('no error');
  expect(await codeOf(put('n'.repeat(64), {}))).toBe('INVALID_NAMESPACE');
});
