import { join } from 'node:path';
import { StoreOpenError } from '../../../ports/store.ts';
import { type FileLock, lockFile } from '../../system/file-lock.ts';

const LOCK_FILE = 'owner.lock';

/**
 * Locks the store against other processes. LevelDB's own lock is not enough: it is released while LevelDB is reopened,
 * and does not cover a salvage or a migration.
 * @throws StoreOpenError IN_USE, NOT_WRITABLE
 */
export function lockStore(path: string): FileLock {
  const lock = lockOwnerFile(join(path, LOCK_FILE));
  if (!lock)
    throw new StoreOpenError(
      'IN_USE',
      `the store at ${path} is in use by another process: stop that process, or use another directory`,
    );
  return lock;
}

function lockOwnerFile(file: string): FileLock | undefined {
  try {
    return lockFile(file);
  } catch (error) {
    throw new StoreOpenError(
      'NOT_WRITABLE',
      `${file} cannot be locked (${(error as Error).message}): check its permissions, and that its file system supports locks`,
      error,
    );
  }
}
