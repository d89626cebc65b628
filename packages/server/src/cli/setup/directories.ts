import { existsSync, mkdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { SettingError } from '../../config/setting-error.ts';

/** Creates a directory and its parents, unless they exist. `where` names the flag or argument in the error message. */
export function makeDirectory(directory: string, where: string): void {
  try {
    makeDirectories(directory);
  } catch (error) {
    throw new SettingError(
      where,
      `cannot create the directory ${directory} (${(error as NodeJS.ErrnoException).code}); check the path and its permissions`,
    );
  }
}

/** Replaces `mkdirSync` with `recursive`, which hangs where no directory can be created, such as under `/proc`. */
function makeDirectories(directory: string): void {
  if (isDirectory(directory)) return;
  if (!existsSync(dirname(directory))) makeDirectories(dirname(directory));
  try {
    mkdirSync(directory);
  } catch (error) {
    // Another process may have created it in the meantime.
    if (!isDirectory(directory)) throw error;
  }
}

function isDirectory(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}
