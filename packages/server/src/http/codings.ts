// Negotiates HTTP content codings (compression) for responses and request bodies.

import { MeridianError } from '@meridian/core/base/errors';
import { isCompressedType } from '@meridian/core/base/media-types';
import type { Coding } from '../ports/compressor.ts';

/**
 * The minimum response size for each coding. Shorter responses take less time to send than to
 * compress. gzip takes ten times as long as zstd.
 */
const BYTES_MIN: Readonly<Record<Coding, number>> = { zstd: 2 * 1024, gzip: 16 * 1024 };
export const COMPRESSED_BYTES_MIN = BYTES_MIN.zstd;
/** The supported codings, best first. */
export const CODINGS = ['zstd', 'gzip'] as const;
const CONTENT_TYPE_LINE = /^Content-Type: (.*)/im;
const WEIGHT = /;\s*q\s*=\s*([^;\s]*)/;

/** A parsed `Accept-Encoding` header (RFC 9110, 12.5.3). */
interface AcceptedCodings {
  /** The codings that the client weights at least as high as no coding, best first. */
  readonly codings: readonly Coding[];
  /** Whether the client rejects uncompressed responses. */
  readonly needsCoding: boolean;
}

/** Clients send the same header repeatedly, so the last result is cached. */
let lastParsed: { readonly header: string; readonly wanted: AcceptedCodings } | undefined;

export function parseAcceptedCodings(header: string): AcceptedCodings {
  if (lastParsed?.header !== header) lastParsed = { header, wanted: parseAcceptEncoding(header) };
  return lastParsed.wanted;
}

function parseAcceptEncoding(header: string): AcceptedCodings {
  const weights = new Map<string, number>();
  for (const part of header.toLowerCase().split(',')) {
    const name = (part.split(';')[0] as string).trim();
    const weight = Number(WEIGHT.exec(part)?.[1] ?? 1);
    weights.set(name === 'x-gzip' ? 'gzip' : name, Number.isNaN(weight) ? 1 : weight);
  }
  const weightOf = (coding: Coding): number => weights.get(coding) ?? weights.get('*') ?? 0;
  // A header that does not list `identity` allows it, as the last choice.
  const uncompressedWeight = weights.get('identity') ?? weights.get('*');
  const codings = CODINGS.filter((one) => weightOf(one) > 0 && weightOf(one) >= (uncompressedWeight ?? 0));
  return {
    codings: codings.sort((one, other) => weightOf(other) - weightOf(one)),
    needsCoding: uncompressedWeight === 0,
  };
}

/**
 * Chooses the coding of a response with these header lines and this size.
 * `accept` is the request's `Accept-Encoding`. Returns `undefined` for no compression.
 */
export function chooseResponseCoding(accept: string | undefined, headers: string, bytes: number): Coding | undefined {
  // A short response is compressed only if the client insists, with a weight such as `identity;q=0`, hence the `=`.
  if (accept === undefined || (bytes < BYTES_MIN.zstd && !accept.includes('='))) return undefined;
  const acceptedByClient = parseAcceptedCodings(accept);
  if (!acceptedByClient.needsCoding && isCompressedType(CONTENT_TYPE_LINE.exec(headers)?.[1] ?? '')) return undefined;
  return acceptedByClient.codings.find((one) => acceptedByClient.needsCoding || bytes >= BYTES_MIN[one]);
}

/**
 * The coding that a `Content-Encoding` header names, or `undefined` for an uncompressed body.
 * @throws UNSUPPORTED_MEDIA_TYPE
 */
export function parseContentEncoding(header: string): Coding | undefined {
  const name = header.trim().toLowerCase();
  if (name === '' || name === 'identity') return undefined;
  const coding = name === 'x-gzip' ? 'gzip' : CODINGS.find((known) => known === name);
  if (coding) return coding;
  throw new MeridianError(
    'UNSUPPORTED_MEDIA_TYPE',
    `Bodies can be compressed with ${CODINGS.join(' or ')} only. Send the body uncompressed, and without "Content-Encoding".`,
  );
}
