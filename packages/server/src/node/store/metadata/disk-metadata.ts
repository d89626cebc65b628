// The metadata entries by which a store detects, at its next start, that its disk is a copy or was rolled back.
// Such a disk may lack writes that peers have seen. `StoreIdentity` checks for those lost writes after each start.

import type { Sequence } from '@meridian/core/base/ids';
import type { Store } from '../../../ports/store.ts';

/**
 * The name of the metadata entry that identifies the file that the store runs on, so that a copy of the
 * file can be recognized. It holds `Store.fileCreationTime`, a value that differs for each copy of the file, and is
 * written once the store is known to be up to date. An entry from an earlier release may list two such values.
 */
const FILE_ENTRY = 'lies-in';
const FILE_SEPARATOR = ' ';
/**
 * The metadata entry that holds `<store id> <sequence>` as of the store's start. It exists only until
 * the store is known to have lost no writes.
 */
const START_SEQUENCE_ENTRY = 'held-at-start';

/**
 * Whether the store's file differs from the file on which the store last ran. If so, the store was moved to another disk, or is an older
 * copy that may lack writes that its peers have seen.
 */
export function mayBeOlderDiskCopy(store: Store): boolean {
  const recordedFiles = store.metadataEntry(FILE_ENTRY);
  return (
    recordedFiles !== undefined &&
    store.fileCreationTime !== undefined &&
    !isAmong(recordedFiles, store.fileCreationTime)
  );
}

function isAmong(recordedFiles: string, birth: string): boolean {
  return recordedFiles.split(FILE_SEPARATOR).includes(birth);
}

/** Records the identity of the store's file. Call this once the store is known to be up to date, or has a new id. */
export async function recordFileIdentity(store: Store): Promise<void> {
  const { fileCreationTime } = store;
  if (fileCreationTime !== undefined && !isAmong(store.metadataEntry(FILE_ENTRY) ?? '', fileCreationTime))
    await store.setMetadataEntry(FILE_ENTRY, fileCreationTime);
}

/**
 * The sequence up to which an embedded store certainly has all of its own writes. Normally that is its current sequence.
 *
 * The exception is a store whose last run ended before the check for lost writes. For example, it started at sequence
 * 70, and merged records up to 95. Those may have reused the sequences of lost writes, so the result is 70.
 */
export function readStartSequence(store: Store): Sequence {
  const [id, startSequence] = (store.metadataEntry(START_SEQUENCE_ENTRY) ?? '').split(' ');
  return id === store.id ? (Math.min(Number(startSequence), store.sequence) as Sequence) : store.sequence;
}

/**
 * Persists the result of `readStartSequence`. Call this before anything is merged, so that the metadata entry reaches
 * the disk first.
 */
export async function recordStartSequence(store: Store, startSequence: Sequence): Promise<void> {
  const text = `${store.id} ${startSequence}`;
  if (store.metadataEntry(START_SEQUENCE_ENTRY) !== text) await store.setMetadataEntry(START_SEQUENCE_ENTRY, text);
}

/**
 * Deletes the stored record of the sequence at which the store started, once the store is known to have lost no writes. Call this before
 * the store's first write, so that the deletion reaches the disk ahead of that write.
 */
export async function clearStartSequence(store: Store): Promise<void> {
  if (store.metadataEntry(START_SEQUENCE_ENTRY)) await store.setMetadataEntry(START_SEQUENCE_ENTRY, '');
}
