// Decompresses the responses that bypass `fetch`, in Node.js.

import type { HttpResponse } from '../http/messages.ts';

const DECODERS = { zstd: 'zstdDecompress', gzip: 'gunzip', br: 'brotliDecompress', deflate: 'inflate' } as const;
/** A larger body is decompressed off the main thread. */
const SYNC_BYTES_MAX = 64 * 1024;

/** The value of `Accept-Encoding`. */
export const ACCEPTED_CODINGS = 'zstd, gzip';

/** The response with its body decompressed. The promise rejects if the body is corrupt. */
export function decoded(response: HttpResponse): HttpResponse | Promise<HttpResponse> {
  const { status, headers, bytes } = response;
  const coding = bytes.length > 0 ? headers.get('content-encoding')?.toLowerCase() : undefined;
  if (coding === undefined || !Object.hasOwn(DECODERS, coding)) return response;
  const decoder = DECODERS[coding as keyof typeof DECODERS];
  return decompress(bytes, decoder).then((decompressedBytes) => ({ status, headers, bytes: decompressedBytes }));
}

async function decompress(bytes: Uint8Array, decoder: (typeof DECODERS)[keyof typeof DECODERS]): Promise<Uint8Array> {
  const zlib = process.getBuiltinModule('node:zlib');
  if (bytes.length <= SYNC_BYTES_MAX) return zlib[`${decoder}Sync`](bytes);
  const decode = zlib[decoder] as (
    input: Uint8Array,
    done: (error: Error | null, decompressedBytes: Buffer) => void,
  ) => void;
  return new Promise((resolve, reject) =>
    decode(bytes, (error, decompressedBytes) => (error ? reject(error) : resolve(decompressedBytes))),
  );
}
