import { readFileSync } from 'node:fs';
import { decodeText } from './decode-text.ts';
import { SettingError } from './setting-error.ts';

/**
 * Reads a file specified by a setting.
 * @throws SettingError with `messageIfMissing` if the file does not exist, or with the code of any other error
 */
export function readConfiguredFile(path: string, messageIfMissing: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    throw new SettingError(path, code === 'ENOENT' ? messageIfMissing : describeReadError(code));
  }
}

/** Like `readConfiguredFile`, and also throws if the file is not text. */
export function readConfiguredText(path: string, messageIfMissing: string): string {
  return decodeText(path, readConfiguredFile(path, messageIfMissing));
}

/** Explains why a file cannot be read, with advice for two errors that are common when mounting it into a container. */
export function describeReadError(code: string | undefined): string {
  const problem = `cannot be read (${code})`;
  if (code === 'EISDIR')
    return `${problem}: it is a directory. Docker creates one if the source of a mount does not exist`;
  const user = process.getuid?.();
  return code === 'EACCES' && user !== undefined
    ? `${problem}: allow user ${user} to read it and its directory`
    : problem;
}
