import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { requireDownload, requireLaterTier } from './requirements.ts';

/** Where the tests keep what they download. It belongs to the user, and serves all checkouts. */
export function cacheFolder(name: string): string {
  return join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'meridian-tests', name);
}

/**
 * Returns the path of a folder in the cache. If it is missing, `fill` gets an empty one. Other processes may do the same
 * at the same time, so only a complete folder gets the name.
 * @throws MissingError if the folder is missing, and the tests may download nothing
 */
export function filledOnce(name: string, fill: (folder: string) => void): string {
  requireLaterTier(name);
  const folder = cacheFolder(name);
  if (existsSync(folder)) return folder;
  requireDownload(name);
  mkdirSync(cacheFolder(''), { recursive: true });
  const parent = mkdtempSync(`${folder}.partial-`);
  try {
    mkdirSync(join(parent, name));
    fill(join(parent, name));
    renameSync(join(parent, name), folder);
  } catch (error) {
    if (!existsSync(folder)) throw error;
  } finally {
    rmSync(parent, { recursive: true, force: true });
  }
  return folder;
}
