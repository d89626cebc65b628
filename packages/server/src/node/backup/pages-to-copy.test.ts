import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { expect, it } from 'vitest';
import { putRow, storedKey, stub } from '../store/context.testing.ts';
import { smallestKeyAfter } from '../store/rows/pages.ts';
import { onStore } from '../store/store.testing.ts';
import { resumePositionAfter } from './pages-to-copy.ts';

it('a copy in key order resumes behind the last of its landmarks that has not changed', () =>
  onStore(async ({ store }) => {
    for (const key of 'abcc') await putRow(store, storedKey(key), encodeRecord(record([sibling(dot('us.a', 1))])));
    const behind = (...landmarks: number[]) =>
      resumePositionAfter(store, stub({ isByKey: true, upTo: 0, beganAt: 3, landmarks }));
    expect(await behind(3, 2, 1)).toEqual({ after: 3, key: smallestKeyAfter(storedKey('b')) });
    expect(await behind(3)).toBeUndefined();
  }));
