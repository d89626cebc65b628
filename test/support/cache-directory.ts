import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { requireDownload, requireLaterTier } from './requirements.ts';

/** Where the tests keep what they download. It belongs to the user, and serves all checkouts. */
export function cacheDirectory(name: string): string {
  return join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'meridian-tests', name);
}

/**
 * Returns the path of a directory in the cache. If it is missing, `fill` gets an empty one. Other processes may do the same
 * at the same time, so only a complete directory gets the name.
 * @throws MissingError if the directory is missing, and the tests may download nothing
 */
export function filledOnce(name: string, fill: (directory: string) => void): string {
  requireLaterTier(name);
  const directory = cacheDirectory(name);
  if (existsSync(directory)) return directory;
  requireDownload(name);
  mkdirSync(cacheDirectory(''), { recursive: true });
  const parent = mkdtempSync(`${directory}.partial-`);
  try {
    mkdirSync(join(parent, name));
    fill(join(parent, name));
    renameSync(join(parent, name), directory);
  } catch (error) {
    if (!existsSync(directory)) throw error;
  } finally {
    rmSync(parent, { recursive: true, force: true });
  }
  return directory;
}
