// Builds causal contexts (`Context`). A client gets a context with each read, and sends it with its next write, which
// replaces what the context covers. docs/internals/changes.md has the rules for such writes.
//
// A *plain* record has only values and tombstones. Other records also have *changes*, the CRDT entries of increments
// and field edits. A context is mainly a version vector, and carries three more things where they apply:
//
// - **Totals.** Store A has added 3 to a counter when the client reads, and then adds 2 more. A keeps only the sum, 5,
//   as its *count*. So the context carries the *total* that the client saw, 3. The client's put stores that total as a
//   *mark*, which readers subtract from the count, so 2 survive. Counts and marks together are *tallies*.
// - **Inherited writes.** A put records the writes that its client had seen (`causal.seen`), so that readers can tell
//   which changes were concurrent with it. If the client read a value whose writer had seen write W, the client has
//   seen W indirectly, even at a replica that lacks W. `inherited` passes W on to the client's put.
// - **The incarnation**: which lifetime of the key, from creation to deletion or expiry, the client read. A store that
//   lacks the record adds the put to that incarnation, instead of starting a new one.

import type { StoreId } from '../../base/ids.ts';
import {
  type Context,
  contextOfOneSibling,
  EMPTY_CONTEXT,
  EXPIRED_BEFORE_READ,
  incarnationEndingAt,
  OTHER_VALUE_DIGEST_OFFSET,
  SELECT_BY_DOT,
  type SeenIncarnation,
  seenExpiryMs,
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

/** The most field-level tallies whose totals a context carries. Each takes about 40 characters of a header. */
export const CONTEXT_TALLIES_MAX = 48;

/**
 * The context of a client that was shown the whole record. Anyone can decode a context, so the amounts of counter
 * fields are included only if the client `mayRead` the key. If a vector is enough, the record serves as the context.
 */
export function contextOfWholeRecord(record: VersionedRecord | undefined, mayRead = true): Context {
  if (!record) return EMPTY_CONTEXT;
  if (!isPlainRecord(record) || indirectlySeenWrites(record)) return new LazyContext(record, mayRead);
  const incarnation = seenIncarnationOf(record);
  return incarnation ? { vector: record.vector, incarnation } : record;
}

/** The context of a client that was shown no value of the record. It does not say that a value is going to expire. */
export function contextOfAbsentKey(record: VersionedRecord | undefined, mayRead = true): Context {
  const context = contextOfWholeRecord(record, mayRead);
  if (seenExpiryMs(context) === undefined) return context;
  const { vector, totals, fieldTotals, inherited, incarnation } = context;
  const firstMs = incarnation?.firstMs ?? 0;
  return { vector, totals, fieldTotals, inherited, incarnation: { firstMs, endMs: EXPIRED_BEFORE_READ } };
}

/** Computes its fields on demand, because few clients request the context. */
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
    return firstSibling.causal
      ? {
          firstMs: firstSibling.causal.incarnation.firstMs,
          endMs: firstSibling.body ? nullToNever(firstSibling.expiresAtMs) : 0,
        }
      : incarnationEndingAt(firstSibling.body && firstSibling.expiresAtMs);
  if (!hasCausalMetadata(record)) return undefined;
  const { incarnation, expiryTimes } = new KeyParts(record);
  return { firstMs: incarnation.firstMs, endMs: Math.max(0, ...expiryTimes) };
}

/**
 * The `inherited` field for a context with this `vector`: the join of the siblings' `causal.seen`, without each one
 * that `vector` covers completely. `undefined` if none remains.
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
 * A context that tells a store which of the record's values to replace. The record's *stamps*, a kind of change that
 * field edits leave, show whether fields were edited. There are three cases:
 * 1. No fields were edited. The context names the value's dot (`extraDot`), and its vector is empty.
 * 2. Fields were edited, and the value is an object. Its put must replace the field changes too, so the context has the
 *    record's vector. `SELECT_BY_DOT` says that of all values, only the one with `extraDot` is replaced.
 * 3. Fields were edited, and the value is not an object, or no dot identifies it. `valueSelector` is then the digest of
 *    the value's bytes.
 */
function contextIdentifying(record: VersionedRecord, value: WholeValue, decompress: Decompress): Context {
  const { dot: extraDot, causal } =
    record.siblings.find(({ dot }) => sameDot(dot, value.version?.baseDot ?? value.dot)) ?? {};
  // A *folded* object was stored again with its field changes applied. It counts as edited even if this record has no
  // changes left: another store may still have them, and they would apply twice unless the put replaces them.
  const isFolded = Boolean(causal?.foldedMs) && isObject(decompressed(value, decompress).body);
  if (!isFolded && isPlainRecord(record))
    return { ...contextOfOneSibling(value), inherited: indirectlySeenWrites(record, EMPTY_VECTOR) };
  const parts = new KeyParts(record);
  const [stamp] = parts.stamps;
  if (stamp || isFolded) {
    // An object that was built only by field edits has no dot. The absence of `extraDot` identifies such an object,
    // unless the edits have built several, such as a hash and a set.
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
        // The client replaces X, and Y is a sibling. Y's put may have replaced changes that X does not include. A store
        // that lacks Y must keep those changes, and detects that from Y's `causal.seen` in `inherited`. So Y is omitted
        // only if X's writer had seen all that Y's writer had, and the record has those writes too. If X is folded, Y
        // is never omitted, because X's `causal.seen` can then cover changes that X does not include.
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
 * The context to return to a client after its put or delete, which got `dot` and resulted in `record`. If the client
 * sent a context, and the record holds other values or changes, the result covers only `sentContext` and this write.
 * With the whole record's context, the client's next write would replace data that the client never saw.
 * The vector never exceeds the record's. Writes that the client saw only at another replica appear in `inherited`.
 */
export function contextAfterWrite(record: VersionedRecord, sentContext: Context | undefined, dot: Dot): Context {
  const hasOtherContent =
    record.siblings.length > 1 || record.changes?.keyLevelChanges.some(({ kind }) => kind !== 'mark');
  if (!sentContext || !hasOtherContent) {
    // Omit the amounts of counter fields (`mayRead` is false), because a writer may lack read permission.
    const all = contextOfWholeRecord(record, false);
    // Keep the amounts that were in `sentContext`. The client knows them already, and its next write needs them at a
    // store that has not received this write's marks.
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
 * The totals of the key's own counter, as opposed to its fields, for a client that has read the whole record. A total
 * is the full sum of a store's count, including any part that a mark subtracts.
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

/** Describes the object that a client was shown, if the client will replace only that one of the key's values. */
interface OneObject {
  /** The prefix of the paths of its fields, which depends on its type: JSON, hash or set. */
  readonly root: Path;
  /** Whether a sibling's put has seen the count with this dot, while the put that stored this object has not. */
  readonly isSeenOnlyByOtherPut: (count: Dot) => boolean;
}

/**
 * The totals of counter fields, by the digests of their paths. Returns `undefined` if no field is a counter, and an
 * empty map if there are more than `CONTEXT_TALLIES_MAX` tallies.
 * Without `withAmounts`, a field that has a count is omitted. A field that has only marks gets their sequences with an
 * amount of 0, which is enough for a store that has the marks.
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
    // A store that has not received a count yet writes an *early mark* from the context's total, so that the count is
    // subtracted on arrival. For a count that is part of another value, which the client keeps, that would lose the
    // increments. So `OTHER_VALUE_DIGEST_OFFSET` flags a total in two cases:
    // - Its field is in an object of another type. The path of an early mark has no type, and so is ignored here.
    // - A sibling's put has absorbed the count: only that put has seen it, and a mark covers all of it.
    for (const [contextDigest, totalsOfValue] of Map.groupBy(totals, (total) =>
      belongsToOtherValue(total) ? digest + OTHER_VALUE_DIGEST_OFFSET : digest,
    ))
      byDigest.set(contextDigest, new Map(totalsOfValue));
  }
  return byDigest;
}
