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
  /** Whether it has any. */
  readonly hasReaders: boolean;
  /** The stores that may read in the namespace because of this one. */
  readersIn(namespace: NamespaceId): readonly StoreId[];
  onLease(from: NodeName, call: LeaseCall): LeaseResult | Promise<LeaseResult>;
  /** A proposer cannot reach the reader. Resolves once the lease that runs now is over. */
  onEnd(call: EndLeaseCall): Promise<StoreId>;
  onTick(): void;
  /** Whether no reader can count on this store any more, now that its disk has this epoch of a layout that changes. */
  isOverIn(epoch: number): boolean;
  /**
   * Has `write` note the id of another store, unless that is done. Resolves once no lease runs that counts on a former disk of that store. The
   * new disk does not know what the former one has granted, so it must not be filled from here before.
   */
  meet(id: StoreId, write: (() => Promise<void>) | undefined): Promise<void>;
}

/** The readers that hold the key; `undefined` for none. Ask only once the row that is reported can be read by others. */
export function readersOf(grantor: Grantor, catalog: Catalog, key: RecordKey): readonly StoreId[] | undefined {
  if (!grantor.hasReaders) return undefined;
  const readers = grantor.readersIn(namespaceIdOf(key)).filter((id) => catalog.isHeldBy(storeNameOf(id), key));
  return readers.length > 0 ? readers : undefined;
}
