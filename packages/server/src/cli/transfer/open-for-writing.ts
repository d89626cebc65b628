import { createWriteStream, type WriteStream } from 'node:fs';
import { isatty } from 'node:tty';
import { SettingError } from '../../config/setting-error.ts';

/**
 * Opens the output file of `meridian export`, or the file for the failed rows of `meridian import`. A new file is
 * readable only by its owner, because the cluster's access control does not protect the data there.
 * @throws SettingError if the file cannot be written. The message refers to it as `givenPath`.
 */
export async function openForWriting(path: string, givenPath: string, flags: 'w' | 'wx' = 'w'): Promise<WriteStream> {
  const stream = createWriteStream(path, { flags, mode: 0o600 });
  const descriptor = await new Promise<number>((resolveOpen, reject) => {
    stream.once('open', resolveOpen);
    stream.once('error', (error: NodeJS.ErrnoException) =>
      reject(
        new SettingError(
          givenPath,
          `cannot be written (${error.code}); check that its directory exists and is writable`,
        ),
      ),
    );
  });
  // The path may refer to a terminal, such as /dev/stdout, and the code that prints to the stream checks `isTTY`.
  return Object.assign(stream, { isTTY: isatty(descriptor) });
}
