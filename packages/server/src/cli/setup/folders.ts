import { existsSync, mkdirSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { SettingError } from '../../config/setting-error.ts';

/** Creates a folder and those above it, unless they exist. `where` names the flag or argument in the error. */
export function makeFolder(folder: string, where: string): void {
  try {
    makeFolders(folder);
  } catch (error) {
    throw new SettingError(where, `cannot create the directory ${folder} (${(error as NodeJS.ErrnoException).code})`);
  }
}

/** `mkdirSync` with `recursive` never returns where the system allows no folders, such as under `/proc`. */
function makeFolders(folder: string): void {
  if (isFolder(folder)) return;
  if (!existsSync(dirname(folder))) makeFolders(dirname(folder));
  try {
    mkdirSync(folder);
  } catch (error) {
    // Another process may have created it in the meantime.
    if (!isFolder(folder)) throw error;
  }
}

function isFolder(path: string): boolean {
  return statSync(path, { throwIfNoEntry: false })?.isDirectory() === true;
}
