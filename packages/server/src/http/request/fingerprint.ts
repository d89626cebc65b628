// Hashes the content of a write that has an id, so that the node can distinguish a duplicate from a
// modified request (docs/internals/retries.md).

import { crc32 } from 'node:zlib';
import { jsonFingerprint } from '@meridian/core/base/json/fingerprint';
import { hashOfKey } from '@meridian/core/base/key-map';
import { essenceOf, JSON_MEDIA } from '@meridian/core/base/media-types';
import type { FastifyRequest } from 'fastify';
import { inTimeSlices } from '../../admission/time-slices.ts';
import { withoutByteOrderMark } from '../json/reader.ts';

declare module 'fastify' {
  interface FastifyRequest {
    /** Set by `fingerprintBody`, otherwise 0. */
    bodyFingerprint: number;
  }
}

/** The headers that change what a write does. Others, such as the timeout and the session, may differ between duplicates. */
const HEADERS = ['meridian-context', 'meridian-overlap', 'if-match', 'if-none-match', 'idempotency-key'] as const;

/** Sets `request.bodyFingerprint`. Large JSON is hashed in time slices, interleaved with other requests. */
export function fingerprintBody(request: FastifyRequest, bytes: Buffer): void | Promise<void> {
  const type = essenceOf(request.headers['content-type'] ?? '');
  const set = (hash: number): void => {
    request.bodyFingerprint = hashOfKey(type, hash);
  };
  const isJson = type === JSON_MEDIA || type.endsWith('+json');
  const hash = isJson ? inTimeSlices(jsonFingerprint(withoutByteOrderMark(bytes))) : crc32(bytes);
  return hash instanceof Promise ? hash.then(set) : set(hash);
}

/** A hash of the method, query, conditions and body. The node compares the namespace and key separately. */
export function fingerprintOf({ method, query, headers, bodyFingerprint }: FastifyRequest): number {
  let hash = hashOfKey(method, bodyFingerprint);
  for (const name of HEADERS) {
    const value = headers[name];
    if (value !== undefined) hash = hashOfKey(String(value), hashOfKey(name, hash));
  }
  // The order of parameters does not affect the hash.
  for (const [name, value] of Object.entries(query as object)) hash ^= hashOfKey(String(value), hashOfKey(name, 0));
  return hash;
}
