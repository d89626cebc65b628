import { expect, it } from 'vitest';
import { stub } from '../../../store/context.testing.ts';
import { listLeaseHolderRegions } from './lease-holders.ts';

it('names each region with a lease once, for the namespaces with local reads', () => {
  const namespaces = [
    { id: 'a', name: 'a', localReads: 'all' },
    { id: 'b', name: 'b', localReads: 'all' },
    { id: 'c', name: 'c' },
  ];
  const holders = listLeaseHolderRegions(
    stub({
      self: { region: 'us' },
      catalog: { all: () => namespaces },
      peers: { bestNodeOfStore: () => ({ region: 'eu' }) },
    }),
    stub({ leaseHoldersIn: () => [{ id: 'eu-1.a' }, { id: 'eu-2.a' }] }),
    stub({ unexpiredIn: (id) => (id === 'a' ? [{}] : []) }),
  );
  expect(holders).toEqual([
    { name: 'a', regions: ['us', 'eu'] },
    { name: 'b', regions: ['eu'] },
  ]);
});
