import { type Packing, packedValue } from './compressed-value.ts';

/** For values that are all too small to be packed. */
export const NO_PACKING: Packing = {
  pack: (value) => value,
  unpack: () => {
    throw new Error('no value is packed here');
  },
};

/** Packs every value. Its frame is the value backwards. */
export const BACKWARDS: Packing = {
  pack: ({ body, contentType }) => packedValue({ contentType, plainBytes: body.length, frame: body.toReversed() }),
  unpack: ({ frame }) => frame.toReversed(),
};
