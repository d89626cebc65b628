import type { NodeName } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { expect, it } from 'vitest';
import { layoutOf } from '../../cluster.testing.ts';
import { stub } from '../context.testing.ts';
import { NamespaceQuotas } from './namespace-quotas.ts';

it('reports the sizes that have changed and one more in turn, and all to a new peer', () => {
  const bytes: Record<string, number> = {};
  const retainedNamespaces = () => [...'abc'.split('').map((id) => ({ id, quotaBytes: 9 })), { id: 'unlimited' }];
  const quotas = new NamespaceQuotas(
    stub({ catalog: { retainedNamespaces }, storeChunks: { usage: (id) => ({ bytes: bytes[id] ?? 0 }) } }),
  );
  const reported = () =>
    quotas
      .report()
      .map(([id]) => id)
      .join('');
  expect([reported(), reported()]).toEqual(['abc', 'b']);
  bytes.a = 1;
  expect(reported()).toBe('ca');
  quotas.reportAllAgain();
  expect(reported()).toBe('abc');
});

it.each([
  [{ us: 1 }, '', 40],
  [{ us: 2 }, '', 20],
  [{ us: 1, eu: 1 }, '', 50],
  [{ us: 1, eu: 1 }, 'eu-1', 40],
])('counts the largest single copy of the placement %j, while "%s" is down', (placement, down, expected) => {
  const id = namespaceIdFor('shop', 1);
  const quotas = new NamespaceQuotas(
    stub({
      storeName: 'us-1',
      storeChunks: { usage: () => ({ bytes: 10 }) },
      placement: { layout: layoutOf({ us: 2, eu: 1 }) },
      peers: { nodesOf: (node) => [{ node }], isLive: ({ node }) => node !== down },
    }),
  );
  quotas.onReport('us-2' as NodeName, [[id, 30]]);
  quotas.onReport('eu-1' as NodeName, [[id, 50]]);
  expect(quotas.usedBytes(stub({ id, placement }))).toBe(expected);
});
