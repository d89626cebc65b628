// Turns the bytes of a user's file into text, for imports, transactions, `.env`, token files and YAML.

import { getBOMEncoding } from '@exodus/bytes/encoding-lite.js';
import iconv from 'iconv-lite';
import { SettingError } from './setting-error.ts';

/** Decodes the next piece of a file. A call without a piece ends the file. */
export type Decoder = (piece?: Uint8Array) => string;

/**
 * A decoder for the encoding that the byte order mark in `head` names, and otherwise for `encoding`.
 * It throws a SettingError with `advice` for bytes that are invalid in the encoding.
 */
export function createDecoder(name: string, head: Uint8Array, advice: string, encoding = 'utf-8'): Decoder {
  // The Encoding Standard has no UTF-32, and would take its mark for that of UTF-16.
  const chosen = /^utf-?32/i.test(encoding) ? encoding : (getBOMEncoding(head) ?? encoding);
  const decoder = iconv.getDecoder(chosen, { fatal: true });
  return (piece) => {
    try {
      return (piece ? decoder.write(piece) : decoder.end()) ?? '';
    } catch {
      throw new SettingError(name, `expected text in ${chosen.toUpperCase()}, found other bytes. ${advice}`);
    }
  };
}

/** @throws SettingError unless the bytes are UTF-8, or UTF-16 with a byte order mark */
export function decodeText(name: string, bytes: Uint8Array): string {
  const decode = createDecoder(name, bytes, 'Save the file as UTF-8');
  return decode(bytes) + decode();
}
