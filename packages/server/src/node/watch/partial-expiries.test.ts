import { type NamespaceId, recordKey, type Sequence } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { expect, it } from 'vitest';
import type { StoredRow } from '../../ports/store.ts';
import { PartialExpiries } from './partial-expiries.ts';

const SHOP = 'shop.1' as NamespaceId;

/** A row with one concurrent value for each of these ends. */
function rowOf(key: string, at: number, ...endsMs: (number | null)[]): StoredRow {
  const values = endsMs.map((expiresAtMs, writer) => sibling(dot(`us-${writer}.a`, 1), 1, { expiresAtMs }));
  return { key: recordKey(SHOP, key), sequence: at as Sequence, record: encodeRecord(record(values)) };
}

const timesIn = (expiries: PartialExpiries, fromMs = 0, toMs = 999) =>
  Array.from(expiries.between(fromMs, toMs), ({ timeMs }) => timeMs);

it('knows when a value expires beside another, by the latest version of its row', () => {
  const expiries = new PartialExpiries(10);
  expiries.onServed(rowOf('a', 2, 100, 200), 0);
  expiries.onServed(rowOf('a', 1, 50, 200), 0);
  expect([timesIn(expiries), timesIn(expiries, 100, 100), timesIn(expiries, 101), timesIn(expiries, 0, 99)]).toEqual([
    [100],
    [100],
    [],
    [],
  ]);
  expiries.onServed(rowOf('a', 3, 200), 0);
  expect(timesIn(expiries)).toEqual([]);
});

it('keeps the nearest expiries when it is full, and has watchers reset at the first that it forgot', () => {
  const expiries = new PartialExpiries(2);
  for (const endMs of [300, 100, 200]) expiries.onServed(rowOf(`${endMs}`, 1, endMs, null), 0);
  expect(timesIn(expiries)).toEqual([100]);
  expect([expiries.hasEvictedBetween(SHOP, 0, 200), expiries.hasEvictedBetween(SHOP, 200, 201)]).toEqual([false, true]);
  expect(expiries.hasEvictedBetween('other.1' as NamespaceId, 0, 999)).toBe(false);
});
