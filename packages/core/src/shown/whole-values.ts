// Writes out what a key shows as whole values, for every reader that does not pick single fields.

import { sameDot } from '../causality/dot.ts';
import { isLive, type Sibling, type VersionedRecord } from '../causality/record.ts';
import type { StoreId } from '../ids.ts';
import { mediaOf, releasedCollectionOf } from '../objects/object-types.ts';
import { namesIn, type Path } from '../objects/paths.ts';
import type { Choose, Rival, ShownObject } from '../objects/shown-object.ts';
import { typeOfValue } from '../wire/packed-value.ts';
import { isPlainRecord } from './key-parts.ts';
import { type Showing, ShownKey, type ShownValue, type StoredValue } from './shown-key.ts';

/** A value as clients get it. It may still be packed. Its dot tells it apart from the key's other values. */
export interface WholeValue extends StoredValue {
  /** The store that has last changed it, if that is not the store of its dot. */
  readonly writer?: StoreId | undefined;
  /** The fields in which concurrent writes disagree. Only the winning version of an object has them. */
  readonly conflicts?: readonly (readonly string[])[] | undefined;
}

/** An answer names at most this many fields that are in conflict. The values show all of them. */
export const CONFLICTS_NAMED_MAX = 1_000;

/**
 * The values that a key shows, winner first. A tombstone does not hide values that were written concurrently with it, unless the last
 * writer wins. Then only the winner is shown, and nothing if the winner is a tombstone or has expired.
 */
export function shownValues(record: VersionedRecord | undefined, showing: Showing): readonly WholeValue[] {
  if (!record) return [];
  if (isAsStored(record)) return liveSiblings(record, showing);
  const key = new ShownKey(record, showing);
  return showing.isLww ? key.values.slice(0, 1).map((value) => winnerOf(value)) : wholeValuesOf(key);
}

/** Whether a key shows any value. */
export function isShown(record: VersionedRecord | undefined, showing: Showing): boolean {
  if (!record) return false;
  return (isPlainRecord(record) ? liveSiblings(record, showing) : new ShownKey(record, showing).values).length > 0;
}

/** All values of a key. An object whose fields are in conflict comes once more for each party that has lost. */
export function wholeValuesOf({ values }: ShownKey): readonly WholeValue[] {
  return values.flatMap(versionsOf);
}

/** The live values that readers do not get where the last writer wins, apart from those that are in the record's ledger already. */
export function hiddenValues(key: ShownKey): readonly WholeValue[] {
  return [...wholeValuesOf(key).slice(1), ...hiddenSiblings(key)];
}

/** Those of `hiddenValues` that are stored as siblings of the winner, each with the changes applied. */
export function hiddenSiblings(key: ShownKey): readonly WholeValue[] {
  if (key.parts.siblings.length < 2) return [];
  const shown = key.values.flatMap(({ sources }) => sources);
  const isHidden = ({ sources: [source] }: ShownValue): boolean =>
    source !== undefined && !shown.some(({ dot }) => sameDot(dot, source.dot));
  return new ShownKey(key.record, { ...key.showing, isLww: false }).values
    .filter(isHidden)
    .map((value) => winnerOf(value));
}

/** A value with the winner in each of its fields. */
export function winnerOf(value: ShownValue, choose?: Choose): WholeValue {
  const { dot, timeMs, expiresAtMs, session, writer, object } = value;
  const body = object ? object.json(choose) : value.body;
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

function versionsOf(value: ShownValue): readonly WholeValue[] {
  const paths = new Set<Path>();
  const parties = new Map<string, Rival>();
  const winner = winnerOf(value, (path, [first, ...losers]) => {
    if (paths.size < CONFLICTS_NAMED_MAX) paths.add(path);
    for (const loser of losers)
      if (loser.timeMs >= (parties.get(loser.party)?.timeMs ?? 0)) parties.set(loser.party, loser);
    return first as Rival;
  });
  if (paths.size === 0) return [winner];
  const losers = [...parties.values()].sort((one, other) => other.timeMs - one.timeMs);
  const versions = losers.map(({ party, dot, timeMs, writer }) => {
    const choose: Choose = (_path, rivals) => rivals.findLast((rival) => rival.party === party) ?? (rivals[0] as Rival);
    return { ...winnerOf(value, choose), dot, timeMs, writer };
  });
  return [{ ...winner, conflicts: [...paths].sort().map(namesIn) }, ...versions];
}

function typeOfObject(value: ShownValue, { type }: ShownObject): string {
  return type === 'json' ? typeOfValue(value) : mediaOf(type);
}

/** Whether the siblings of a record are all that there is to show. This runs for every read. */
function isAsStored(record: VersionedRecord): boolean {
  if (!isPlainRecord(record)) return false;
  for (const sibling of record.siblings) if (releasedCollectionOf(typeOfValue(sibling))) return false;
  return true;
}

function liveSiblings({ siblings }: VersionedRecord, { nowMs, isLww }: Showing): readonly StoredValue[] {
  const values = isLww && siblings.length > 1 ? siblings.slice(0, 1) : siblings;
  const isShown = (value: Sibling): boolean => isLive(value, nowMs);
  return (values.every(isShown) ? values : values.filter(isShown)) as readonly StoredValue[];
}
