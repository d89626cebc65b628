// Reads and writes the file named by `--session`, which keeps the session token from one command to the next.

import { closeSync, openSync, readFileSync, realpathSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { SettingError } from '../../config/setting-error.ts';

/**
 * Reads the session's token from its file. Opens the file for writing too, so that a file that cannot be written is
 * reported before the command sends a write.
 */
export function readSessionToken(file: string): string {
  let token: string;
  try {
    const descriptor = openSync(file, 'a+', 0o600);
    token = readFileSync(descriptor, 'utf8').trim();
    closeSync(descriptor);
  } catch (error) {
    throw new SettingError(
      file,
      `cannot open this file to keep a session token (${(error as NodeJS.ErrnoException).code}); give --session a writable file`,
    );
  }
  if (!/^[\w,-]*$/.test(token))
    throw new SettingError(
      file,
      'is not a session file: it holds something other than a session token; give --session a new or empty file',
    );
  return token;
}

export function writeSessionToken(file: string, token: string): void {
  const text = `${token}\n`;
  if (!replaceFile(file, text)) writeFileSync(file, text, { mode: 0o600 });
}

/**
 * Writes the text to a new file and renames it, so that a crash leaves either the old token or the new one. Returns false for a
 * device, for another user's file, and in a directory that accepts no new files: the caller writes those in place.
 */
function replaceFile(file: string, text: string): boolean {
  const stats = statSync(file, { throwIfNoEntry: false });
  if (!stats?.isFile() || stats.uid !== process.geteuid?.()) return false;
  // Follow a symbolic link, so that the rename replaces the file and not the link.
  const target = realpathSync(file);
  const partial = `${target}.${process.pid}.partial`;
  try {
    // 'wx' fails if the path exists: in a shared directory, it could be another user's symlink.
    writeFileSync(partial, text, { mode: stats.mode, flush: true, flag: 'wx' });
    renameSync(partial, target);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') rmSync(partial, { force: true });
    return false;
  }
}
