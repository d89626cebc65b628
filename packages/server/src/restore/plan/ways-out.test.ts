import type { StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import { BackupTargetError } from '../../ports/backup-target.ts';
import { RestoreRefused } from '../contract/restore-errors.ts';
import type { Warning } from '../contract/surroundings.ts';
import type { MergedRows } from '../merge/merged-rows.ts';
import type { BackupSource } from '../read/read-backup.ts';
import { observerOf } from '../segments.testing.ts';
import { readOrAdvise } from './ways-out.ts';

const NOW_MS = 100;
/** At this moment, the backup has no keys. */
const EMPTY_MS = 5;
const refusal = (earlierMs: readonly number[], ...lostDisks: string[]) =>
  new RestoreRefused({ kind: 'access-in-doubt' }, { earlierMs, lostDisks: lostDisks as StoreId[] });

/** `errorAt` plays the backup. */
async function advice(atMs: number | undefined, errorAt: (source: BackupSource) => Error | false) {
  const warnings: Warning[] = [];
  let reads = 0;
  const source = { ...stub<BackupSource>({}), atMs, nowMs: NOW_MS };
  const ways = await readOrAdvise(source, observerOf(warnings), async (one, observer) => {
    reads += 1;
    await observer.warn({ kind: 'cut-behind', namespace: 'shop', atMs: 1 });
    const error = errorAt(one);
    if (error) throw error;
    return { rows: stub<MergedRows>({ close: async () => {} }), namespaces: [{ keys: Number(one.atMs !== EMPTY_MS) }] };
  }).then(
    () => undefined,
    ({ waysOut }: RestoreRefused) => waysOut,
  );
  return { ways, reads, warnings: warnings.map(({ kind }) => kind) };
}

it('says what is restored only if something is', async () => {
  expect(await advice(50, () => false)).toEqual({ ways: undefined, reads: 1, warnings: ['cut-behind'] });
  expect(await advice(50, () => refusal([]))).toMatchObject({ ways: [], warnings: ['searching'] });
});

it('follows the leads of each refusal, past a time that needs another key', async () => {
  const errors = new Map<number | undefined, Error>([
    [50, refusal([40, 10])],
    [40, refusal([30, 20])],
    [30, new BackupTargetError('LOCKED', 'locked')],
  ]);
  expect((await advice(50, ({ atMs }) => errors.get(atMs) ?? false)).ways).toEqual([{ kind: 'earlier', atMs: 20 }]);
});

it('advises no moment that restores nothing', async () => {
  expect((await advice(undefined, ({ atMs }) => atMs !== EMPTY_MS && refusal([EMPTY_MS]))).ways).toEqual([]);
});

it('tries six earlier times, and then the latest', async () => {
  expect(await advice(50, ({ atMs = 0 }) => atMs !== NOW_MS && refusal([atMs - 1]))).toMatchObject({
    ways: [{ kind: 'latest', atMs: NOW_MS }],
    reads: 8,
  });
});

it('follows the leads to later times, and prefers the nearest one to the latest', async () => {
  const tooEarly = (atMs: number) =>
    new RestoreRefused({ kind: 'access-in-doubt' }, { earlierMs: [], laterMs: [atMs + 10], lostDisks: [] });
  const waysFrom = async (firstMs: number) =>
    (await advice(10, ({ atMs = 0 }) => atMs < firstMs && tooEarly(atMs))).ways;
  expect(await waysFrom(50)).toEqual([{ kind: 'later', atMs: 50 }]);
  expect(await waysFrom(60)).toEqual([{ kind: 'latest', atMs: NOW_MS }]);
});

it('advises the latest moment for a namespace that was not there yet', async () => {
  const absent = () => new RestoreRefused({ kind: 'not-in-backup', namespace: 'shop', found: [] });
  expect(await advice(50, ({ atMs }) => atMs !== NOW_MS && absent())).toMatchObject({
    ways: [{ kind: 'latest', atMs: NOW_MS }],
    warnings: [],
  });
  expect(await advice(undefined, absent)).toMatchObject({ ways: [], reads: 1 });
});

it('leaves out the disks of one loss after the other', async () => {
  const { ways } = await advice(undefined, ({ withoutStores = [] }) => {
    const next = ['us-1.b', 'eu-1.a'].find((id) => !withoutStores.includes(id));
    return next !== undefined && refusal([], next);
  });
  expect(ways).toEqual([{ kind: 'without-lost-disks', stores: ['us-1.b', 'eu-1.a'] }]);
});
