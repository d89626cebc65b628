import {
  type NamespaceId,
  type NodeName,
  namespaceIdOf,
  type RecordKey,
  type StoreId,
  storeNameOf,
} from '@meridian/core/ids';
import type { EndLeaseCall, LeaseCall, LeaseResult } from '@meridian/core/wire/calls';
import type { Catalog } from '../../store/catalog.ts';

/** A reader that asks for leases but accepts nothing gets none for so long. Otherwise each write would wait for it. */
export const PAUSE_MS = 10_000;

/** The leases that this store has given to readers, for each namespace. Its acceptor names them to proposers. */
export interface Grantor {
  /** Whether any lease is granted, in any namespace. */
  readonly hasReaders: boolean;
  /** The stores that may read in the namespace because of this one. */
  readersIn(namespace: NamespaceId): readonly StoreId[];
  onLease(from: NodeName, call: LeaseCall): LeaseResult | Promise<LeaseResult>;
  /** A proposer cannot reach the reader. Resolves once the lease that runs now is over. */
  onEnd(call: EndLeaseCall): Promise<StoreId>;
  onTick(): void;
  /** Whether all leases from before this epoch of the layout have run out. The store must have noted the epoch. */
  isOverIn(epoch: number): boolean;
  /**
   * Call this before another store is filled from here. `write` notes its id, and is `undefined` if the id is noted already. Resolves once the
   * leases from before have run out, because a new disk does not know what the disk before it has granted.
   */
  meet(id: StoreId, write: (() => Promise<void>) | undefined): Promise<void>;
}

/** The readers that hold the key; `undefined` for none. Ask only once the row that is reported can be read by others. */
export function readersOf(grantor: Grantor, catalog: Catalog, key: RecordKey): readonly StoreId[] | undefined {
  if (!grantor.hasReaders) return undefined;
  const readers = grantor.readersIn(namespaceIdOf(key)).filter((id) => catalog.isHeldBy(storeNameOf(id), key));
  return readers.length > 0 ? readers : undefined;
}
