// A Snappy decompressor for SSTable blocks.

import { LevelByteReader } from './byte-reader.ts';

// https://github.com/google/snappy/blob/main/format_description.txt
// The input is a series of elements. Each starts with a tag byte, whose low two bits give its kind: literal bytes, or a
// copy of earlier output. The distance back takes 11 bits in a `nearCopy`, 16 in a `copy`, and 32 in kind 3.
const ELEMENT = { literal: 0, nearCopy: 1, copy: 2 } as const;
/** In Snappy, the tag of a short literal holds its length. From this value on, the tag says how many following bytes hold the length. */
const LONG_LITERAL = 60;
/** Bytes are copied a word at a time where that stays within both buffers. The next element overwrites any excess bytes. */
const WORD = 4;

/**
 * Decompresses a block of a table file into the buffer that `allocate` returns. The block's checksum
 * must have been verified, because this function does not detect corruption.
 */
export function uncompress(input: Buffer, allocate = (bytes: number): Buffer => Buffer.allocUnsafe(bytes)): Buffer {
  const header = new LevelByteReader(input);
  const output = allocate(header.varint());
  const [inputEnd, outputEnd] = [input.length, output.length];
  // In the calls on these views, `true` means little-endian.
  const inputWords = new DataView(input.buffer, input.byteOffset, inputEnd);
  const outputWords = new DataView(output.buffer, output.byteOffset, outputEnd);
  for (let from = header.at, at = 0; from < inputEnd;) {
    const tag = input[from++] as number;
    const element = tag & 3;
    const size = tag >>> 2;
    if (element === ELEMENT.literal) {
      const lengthBytes = size < LONG_LITERAL ? 0 : size - LONG_LITERAL + 1;
      const length = 1 + (lengthBytes === 0 ? size : input.readUIntLE(from, lengthBytes));
      from += lengthBytes;
      if (length > 256 || from + length + WORD > inputEnd || at + length + WORD > outputEnd)
        output.set(input.subarray(from, from + length), at);
      else
        for (let bytesCopied = 0; bytesCopied < length; bytesCopied += WORD)
          outputWords.setInt32(at + bytesCopied, inputWords.getInt32(from + bytesCopied, true), true);
      from += length;
      at += length;
      continue;
    }
    let copyDistance = input[from] as number;
    let end = at + 1 + size;
    if (element === ELEMENT.nearCopy) {
      copyDistance += (size >>> 3) << 8;
      end = at + 4 + (size & 7);
      from += 1;
    } else if (element === ELEMENT.copy) {
      copyDistance = inputWords.getUint16(from, true);
      from += 2;
    } else {
      copyDistance = inputWords.getInt32(from, true);
      from += 4;
    }
    // The source of a copy may overlap the bytes that it produces.
    if (copyDistance < WORD || end + WORD > outputEnd)
      for (; at < end; at++) output[at] = output[at - copyDistance] as number;
    else for (; at < end; at += WORD) outputWords.setInt32(at, outputWords.getInt32(at - copyDistance, true), true);
    at = end;
  }
  return output;
}
