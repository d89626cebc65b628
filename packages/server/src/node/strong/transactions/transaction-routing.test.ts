import type { NamespaceId, NodeName } from '@meridian/core/base/ids';
import type { Call } from '@meridian/core/protocol/calls';
import { expect, it } from 'vitest';
import { codeOf } from '../../cluster.testing.ts';
import { TransactionRouting } from './transaction-routing.ts';

it('runs no forwarded transaction outside the regions of its namespace', async () => {
  const context = { self: { region: 'us' }, catalog: { isPlacedIn: (_id: string, region: string) => region === 'eu' } };
  const unused = {} as never;
  const routing = new TransactionRouting(context as never, unused, unused, unused, unused);
  const call: Call<'transact'> = {
    kind: 'transact',
    namespace: 'shop.1' as NamespaceId,
    transaction: unused,
    hotKeys: [],
  };
  expect(await codeOf(routing.onForwardedTransaction('eu-1' as NodeName, 'test', call, unused))).toBe(
    'REPLICA_UNAVAILABLE',
  );
});
