// A counter is the sum of one share per store. Its *totals* are those shares as a client saw them: for example, 3 from
// store A and 4 from store B. A write that overwrites the counter replaces exactly these amounts, so that later
// increments survive. This file has the types and the binary codec.

import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import type { Sequence, StoreId } from '../../base/ids.ts';
import type { Amount } from '../values/amount.ts';
import { readAmount, writeAmount } from './vector-codec.ts';

/** An observation of one store's share of a counter: the share was `total` after that store's write `sequence`. */
export interface Total {
  readonly sequence: Sequence;
  readonly total: Amount;
}

/** The observed share of one counter, per store. */
export type Totals = ReadonlyMap<StoreId, Total>;

export const NO_TOTALS: Totals = new Map();

/** Encodes totals in the order of their stores, so that equal totals have equal bytes. */
export function writeTotals(target: ByteWriter, totals: Totals): void {
  target.varint(totals.size);
  for (const store of [...totals.keys()].sort()) {
    const { sequence, total } = totals.get(store) as Total;
    target.shortText(store);
    target.varint(sequence);
    writeAmount(target, total);
  }
}

/** @throws MalformedBytes */
export function readTotals(reader: ByteReader): Totals {
  const count = reader.count();
  if (count === 0) return NO_TOTALS;
  const totals = new Map<StoreId, Total>();
  for (let left = count; left > 0; left--) {
    const store = reader.shortText() as StoreId;
    totals.set(store, { sequence: reader.varint() as Sequence, total: readAmount(reader) });
  }
  return totals;
}
