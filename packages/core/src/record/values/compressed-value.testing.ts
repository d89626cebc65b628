import { type Compression, encodeCompressedValue } from './compressed-value.ts';

/** For values that are all too small to be compressed. */
export const NO_COMPRESSION: Compression = {
  compress: (value) => value,
  decompress: () => {
    throw new Error('no value is packed here');
  },
};

/** Packs every value. Its frame is the value backwards. */
export const BACKWARDS: Compression = {
  compress: ({ body, contentType }) =>
    encodeCompressedValue({ contentType, plainBytes: body.length, frame: body.toReversed() }),
  decompress: ({ frame }) => frame.toReversed(),
};
