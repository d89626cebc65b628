import { TextEncoder } from '../runtime/platform.ts';

/*
 * Computes a key's partition as nodes do: the top 10 bits of its XXH3-64 hash with seed 0. The algorithm and its
 * constants follow the xxHash specification, github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md. The client
 * has no dependencies, so it implements the variants for 4 to 240 bytes itself.
 */

const BYTES_MAX = 240;
/** The start of the default secret. Inputs up to `BYTES_MAX` use no more of it. */
const SECRET_HEX =
  'b8fe6c3923a44bbe7c01812cf721ad1cded46de9839097db7240a4a4b7b3671fcb79e64eccc0e578825ad07dccff7221b8084674f743248ee03590e6813a264c' +
  '3c2852bb91c300cb88d0658b1b532ea371644897a20df94e3819ef46a9deacd8a8fa763fe39c343ff9dcbbc7c70b4f1d8a51e04bcdb45931c89f7ec9d9787364' +
  'eac5ac8334d3ebc3';
const SECRET = new DataView(Uint8Array.from(SECRET_HEX.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16)).buffer);
const [PRIME, MIX_1, MIX_2] = [0x9e3779b185ebca87n, 0x165667919e3779f9n, 0x9fb21c651e98df25n];

const low64Bits = (number: bigint): bigint => BigInt.asUintN(64, number);
const secretWordAt = (at: number): bigint => SECRET.getBigUint64(at, true);
const rotateLeft = (number: bigint, bits: bigint): bigint => low64Bits(number << bits) | (number >> (64n - bits));

/** The key's partition, from 0 to 1,023. `undefined` if the hash input is not 4 to 240 bytes long. */
export function partitionOf(namespaceId: string, key: string): number | undefined {
  const bytes = new TextEncoder().encode(`${namespaceId}\0${key}`);
  if (bytes.length < 4 || bytes.length > BYTES_MAX) return undefined;
  const input = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const hashOf = bytes.length <= 8 ? hash4To8Bytes : bytes.length <= 16 ? hash9To16Bytes : hash17To240Bytes;
  return Number(hashOf(input, bytes.length) >> 54n);
}

function hash4To8Bytes(input: DataView, length: number): bigint {
  const combinedWords = (BigInt(input.getUint32(0, true)) << 32n) | BigInt(input.getUint32(length - 4, true));
  let hash = combinedWords ^ secretWordAt(8) ^ secretWordAt(16);
  hash = low64Bits((hash ^ rotateLeft(hash, 49n) ^ rotateLeft(hash, 24n)) * MIX_2);
  hash = low64Bits((hash ^ ((hash >> 35n) + BigInt(length))) * MIX_2);
  return hash ^ (hash >> 28n);
}

function hash9To16Bytes(input: DataView, length: number): bigint {
  const first = input.getBigUint64(0, true) ^ secretWordAt(24) ^ secretWordAt(32);
  const last = input.getBigUint64(length - 8, true) ^ secretWordAt(40) ^ secretWordAt(48);
  const byteSwappedFirst = input.getBigUint64(0) ^ SECRET.getBigUint64(24) ^ SECRET.getBigUint64(32);
  return avalanche(BigInt(length) + byteSwappedFirst + last + multiplyAndFold(first, last));
}

function hash17To240Bytes(input: DataView, length: number): bigint {
  const mix16Bytes = (at: number, secretAt: number): bigint =>
    multiplyAndFold(
      input.getBigUint64(at, true) ^ secretWordAt(secretAt),
      input.getBigUint64(at + 8, true) ^ secretWordAt(secretAt + 8),
    );
  let sum = BigInt(length) * PRIME;
  if (length <= 128) {
    for (let at = 0; 2 * at < length; at += 16)
      sum += mix16Bytes(at, 2 * at) + mix16Bytes(length - at - 16, 2 * at + 16);
    return avalanche(sum);
  }
  for (let at = 0; at < 128; at += 16) sum += mix16Bytes(at, at);
  sum = avalanche(sum);
  for (let at = 128; at + 16 <= length; at += 16) sum += mix16Bytes(at, at - 125);
  return avalanche(sum + mix16Bytes(length - 16, 119));
}

function multiplyAndFold(one: bigint, other: bigint): bigint {
  const product = one * other;
  return low64Bits(product) ^ (product >> 64n);
}

function avalanche(sum: bigint): bigint {
  const hash = low64Bits((low64Bits(sum) ^ (low64Bits(sum) >> 37n)) * MIX_1);
  return hash ^ (hash >> 32n);
}
