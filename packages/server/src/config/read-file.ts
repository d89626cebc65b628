import { readFileSync } from 'node:fs';
import { SettingError } from './setting-error.ts';

/** Reads a file that a setting names. @throws SettingError with `missing` if there is none, or with the code of another error */
export function readNamedFile(path: string, missing: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    throw new SettingError(path, code === 'ENOENT' ? missing : unreadable(code));
  }
}

/** Says why a file cannot be read. Both usual causes come from mounting it into a container. */
export function unreadable(code: string | undefined): string {
  const problem = `cannot be read (${code})`;
  if (code === 'EISDIR')
    return `${problem}: it is a directory. Docker creates one if the source of a mount does not exist`;
  const user = process.getuid?.();
  return code === 'EACCES' && user !== undefined
    ? `${problem}: allow user ${user} to read it and its directory`
    : problem;
}
