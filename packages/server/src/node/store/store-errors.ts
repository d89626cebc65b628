// Maps failures of the local store to the errors that clients receive.

import { MeridianError } from '@meridian/core/base/errors';
import { plainKeyOf, type RecordKey } from '@meridian/core/base/ids';
import { StoreFailedError, StoreFullError, StoreMismatchError } from '../../ports/store.ts';

/** The message of an error's innermost cause, which is the most specific: for example, that a database is read-only. */
export function rootCauseMessage(error: Error): string {
  return error.cause instanceof Error ? rootCauseMessage(error.cause) : error.message;
}

export function storeFullError(): MeridianError {
  return new MeridianError(
    'STORE_FULL',
    'The disk of this store is full. Nothing was written. Free some disk space, or write in another region.',
  );
}

/** Rethrows a store failure as the error that clients receive, and any other error unchanged. */
export function rethrowAsMeridianError(error: unknown): never {
  if (error instanceof StoreFullError) throw storeFullError();
  if (error instanceof StoreMismatchError)
    throw new MeridianError(
      'STORE_UNAVAILABLE',
      'The database of this store has lost rows, or got old ones back. Nothing was done. Try another region. "meridian status" shows the remedy.',
    );
  // `isDoubtful`: the failed write may have reached the disk.
  if (error instanceof StoreFailedError && error.isDoubtful)
    throw new MeridianError(
      'OUTCOME_UNKNOWN',
      'The store failed while it saved this write. The write may still be present after the node restarts. Read the key to find out.',
    );
  if (error instanceof StoreFailedError)
    throw new MeridianError(
      'STORE_UNAVAILABLE',
      'The store failed to write to its disk or database. Nothing was written. Try again later or in another region. The log of its node has the cause.',
    );
  throw error;
}

/**
 * The error for a write to a key that a layout change has moved away from this store. Nothing was
 * written, so another node can accept the write.
 */
export function layoutChangedError(): MeridianError {
  return new MeridianError(
    'REPLICA_UNAVAILABLE',
    'The layout has changed, and this store no longer accepts writes to this key. Nothing was written. Try again.',
  );
}

export function lostToCorruptionError(): MeridianError {
  return new MeridianError(
    'REPLICA_UNAVAILABLE',
    'This store has corrupt files, and may have lost the data in them. Nothing was done. Try again when other replicas can be reached. If there is no other replica, the operator has to restore a backup or accept the loss, as "meridian status" explains.',
  );
}

export function corruptRecordError(key: RecordKey): MeridianError {
  return new MeridianError(
    'REPLICA_UNAVAILABLE',
    'The record of a key is corrupt on disk. Nothing was done. The record is repaired automatically once all other replicas can be reached. If the key has no other replica, write the key again or delete it.',
    { key: plainKeyOf(key) },
  );
}
