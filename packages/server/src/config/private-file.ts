// Keeps files with secrets or tokens private: creates them with mode 0600, and warns if others can read them.

import { constants, statSync, writeFileSync } from 'node:fs';
import { SettingError } from './setting-error.ts';

const { S_IWUSR, S_IRGRP, S_IRWXG, S_IRWXO } = constants;

/** Returns a warning if other users on this machine can read the file. Windows has no such file modes. */
export function filePermissionWarnings(path: string): readonly string[] {
  if (process.platform === 'win32') return [];
  const { mode, uid } = statSync(path);
  // Group read access is tolerated if this user does not own the file or cannot write it. The file was then probably
  // provided through its group, as Kubernetes does with mode 0440.
  const isProvidedViaGroup = uid !== process.getuid?.() || (mode & S_IWUSR) === 0;
  const isShared = (mode & (S_IRWXG | S_IRWXO) & ~(isProvidedViaGroup ? S_IRGRP : 0)) !== 0;
  return isShared ? [`${path} can be read by others on this machine: chmod 600 it`] : [];
}

/**
 * Writes a line to a new file that only this user can read.
 * @throws SettingError if the file exists
 */
export function writePrivateFile(path: string, line: string): void {
  try {
    writeFileSync(path, `${line}\n`, { mode: 0o600, flag: 'wx' });
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    throw new SettingError(
      path,
      code === 'EEXIST'
        ? 'exists already and was not changed; choose another path, or move the file away'
        : `cannot be written (${code}); check that its directory exists and is writable`,
    );
  }
}
