import { crc32c } from '@node-rs/crc32';

const MASK_DELTA = 0xa282_ead8;

/** CRC-32C, masked as LevelDB stores it. */
export function maskedCrc32c(bytes: Uint8Array): number {
  const sum = crc32c(bytes);
  return (((sum >>> 15) | (sum << 17)) + MASK_DELTA) >>> 0;
}
