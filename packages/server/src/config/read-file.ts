import { readFileSync } from 'node:fs';
import { SettingError } from './setting-error.ts';

/** Reads a file that a setting names. @throws SettingError with `missing` if there is none, or with the code of another error */
export function readNamedFile(path: string, missing: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    throw new SettingError(path, code === 'ENOENT' ? missing : `cannot be read (${code})`);
  }
}
