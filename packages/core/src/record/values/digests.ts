// Short hashes that let field changes (CRDT entries) and contexts identify a value or a field's path without storing
// it. Records and tokens store these digests, so the hash functions must never change. They are not cryptographic: a
// client that forges a collision only disturbs writes to a key that it may write anyway.

import { utf8BytesOf } from '../../base/texts.ts';

/** The digest that a change records as the previous content of a missing field. No value has this digest. */
export const NO_DIGEST = 0;
/**
 * A change keeps the digests of only a limited number of its field's earlier contents. This digest stands for those
 * that it has dropped. No value has this digest.
 */
export const UNKNOWN_DIGEST = 2 ** 42;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;
const SPACE = 0x20;
const COMMA = 0x2c;
const OPEN_ARRAY = 0x5b;
const CLOSE_ARRAY = 0x5d;
const OPEN_OBJECT = 0x7b;
const CLOSE_OBJECT = 0x7d;

/** Two 32-bit hashes with different multipliers, of which the digest keeps 42 bits. */
class Digest {
  #low = 0x811c9dc5 | 0;
  #high = 0x2545f491;

  add(byte: number): void {
    this.#low = Math.imul(this.#low ^ byte, 0x01000193);
    this.#high = Math.imul((this.#high ^ byte) + (this.#high >>> 15), 0x2c1b3c6d);
  }

  get value(): number {
    return (this.#high >>> 22) * 2 ** 32 + (this.#low >>> 0) || 1;
  }

  /**
   * A well-mixed variant, for digests that are summed. `value` changes almost linearly with the last byte, so differences
   * in two members could cancel out: `{"x":2,"y":0}` would have the same sum as `{"x":3,"y":1}`.
   */
  get mixed(): number {
    const low = avalancheBits(this.#low ^ avalancheBits(this.#high));
    return (avalancheBits(this.#high + low) >>> 16) * 2 ** 32 + low;
  }
}

/** Makes each bit of the result depend on all bits of the number. The shifts and factors are those of MurmurHash3's last step. */
export function avalancheBits(number: number): number {
  const first = Math.imul(number ^ (number >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return (second ^ (second >>> 16)) >>> 0;
}

export function digestOfBytes(bytes: Uint8Array): number {
  const digest = new Digest();
  for (let at = 0; at < bytes.length; at++) digest.add(bytes[at] as number);
  return digest.value;
}

export function digestOfText(text: string): number {
  return digestOfBytes(utf8BytesOf(text));
}

/**
 * The digest of a JSON value, ignoring whitespace between tokens and the order of object members.
 * Clients rarely preserve either when they write a value back.
 */
export function digestOfJson(json: Uint8Array | undefined): number {
  if (!json) return NO_DIGEST;
  let digest = new Digest();
  /** For each open object, the enclosing digest and the sum of its members' digests. `undefined` for an open array. */
  const openContainers: ({ readonly outer: Digest; sum: number } | undefined)[] = [];
  let isInString = false;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at] as number;
    if (byte <= SPACE && !isInString) continue;
    const object = !isInString && (byte === COMMA || byte === CLOSE_OBJECT) ? openContainers.at(-1) : undefined;
    if (object) {
      object.sum = (object.sum + digest.mixed) % 2 ** 48;
      digest = byte === COMMA ? new Digest() : object.outer;
      if (byte === COMMA) continue;
      for (let remainingSum = object.sum; remainingSum > 0; remainingSum = Math.floor(remainingSum / 256))
        digest.add(remainingSum % 256);
    }
    digest.add(byte);
    if (byte === BACKSLASH) digest.add(json[++at] ?? 0);
    else if (byte === QUOTE) isInString = !isInString;
    else if (isInString) continue;
    else if (byte === CLOSE_OBJECT || byte === CLOSE_ARRAY) openContainers.pop();
    else if (byte === OPEN_ARRAY) openContainers.push(undefined);
    else if (byte === OPEN_OBJECT) {
      openContainers.push({ outer: digest, sum: 0 });
      digest = new Digest();
    }
  }
  return digest.value;
}
