import type { StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import type { Segment } from '../../node/backup/listing.ts';
import { stub } from '../../node/store/context.testing.ts';
import { proposeRestorePoints, sampleBackupTimes } from './candidate-points.ts';

const MINUTE_MS = 60_000;

it.each([
  [1, []],
  [4, [3, 2, 1]],
  [61, [60, 50, 40, 30, 20, 10]],
])('samples %i backups at the end of their last store', (length, minutes) => {
  const segments = Array.from({ length }, (_, at) => (at + 1) * MINUTE_MS).flatMap((endMs) =>
    [-500, 0, 500].map((ms) => stub<Segment>({ atMs: endMs + ms, isEnd: ms <= 0 })),
  );
  expect(sampleBackupTimes(segments)).toEqual(minutes.map((minute) => minute * MINUTE_MS));
});

it.each([
  ['replaced-disk', ['us.c']],
  ['older-copy', []],
])('proposes to omit only the later disks of a store whose disk was replaced (%s)', (reason, expected) => {
  const segments = ['us.a', 'us.b', 'us.c', 'eu.a'].map((store, atMs) => stub<Segment>({ store, atMs }));
  const rows = { copies: [], storePoints: [], atMs: 9 };
  const { newDisks } = proposeRestorePoints(
    stub(rows),
    [stub({ reason, stores: new Set(['us.b' as StoreId]) })],
    segments,
  );
  expect(newDisks).toEqual(expected);
});
