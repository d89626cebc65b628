import { describe, expect, it } from 'vitest';
import type { Sequence, StoreId } from '../base/ids.ts';
import { obsoleteSegments, parseSegmentName, type SegmentName, segmentCovers, segmentName } from './backup-names.ts';

const SEGMENT: SegmentName = {
  store: 'us-east-1.abc' as StoreId,
  copy: 1_767_225_600_000,
  epoch: 7,
  after: 41 as Sequence,
  upTo: 20_000 as Sequence,
  atMs: 1_767_225_601_234,
  isEnd: true,
};
const NAME = 'stores/us-east-1.abc/1767225600000.7/0000000000000041-0000000000020000-1767225601234-end';

describe('the name of a segment', () => {
  it('says what it has, and stays the same in all releases', () => {
    expect(segmentName(SEGMENT)).toBe(NAME);
    expect(parseSegmentName(NAME)).toEqual(SEGMENT);
    const part = { ...SEGMENT, isEnd: false, upTo: Number.MAX_SAFE_INTEGER as Sequence };
    expect(parseSegmentName(segmentName(part))).toEqual(part);
  });

  it.each(['', 'meridian-backup.json', `x/${NAME}`, `${NAME}.partial`, NAME.replace('end', 'END'), NAME.slice(0, 60)])(
    'is not %j',
    (name) => expect(parseSegmentName(name)).toBeUndefined(),
  );
});

it('a pack covers only what lies within both its sequences and its times', () => {
  const pack = { ...SEGMENT, atMs: 20, pack: { fromMs: 10, segments: 2 } };
  const isCovered = (more: object): boolean => segmentCovers(pack, { ...SEGMENT, atMs: 10, ...more });
  expect([{}, { atMs: 20 }].map(isCovered)).toEqual([true, true]);
  expect([{ atMs: 9 }, { atMs: 21 }, { after: 40 }, { upTo: 20_001 }].filter(isCovered)).toEqual([]);
});

describe('to restore any moment since 100', () => {
  /** Each segment is written as its store, its copy, its time and its kind. */
  function needlessOf(...texts: readonly string[]): readonly string[] {
    const segments = texts.map((text) => {
      const [store, copy, atMs, kind] = text.split(' ');
      return {
        ...SEGMENT,
        text,
        store: store as StoreId,
        copy: Number(copy),
        atMs: Number(atMs),
        isEnd: kind === 'end',
      };
    });
    return obsoleteSegments(segments, 100).map(({ text }) => text);
  }

  it('a copy that was replaced by then is needless, from its last segment to its first', () => {
    expect(needlessOf('us.a 1 10 part', 'us.a 1 20 end', 'us.a 2 100 end')).toEqual([
      'us.a 1 20 end',
      'us.a 1 10 part',
    ]);
  });

  it.each([
    ['the next was complete only later', 'us.a 1 20 end', 'us.a 2 101 end'],
    ['the next is not complete', 'us.a 1 20 end', 'us.a 2 50 part'],
    ['it still grows', 'us.a 1 101 part', 'us.a 2 50 end'],
    ['only another store has a newer one', 'us.a 1 20 end', 'eu.a 2 50 end'],
  ])('a copy is needed if %s', (_why, ...segments) => expect(needlessOf(...segments)).toEqual([]));
});
