import { expect, it } from 'vitest';
import type { Segment } from '../../node/backup/listing.ts';
import { stub } from '../../node/store/context.testing.ts';
import { sampledTimes } from './candidate-points.ts';

const MINUTE_MS = 60_000;

it.each([
  [1, []],
  [4, [3, 2, 1]],
  [61, [60, 50, 40, 30, 20, 10]],
])('samples %i backups at the end of their last store', (length, minutes) => {
  const segments = Array.from({ length }, (_, at) => (at + 1) * MINUTE_MS).flatMap((endMs) =>
    [-500, 0, 500].map((ms) => stub<Segment>({ atMs: endMs + ms, isEnd: ms <= 0 })),
  );
  expect(sampledTimes(segments)).toEqual(minutes.map((minute) => minute * MINUTE_MS));
});
