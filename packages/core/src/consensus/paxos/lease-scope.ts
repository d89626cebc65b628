// Which values a read lease covers, and so which readers a proposal must wait for. docs/internals/registers.md has the numbered rules.

import { type StoreId, type StoreName, storeNameOf } from '../../base/ids.ts';
import type { RegisterValue } from './register.ts';

/**
 * What a reader may answer alone under a lease: all rows, or the values that have one of these stores as their home. The reader lists the
 * stores of its region. Grantors go by that list, so it does not matter what they know of regions or of the namespace's settings.
 */
export type LeaseScope = 'all' | readonly StoreName[];

/** The store that has written a value. `null` for a value that has no home. */
export type Home = StoreName | null;

export interface Reader {
  readonly id: StoreId;
  readonly scope: LeaseScope;
}

/**
 * The home of a value as it is stored. An intent counts whether it commits or not, because nodes learn its outcome at different times (rule
 * 4). A tombstone has no home, because a majority may remove its row and create the key again while one replica still has it (rule 3).
 */
export function homeOf(stored: RegisterValue | null | undefined): Home {
  const value = stored?.markers?.intent?.next ?? stored;
  return value?.body ? storeNameOf(value.writer) : null;
}

export function covers(scope: LeaseScope, home: Home): boolean {
  return scope === 'all' || (home !== null && scope.includes(home));
}

export function isSameScope(one: LeaseScope, other: LeaseScope): boolean {
  if (one === 'all' || other === 'all') return one === other;
  return one.length === other.length && one.every((store) => other.includes(store));
}

/**
 * The readers that must accept a proposal before it counts as chosen, or `undefined` if there are none (rule 2). If its base is known to be
 * chosen, no reader shows an earlier value any more, so only those count that may show the base. Otherwise `baseHome` is `undefined`.
 */
export function awaitedReaders(readers: readonly Reader[], baseHome: Home | undefined): readonly StoreId[] | undefined {
  const awaited = readers.filter(({ scope }) => baseHome === undefined || covers(scope, baseHome));
  return awaited.length > 0 ? awaited.map(({ id }) => id) : undefined;
}
