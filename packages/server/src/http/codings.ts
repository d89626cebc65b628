import { promisify } from 'node:util';
import * as zlib from 'node:zlib';
import { MeridianError } from '@meridian/core/wire/errors';

/** How bodies can be compressed (RFC 9110, 8.4.1), the best first. Node 20 has no zstd. */
export type Coding = 'zstd' | 'gzip';
export const CODINGS: readonly Coding[] = 'zstdCompressSync' in zlib ? ['zstd', 'gzip'] : ['gzip'];

/** Shorter answers are sent sooner than they are compressed. gzip takes ten times as long as zstd. */
const BYTES_MIN: Readonly<Record<Coding, number>> = { zstd: 2 * 1024, gzip: 16 * 1024 };
/** Up to this size, zstd takes less than a thread would need to begin. */
const AT_ONCE_BYTES_MAX = 32 * 1024;
const COMPRESSED_TYPE =
  /^Content-Type: (?:image\/(?!svg|bmp)|video\/|audio\/|font\/woff|application\/(?:zip|gzip|zstd|x-7z|x-rar|pdf))/im;

const gzip = promisify<Uint8Array, zlib.ZlibOptions, Buffer>(zlib.gzip);
const gunzip = promisify<Uint8Array, zlib.ZlibOptions, Buffer>(zlib.gunzip);
const zstd = promisify<Uint8Array, zlib.ZstdOptions, Buffer>(zlib.zstdCompress ?? zlib.gzip);
const unzstd = promisify<Uint8Array, zlib.ZstdOptions, Buffer>(zlib.zstdDecompress ?? zlib.gunzip);
/**
 * Node before version 26 reads only the first frame of zstd, and version 22 accepts one whose end is missing. It then reads this byte, which
 * follows the body, as a part of the frame, and that shows.
 */
const END = Uint8Array.of(0);
/**
 * Large answers are compressed by the threads that also sync the disk, so only one at a time. Others are sent as they are meanwhile.
 */
let isCompressing = false;

/** The coding for an answer with these headers and a body of this size, or `undefined`. */
export function codingFor(accept: string | undefined, headers: string, bytes: number): Coding | undefined {
  if (accept === undefined || bytes < BYTES_MIN.zstd || COMPRESSED_TYPE.test(headers)) return undefined;
  return CODINGS.find((coding) => bytes >= BYTES_MIN[coding] && accepts(accept, coding));
}

function accepts(header: string, coding: Coding): boolean {
  const wanted = header.split(',').map((part) =>
    part
      .trim()
      .toLowerCase()
      .split(/\s*;\s*/),
  );
  const found =
    wanted.find(([name]) => name === coding || (coding === 'gzip' && name === 'x-gzip')) ??
    wanted.find(([name]) => name === '*');
  return found !== undefined && !found.slice(1).some((parameter) => /^q=0(?:\.0*)?$/.test(parameter));
}

/** `undefined` if it would not become smaller, or nobody has time for it. */
export function compress(bytes: Uint8Array, coding: Coding): Buffer | undefined | Promise<Buffer | undefined> {
  const smaller = (compressed: Buffer): Buffer | undefined =>
    compressed.length < 0.9 * bytes.length ? compressed : undefined;
  if (coding === 'zstd' && bytes.length <= AT_ONCE_BYTES_MAX)
    return smaller(zlib.zstdCompressSync(bytes, { params: { [zlib.constants.ZSTD_c_compressionLevel]: 1 } }));
  if (isCompressing) return undefined;
  isCompressing = true;
  const compressing = coding === 'zstd' ? zstd(bytes, {}) : gzip(bytes, { level: zlib.constants.Z_BEST_SPEED });
  return compressing.then(smaller).finally(() => {
    isCompressing = false;
  });
}

/** The coding that a `Content-Encoding` names; `undefined` for a body as it is. @throws UNSUPPORTED_MEDIA_TYPE */
export function codingOf(header: string | undefined): Coding | undefined {
  const name = header?.trim().toLowerCase();
  if (name === undefined || name === '' || name === 'identity') return undefined;
  const coding = name === 'x-gzip' ? 'gzip' : CODINGS.find((known) => known === name);
  if (coding) return coding;
  throw new MeridianError(
    'UNSUPPORTED_MEDIA_TYPE',
    `Bodies can be compressed with ${CODINGS.join(' or ')} only. Send the body without "Content-Encoding".`,
  );
}

let unpacking: Promise<unknown> = Promise.resolve();

/**
 * Unpacks one body after the other, so that small bodies with large contents cannot fill the memory. Stops as soon as the content has more than
 * `bytesMax` bytes. @throws VALUE_TOO_LARGE, INVALID_BODY
 */
export function decompress(bytes: Uint8Array, coding: Coding, bytesMax: number): Promise<Buffer> {
  const small = unpackAtOnce(bytes, coding, bytesMax);
  if (small) return Promise.resolve(small);
  const unpacked = unpacking.then(() => unpack(bytes, coding, bytesMax));
  unpacking = unpacked.catch(() => undefined);
  return unpacked;
}

/** `undefined` if the content is large, or something is wrong with it. */
function unpackAtOnce(bytes: Uint8Array, coding: Coding, bytesMax: number): Buffer | undefined {
  if (bytes.length > AT_ONCE_BYTES_MAX) return undefined;
  const maxOutputLength = Math.min(bytesMax, AT_ONCE_BYTES_MAX);
  try {
    if (coding === 'gzip') return zlib.gunzipSync(bytes, { maxOutputLength });
    return ofWholeFrame(bytes, zlib.zstdDecompressSync(Buffer.concat([bytes, END]), { maxOutputLength, info: true }));
  } catch {
    return undefined;
  }
}

async function unpack(bytes: Uint8Array, coding: Coding, bytesMax: number): Promise<Buffer> {
  try {
    return await (coding === 'gzip' ? gunzip(bytes, { maxOutputLength: bytesMax }) : unpackZstd(bytes, bytesMax));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE')
      throw new MeridianError('VALUE_TOO_LARGE', `The body has more than ${bytesMax} bytes once it is unpacked.`, {
        bytesMax,
      });
    throw new MeridianError(
      'INVALID_BODY',
      coding === 'gzip'
        ? 'The body is damaged, or not compressed with gzip, as its "Content-Encoding" says.'
        : 'The body is damaged, or not one frame of zstd, as its "Content-Encoding" says.',
    );
  }
}

/** What Node returns with the option `info`. */
interface Unpacked {
  readonly buffer: Buffer;
  /** `bytesWritten`: how much of its input it has taken. */
  readonly engine: { readonly bytesWritten: number };
}

/** @throws Error for anything but whole frames */
async function unpackZstd(bytes: Uint8Array, bytesMax: number): Promise<Buffer> {
  return ofWholeFrame(bytes, await unzstd(Buffer.concat([bytes, END]), { maxOutputLength: bytesMax, info: true }));
}

function ofWholeFrame(bytes: Uint8Array, unpacked: unknown): Buffer {
  const { buffer, engine } = unpacked as Unpacked;
  if (engine.bytesWritten !== bytes.length) throw new RangeError('it has other bytes after the first frame');
  return buffer;
}
