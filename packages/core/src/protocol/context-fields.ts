// The wire form of a causal context (`record/causality/context.ts`), whose parts travel in separate fields.

import { type Context, SELECT_BY_DOT, type SeenIncarnation } from '../record/causality/context.ts';
import type { Totals } from '../record/causality/totals.ts';
import { NEVER } from '../record/entries/crdt-entry.ts';
import { AMOUNT_LENGTH_MAX, formatAmount, parseAmount } from '../record/values/amount.ts';
import {
  type Codec,
  converted,
  entry,
  list,
  malformed,
  nullable,
  orUndefined,
  struct,
  text,
  wholeNumber,
} from './codec.ts';
import { STORES_MAX, sequence, storeId, vector } from './fields.ts';

/** The writes that a client has seen. */
export const seenWrites: Codec<Pick<Context, 'vector' | 'extraDot'>> = struct({
  vector,
  extraDot: orUndefined(struct({ store: storeId, sequence })),
});

const amount = converted(text(AMOUNT_LENGTH_MAX), {
  toWire: formatAmount,
  fromWire: (sent) => {
    const parsed = parseAmount(sent);
    if (parsed === undefined) throw malformed('a number');
    return parsed;
  },
});

/** The subtotals of a counter as a client saw them: one per store, as of one of that store's writes. */
export const totals: Codec<Totals> = converted(list(struct({ store: storeId, sequence, total: amount }), STORES_MAX), {
  toWire: (value: Totals) => [...value].map(([store, { sequence, total }]) => ({ store, sequence, total })),
  fromWire: (sent) => new Map(sent.map(({ store, sequence, total }) => [store, { sequence, total }])),
});

type FieldTotals = NonNullable<Context['fieldTotals']>;

/** The subtotals of the counters in an object's fields, by the digest of each field's path. */
export const fieldTotals: Codec<FieldTotals> = converted(list(entry(wholeNumber, totals), 4096), {
  toWire: (value: FieldTotals) => [...value],
  fromWire: (sent) => new Map(sent),
});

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

type FieldContext = Pick<Context, 'fieldTotals' | 'valueSelector' | 'versionDigest'>;

/** The parts of a context that concern partial updates of fields. */
export const fieldContext: Codec<FieldContext> = converted(
  struct({ fieldTotals: orUndefined(fieldTotals), shownAs: nullable(wholeNumber) }),
  {
    toWire: ({ fieldTotals, valueSelector, versionDigest }: FieldContext) => ({
      fieldTotals,
      shownAs: versionDigest === undefined ? (valueSelector ?? null) : VERSION_OFFSET + versionDigest,
    }),
    fromWire: ({ fieldTotals, shownAs }) =>
      shownAs !== null && shownAs >= VERSION_OFFSET
        ? { fieldTotals, valueSelector: SELECT_BY_DOT, versionDigest: shownAs - VERSION_OFFSET }
        : { fieldTotals, valueSelector: shownAs ?? undefined },
  },
);

/** 0 stands for "never ends", so any real end is sent as `endMs + 1`. Signed contexts store the same number. */
export function encodeIncarnationEnd(endMs: number): number {
  return endMs === NEVER ? 0 : endMs + 1;
}

export function decodeIncarnationEnd(end: number): number {
  return end === 0 ? NEVER : end - 1;
}

export const incarnation: Codec<SeenIncarnation> = struct({
  firstMs: wholeNumber,
  endMs: converted(wholeNumber, { toWire: encodeIncarnationEnd, fromWire: decodeIncarnationEnd }),
});
