import { expect, it } from 'vitest';
import { storedKey, stub } from '../../../store/context.testing.ts';
import { leaseHoldersOfKey } from './grantor.ts';

it('makes a write wait only for the lease holders that are replicas of its key', () => {
  const awaited = (...readers: string[]) =>
    leaseHoldersOfKey(
      stub({ hasLeaseHolders: true, leaseHoldersIn: () => readers.map((id) => ({ id })) }),
      stub({ isHeldBy: (store) => store === 'eu-1' }),
      storedKey('a'),
    );
  expect([awaited('eu-1.a', 'eu-2.a'), awaited('eu-2.a')]).toEqual([[{ id: 'eu-1.a' }], undefined]);
});
