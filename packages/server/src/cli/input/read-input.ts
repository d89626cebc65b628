import { SettingError } from '../../config/setting-error.ts';

/**
 * Reads a file or stdin into memory. Stops and returns `undefined` as soon as it exceeds `bytesMax`.
 * @throws SettingError if it cannot be read
 */
export async function readInput(
  name: string,
  content: AsyncIterable<Uint8Array | string>,
  bytesMax: number,
): Promise<Buffer | undefined> {
  const pieces: Uint8Array[] = [];
  let bytes = 0;
  try {
    for await (const piece of content) {
      bytes += Buffer.byteLength(piece);
      if (bytes > bytesMax) return undefined;
      pieces.push(typeof piece === 'string' ? Buffer.from(piece) : piece);
    }
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new SettingError(name, code === 'ENOENT' ? 'there is no such file' : `cannot be read (${code})`);
  }
  return Buffer.concat(pieces);
}
