import { isCompressedType } from '@meridian/core/base/media-types';
import {
  type Compression,
  encodeCompressedValue,
  type TypedBytes,
} from '@meridian/core/record/values/compressed-value';
import type { Compressor } from '../../../ports/compressor.ts';
import type { ReturnedValue } from '../../service/key-values.ts';

/** Values shorter than this are not compressed, because it would save too little. */
export const COMPRESSION_BYTES_MIN = 1024;
/** A value is stored compressed only if that shrinks it to this fraction of its size, or less. */
const COMPRESSED_SHARE_MAX = 0.8;

/** Compresses large values when clients write them, and decompresses them for readers. `record/values/compressed-value.ts` has the format. */
export class ValueCompressor {
  /** The total size of the values that this node has compressed, before and after compression. */
  readonly byteTotals = { before: 0, after: 0 };
  /** Compresses and decompresses on the calling thread, for code that cannot wait for a promise. */
  readonly synchronous: Compression;
  readonly #compressor: Compressor;

  constructor(compressor: Compressor) {
    this.#compressor = compressor;
    const { zstd, decompress } = compressor.synchronous;
    const compress = (value: TypedBytes): TypedBytes =>
      this.#isWorthTrying(value) ? this.#compressedIfSmallEnough(value, zstd(value.body)) : value;
    this.synchronous = { compress, decompress };
  }

  /**
   * Returns the form in which a value is stored: compressed if that saves enough, and unchanged if it
   * does not or if the compressor is too busy.
   */
  compress(value: TypedBytes): TypedBytes | Promise<TypedBytes> {
    if (!this.#isWorthTrying(value)) return value;
    const frame = this.#compressor.compress(value.body, 'zstd');
    return frame instanceof Promise
      ? frame.then((finishedFrame) => this.#compressedIfSmallEnough(value, finishedFrame))
      : this.#compressedIfSmallEnough(value, frame);
  }

  #isWorthTrying({ body, contentType }: TypedBytes): boolean {
    return body.length >= COMPRESSION_BYTES_MIN && !isCompressedType(contentType);
  }

  #compressedIfSmallEnough(value: TypedBytes, frame: Uint8Array | undefined): TypedBytes {
    const plainBytes = value.body.length;
    if (!frame || frame.length > COMPRESSED_SHARE_MAX * plainBytes) return value;
    const compressed = encodeCompressedValue({ contentType: value.contentType, plainBytes, frame });
    this.byteTotals.before += plainBytes;
    this.byteTotals.after += compressed.body.length;
    return compressed;
  }

  /**
   * Decompresses values to the bytes that their writers sent. `onDecompress` is first called with the
   * total decompressed size, and may abort by throwing.
   */
  decompress(
    values: readonly ReturnedValue[],
    onDecompress?: (bytes: number) => void,
  ): readonly ReturnedValue[] | Promise<readonly ReturnedValue[]> {
    // Only a compressed value has `plainBytes`, its decompressed size. Its body is a zstd frame.
    const frames = values.flatMap(({ body: frame, plainBytes }) =>
      plainBytes === undefined ? [] : [{ frame, plainBytes }],
    );
    onDecompress?.(frames.reduce((sum, { plainBytes }) => sum + plainBytes, 0));
    const withBodies = (bodies: readonly Uint8Array[]): readonly ReturnedValue[] => {
      let next = 0;
      return values.map((value) =>
        value.plainBytes === undefined
          ? value
          : { ...value, body: bodies[next++] as Uint8Array, plainBytes: undefined },
      );
    };
    const bodies = this.#compressor.decompress(frames);
    return bodies instanceof Promise ? bodies.then(withBodies) : withBodies(bodies);
  }
}
