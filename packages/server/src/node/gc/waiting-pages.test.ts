import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { expect, it } from 'vitest';
import { putRow, storedKey } from '../store/context.testing.ts';
import { onStore } from '../store/store.testing.ts';
import { WaitingPages } from './waiting-pages.ts';
import { WaitingRowCounts } from './waiting-rows.ts';

it('a pass reads up to a waiting page, and skips and counts that one until it may be due', () =>
  onStore(async ({ store }) => {
    for (const key of 'abcdef')
      await putRow(store, storedKey(key), encodeRecord(record([sibling(dot('us.a', 1), 1, { body: null })])));
    const read = (rowsMax: number) => store.deadRows(0, undefined, { rowsMax, bytesMax: 9_999 });
    const [first, after, next] = [await read(1), (await read(2)).next, (await read(4)).next!];
    const [pages, waiting] = [new WaitingPages(), new WaitingRowCounts()];
    let isDue = false;
    pages.add({ after, next, rows: Object.assign(new WaitingRowCounts(), { keys: 2 }), needsRescan: () => isDue });
    for (const keys of [2, 4]) {
      pages.beginPass();
      expect(pages.skip(undefined, waiting)).toBeUndefined();
      expect(pages.trim(first)).toEqual(first);
      expect(pages.trim(await read(9))).toEqual(await read(2));
      expect([pages.skip(after, waiting), waiting.keys]).toEqual([next, keys]);
    }
    isDue = true;
    pages.beginPass();
    expect(pages.skip(after, waiting)).toBe(after);
  }));
