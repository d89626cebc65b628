// Serializes the visible values of a key in full, for every reader that does not select single fields.
// If stores A and B concurrently set the field `size` to 1 and 2, the object appears in two *versions*: the winner with
// 2, and a losing version with 1. There is one for each losing writer, or *party*: a store that edited fields, or the
// put that stored the object. A *change* is a CRDT entry, which such an edit adds to the record.
// The input is a `VisibleValue`. If it has an `object`, its changes have yet to be serialized into its `body`.

import type { StoreId } from '../../base/ids.ts';
import type { Dot } from '../causality/dot.ts';
import { isLive, type Sibling, type VersionedRecord } from '../entries/record.ts';
import { PREFER_PUT, type Removal, type ResolvedObject } from '../objects/shown-object.ts';
import { originalContentType } from '../values/compressed-value.ts';
import { contentTypeFor, legacyCollectionTypeOf } from '../values/object-types.ts';
import { isPlainRecord } from './key-parts.ts';
import type { LosingVersionId } from './losing-party.ts';
import { type ObjectVersions, serializedVersions } from './object-versions.ts';
import { KeyView, type StoredValue, type ViewOptions, type VisibleValue } from './shown-key.ts';

/** Identifies one of the versions of an object whose fields are in conflict. */
export interface Version {
  /** The dot of the value from which all versions are derived. */
  readonly baseDot: Dot;
  /** The party whose losing fields this version shows. Unset for the winning version. */
  readonly loser?: LosingVersionId | undefined;
  /** Whether one of the losing fields is an object, whose members may come from other writes. */
  readonly hasLostObject?: boolean;
  /** The digest of the conflicting fields and of this version's values in them. Changes to other fields do not affect it. */
  readonly digest: number;
}

/** A value as clients get it. It may still be compressed. */
export interface WholeValue extends StoredValue {
  /** The store that last changed the value, if that is not the store in its dot. */
  readonly writer?: StoreId | undefined;
  readonly version?: Version | undefined;
  /** The fields in which concurrent writes disagree. Only the winning version of an object has them. */
  readonly conflicts?: readonly (readonly string[])[] | undefined;
  /** The field removals that lost a conflict. Only the winning version of an object has them. */
  readonly lostRemovals?: readonly Removal[] | undefined;
}

/**
 * The visible values of a key, winner first. A tombstone does not hide values that were written concurrently with it, except
 * under last-writer-wins. In that mode only the winner is shown, and nothing if the winner is a tombstone or has expired.
 */
export function shownValues(record: VersionedRecord | undefined, viewOptions: ViewOptions): readonly WholeValue[] {
  if (!record) return [];
  if (isAsStored(record)) return liveSiblings(record, viewOptions);
  const key = new KeyView(record, viewOptions);
  return viewOptions.isLww ? key.values.slice(0, 1).map((value) => winningVersionOf(value)) : wholeValuesOf(key);
}

/** Whether a key shows any value. */
export function isShown(record: VersionedRecord | undefined, viewOptions: ViewOptions): boolean {
  if (!record) return false;
  return (
    (isPlainRecord(record) ? liveSiblings(record, viewOptions) : new KeyView(record, viewOptions).values).length > 0
  );
}

/** All values of a key. An object whose fields are in conflict appears once more for each losing party. */
export function wholeValuesOf({ values }: KeyView): readonly WholeValue[] {
  // `sources` are the stored values behind a value. An object that edits alone have created has none.
  const objects = values.filter(({ object, sources }) => object && sources.length > 0);
  return values.flatMap((value) => {
    // An edit applies to all sibling objects, which would then all report the edit's timestamp and writer. So if there
    // are several, each reports those of its own put, by which clients can tell them apart.
    const source = objects.length > 1 && objects.includes(value) ? value.sources[0] : undefined;
    return versionsOf(source ? { ...value, timeMs: source.timeMs, writer: source.dot.store } : value);
  });
}

/** A value with its field changes applied, except that the put's content wins wherever a change conflicts with it. */
export function versionPreferringPut(value: VisibleValue): WholeValue {
  return withBody(value, value.object?.json(PREFER_PUT) ?? value.body);
}

/** A value with the winner in each of its fields. `withLosers` is false, so no losing version is serialized. */
export function winningVersionOf(value: VisibleValue): WholeValue {
  return value.object ? withWinner(value, serializedVersions(value, value.object, false)) : withBody(value, value.body);
}

/** The winning version of a value, followed by its losing versions, if any. */
export function versionsOf(value: VisibleValue): readonly WholeValue[] {
  if (!value.object) return [winningVersionOf(value)];
  const versions = serializedVersions(value, value.object, true);
  const { conflicts, digest, losers } = versions;
  if (losers.length === 0) return [withWinner(value, versions)];
  return [
    { ...withWinner(value, versions), conflicts, version: { baseDot: value.dot, digest } },
    ...losers.map(({ body, loser, digest, hasLostObject, ...write }) => ({
      ...withBody(value, body),
      ...write,
      version: { baseDot: value.dot, loser, digest, hasLostObject },
    })),
  ];
}

function withWinner(value: VisibleValue, { winner, lostRemovals }: ObjectVersions): WholeValue {
  const whole = withBody(value, winner);
  return lostRemovals.length === 0 ? whole : { ...whole, lostRemovals };
}

function withBody(value: VisibleValue, body: Uint8Array): WholeValue {
  const { dot, timeMs, expiresAtMs, session, writer, object } = value;
  return {
    dot,
    timeMs,
    body,
    contentType: object ? typeOfObject(value, object) : value.contentType,
    expiresAtMs,
    session,
    writer,
  };
}

function typeOfObject(value: VisibleValue, { type }: ResolvedObject): string {
  return type === 'json' ? originalContentType(value) : contentTypeFor(type);
}

/**
 * Whether a record's siblings can be returned exactly as stored: it is *plain* (has only values and tombstones), and
 * has no hash or set in the format of release 0.3.0, which must be converted. This runs for every read.
 */
function isAsStored(record: VersionedRecord): boolean {
  if (!isPlainRecord(record)) return false;
  for (const sibling of record.siblings) if (legacyCollectionTypeOf(originalContentType(sibling))) return false;
  return true;
}

/** The live values of a record without changes, as they are stored. */
export function liveSiblings({ siblings }: VersionedRecord, { nowMs, isLww }: ViewOptions): readonly StoredValue[] {
  const values = isLww && siblings.length > 1 ? siblings.slice(0, 1) : siblings;
  for (const value of values) if (!isLive(value, nowMs)) return onlyLive(values, nowMs);
  return values as readonly StoredValue[];
}

function onlyLive(siblings: readonly Sibling[], nowMs: number): readonly StoredValue[] {
  return siblings.filter((value): value is StoredValue => isLive(value, nowMs));
}
