// Decompresses the input of `meridian import`.

import { Readable, type Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import * as zlib from 'node:zlib';
import { CommandFailure, EXIT } from '../../exit-codes.ts';
import { type PeekedInput, peek } from '../peek.ts';

/** Enough for the magic number of a compression format, and for a byte order mark. */
const HEAD_BYTES = 4;
const CHUNK_BYTES = 256 * 1024;
const GZIP = Buffer.from([0x1f, 0x8b]);
const ZSTD = Buffer.from([0x28, 0xb5, 0x2f, 0xfd]);

/** Decompresses gzip and zstd, even if they are nested. */
export async function decompressed(stream: AsyncIterable<Uint8Array>, name: string): Promise<PeekedInput> {
  let peeked = await peek(stream, HEAD_BYTES);
  for (let decoder = decoderFor(peeked.head); decoder; decoder = decoderFor(peeked.head))
    peeked = await peek(decodeStream(peeked.bytes, decoder, name), HEAD_BYTES);
  return peeked;
}

function decoderFor(head: Buffer): Transform | undefined {
  if (startsWith(head, GZIP)) return zlib.createGunzip({ chunkSize: CHUNK_BYTES });
  return isZstd(head) ? zlib.createZstdDecompress({ chunkSize: CHUNK_BYTES, rejectGarbageAfterEnd: true }) : undefined;
}

/** `pzstd` begins its files with a skippable frame, which has one of 16 magic numbers (RFC 8878, 3.1.2). */
function isZstd(head: Buffer): boolean {
  return startsWith(head, ZSTD) || (head.length >= 4 && head.readUInt32LE() >>> 4 === 0x184d2a5);
}

function startsWith(head: Buffer, signature: Uint8Array): boolean {
  return head.subarray(0, signature.length).equals(signature);
}

async function* decodeStream(
  compressed: AsyncIterable<Uint8Array>,
  decoder: Transform,
  name: string,
): AsyncGenerator<Uint8Array, void, void> {
  // The pipeline's errors can be ignored here, because the loop below throws them too.
  pipeline(Readable.from(compressed), decoder).catch(() => {});
  try {
    for await (const piece of decoder) yield piece as Uint8Array;
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    if (!/^(Z|ZSTD|ERR_TRAILING_JUNK)_/.test(code)) throw error;
    const what = code === 'Z_BUF_ERROR' ? 'is incomplete' : 'is corrupt';
    throw new CommandFailure(EXIT.failed, `The compressed data of ${name} ${what}. Copy or create the file again.`);
  }
}
