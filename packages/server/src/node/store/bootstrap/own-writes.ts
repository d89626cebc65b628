import { storeNameOf } from '@meridian/core/base/ids';
import type { VectorEntries } from '@meridian/core/protocol/message-fields';
import { vectorEntries, vectorOf } from '@meridian/core/protocol/vector-entries';
import type { Store } from '../../../ports/store.ts';

// A repeated bootstrap forgets the store's claims, also those about its own former ids. This file keeps these until the bootstrap ends,
// because the peer that can prove the disk to be an older copy may connect only later.

const OWN_WRITES_ENTRY = 'own-writes';

/** How sure a store is that its disk was put back to an earlier time. A disk that was only moved is suspected too. */
export type Rollback = 'suspected' | 'proven';

interface OwnWrites {
  readonly rollback?: Rollback | undefined;
  /** How far the disk has the writes of each former id of its store. */
  readonly held: VectorEntries;
}

/** Joins what was just `found` with what the disk says. The note of a bootstrap that has ended does not count. */
export function ownWritesOf(store: Store, found: Rollback | undefined, isBootstrapping: boolean): OwnWrites {
  const entry = isBootstrapping && store.metadataEntry(OWN_WRITES_ENTRY);
  const { rollback, held }: OwnWrites = entry ? JSON.parse(entry) : { held: [] };
  return { rollback: moreCertainOf(rollback, found), held: vectorEntries(vectorOf([...held, ...formerClaims(store)])) };
}

/** Call this before a bootstrap forgets the claims. */
export async function recordOwnWrites(store: Store, own: OwnWrites): Promise<void> {
  if (own.rollback || own.held.length > 0 || store.metadataEntry(OWN_WRITES_ENTRY))
    await store.setMetadataEntry(OWN_WRITES_ENTRY, JSON.stringify(own));
}

export function moreCertainOf(one: Rollback | undefined, other: Rollback | undefined): Rollback | undefined {
  return one === 'proven' ? one : (other ?? one);
}

function formerClaims({ id: ownId, positions }: Store): VectorEntries {
  return [...positions]
    .filter(([id]) => storeNameOf(id) === storeNameOf(ownId))
    .map(([id, { applied }]) => [id, applied]);
}
