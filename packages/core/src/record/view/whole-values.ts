// Produces the bytes that a client gets when it reads a whole key, rather than single fields.
//
// An edit of a field does not rewrite the stored object, but adds a *change* (CRDT entry) to the record. `KeyView`
// returns such an object as a `VisibleValue` whose `body` is still the stored one, and whose `object` has the current
// fields. This file serializes `object`, and returns the result as the `body` of a `WholeValue`.
//
// One body cannot show conflicting writes of a field. So if stores A and B concurrently set `size` to 1 and 2, and B
// wins, the object is returned in two *versions*: the winning version with `size` 2, and A's losing version with
// `size` 1. The put that stored the object can lose a field too, and then has a losing version of its own.

import type { StoreId } from '../../base/ids.ts';
import type { Dot } from '../causality/dot.ts';
import { isLive, type Sibling, type VersionedRecord } from '../entries/record.ts';
import { PREFER_PUT, type Removal, type ResolvedObject } from '../objects/resolved-object.ts';
import { originalContentType } from '../values/compressed-value.ts';
import { contentTypeFor, legacyCollectionTypeOf } from '../values/object-types.ts';
import { isPlainRecord } from './key-parts.ts';
import { KeyView, type StoredValue, type ViewOptions, type VisibleValue } from './key-view.ts';
import type { LosingVersionId } from './losing-version.ts';
import { type ObjectVersions, serializedVersions } from './object-versions.ts';

/** Identifies one of the versions of an object whose fields are in conflict. */
export interface Version {
  /** Identifies the object, and so is the same in all its versions. Normally the dot of the put that stored it. */
  readonly baseDot: Dot;
  /** Whose losing fields this version shows: a store's or the put's. Unset for the winning version. */
  readonly loser?: LosingVersionId | undefined;
  /** Whether one of these losing fields is a nested object with edited members, and so may combine several writes. */
  readonly hasLostObject?: boolean;
  /** A digest of the conflicting fields and this version's values in them. Other fields do not affect it. */
  readonly digest: number;
}

/** A value as clients get it. It may still be compressed. */
export interface WholeValue extends StoredValue {
  /** The store that last changed the value, if that is not the store in its dot. */
  readonly writer?: StoreId | undefined;
  readonly version?: Version | undefined;
  /** The fields in which concurrent writes disagree. Only the winning version of an object has them. */
  readonly conflicts?: readonly (readonly string[])[] | undefined;
  /** The removals of fields that still show, because a concurrent write won. Only the winning version has them. */
  readonly lostRemovals?: readonly Removal[] | undefined;
}

/**
 * The visible values of a key, winner first. A tombstone does not hide values that were written concurrently with it.
 * Under last-writer-wins, only the winner is shown, and nothing if the winner is a tombstone or has expired.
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

/** All values of a key, with every version of each object. */
export function wholeValuesOf({ values }: KeyView): readonly WholeValue[] {
  // The edited objects that puts have stored. An object that edits alone have created has no `sources`.
  const objects = values.filter(({ object, sources }) => object && sources.length > 0);
  return values.flatMap((value) => {
    // An edit applies to all sibling objects, which would then all report the edit's timestamp and writer. So if there
    // are several, each reports those of its own put, by which clients can tell them apart.
    const source = objects.length > 1 && objects.includes(value) ? value.sources[0] : undefined;
    return versionsOf(source ? { ...value, timeMs: source.timeMs, writer: source.dot.store } : value);
  });
}

/** A value with its changes applied. In a field where a change conflicts with the put, it shows the put's content. */
export function versionPreferringPut(value: VisibleValue): WholeValue {
  return withBody(value, value.object?.json(PREFER_PUT) ?? value.body);
}

/** A value with the winner in each of its fields. This is cheaper than `versionsOf`, and lists no `conflicts`. */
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
