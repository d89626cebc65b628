import { describe, expect, it } from 'vitest';
import type { Sequence, StoreId } from '../base/ids.ts';
import { parseSegmentName, type SegmentName, segmentName } from './backup-names.ts';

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
