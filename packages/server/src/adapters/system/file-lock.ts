// An exclusive, cross-process lock on a file.

import { closeSync, openSync } from 'node:fs';
import { createRequire } from 'node:module';

/** The part of `fs-native-extensions` that is used here. */
interface NativeLocks {
  readonly tryLock: (file: number) => boolean;
}

export interface FileLock {
  release(): void;
}

/**
 * Locks a whole file. Returns `undefined` if any part of it is locked already. The operating system releases the lock
 * when the process ends, even if it crashes.
 * @throws the system's error if the file cannot be opened or locked
 */
export function lockFile(path: string): FileLock | undefined {
  // Loaded on demand, because most commands lock nothing.
  const { tryLock } = createRequire(import.meta.url)('fs-native-extensions') as NativeLocks;
  const file = openSync(path, 'a');
  let isLocked = false;
  try {
    isLocked = tryLock(file);
    return isLocked ? { release: () => closeSync(file) } : undefined;
  } finally {
    if (!isLocked) closeSync(file);
  }
}
