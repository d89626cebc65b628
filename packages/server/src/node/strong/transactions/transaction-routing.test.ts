import type { NamespaceId, NodeName } from '@meridian/core/base/ids';
import { TRANSACT, type TransactCall } from '@meridian/core/protocol/calls';
import { REQUEST } from '@meridian/core/protocol/messages';
import { expect, it } from 'vitest';
import { codeOf } from '../../cluster.testing.ts';
import { TransactionRouting } from './transaction-routing.ts';

it('runs no forwarded transaction outside the regions of its namespace', async () => {
  const context = { self: { region: 'us' }, catalog: { isPlacedIn: (_id: string, region: string) => region === 'eu' } };
  const unused = {} as never;
  const routing = new TransactionRouting(context as never, unused, unused, unused, unused);
  const call: TransactCall = [TRANSACT, 'shop.1' as NamespaceId, [], [], null, false, false, []];
  expect(
    await codeOf(routing.onForwardedTransaction('eu-1' as NodeName, [REQUEST, 1, 'test', 1_000, call], call, unused)),
  ).toBe('REPLICA_UNAVAILABLE');
});
