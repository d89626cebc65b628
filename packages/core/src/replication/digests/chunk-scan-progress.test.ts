import { expect, it } from 'vitest';
import type { RecordKey } from '../../base/ids.ts';
import { ChunkScanProgress } from './chunk-scan-progress.ts';

it.each([
  ['b', false, []],
  ['d', false, ['d']],
  ['f', false, ['h']],
  ['g', false, []],
  ['g', true, ['h']],
])('a change of %s (during a read: %s) makes the chunks stale that end at %j', (key, isReading, stale) => {
  const reading = new ChunkScanProgress('b' as RecordKey);
  reading.upTo = 'f' as RecordKey;
  reading.isReading = isReading;
  reading.onChange(key as RecordKey);
  expect(['d', 'h'].filter((end) => reading.endChunk(end as RecordKey))).toEqual(stale);
});
