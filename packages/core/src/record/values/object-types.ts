// The types of value that have fields (JSON objects, hashes and sets), and their content types.

import { COLLECTION_MEDIA, JSON_MEDIA } from '../../base/media-types.ts';

/** A hash is a JSON object whose members are strings. A set is a JSON object whose members are all `true`. */
export type Collection = 'hash' | 'set';

/** The kinds of value that have fields. */
export type ObjectType = 'json' | Collection;

/**
 * Release 0.3.0 stored hashes and sets under these content types, as the text of a `FieldMap`. Stores,
 * backups and exports may still contain them.
 */
export const LEGACY_COLLECTION_MEDIA: Readonly<Record<Collection, string>> = {
  hash: 'application/vnd.meridian.hash+json',
  set: 'application/vnd.meridian.set+json',
};

export function contentTypeFor(type: ObjectType): string {
  return type === 'json' ? JSON_MEDIA : COLLECTION_MEDIA[type];
}

/** The collection type that a content type denotes, in the current format or the format of release 0.3.0. */
export function collectionTypeOf(contentType: string): Collection | undefined {
  if (contentType === COLLECTION_MEDIA.hash) return 'hash';
  return contentType === COLLECTION_MEDIA.set ? 'set' : legacyCollectionTypeOf(contentType);
}

export function legacyCollectionTypeOf(contentType: string): Collection | undefined {
  if (contentType === LEGACY_COLLECTION_MEDIA.hash) return 'hash';
  return contentType === LEGACY_COLLECTION_MEDIA.set ? 'set' : undefined;
}
