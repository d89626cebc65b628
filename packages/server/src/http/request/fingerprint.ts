// A client can attach an id to a write, so that the write is applied once even if it arrives twice. This file hashes
// the request's content, so that the node can distinguish a true duplicate from a different request with the same id
// (docs/internals/retries.md). `hashOfKey(text, seed)` serves as a general string hash here.

import { crc32 } from 'node:zlib';
import { jsonFingerprint } from '@meridian/core/base/json/fingerprint';
import { hashOfKey } from '@meridian/core/base/key-map';
import { bareMediaType, JSON_MEDIA } from '@meridian/core/base/media-types';
import type { FastifyRequest } from 'fastify';
import { inTimeSlices } from '../../admission/time-slices.ts';
import { withoutByteOrderMark } from '../json/reader.ts';

declare module 'fastify' {
  interface FastifyRequest {
    /** Set by `fingerprintBody`, otherwise 0. */
    bodyFingerprint: number;
  }
}

/**
 * The headers that change what a write does. Others, such as the timeout and the session, may differ between
 * duplicates.
 */
const HEADERS = ['meridian-context', 'meridian-overlap', 'if-match', 'if-none-match', 'idempotency-key'] as const;

/**
 * Sets `request.bodyFingerprint`. The node keeps no bodies, so this cannot wait until a duplicate arrives. JSON is
 * hashed without regard to its formatting, which a gateway may change, and in time slices if it is large.
 */
export function fingerprintBody(request: FastifyRequest, bytes: Buffer): void | Promise<void> {
  const type = bareMediaType(request.headers['content-type'] ?? '');
  const setFingerprint = (hash: number): void => {
    request.bodyFingerprint = hashOfKey(type, hash);
  };
  const isJson = type === JSON_MEDIA || type.endsWith('+json');
  const hash = isJson ? inTimeSlices(jsonFingerprint(withoutByteOrderMark(bytes))) : crc32(bytes);
  return hash instanceof Promise ? hash.then(setFingerprint) : setFingerprint(hash);
}

/** A hash of the method, query, conditions and body. The node compares the namespace and key separately. */
export function fingerprintRequest({ method, query, headers, bodyFingerprint }: FastifyRequest): number {
  let hash = hashOfKey(method, bodyFingerprint);
  for (const name of HEADERS) {
    const value = headers[name];
    if (value !== undefined) hash = hashOfKey(String(value), hashOfKey(name, hash));
  }
  // The order of parameters does not affect the hash.
  for (const [name, value] of Object.entries(query as object)) hash ^= hashOfKey(String(value), hashOfKey(name, 0));
  return hash;
}
