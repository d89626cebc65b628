import { compareKeys, NO_SEQUENCE } from '@meridian/core/base/ids';
import type { StoredRow } from '@meridian/server/ports/store';
import { describe, expect, it } from 'vitest';
import { ALL, FIRST, key, LAST, MEBIBYTE, put, text } from './moves.ts';
import type { StoreUnderTest } from './subject.ts';

/** Reading keys in order. */
export function describeScanning(subject: StoreUnderTest): void {
  describe('scanning', () => {
    const odd = [
      'n\0',
      'n\0a',
      'n\0a\0b',
      'n\0a\u0001',
      'n\0\u007f',
      'n\0\u00e9',
      'n\0\u20ac',
      'n\0\uffee',
      'n\0\u{1f600}',
      'n\0\u{10fffd}',
      `n\0${'k'.repeat(1024)}`,
      `n\0${'\u00e9'.repeat(512)}`,
      `n\0${'\u{1f600}'.repeat(256)}`,
    ];

    it('distinguishes unusual keys, and sorts them by their UTF-8 bytes', async () => {
      await Promise.all([...odd].reverse().map((name) => put(subject.store, name, name)));
      const expected = odd.map(key).sort((left, right) => Buffer.compare(Buffer.from(left), Buffer.from(right)));
      await subject.reopen();
      const page = await subject.store.scan(FIRST, LAST, ALL);
      expect(page.isComplete).toBe(true);
      expect(page.rows.map((row) => row.key)).toEqual(expected);
      expect(page.rows.map((row) => text(row.record))).toEqual(expected);
      const back = await subject.store.scan(FIRST, LAST, { ...ALL, isReverse: true });
      expect([back.isComplete, back.rows.map(plain)]).toEqual([true, page.rows.map(plain).reverse()]);
      expect(expected).toEqual([...expected].sort(compareKeys));
      for (const name of odd) expect(text(await subject.store.get(key(name)))).toBe(name);
      expect((await subject.store.changes(NO_SEQUENCE, ALL)).rows.map((row) => row.key)).toEqual([...odd].reverse());
    });

    it('includes the start and excludes the end', async () => {
      for (const name of ['a', 'b', 'ba', 'c']) await put(subject.store, name, name);
      const range = async (from: string, to: string) => {
        const { rows } = await subject.store.scan(key(from), key(to), ALL);
        const back = await subject.store.scan(key(from), key(to), { ...ALL, isReverse: true });
        expect(back.rows.map(plain)).toEqual(rows.map(plain).reverse());
        return rows.map((row) => row.key);
      };
      expect(await range('a', 'c')).toEqual(['a', 'b', 'ba']);
      expect(await range('b', 'b\0')).toEqual(['b']);
      expect(await range('b', 'b')).toEqual([]);
      expect(await range('c', 'a')).toEqual([]);
      expect(await range('aa', 'bb')).toEqual(['b', 'ba']);
    });

    it.each([false, true])(
      'may leave out what is not wanted, and says how far it has looked (reverse: %s)',
      async (isReverse) => {
        const names = Array.from({ length: 60 }, (_none, at) => `${at < 10 ? 0 : ''}${at}`);
        const isWanted = (name: string) => name.endsWith('7');
        await Promise.all(names.map((name) => put(subject.store, name, name)));
        await subject.reopen();
        // Some rows are new, and some have replaced others.
        await Promise.all(names.slice(20, 40).map((name) => put(subject.store, name, `${name} again`)));
        for (const rowsMax of [1, 3, 10, 100]) {
          const found: string[] = [];
          let [from, to] = [FIRST, LAST];
          for (let isComplete = false; !isComplete;) {
            const page = await subject.store.scan(
              from,
              to,
              { rowsMax, bytesMax: MEBIBYTE, isReverse },
              (name, record) => {
                expect(`${text(record)} again`.startsWith(`${name} again`)).toBe(true);
                return !isWanted(name);
              },
            );
            expect(page.rows.length).toBeLessThanOrEqual(rowsMax);
            found.push(...page.rows.filter((row) => isWanted(row.key)).map(({ record }) => `${text(record)}`));
            const last = page.leftOutUpTo ?? page.rows.at(-1)?.key;
            if (isReverse) to = last ?? from;
            else from = `${last}\0` as typeof FIRST;
            isComplete = page.isComplete;
          }
          const wanted = ['07', '17', '27 again', '37 again', '47', '57'];
          expect(found).toEqual(isReverse ? wanted.reverse() : wanted);
        }
      },
    );

    it.each([
      [false, ['a', 'b', 'c']],
      [true, ['c', 'b', 'a']],
    ])('limits pages by rows and by bytes (reverse: %s)', async (isReverse, names) => {
      for (const name of ['a', 'b', 'c']) await put(subject.store, name, name.repeat(100));
      const scan = async (rowsMax: number, bytesMax: number) => {
        const page = await subject.store.scan(FIRST, LAST, { rowsMax, bytesMax, isReverse });
        return [page.rows.map((row) => row.key), page.isComplete];
      };
      expect(await scan(2, MEBIBYTE)).toEqual([names.slice(0, 2), false]);
      expect(await scan(10, 1)).toEqual([names.slice(0, 1), false]);
      expect(await scan(3, MEBIBYTE)).toEqual([names, true]);
    });
  });
}

/** A record may be a Buffer in one of two scans only, because it has left the log meanwhile. */
function plain(row: StoredRow) {
  return { ...row, record: [...row.record] };
}
