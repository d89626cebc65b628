// Media types: validation of `Content-Type`, and content negotiation with `Accept`.

import { MeridianError } from '@meridian/core/base/errors';
import { bareMediaType, JSON_MEDIA } from '@meridian/core/base/media-types';
import { CONTENT_TYPE_LENGTH_MAX } from '@meridian/core/base/request-limits';
import { ACCEPT_REQUESTING_TICKET } from '@meridian/core/base/write-id';

export const BYTES_MEDIA = 'application/octet-stream';
/** The whole body is the merge patch (RFC 7396). */
export const MERGE_PATCH_MEDIA = 'application/merge-patch+json';
/** A list of operations (RFC 6902), which is not supported. */
export const JSON_PATCH_MEDIA = 'application/json-patch+json';

const PRINTABLE = /^[\x20-\x7e]*$/;

/** The type to store with a raw body. @throws UNSUPPORTED_MEDIA_TYPE */
export function contentTypeToStore(type: string | undefined): string {
  if (type === undefined) return BYTES_MEDIA;
  if (type.length > CONTENT_TYPE_LENGTH_MAX || !PRINTABLE.test(type)) {
    throw new MeridianError(
      'UNSUPPORTED_MEDIA_TYPE',
      `The "Content-Type" must have at most ${CONTENT_TYPE_LENGTH_MAX} characters, all of printable ASCII.`,
      {
        lengthMax: CONTENT_TYPE_LENGTH_MAX,
      },
    );
  }
  return type;
}

const MEDIA_TYPE_PATTERN = /^[!#$%&'*+.^_`|~0-9a-z-]+\/[!#$%&'*+.^_`|~0-9a-z-]+[\t ]*(?:;|$)/i;

/** Whether a `Content-Type` may have this value: `type/subtype` with optional parameters. */
export function isMediaType(type: string): boolean {
  return MEDIA_TYPE_PATTERN.test(type);
}

/** `envelope`: a JSON object with the value and its metadata. `bytes`: only the value, as it is stored. */
export type ResponseForm = 'envelope' | 'bytes';

/**
 * The form in which an `Accept` header requests a value of `type`: the envelope, unless the header
 * prefers the value's own type or `application/octet-stream`.
 * @throws NOT_ACCEPTABLE if the header accepts neither form
 */
export function negotiateResponseForm(accept: string | undefined, type: string): ResponseForm {
  if (accept === undefined || accept === '*/*' || accept === JSON_MEDIA) return 'envelope';
  if (accept === ACCEPT_REQUESTING_TICKET) return 'envelope';
  if (accept === BYTES_MEDIA) return 'bytes';
  const envelope = qualityOf(accept, JSON_MEDIA);
  const bytes = Math.max(
    qualityIgnoringCatchAll(accept, BYTES_MEDIA),
    qualityIgnoringCatchAll(accept, bareMediaType(type)),
  );
  if (bytes > envelope) return 'bytes';
  if (envelope > 0) return 'envelope';
  if (qualityOf(accept, BYTES_MEDIA) > 0) return 'bytes';
  throw new MeridianError(
    'NOT_ACCEPTABLE',
    `The header "Accept" must allow ${JSON_MEDIA} to get the value with its metadata, or ${bareMediaType(type)} or ${BYTES_MEDIA} to get its raw bytes.`,
  );
}

/** The quality value of a type that `Accept` lists exactly, or by a wildcard such as `image/*`. */
function qualityIgnoringCatchAll(accept: string, media: string): number {
  return exactQualityOf(accept, media) ?? exactQualityOf(accept, subtypeWildcardOf(media)) ?? 0;
}

function subtypeWildcardOf(media: string): string {
  return `${media.slice(0, media.indexOf('/'))}/*`;
}

/** The most specific matching range applies (RFC 9110, 12.5.1). */
function qualityOf(accept: string, media: string): number {
  return (
    exactQualityOf(accept, media) ??
    exactQualityOf(accept, subtypeWildcardOf(media)) ??
    exactQualityOf(accept, '*/*') ??
    0
  );
}

function exactQualityOf(accept: string, media: string): number | undefined {
  for (const range of accept.split(',')) {
    const [type, ...parameters] = range.split(';').map((part) => part.trim().toLowerCase());
    if (type !== media) continue;
    const q = parameters.find((parameter) => parameter.startsWith('q='));
    const quality = q === undefined ? 1 : Number(q.slice(2));
    return quality >= 0 && quality <= 1 ? quality : 0;
  }
  return undefined;
}
