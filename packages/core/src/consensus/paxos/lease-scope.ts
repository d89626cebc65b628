// A *read lease* lets one replica, the *reader*, serve strong reads from its own row. In return, the replicas that
// granted the lease (*grantors*) make proposers wait until the reader has accepted each new value. A lease may cover
// only the values with certain *homes*, where a value's home is the store that wrote it. This file decides which
// readers a proposal must wait for. The rule numbers refer to "Reading at home" in docs/internals/registers.md.

import { type StoreId, type StoreName, storeNameOf } from '../../base/ids.ts';
import type { RegisterValue } from './register.ts';

/**
 * The values that a reader may serve locally under a lease: all rows, or the values whose home is one
 * of these stores. The reader lists the stores of its region. Grantors rely only on that list, so
 * their own view of regions and namespace settings does not matter.
 */
export type LeaseScope = 'all' | readonly StoreName[];

/** The store that wrote a value. `null` for a value that has no home. */
export type Home = StoreName | null;

export interface LeaseReader {
  readonly id: StoreId;
  readonly scope: LeaseScope;
}

/**
 * The home of a stored value. If us-1 wrote the value and eu-1 has added an intent (a transaction's provisional write),
 * the home is eu-1 even if the transaction aborts, because nodes learn the outcome at different times (rule 4).
 * A tombstone has no home, because a majority may remove its row and create the key again while one replica still has
 * the tombstone (rule 3).
 */
export function homeStoreOf(stored: RegisterValue | null | undefined): Home {
  const value = stored?.markers?.intent?.next ?? stored;
  return value?.body ? storeNameOf(value.writer) : null;
}

export function scopeCovers(scope: LeaseScope, home: Home): boolean {
  return scope === 'all' || (home !== null && scope.includes(home));
}

export function isSameScope(one: LeaseScope, other: LeaseScope): boolean {
  if (one === 'all' || other === 'all') return one === other;
  return one.length === other.length && one.every((store) => other.includes(store));
}

/**
 * The readers that must accept a proposal before it counts as chosen, or `undefined` if there are none (rule 2).
 * `baseHome` is the home of the value that the proposal replaces. If us-1 wrote that value, only the readers whose
 * scope covers us-1 can serve it, so only they are awaited. This is safe only if that value is known to be chosen,
 * because then no reader still serves an older one. Otherwise `baseHome` is `undefined`, and all readers are awaited.
 */
export function awaitedReaders(
  readers: readonly LeaseReader[],
  baseHome: Home | undefined,
): readonly StoreId[] | undefined {
  const awaited = readers.filter(({ scope }) => baseHome === undefined || scopeCovers(scope, baseHome));
  return awaited.length > 0 ? awaited.map(({ id }) => id) : undefined;
}
