// Converts version vectors and causal contexts to and from the tuples that peer messages carry.
//
// A context (`record/causality/context.ts`) says what a client had read when it wrote. Its parts travel separately:
// - the writes that the client saw (`contextToWire`);
// - for a counter, how much each store had added to it (`totalsToWire`);
// - the same for counters in fields, and which conflicting value the client replaces (`fieldContextToWire`);
// - which lifetime of the key the client read, as a key can be deleted and created again (`incarnationToWire`).

import type { Sequence, StoreId } from '../base/ids.ts';
import { type Context, SELECT_BY_DOT, type SeenIncarnation } from '../record/causality/context.ts';
import type { Totals } from '../record/causality/totals.ts';
import { EMPTY_VECTOR, sequenceIn, type VersionVector } from '../record/causality/version-vector.ts';
import { NEVER } from '../record/entries/crdt-entry.ts';
import { formatAmount, parseAmount } from '../record/values/amount.ts';
import type { SentFieldContext, SentIncarnation, SentTotals } from './calls.ts';
import { dot, type WireContext, type WireVector } from './message-fields.ts';

export function vectorToWire(vector: VersionVector): WireVector {
  return [...vector];
}

/** Builds a version vector from its wire form. Entries of 0 are left out. If a store has two entries, the higher one counts. */
export function vectorFromWire(entries: WireVector): VersionVector {
  if (entries.length === 0) return EMPTY_VECTOR;
  const vector = new Map<StoreId, Sequence>();
  for (const [store, sequence] of entries) {
    if (sequence > sequenceIn(vector, store)) vector.set(store, sequence);
  }
  return vector;
}

/**
 * Like `vectorFromWire`, but returns `previousVector` itself if the entries equal it. Pings carry such vectors, so in a
 * cluster with hundreds of stores this avoids allocating a large map for each ping.
 */
export function vectorFromWireOrReuse(previousVector: VersionVector, entries: WireVector): VersionVector {
  const isSame =
    entries.length === previousVector.size &&
    entries.every(([store, sequence]) => previousVector.get(store) === sequence);
  return isSame ? previousVector : vectorFromWire(entries);
}

/** `extraDot` is one further write that the client has seen, which the vector does not cover. */
export function contextToWire({ vector, extraDot }: Context): WireContext {
  return [vectorToWire(vector), extraDot ? [extraDot.store, extraDot.sequence] : null];
}

/** `own` is the `extraDot` as a tuple, and `dot.field` has the indexes of that tuple's elements. */
export function contextFromWire([vector, own]: WireContext): Context {
  if (!own) return { vector: vectorFromWire(vector) };
  return {
    vector: vectorFromWire(vector),
    extraDot: { store: own[dot.field.storeId], sequence: own[dot.field.sequence] },
  };
}

export function totalsToWire(totals: Totals): SentTotals {
  return [...totals].map(([store, { sequence, total }]) => [store, sequence, formatAmount(total)]);
}

/** Decodes the totals of a counter from their wire form. Entries whose total is not a number are ignored. */
export function totalsFromWire(entries: SentTotals): Totals {
  const validEntries = entries.flatMap(([store, sequence, text]) => {
    const total = parseAmount(text);
    return total === undefined ? [] : [[store, { sequence, total }] as const];
  });
  return new Map(validEntries);
}

/**
 * A client that has read several conflicting values of a key may replace just one. On the wire, one number (`shownAs`)
 * says which. It is one of:
 * - The value's digest. This is the context's `valueSelector`.
 * - The constant `SELECT_BY_DOT`, also a `valueSelector`: the value is the one with the context's `extraDot`.
 * - `VERSION_OFFSET + versionDigest`: like `SELECT_BY_DOT`, but for one *version* of that value. If concurrent writes
 *   set a field to 1 and to 2, readers get the object in two versions, one with each, and a digest tells them apart.
 * The offset is larger than any digest, so the cases cannot be confused.
 */
const VERSION_OFFSET = 2 ** 43;

/** Encodes the totals of counters in fields, and the choice of a value. `undefined` if the context has neither. */
export function fieldContextToWire({
  fieldTotals,
  valueSelector,
  versionDigest,
}: Context): SentFieldContext | undefined {
  if (!fieldTotals && valueSelector === undefined) return undefined;
  return [
    fieldTotals ? [...fieldTotals].map(([path, totals]) => [path, totalsToWire(totals)]) : null,
    versionDigest === undefined ? (valueSelector ?? null) : VERSION_OFFSET + versionDigest,
  ];
}

export function fieldContextFromWire([fields, shownAs]: SentFieldContext): Pick<
  Context,
  'fieldTotals' | 'valueSelector' | 'versionDigest'
> {
  const fieldTotals = fields ? new Map(fields.map(([path, totals]) => [path, totalsFromWire(totals)])) : undefined;
  if (shownAs && shownAs >= VERSION_OFFSET)
    return { fieldTotals, valueSelector: SELECT_BY_DOT, versionDigest: shownAs - VERSION_OFFSET };
  return { fieldTotals, valueSelector: shownAs ?? undefined };
}

/** Encodes the start and end of a key's lifetime. 0 stands for "never ends", so any real end is sent as `endMs + 1`. */
export function incarnationToWire({ firstMs, endMs }: SeenIncarnation): SentIncarnation {
  return [firstMs, endMs === NEVER ? 0 : endMs + 1];
}

export function incarnationFromWire([firstMs, end]: SentIncarnation): SeenIncarnation {
  return { firstMs, endMs: end === 0 ? NEVER : end - 1 };
}
