import type { Decompress, Frame } from '@meridian/core/record/values/compressed-value';

/** As HTTP names them (RFC 9110, 8.4.1). */
export type Coding = 'zstd' | 'gzip';

/** Compresses and expands bytes. Small inputs are done at once, without a promise. Large ones are done in the background. */
export interface Compressor {
  /** What it can write, the best first. Node 20 has no zstd, but can `decompress`. */
  readonly codings: readonly Coding[];
  /** `undefined` if too much waits already. */
  compress(bytes: Uint8Array, coding: Coding): Uint8Array | undefined | Promise<Uint8Array | undefined>;
  /** Expands a client's bytes, and stops as soon as there are more than `bytesMax`. */
  expand(bytes: Uint8Array, coding: Coding, bytesMax: number): Expanded | Promise<Expanded>;
  /** Expands frames that a node has made. */
  decompress(frames: readonly Frame[]): readonly Uint8Array[] | Promise<readonly Uint8Array[]>;
  /** For callers that cannot wait. These block the event loop, however large the input is. */
  readonly atOnce: { readonly zstd: (bytes: Uint8Array) => Uint8Array; readonly decompress: Decompress };
}

export type Expanded = Uint8Array | 'too-large' | 'damaged';
