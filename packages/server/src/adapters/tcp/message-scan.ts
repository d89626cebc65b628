// Validates the structure of untrusted msgpack input before it is decoded.

/** Well above the five levels of lists in real messages: a record in a row in a list in a result in a response. */
const DEPTH_MAX = 16;
/** The most values in one message, lists included. A message with 100,000 rows of two fields has about 300,000. */
const VALUES_MAX = 1_000_000;
/** How many values each enclosing list still expects. All calls of `isPlainMessage` share this stack. */
const enclosingValuesLeft = new Uint32Array(DEPTH_MAX);

/**
 * Whether `bytes[from..to)` is exactly one msgpack list of the plain values that messages consist of:
 * integers, 64-bit floats, strings, byte arrays, lists, true, false and null.
 * This runs before the decoder, which is not safe for untrusted input: it recurses as deep as the input is nested, creates
 * dates, errors, regular expressions and classes for extension codes, and quotes its input in errors.
 */
export function isPlainMessage(bytes: Uint8Array, from: number, to: number): boolean {
  let at = from;
  let depth = 0;
  let values = 0;
  /** The number of values still expected in the current list. */
  let valuesLeft = 1;
  while (true) {
    while (valuesLeft === 0) {
      if (depth === 0) return at === to;
      valuesLeft = enclosingValuesLeft[--depth] as number;
    }
    if (at >= to || ++values > VALUES_MAX) return false;
    valuesLeft--;
    const token = bytes[at++] as number;
    /** The length of the list that this token starts, or -1 if it starts no list. */
    let count = -1;
    // A small integer, contained in the token. At depth 0, only a list is allowed.
    if (token < 0x80 || token >= 0xe0) {
      if (depth === 0) return false;
      continue;
    }
    // A short string (from 0xa0) or a short list (from 0x90), whose length is contained in the token.
    if (token >= 0xa0 && token < 0xc0) at += token - 0xa0;
    else if (token >= 0x90 && token < 0xa0) count = token - 0x90;
    else {
      switch (token) {
        case 0xc0: // null
        case 0xc2: // false
        case 0xc3: // true
          break;
        case 0xcc: // uint 8
        case 0xd0: // int 8
          at += 1;
          break;
        case 0xcd: // uint 16
        case 0xd1: // int 16
          at += 2;
          break;
        case 0xce: // uint 32
        case 0xd2: // int 32
          at += 4;
          break;
        case 0xcb: // float 64
          at += 8;
          break;
        case 0xc4: // bytes 8
        case 0xd9: // text 8
          at += 1 + lengthAt(bytes, at, 1, to);
          break;
        case 0xc5: // bytes 16
        case 0xda: // text 16
          at += 2 + lengthAt(bytes, at, 2, to);
          break;
        case 0xc6: // bytes 32
        case 0xdb: // text 32
          at += 4 + lengthAt(bytes, at, 4, to);
          break;
        case 0xdc: // list 16
          count = lengthAt(bytes, at, 2, to);
          at += 2;
          break;
        case 0xdd: // list 32
          count = lengthAt(bytes, at, 4, to);
          at += 4;
          break;
        default: // maps, extensions, 64-bit integers, 32-bit floats: never sent
          return false;
      }
    }
    if (at > to) return false;
    if (count < 0) {
      if (depth === 0) return false;
      continue;
    }
    if (depth === DEPTH_MAX || count > to - at) return false;
    enclosingValuesLeft[depth++] = valuesLeft;
    valuesLeft = count;
  }
}

/** Returns a length beyond the end if the length field itself is truncated. */
function lengthAt(bytes: Uint8Array, at: number, width: number, to: number): number {
  if (at + width > to) return Number.MAX_SAFE_INTEGER;
  let length = 0;
  for (let end = at + width; at < end; at++) length = length * 256 + (bytes[at] as number);
  return length;
}
