import type { RestoredRecord } from '@meridian/client/types';
import { releasedFormOf } from '@meridian/core/released/released-form';
import { isCollectionMedia } from '@meridian/core/wire/media-types';

/*
 * A backup is read with hashes and sets as JSON objects. An upgraded node converts those while the upgrade is unfinished. A node of
 * release 0.3.0 would store them as they come, and show them to clients of Redis as strings.
 */

export function hasCollections(records: readonly RestoredRecord[]): boolean {
  return records.some(({ values }) => values.some(({ contentType }) => isCollectionMedia(contentType)));
}

/** The record with its hashes and sets in the form of release 0.3.0, which all nodes understand. */
export function withReleasedCollections({ key, values }: RestoredRecord): RestoredRecord {
  const converted = values.map((value) => {
    if (!isCollectionMedia(value.contentType)) return value;
    const { body, contentType } = releasedFormOf({ ...value, body: Buffer.from(value.body, 'base64') });
    return { ...value, body: Buffer.from(body).toString('base64'), contentType };
  });
  return { key, values: converted };
}
