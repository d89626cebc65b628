import { NO_SEQUENCE } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { storedKey } from '../context.testing.ts';
import { ReplacedRows } from './replaced-rows.ts';

/** Commits a new record of a key, and returns it. */
function commit(rows: ReplacedRows, key: string): Uint8Array {
  const record = new Uint8Array(20);
  rows.onCommit([{ key: storedKey(key), sequence: NO_SEQUENCE, record }]);
  return record;
}

it('a record has the one that was committed before as its base, and holds on to no earlier one', () => {
  const rows = new ReplacedRows(10);
  for (const bytes of [10, 11]) rows.onWrite(storedKey('a'), new Uint8Array(bytes));
  const first = commit(rows, 'a');
  expect(rows.baseOf(first)).toHaveLength(10);
  expect(rows.baseOf(commit(rows, 'a'))).toBe(first);
  expect([rows.baseOf(first), rows.baseOf(commit(rows, 'a'))]).toEqual([undefined, undefined]);
});

it('no small bases are kept, and of large ones at most 32 MiB', () => {
  const [rows, large] = [new ReplacedRows(10), new Uint8Array(16 * 1024 * 1024)];
  for (const key of 'abce') rows.onWrite(storedKey(key), large);
  rows.onWrite(storedKey('d'), new Uint8Array(9));
  expect('abcde'.split('').filter((key) => rows.baseOf(commit(rows, key)))).toEqual(['c', 'e']);
});
