// Encodes the parts that records, CRDT entries, registers and tokens have in common: version vectors, times, and
// amounts (the numbers in counters).

import { type ByteReader, type ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import type { Sequence, StoreId } from '../../base/ids.ts';
import { type Amount, formatAmount, parseAmount } from '../values/amount.ts';
import { TIME_MS_MAX } from './hybrid-clock.ts';
import { EMPTY_VECTOR, storesIn, type VersionVector } from './version-vector.ts';

export function writeTime(target: ByteWriter, timeMs: number): void {
  if (timeMs > TIME_MS_MAX) target.reject('a timestamp is out of range');
  target.varint(timeMs);
}

/** Writes the entries sorted by store id, and returns the sorted ids. @throws RangeError for an empty id or a sequence of 0 */
export function writeVector(target: ByteWriter, vector: VersionVector): readonly StoreId[] {
  const stores = storesIn(vector);
  target.varint(stores.length);
  for (const store of stores) {
    const sequence = vector.get(store) as Sequence;
    if (sequence === 0 || store === '')
      target.reject('a version vector has an empty store id or a sequence number of 0');
    target.shortText(store);
    target.varint(sequence);
  }
  return stores;
}

export function readVector(reader: ByteReader): VersionVector {
  const count = reader.count();
  if (count === 0) return EMPTY_VECTOR;
  const vector = new Map<StoreId, Sequence>();
  let previousStore = '';
  for (let left = count; left > 0; left--) {
    const store = reader.shortText() as StoreId;
    if (left === count ? store === '' : store <= previousStore)
      throw new MalformedBytes('a version vector is not sorted by store id');
    previousStore = store;
    const sequence = reader.varint();
    if (sequence === 0) throw new MalformedBytes('a version vector has a sequence number of 0');
    vector.set(store, sequence as Sequence);
  }
  return vector;
}

/** Skips a vector without checking it. */
export function skipVector(reader: ByteReader): void {
  for (let left = reader.count(); left > 0; left--) {
    reader.skipTextUnchecked();
    reader.varint();
  }
}

export function readTime(reader: ByteReader): number {
  const timeMs = reader.varint();
  if (timeMs > TIME_MS_MAX) throw new MalformedBytes('a timestamp is out of range');
  return timeMs;
}

export function writeAmount(target: ByteWriter, amount: Amount): void {
  target.shortText(formatAmount(amount));
}

export function readAmount(reader: ByteReader): Amount {
  const amount = parseAmount(reader.shortText());
  if (amount === undefined) throw new MalformedBytes('a counter value is not a number');
  return amount;
}
