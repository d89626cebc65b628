// Converts version vectors, causal contexts and counter totals to and from the tuples that peer messages carry.
// A counter's *totals* say how much each store had added to it when a client read it.

import type { Sequence, StoreId } from '../base/ids.ts';
import { BY_DOT, type Context, type SeenIncarnation } from '../record/causality/context.ts';
import type { Totals } from '../record/causality/totals.ts';
import { EMPTY_VECTOR, sequenceIn, type VersionVector } from '../record/causality/version-vector.ts';
import { NEVER } from '../record/entries/crdt-entry.ts';
import { amountOf, amountText } from '../record/values/amount.ts';
import type { SentFieldContext, SentIncarnation, SentTotals } from './calls.ts';
import { type ContextEntries, dot, type VectorEntries } from './message-fields.ts';

export function vectorEntries(vector: VersionVector): VectorEntries {
  return [...vector];
}

/** Builds a version vector from its wire form. Entries of 0 are left out. If a store has two entries, the higher one counts. */
export function vectorOf(entries: VectorEntries): VersionVector {
  if (entries.length === 0) return EMPTY_VECTOR;
  const vector = new Map<StoreId, Sequence>();
  for (const [store, sequence] of entries) {
    if (sequence > sequenceIn(vector, store)) vector.set(store, sequence);
  }
  return vector;
}

/**
 * Like `vectorOf`, but returns `previousVector` itself if the entries equal it. Pings carry such vectors, so in a
 * cluster with hundreds of stores this avoids allocating a large map for each ping.
 */
export function vectorSince(previousVector: VersionVector, entries: VectorEntries): VersionVector {
  const isSame =
    entries.length === previousVector.size &&
    entries.every(([store, sequence]) => previousVector.get(store) === sequence);
  return isSame ? previousVector : vectorOf(entries);
}

/** `own` is one further write that the client has seen, which the vector does not cover. */
export function contextEntries({ vector, own }: Context): ContextEntries {
  return [vectorEntries(vector), own ? [own.store, own.sequence] : null];
}

export function contextOf([vector, own]: ContextEntries): Context {
  if (!own) return { vector: vectorOf(vector) };
  return { vector: vectorOf(vector), own: { store: own[dot.field.storeId], sequence: own[dot.field.sequence] } };
}

export function totalsEntries(totals: Totals): SentTotals {
  return [...totals].map(([store, { sequence, total }]) => [store, sequence, amountText(total)]);
}

/** Decodes the totals of a counter from their wire form. Entries whose total is not a number are ignored. */
export function totalsOf(entries: SentTotals): Totals {
  const validEntries = entries.flatMap(([store, sequence, text]) => {
    const total = amountOf(text);
    return total === undefined ? [] : [[store, { sequence, total }] as const];
  });
  return new Map(validEntries);
}

/**
 * A client that has read several conflicting values of a key may replace just one. Two fields of its context say which:
 * - `shownAs`: that value's digest, or the constant `BY_DOT` if a dot identifies the value.
 * - `version`: set only with `BY_DOT`. If concurrent writes set a field to 1 and to 2, readers get the object in two
 *   versions, one with each. This is the digest of one of them.
 * On the wire they share one number: `VERSION_OFFSET + version` if there is a version, and otherwise `shownAs`.
 */
const VERSION_OFFSET = 2 ** 43;

/** Encodes the parts of a context that concern partial updates of fields. Returns `undefined` if there are none. */
export function fieldContextEntries({ fieldTotals, shownAs, version }: Context): SentFieldContext | undefined {
  if (!fieldTotals && shownAs === undefined) return undefined;
  return [
    fieldTotals ? [...fieldTotals].map(([path, totals]) => [path, totalsEntries(totals)]) : null,
    version === undefined ? (shownAs ?? null) : VERSION_OFFSET + version,
  ];
}

export function fieldContextOf([fields, shownAs]: SentFieldContext): Pick<
  Context,
  'fieldTotals' | 'shownAs' | 'version'
> {
  const fieldTotals = fields ? new Map(fields.map(([path, totals]) => [path, totalsOf(totals)])) : undefined;
  if (shownAs && shownAs >= VERSION_OFFSET) return { fieldTotals, shownAs: BY_DOT, version: shownAs - VERSION_OFFSET };
  return { fieldTotals, shownAs: shownAs ?? undefined };
}

/** Encodes the start and end of one lifetime (incarnation) of a key. The end is sent plus one, and 0 means never. */
export function incarnationEntries({ firstMs, endMs }: SeenIncarnation): SentIncarnation {
  return [firstMs, endMs === NEVER ? 0 : endMs + 1];
}

export function incarnationOfEntries([firstMs, end]: SentIncarnation): SeenIncarnation {
  return { firstMs, endMs: end === 0 ? NEVER : end - 1 };
}
