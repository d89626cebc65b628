// Builds the causal contexts that clients receive along with the values that they read. The client's next write
// replaces what its context covers.
//
// A record has stored values, and *changes*: the CRDT entries of partial updates, such as increments and field edits.
// For counters, a version vector is not enough. Store A has added 3 when the client reads, and then adds 2 more. A
// keeps only the sum, 5, which is its *count*. So the context carries the *total* that the client saw, 3. The client's
// put stores that as a *mark*, which readers subtract, so 2 survive. Counts and marks together are *tallies*.
//
// Besides its vector and totals, a context can have:
// - `extraDot`: the dot of one more write that the client saw, beyond the vector;
// - `valueSelector`: set if the client replaces only one of several values. It is that value's digest, or
//   `SELECT_BY_DOT`;
// - `incarnation`: which lifetime of the key, from creation to deletion or expiry, the client read;
// - `inherited`: the writes that the writers of the values had seen. Each stored value has these in `causal.seen`.
//
// A *plain* record has only values and tombstones, and no changes.

import type { StoreId } from '../../base/ids.ts';
import {
  type Context,
  contextOfOneSibling,
  EMPTY_CONTEXT,
  OTHER_VALUE_DIGEST_OFFSET,
  SELECT_BY_DOT,
  type SeenIncarnation,
} from '../causality/context.ts';
import { type Dot, sameDot } from '../causality/dot.ts';
import type { Total, Totals } from '../causality/totals.ts';
import { covers, descends, EMPTY_VECTOR, join, meet } from '../causality/version-vector.ts';
import { lastMarkOf } from '../entries/counts.ts';
import { type CrdtEntry, nullToNever } from '../entries/crdt-entry.ts';
import { type CrdtTable, decodePageChanges, sumPageStat } from '../entries/crdt-table.ts';
import { digestOfPath, isEarlyMarkPath } from '../entries/early-marks.ts';
import { hasCausalMetadata, type VersionedRecord } from '../entries/record.ts';
import { isOrdinarySibling } from '../legacy/sibling-kinds.ts';
import { parseAmountBytes } from '../values/amount.ts';
import { type Decompress, decompressed } from '../values/compressed-value.ts';
import { digestOfBytes } from '../values/digests.ts';
import { isObject } from '../values/json-members.ts';
import { collectionTypeOf } from '../values/object-types.ts';
import { KEY_PATH, type Path, rootPathOf } from '../values/paths.ts';
import { isPlainRecord, KeyParts } from './key-parts.ts';
import type { WholeValue } from './whole-values.ts';

/** The maximum number of field-level counts and marks whose totals a context carries. Each takes about 40 characters of a header. */
export const CONTEXT_TALLIES_MAX = 48;

/**
 * The context of a client that was shown the whole record. Anyone can decode a context, so it includes field totals only for a
 * client that `mayRead` the key. Few clients request the context, so its totals are computed lazily.
 * If only a vector is needed, the record itself serves as the context.
 */
export function contextOfWholeRecord(record: VersionedRecord | undefined, mayRead = true): Context {
  if (!record) return EMPTY_CONTEXT;
  if (!isPlainRecord(record) || indirectlySeenWrites(record)) return new LazyContext(record, mayRead);
  const incarnation = seenIncarnationOf(record);
  return incarnation ? { vector: record.vector, incarnation } : record;
}

class LazyContext implements Context {
  readonly vector: Context['vector'];
  readonly #record: VersionedRecord;
  readonly #mayRead: boolean;

  constructor(record: VersionedRecord, mayRead: boolean) {
    this.vector = record.vector;
    this.#record = record;
    this.#mayRead = mayRead;
  }

  get totals(): Totals {
    return keyCounterTotals(this.#record);
  }

  get fieldTotals(): Context['fieldTotals'] {
    return this.#record.changes && collectFieldTotals(this.#record.changes, this.#mayRead);
  }

  get inherited(): Context['inherited'] {
    return indirectlySeenWrites(this.#record);
  }

  get incarnation(): Context['incarnation'] {
    return seenIncarnationOf(this.#record);
  }
}

/** `endMs` is when the key expires: 0 if it is deleted, and infinity if it never expires. */
function seenIncarnationOf(record: VersionedRecord): SeenIncarnation | undefined {
  const firstSibling = record.siblings[0];
  // A fast path for the common single-sibling record, because this runs for every read.
  if (firstSibling && record.siblings.length === 1 && isPlainRecord(record))
    return (
      firstSibling.causal && {
        firstMs: firstSibling.causal.incarnation.firstMs,
        endMs: firstSibling.body ? nullToNever(firstSibling.expiresAtMs) : 0,
      }
    );
  if (!hasCausalMetadata(record)) return undefined;
  const { incarnation, expiryTimes } = new KeyParts(record);
  return { firstMs: incarnation.firstMs, endMs: Math.max(0, ...expiryTimes) };
}

/**
 * Computes `inherited`: joins the `causal.seen` of all siblings, except those that `vector` already covers. With
 * `EMPTY_VECTOR`, none is skipped. Returns `undefined` if there is nothing to join.
 */
export function indirectlySeenWrites(record: VersionedRecord, vector = record.vector): Context['inherited'] {
  let inherited: Context['inherited'];
  for (const { causal } of record.siblings)
    if (causal?.seen.size && !descends(vector, causal.seen)) inherited = join(inherited ?? EMPTY_VECTOR, causal.seen);
  return inherited;
}

/** The context of a client that was shown one of several values. A write with it replaces that value and keeps the others. */
export function contextOfValue(record: VersionedRecord, value: WholeValue, decompress: Decompress): Context {
  const [context, incarnation] = [contextIdentifying(record, value, decompress), seenIncarnationOf(record)];
  return incarnation ? { ...context, incarnation } : context;
}

/**
 * A context that identifies `value` among the record's values. There are three cases:
 * - No fields were edited: the context names the value's dot, with the counter totals if the value is a number.
 * - Fields were edited, and the value is an object that a dot can identify: the context covers the whole read.
 * - Fields were edited, and it is any other value: the context has a digest of the value's bytes.
 * Field edits are recognized by their *stamps*: CRDT entries that each record the last edit of one object type.
 */
function contextIdentifying(record: VersionedRecord, value: WholeValue, decompress: Decompress): Context {
  const { dot: extraDot, causal } =
    record.siblings.find(({ dot }) => sameDot(dot, value.version?.baseDot ?? value.dot)) ?? {};
  // A *folded* object was stored again with its field changes applied. Another store may still have those changes.
  // A context with only the object's dot would not replace them, so they would apply twice.
  const isFolded = Boolean(causal?.foldedMs) && isObject(decompressed(value, decompress).body);
  if (!isFolded && isPlainRecord(record))
    return { ...contextOfOneSibling(value), inherited: indirectlySeenWrites(record, EMPTY_VECTOR) };
  const parts = new KeyParts(record);
  const [stamp] = parts.stamps;
  if (stamp || isFolded) {
    // An object that consists only of field edits has no stored dot. It is unambiguous if all edits are of one type.
    const isIdentifiedByDot = extraDot !== undefined || parts.stamps.every(({ type }) => type === stamp?.type);
    // A value in a format of release 0.3.0 can be identified only by its digest.
    if (!record.siblings.every(isOrdinarySibling))
      return { vector: EMPTY_VECTOR, valueSelector: digestOfValue(value, decompress) };
    const { body, contentType } = decompressed(value, decompress);
    const [totals, root] = [keyCounterTotals(record), rootPathOf(collectionTypeOf(contentType) ?? 'json')];
    const isSeenOnlyByOtherPut = (count: Dot): boolean =>
      isIdentifiedByDot &&
      !(causal && covers(causal.seen, count)) &&
      record.siblings.some((other) => other.causal && covers(other.causal.seen, count));
    const fieldTotals =
      record.changes && isObject(body)
        ? collectFieldTotals(record.changes, true, { root, isSeenOnlyByOtherPut })
        : undefined;
    if (isIdentifiedByDot && isObject(body))
      return {
        vector: record.vector,
        extraDot,
        totals,
        fieldTotals,
        valueSelector: SELECT_BY_DOT,
        // An object whose fields are in conflict is shown in several versions. This says which one the client got.
        versionDigest: value.version?.digest,
        // Skips the siblings whose writers had seen no more of this record than this value's writer had (`meet` is the
        // minimum of two vectors). If the value is folded, none is skipped. Its `causal.seen` can then cover changes
        // that are missing from the value, because a sibling's put had replaced them.
        inherited: indirectlySeenWrites(record, causal && !isFolded ? meet(record.vector, causal.seen) : EMPTY_VECTOR),
      };
    return {
      vector: EMPTY_VECTOR,
      totals: parseAmountBytes(body) === undefined ? undefined : totals,
      fieldTotals: fieldTotals?.size ? fieldTotals : undefined,
      valueSelector: digestOfValue(value, decompress),
    };
  }
  // Counts are shown as part of a number, so only the context of a number covers them.
  const totals = parseAmountBytes(value.body) === undefined ? undefined : latestTotalPerStore(parts.changes);
  return { ...contextOfOneSibling(value, totals), inherited: indirectlySeenWrites(record, EMPTY_VECTOR) };
}

export function digestOfValue(value: WholeValue, decompress: Decompress): number {
  return digestOfBytes(decompressed(value, decompress).body);
}

/**
 * The context to return to a client after its put or delete, whose id is `dot`. `record` is the result of the write.
 * Values and changes that the client had not seen are left out, or its next write would replace data that it never saw.
 * Writes that the client saw at another replica, and that this record lacks, appear only in `inherited`.
 */
export function contextAfterWrite(record: VersionedRecord, sentContext: Context | undefined, dot: Dot): Context {
  const hasOtherContent =
    record.siblings.length > 1 || record.changes?.keyLevelChanges.some(({ kind }) => kind !== 'mark');
  if (!sentContext || !hasOtherContent) {
    // `mayRead` is false, because a writer may lack read permission. So the field totals come without their amounts.
    const all = contextOfWholeRecord(record, false);
    // Amounts that the client itself has sent are put back. That reveals nothing new, and the client's next write needs
    // them if it reaches a store that lacks this write.
    if (!sentContext?.fieldTotals?.size || !all.fieldTotals?.size) return all;
    const { vector, totals, inherited, incarnation } = all;
    return {
      vector,
      totals,
      fieldTotals: restoreSentAmounts(sentContext.fieldTotals, all.fieldTotals),
      inherited,
      incarnation,
    };
  }
  return {
    vector: meet(sentContext.vector, record.vector),
    extraDot: dot,
    totals: sentContext.totals,
    fieldTotals: sentContext.fieldTotals,
    valueSelector: sentContext.valueSelector === SELECT_BY_DOT ? SELECT_BY_DOT : undefined,
    inherited: indirectlySeenWrites({ ...record, siblings: record.siblings.filter((one) => sameDot(one.dot, dot)) }),
    incarnation: seenIncarnationOf(record),
  };
}

type FieldTotals = ReadonlyMap<number, Totals>;

/** Fills in the amounts that `withoutAmounts` omits, wherever the client has sent a total for the same sequence. */
function restoreSentAmounts(sentTotals: FieldTotals, withoutAmounts: FieldTotals): FieldTotals {
  const withSentAmount = (digest: number, store: StoreId, total: Total): readonly [StoreId, Total] => {
    const sent = sentTotals.get(digest)?.get(store);
    return [store, sent?.sequence === total.sequence ? sent : total];
  };
  return new Map(
    [...withoutAmounts].map(([digest, totals]) => [
      digest,
      new Map([...totals].map((one) => withSentAmount(digest, ...one))),
    ]),
  );
}

/**
 * For each store, the latest known amount of its share of the counter, including any part that was overwritten. A client that has read the
 * whole record has seen these amounts, so its next write replaces them.
 */
export function keyCounterTotals(record: VersionedRecord): Totals {
  // Counts from earlier lifetimes of the key are included.
  const { changes, pastIncarnationChanges } = new KeyParts(record);
  return latestTotalPerStore([...changes, ...pastIncarnationChanges.filter(({ path }) => path === KEY_PATH)]);
}

function latestTotalPerStore(changes: readonly CrdtEntry[]): Totals {
  const totals = new Map<StoreId, Total>();
  for (const change of changes) {
    if (change.kind !== 'count' && change.kind !== 'mark') continue;
    const { store, sequence } =
      change.kind === 'count' ? change.dot : { store: change.countStore, sequence: change.upTo };
    if (sequence > (totals.get(store)?.sequence ?? 0)) totals.set(store, { sequence, total: change.total });
  }
  return totals;
}

/** Describes the single object that a client was shown. */
interface OneObject {
  /** The prefix of the paths of its fields, which depends on its type: JSON, hash or set. */
  readonly root: Path;
  /** Whether a sibling's put has seen the count with this dot, while the put that stored this object has not. */
  readonly isSeenOnlyByOtherPut: (count: Dot) => boolean;
}

/**
 * The totals of counter fields, by path digest. Without `withAmounts`, fields that have counts are omitted, and marks
 * carry only the sequence that they cover, with an amount of 0. That is enough for a store that has the marks.
 * Returns `undefined` if no field is a counter, and an empty map if there are too many totals for a context.
 */
function collectFieldTotals(changes: CrdtTable, withAmounts: boolean, shownObject?: OneObject): Context['fieldTotals'] {
  const pages = changes.pagesOfFields().filter(({ summary }) => summary.countsAndMarks > 0);
  if (pages.length === 0) return undefined;
  const byDigest = new Map<number, Totals>();
  if (sumPageStat(pages, 'countsAndMarks') > CONTEXT_TALLIES_MAX) return byDigest;
  const tallies = decodePageChanges(pages).filter(({ kind }) => kind !== 'field');
  for (const [digest, group] of Map.groupBy(tallies, ({ path }) => digestOfPath(path))) {
    const totals = latestTotalPerStore(
      withAmounts ? group : group.flatMap((one) => (one.kind === 'mark' ? { ...one, total: 0n } : [])),
    );
    if (!withAmounts && group.some(({ kind }) => kind === 'count')) continue;
    const isOfOtherType =
      shownObject && group.some(({ path }) => !path.startsWith(shownObject.root) && !isEarlyMarkPath(path));
    const belongsToOtherValue = ([store, { sequence }]: readonly [StoreId, Total]) =>
      isOfOtherType ||
      (shownObject?.isSeenOnlyByOtherPut({ store, sequence }) && lastMarkOf(store, group)?.upTo === sequence);
    // A total belongs to another of the key's values in two cases:
    // - Its field is in an object of another type. An *early* mark, written before its count arrived, has no type.
    // - Only a sibling's put has seen the count, and a mark covers all of it.
    // Adding `OTHER_VALUE_DIGEST_OFFSET` flags such totals, so that the client's write does not mark them as replaced
    // at a store that lacks their counts.
    for (const [contextDigest, totalsOfValue] of Map.groupBy(totals, (total) =>
      belongsToOtherValue(total) ? digest + OTHER_VALUE_DIGEST_OFFSET : digest,
    ))
      byDigest.set(contextDigest, new Map(totalsOfValue));
  }
  return byDigest;
}
