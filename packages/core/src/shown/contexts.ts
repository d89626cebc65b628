// The contexts that clients get with the values that they are shown.

import { type Context, contextOfOne, NOTHING_SEEN } from '../causality/context.ts';
import type { Dot } from '../causality/dot.ts';
import type { VersionedRecord } from '../causality/record.ts';
import type { Total, Totals } from '../causality/totals.ts';
import { EMPTY_VECTOR, meet } from '../causality/version-vector.ts';
import { type ChangeTable, changesIn, totalOf } from '../changes/change-table.ts';
import { byPath, type RecordChange } from '../changes/record-change.ts';
import { amountIn } from '../edits/amount.ts';
import type { StoreId } from '../ids.ts';
import { digestOfBytes, digestOfText } from '../objects/digests.ts';
import { type Unpack, unpacked } from '../wire/packed-value.ts';
import { isPlainRecord, KeyParts } from './key-parts.ts';
import type { WholeValue } from './whole-values.ts';

/** The most counts and marks of fields whose totals a context carries. Each takes about 40 characters of a header. */
export const CONTEXT_TALLIES_MAX = 48;

/**
 * The context of a client that was shown the whole record. Anybody can read a context, so it has the totals of fields only for a client
 * that `mayRead` the key. Few clients ask for it, so its totals are computed when they are read.
 */
export function contextOfAll(record: VersionedRecord | undefined, mayRead = true): Context {
  if (!record) return NOTHING_SEEN;
  return isPlainRecord(record) ? record : new ContextOfChanges(record, mayRead);
}

class ContextOfChanges implements Context {
  readonly vector: Context['vector'];
  readonly #record: VersionedRecord;
  readonly #mayRead: boolean;

  constructor(record: VersionedRecord, mayRead: boolean) {
    this.vector = record.vector;
    this.#record = record;
    this.#mayRead = mayRead;
  }

  get totals(): Totals {
    return totalsIn(this.#record);
  }

  get fieldTotals(): Context['fieldTotals'] {
    return this.#record.changes && fieldTotalsIn(this.#record.changes, this.#mayRead);
  }
}

/** The context of a client that was shown one of several values. A write with it replaces that value and keeps the others. */
export function contextOfValue(record: VersionedRecord, value: WholeValue, unpack: Unpack): Context {
  if (isPlainRecord(record)) return contextOfOne(value);
  const parts = new KeyParts(record);
  // The values of an object with changes share those changes, so no set of writes tells one from the others.
  if (parts.stamps.length > 0) return { vector: EMPTY_VECTOR, shownAs: digestOfValue(value, unpack) };
  // Counts are shown as part of a number, so only the context of a number covers them.
  return contextOfOne(value, amountIn(value.body) === undefined ? undefined : totalsOf(parts.changes));
}

export function digestOfValue(value: WholeValue, unpack: Unpack): number {
  return digestOfBytes(unpacked(value, unpack).body);
}

/**
 * The context to return to a client after its put or delete `dot`. `record` is the result of the write, `before` the context that the
 * client sent.
 *
 * Values and changes that the client had not seen are left out, or its next write would replace what it never saw. Writes that the client
 * saw at another replica, and that this record lacks, are left out too (see `updateRecord`).
 */
export function contextAfter(record: VersionedRecord, before: Context | undefined, dot: Dot): Context {
  const hasOthers = record.siblings.length > 1 || record.changes?.ofKey.some(({ kind }) => kind !== 'mark');
  if (!before || !hasOthers) return contextOfAll(record, false);
  return {
    vector: meet(before.vector, record.vector),
    own: dot,
    totals: before.totals,
    fieldTotals: before.fieldTotals,
  };
}

/**
 * For each store, the latest known amount of its share of the counter, including any part that was overwritten. A client that has read the
 * whole record has seen these amounts, so its next write replaces them.
 */
export function totalsIn(record: VersionedRecord): Totals {
  return totalsOf(new KeyParts(record).changes);
}

function totalsOf(changes: readonly RecordChange[]): Totals {
  const totals = new Map<StoreId, Total>();
  for (const change of changes) {
    if (change.kind !== 'count' && change.kind !== 'mark') continue;
    const { store, sequence } = change.kind === 'count' ? change.dot : { store: change.of, sequence: change.upTo };
    if (sequence > (totals.get(store)?.sequence ?? 0)) totals.set(store, { sequence, total: change.total });
  }
  return totals;
}

/** Without `withAmounts`, counts are left out, and marks say only how far they reach. A store that has the marks needs no more. */
function fieldTotalsIn(changes: ChangeTable, withAmounts: boolean): Context['fieldTotals'] {
  const pages = changes.pagesOfFields().filter(({ summary }) => summary.tallies > 0);
  if (pages.length === 0) return undefined;
  const byDigest = new Map<number, Totals>();
  if (totalOf(pages, 'tallies') > CONTEXT_TALLIES_MAX) return byDigest;
  for (const group of byPath(changesIn(pages))) {
    const totals = totalsOf(
      withAmounts ? group : group.flatMap((one) => (one.kind === 'mark' ? { ...one, total: 0n } : [])),
    );
    if (totals.size > 0 && (withAmounts || !group.some(({ kind }) => kind === 'count')))
      byDigest.set(digestOfText((group[0] as RecordChange).path), totals);
  }
  return byDigest;
}
