import { createWriteStream, type WriteStream } from 'node:fs';
import { isatty } from 'node:tty';
import { SettingError } from '../../config/setting-error.ts';

/**
 * Opens a file for writing rows. A new file is readable only by its owner, because no token protects the rows there.
 * @throws SettingError if the file cannot be written. The message refers to it as `givenPath`.
 */
export async function openForWriting(path: string, givenPath: string, flags: 'w' | 'wx' = 'w'): Promise<WriteStream> {
  const stream = createWriteStream(path, { flags, mode: 0o600 });
  const descriptor = await new Promise<number>((resolveOpen, reject) => {
    stream.once('open', resolveOpen);
    stream.once('error', (error: NodeJS.ErrnoException) =>
      reject(new SettingError(givenPath, `cannot be written (${error.code})`)),
    );
  });
  // The path may refer to a terminal, such as /dev/stdout, and `print` depends on `isTTY`.
  return Object.assign(stream, { isTTY: isatty(descriptor) });
}
