import type { Decompress, Frame } from '@meridian/core/record/values/compressed-value';

/** Content codings, as named in HTTP (RFC 9110, 8.4.1). */
export type Coding = 'zstd' | 'gzip';

/** Compresses and decompresses bytes. Small inputs are processed synchronously, and large inputs in the background. */
export interface Compressor {
  /** `undefined` if too much work is already queued. */
  compress(bytes: Uint8Array, coding: Coding): Uint8Array | undefined | Promise<Uint8Array | undefined>;
  /** Decompresses a client's bytes, and stops as soon as the output exceeds `bytesMax`. */
  decompressUpload(
    bytes: Uint8Array,
    coding: Coding,
    bytesMax: number,
  ): DecompressedUpload | Promise<DecompressedUpload>;
  /** Decompresses stored values (zstd *frames*), which a node has compressed itself. */
  decompress(frames: readonly Frame[]): readonly Uint8Array[] | Promise<readonly Uint8Array[]>;
  /** Synchronous variants, for callers that cannot wait. They block the event loop, however large the input is. */
  readonly synchronous: { readonly zstd: (bytes: Uint8Array) => Uint8Array; readonly decompress: Decompress };
}

/** The decompressed bytes, or why there are none: they exceed `bytesMax`, or the input is corrupt. */
export type DecompressedUpload = Uint8Array | 'too-large' | 'damaged';
