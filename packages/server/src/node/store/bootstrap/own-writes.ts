import { storeNameOf } from '@meridian/core/base/ids';
import { type VectorEntries, vectorOf } from '@meridian/core/protocol/fields';
import type { Store } from '../../../ports/store.ts';

// Preserves, during a bootstrap, the evidence needed to prove that a store's disk was rolled back to a snapshot.
// For example, the disk has the store's own writes, made under a former store id, up to sequence 70. A peer that has
// seen them up to 90 proves the rollback. But that peer may connect only after a new bootstrap has reset the store's
// claims (replication watermarks), including the 70. So `Bootstrap` first copies the claims about the store's former
// ids into a metadata entry, which is used until the bootstrap ends.

const OWN_WRITES_ENTRY = 'own-writes';

/**
 * How certain a store is that its disk was rolled back to a snapshot. A moved disk looks the same, so it is
 * `suspected`.
 */
export type RollbackCertainty = 'suspected' | 'proven';

interface OwnWrites {
  readonly rollback?: RollbackCertainty | undefined;
  /** For each former id of the store, the sequence up to which the disk has its writes. */
  readonly held: VectorEntries;
}

/**
 * Returns the saved metadata entry, merged with the store's current claims about its former ids and with a newly
 * detected rollback. Unless `isBootstrapping`, the entry is left over from a finished bootstrap, and is ignored.
 */
export function loadOwnWrites(
  store: Store,
  detectedRollback: RollbackCertainty | undefined,
  isBootstrapping: boolean,
): OwnWrites {
  const entry = isBootstrapping && store.metadataEntry(OWN_WRITES_ENTRY);
  const { rollback, held }: OwnWrites = entry ? JSON.parse(entry) : { held: [] };
  return {
    rollback: moreCertainOf(rollback, detectedRollback),
    held: [...vectorOf([...held, ...formerClaims(store)])],
  };
}

/** Saves the rollback state and the claims about former ids. Call this before a bootstrap resets the claims. */
export async function recordOwnWrites(store: Store, ownWrites: OwnWrites): Promise<void> {
  if (ownWrites.rollback || ownWrites.held.length > 0 || store.metadataEntry(OWN_WRITES_ENTRY))
    await store.setMetadataEntry(OWN_WRITES_ENTRY, JSON.stringify(ownWrites));
}

export function moreCertainOf(
  one: RollbackCertainty | undefined,
  other: RollbackCertainty | undefined,
): RollbackCertainty | undefined {
  return one === 'proven' ? one : (other ?? one);
}

function formerClaims({ id: ownId, positions }: Store): VectorEntries {
  return [...positions]
    .filter(([id]) => storeNameOf(id) === storeNameOf(ownId))
    .map(([id, { applied }]) => [id, applied]);
}
