// Converts stored records into the values that clients see. A *collection* is a Redis hash or set. A *plain* record has
// only whole values and tombstones, and no CRDT entries.

import { type RecordKey, type StoreId, storeNameOf } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { Sibling, VersionedRecord } from '@meridian/core/record/entries/record';
import { CollectionFields } from '@meridian/core/record/objects/collection-fields';
import {
  originalContentType,
  parseCompressedValue,
  uncompressedSizeOf,
} from '@meridian/core/record/values/compressed-value';
import { collectionTypeOf, contentTypeFor } from '@meridian/core/record/values/object-types';
import { parseFieldPath } from '@meridian/core/record/values/paths';
import { contextOfValue } from '@meridian/core/record/view/contexts';
import { isPlainRecord } from '@meridian/core/record/view/key-parts';
import { KeyView, type ViewOptions } from '@meridian/core/record/view/key-view';
import { findOverruledRemovals } from '@meridian/core/record/view/overruled';
import { liveSiblings, shownValues, winningVersionOf } from '@meridian/core/record/view/whole-values';
import type { ReturnedValue } from '../service/key-values.ts';
import type { NodeContext } from '../store/context.ts';
import type { Tokens } from './tokens.ts';

const EMPTY_BODY = new Uint8Array(0);

/** The dependencies needed to convert stored values for a client. */
export type ValueReader = Pick<NodeContext, 'clusterClock' | 'placement' | 'valueCompressor'>;

/** The options for viewing a record of this namespace at the current time. */
export function viewOptionsOf(
  { clusterClock, valueCompressor }: ValueReader,
  { conflict }: Namespace,
  record: VersionedRecord,
): ViewOptions {
  // Reading the clock costs time, and is needed only if a value can expire. CRDT entries (`changes`) may set a TTL.
  const canExpire = record.changes !== undefined || record.siblings.some(({ expiresAtMs }) => expiresAtMs !== null);
  return {
    nowMs: canExpire ? clusterClock.wallMs() : 0,
    isLww: conflict === 'lww',
    decompress: valueCompressor.synchronous.decompress,
  };
}

/**
 * The live values of a record as clients see them, winner first. If there are several, each has its own context, with
 * which a client can replace just that value. `conflicts` lists the fields in which concurrent writes disagree.
 */
export function toSeenValues(
  reader: ValueReader,
  tokens: Tokens,
  key: RecordKey,
  record: VersionedRecord,
  viewOptions: ViewOptions,
): readonly ReturnedValue[] {
  const liveValues = shownValues(record, viewOptions);
  const values: readonly ReturnedValue[] =
    liveValues.length < 2
      ? liveValues.map((value) => toSeenValue(reader, value, value.writer ?? value.dot.store))
      : liveValues.map((value) => ({
          ...toSeenValue(reader, value, value.writer ?? value.dot.store),
          context: tokens.signContext(key, contextOfValue(record, value, viewOptions.decompress)),
          conflicts: value.conflicts,
        }));
  // Also list the deletes and field removals that lost a conflict with a concurrent write ("overruled").
  const overruledDeletes = liveValues[0] && findOverruledRemovals(record, liveValues[0], viewOptions);
  if (!overruledDeletes?.length) return values;
  const overruled = overruledDeletes.map(({ path, dot, timeMs }) => ({
    path: parseFieldPath(path),
    region: reader.placement.regionOfWriter(storeNameOf(dot.store)) ?? null,
    timeMs,
  }));
  return values.with(0, { ...(values[0] as ReturnedValue), overruled });
}

/**
 * The winning value of a record, for a reader that accesses a hash or set entry by entry.
 * `onDecompress` receives the uncompressed size of the stored collections before they are parsed, and may throw.
 */
export function winnerWithFields(
  reader: ValueReader,
  record: VersionedRecord,
  viewOptions: ViewOptions,
  onDecompress: ((bytes: number) => void) | undefined,
): readonly ReturnedValue[] {
  if (isPlainRecord(record) && !record.siblings.some(isCollection)) {
    const winner = liveSiblings(record, viewOptions)[0];
    return winner ? [toSeenValue(reader, winner, winner.dot.store)] : [];
  }
  const collections = record.siblings.filter(isCollection);
  if (collections.length > 0)
    onDecompress?.(collections.reduce((sum, sibling) => sum + uncompressedSizeOf(sibling), 0));
  const key = new KeyView(record, viewOptions);
  const [winner] = key.values;
  if (!winner) return [];
  const type = collectionTypeOf(originalContentType(winner));
  const object = type && key.objectOf(winner);
  if (!type || !object) return [toSeenValue(reader, winningVersionOf(winner), winner.writer)];
  // If `object` is a string, it names the reason why the value cannot be read as fields. `winner.sources` are the
  // stored values from which the object was built.
  const fields = typeof object === 'string' ? object : new CollectionFields(object, winner.sources);
  return [
    {
      ...toSeenValue(reader, { ...winner, body: EMPTY_BODY, contentType: contentTypeFor(type) }, winner.writer),
      fields,
    },
  ];
}

function isCollection(sibling: Sibling): boolean {
  return collectionTypeOf(originalContentType(sibling)) !== undefined;
}

/** The content type, timestamp and TTL of a record's winning value. The body is not serialized. */
export function winnerWithoutBody(
  reader: ValueReader,
  record: VersionedRecord,
  viewOptions: ViewOptions,
): readonly ReturnedValue[] {
  const [winner] = isPlainRecord(record) ? liveSiblings(record, viewOptions) : new KeyView(record, viewOptions).values;
  if (!winner) return [];
  const type = collectionTypeOf(originalContentType(winner));
  const { timeMs, expiresAtMs, dot } = winner;
  return [
    toSeenValue(
      reader,
      { body: EMPTY_BODY, contentType: type ? contentTypeFor(type) : originalContentType(winner), timeMs, expiresAtMs },
      dot.store,
    ),
  ];
}

/** Converts a stored value to the form that clients see. A compressed value must still go through `ValueCompressor.decompress`. */
export function toSeenValue(
  { placement }: Pick<NodeContext, 'placement'>,
  { body, contentType, timeMs, expiresAtMs }: Pick<Sibling, 'body' | 'contentType' | 'timeMs' | 'expiresAtMs'>,
  writer: StoreId,
): ReturnedValue {
  const region = placement.regionOfWriter(storeNameOf(writer)) ?? null;
  const compressed = parseCompressedValue({ body, contentType });
  if (compressed)
    return {
      body: compressed.frame,
      plainBytes: compressed.plainBytes,
      contentType: compressed.contentType,
      timeMs,
      region,
      expiresAtMs,
    };
  return { body: body ?? EMPTY_BODY, contentType, timeMs, region, expiresAtMs };
}
