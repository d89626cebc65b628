// A put of release 0.4.0 does not note what it had seen. These functions guess which fields it has left alone, as that release does.
// They serve its records, and all writes until the upgrade from it is finished.

import type { Context } from '../causality/context.ts';
import { covers } from '../causality/version-vector.ts';
import { standingCounts } from '../entries/counts.ts';
import { byPath, type CrdtEntry, type FieldEntry } from '../entries/crdt-entry.ts';
import { type CrdtTable, changesIn } from '../entries/crdt-table.ts';
import type { Sibling } from '../entries/record.ts';
import { type Compression, decompressed, typeOfValue } from '../values/compressed-value.ts';
import { digestOfJson, NO_DIGEST } from '../values/digests.ts';
import { isObject, isValidObject } from '../values/json-members.ts';
import { JsonBase } from '../values/object-base.ts';
import { collectionOf } from '../values/object-types.ts';
import { type Path, rootOf } from '../values/paths.ts';
import { storedAt, withStored } from '../values/stored-fields.ts';

/**
 * Brings the value of a put up to date in the fields that its client has left alone while others changed them several times. Readers could
 * not tell that from a conflict, because only the write knows the context. After a single change they can, by its `was`.
 */
export function withUnseenFields<NewValue extends Pick<Sibling, 'body' | 'contentType'>>(
  value: NewValue,
  seen: Context,
  changes: CrdtTable,
  { compress, decompress }: Compression,
): NewValue {
  if (!value.body || collectionOf(typeOfValue(value))) return value;
  const unseenOf = ({ earlier }: FieldEntry) => earlier.filter(({ dot }) => !covers(seen.vector, dot));
  const repeated = [...byPath(changesIn(changes.pagesOfFields(rootOf('json'))))].flatMap((group) => {
    const [change, rival] = group.filter((one) => one.kind === 'field');
    return change && !rival && !covers(seen.vector, change.dot) && unseenOf(change).length > 0 ? change : [];
  });
  if (repeated.length === 0) return value;
  const { body, contentType } = decompressed({ body: value.body, contentType: value.contentType }, decompress);
  if (!isValidObject(body)) return value;
  const object = { root: { path: rootOf('json'), base: new JsonBase(body) } };
  const written = storedAt(
    object,
    repeated.map(({ path }) => path),
  );
  const present = new Map<Path, Uint8Array | undefined>();
  for (const change of repeated) {
    const held = written.get(change.path);
    const digest = digestOfJson(held);
    if (held && unseenOf(change).some(({ was }) => was === digest)) present.set(change.path, change.value ?? undefined);
  }
  return present.size === 0 ? value : { ...value, ...compress({ body: withStored(object, present), contentType }) };
}

/** What a change of 0.4.0 notes of the past of its field. `found` is the digest of what the field shows, and `here` are its changes. */
export function releasedPastOf(
  found: number,
  value: FieldEntry['value'],
  here: readonly CrdtEntry[],
  countMax: number,
): Pick<FieldEntry, 'was' | 'earlier'> {
  const [last, ...rivals] = here.filter((change) => change.kind === 'field');
  if (!last) return { was: found, earlier: [] };
  const isAlone = found === NO_DIGEST || rivals.length + standingCounts(here).length === 0;
  const all = countMax === 0 ? [] : [...last.earlier, { dot: last.dot, was: last.was }];
  return {
    was: isAlone && isRepeat(found, value) ? last.was : found,
    earlier: all.length > countMax ? all.toSpliced(1, all.length - countMax) : all,
  };
}

/** What a put of 0.4.0 has in a field if it has left it alone. */
export function guessedRead({ life, was, value, earlier }: FieldEntry): number {
  if (!life || !isRepeat(was, value)) return was;
  return earlier.findLast((one) => one.was !== was)?.was ?? was;
}

/**
 * Whether a change counts as having found what the one before it found:
 * - It writes the same again, as a retry does. Otherwise a concurrent put that has left the field alone would seem to have changed it.
 * - It makes a new object in place of a removed field. Otherwise that would be joined with the old object, if a concurrent put has it.
 */
function isRepeat(found: number, value: FieldEntry['value']): boolean {
  return found === NO_DIGEST ? !value || isObject(value) : found === digestOfJson(value ?? undefined);
}
