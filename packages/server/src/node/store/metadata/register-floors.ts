// The two metadata entries that a store keeps per strong namespace about the deleted registers that it has
// garbage-collected: a *floor*, which keeps late Paxos messages from resurrecting them, and a count of removals.

import { type NamespaceId, namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { type Floor, highestFloor, NO_FLOOR } from '@meridian/core/consensus/paxos/floor';
import type { UpdateView } from '../../../ports/store.ts';

type MetadataView = Pick<UpdateView, 'metadataEntry'>;

const FLOOR_PREFIX = 'register-floor/';

/**
 * Reads the *floor* of a namespace, which is all that this store keeps of the deleted registers that it has
 * removed: their highest Paxos round and version. For a key without a row, the store acts as if it had promised
 * that round. The floor is raised in the transaction that removes the registers.
 */
export function readNamespaceFloor(metadata: MetadataView, id: NamespaceId): Floor {
  const entry = metadata.metadataEntry(FLOOR_PREFIX + id);
  if (entry === undefined) return NO_FLOOR;
  const [round, version] = entry.split(' ').map(Number);
  return round === undefined || version === undefined ? NO_FLOOR : { round, version };
}

export function readFloorForKey(metadata: MetadataView, key: RecordKey): Floor {
  return readNamespaceFloor(metadata, namespaceIdOf(key));
}

/**
 * Returns the metadata entry that raises a namespace's floor (the highest Paxos round and version among its removed registers)
 * to `floor`. Returns no entry if the stored floor is already that high, because a floor never decreases.
 */
export function entriesToRaiseFloor(
  metadata: MetadataView,
  id: NamespaceId,
  floor: Floor,
): readonly (readonly [string, string])[] {
  const before = readNamespaceFloor(metadata, id);
  const { round, version } = highestFloor([before, floor]);
  return round > before.round || version > before.version ? [[FLOOR_PREFIX + id, `${round} ${version}`]] : [];
}

const COUNT_PREFIX = 'register-removals/';

/**
 * How many times this store has removed registers of a namespace, or has agreed to remove them.
 * A snapshot read of several keys reads them twice, to check that none has changed. A key that has no row both times
 * could still have been created and removed in between. An unchanged count rules that out.
 * `undefined` until the first snapshot read has started the count.
 */
export function removalCountOf(metadata: MetadataView, id: NamespaceId): number | undefined {
  const count = metadata.metadataEntry(COUNT_PREFIX + id);
  return count === undefined ? undefined : Number(count);
}

/** Returns the metadata entry that starts the count at 0, or no entry if the count has been started. */
export function entriesToStartRemovalCount(
  metadata: MetadataView,
  id: NamespaceId,
): readonly (readonly [string, string])[] {
  return removalCountOf(metadata, id) === undefined ? [[COUNT_PREFIX + id, '0']] : [];
}

/** Returns the metadata entry that increments the count, or no entry if the count has not been started. */
export function entriesToCountRemoval(metadata: MetadataView, id: NamespaceId): readonly (readonly [string, string])[] {
  const count = removalCountOf(metadata, id);
  return count === undefined ? [] : [[COUNT_PREFIX + id, String(count + 1)]];
}
