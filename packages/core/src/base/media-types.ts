// Media type constants, and the rules for how a value of each type is carried in a JSON response.

export const JSON_MEDIA = 'application/json';
export const BYTES_MEDIA = 'application/octet-stream';

/** The content types of Redis's hashes and sets. They are JSON objects, so every other front end shows them as JSON. */
export const COLLECTION_MEDIA = { hash: 'application/json;kind=hash', set: 'application/json;kind=set' } as const;

/**
 * How the field `value` of a JSON response (the envelope) carries a stored value: as JSON, as a string of text, or as base64. The
 * content type decides. Text and JSON whose bytes do not match their type are sent as base64 too.
 */
export type ValueForm = 'json' | 'text' | 'base64';

const TEXT = /^(?:text\/.+|application\/(?:xml|yaml|javascript|x-ndjson|x-www-form-urlencoded)|.+\+(?:json|xml|yaml))$/;
const CHARSET = /;\s*charset\s*=\s*"?([^";\s]*)/i;
/** The charsets that count as UTF-8. US-ASCII is among them, because it is a subset. */
const UTF8_NAMES: ReadonlySet<string> = new Set(['utf-8', 'utf8', 'us-ascii']);

export function valueForm(type: string): ValueForm {
  if (type === JSON_MEDIA) return 'json';
  const essence = bareMediaType(type);
  if (essence !== JSON_MEDIA && !TEXT.test(essence)) return 'base64';
  // A JSON response is UTF-8, so text in another charset is sent as base64 to keep its bytes.
  if (!isInUtf8(type)) return 'base64';
  return essence === JSON_MEDIA ? 'json' : 'text';
}

/** A media type without its parameters, in lower case. */
export function bareMediaType(type: string): string {
  const end = type.indexOf(';');
  return (end < 0 ? type : type.slice(0, end)).trim().toLowerCase();
}

/** Whether the charset is UTF-8 or missing. */
export function isInUtf8(type: string): boolean {
  const charset = CHARSET.exec(type)?.[1];
  return charset === undefined || UTF8_NAMES.has(charset.toLowerCase());
}

const COMPRESSED_TYPE =
  /^(?:image\/(?!svg|bmp)|video\/|audio\/|font\/woff|application\/(?:zip|gzip|zstd|x-7z|x-rar|pdf))/i;

/** Whether values of this type are compressed by their own format, so that compressing them gains nothing. */
export function isCompressedType(contentType: string): boolean {
  return COMPRESSED_TYPE.test(contentType);
}
