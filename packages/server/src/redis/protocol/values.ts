import { isUtf8 } from 'node:buffer';
import { KEY_BYTES_MAX } from '@meridian/core/base/request-limits';
import { type Collection, collectionTypeOf } from '@meridian/core/record/values/object-types';
import { checkKey } from '../../admission/check-key.ts';
import type { ReturnedValue } from '../../node/service/key-values.ts';
import { LARGE_BYTES } from '../limits.ts';
import { bytesToBinaryString } from './output.ts';
import { RedisError, rejection } from './replies.ts';

// Maps Redis keys and values to Meridian's. Redis arguments and replies are binary strings: one character per byte.

export type ValueType = 'string' | Collection;

const BEYOND_ASCII = /[\u0080-\uffff]/;

/** The Redis type of a value: a hash or a set if its content type says so, and otherwise a string. */
export function redisTypeOf({ contentType }: Pick<ReturnedValue, 'contentType'>): ValueType {
  return collectionTypeOf(contentType) ?? 'string';
}

export function wrongType(): RedisError {
  return new RedisError('WRONGTYPE Operation against a key holding the wrong kind of value');
}

/** @throws RedisError, INVALID_KEY */
export function parseKey(argument: string): string {
  const key = decodeUtf8Binary(argument);
  if (key !== undefined) return checkKey(key);
  throw rejection(
    'INVALID_KEY',
    "The key is not UTF-8. If the client serialises keys, as Spring's RedisTemplate does by default, make it send them as text.",
  );
}

/** `undefined` if these bytes are not UTF-8. */
export function decodeUtf8Binary(binary: string): string | undefined {
  if (!BEYOND_ASCII.test(binary)) return binary;
  const bytes = Buffer.from(binary, 'latin1');
  return isUtf8(bytes) ? bytes.toString('utf8') : undefined;
}

/** The longest prefix of these bytes that is valid UTF-8, and that fits in a key. */
export function validUtf8KeyPrefix(binary: string): string {
  let start = binary.slice(0, KEY_BYTES_MAX);
  while (decodeUtf8Binary(start) === undefined) start = start.slice(0, -1);
  return decodeUtf8Binary(start) as string;
}

export function keyToBinaryString(key: string): string {
  return BEYOND_ASCII.test(key) ? Buffer.from(key, 'utf8').toString('latin1') : key;
}

export function valueToBinaryString({ body }: Pick<ReturnedValue, 'body'>): string {
  return bytesToBinaryString(body);
}

/**
 * Converts a value, or a part of one, to a reply. A large value is not copied, unless it would retain much more memory than its own size.
 */
export function bytesToReply(bytes: Uint8Array): string | Uint8Array {
  const isShared = bytes.length >= LARGE_BYTES && bytes.buffer.byteLength - bytes.length < bytes.length / 8;
  return isShared ? bytes : bytesToBinaryString(bytes);
}

/** Copies a binary string that will be kept for long. A slice of a string retains the whole string in memory. */
export function detachedCopy(binary: string): string {
  return Buffer.from(binary, 'latin1').toString('latin1');
}

/** A string that is valid UTF-8 gets a content type with which HTTP and the console show it as text. */
export function toStoredValue(binary: string): Pick<ReturnedValue, 'body' | 'contentType'> {
  const body = Buffer.from(binary, 'latin1');
  return { body, contentType: isUtf8(body) ? 'text/plain;charset=utf-8' : 'application/octet-stream' };
}
