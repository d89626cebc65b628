import { tmpdir } from 'node:os';
import type { StoreId } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import { stub } from '../../node/store/context.testing.ts';
import { BackupTargetError } from '../../ports/backup-target.ts';
import type { Warning } from '../contract/dependencies.ts';
import { RestoreRejected } from '../contract/restore-errors.ts';
import type { MergedRows } from '../merge/merged-rows.ts';
import type { BackupSource } from '../read/read-backup.ts';
import { keyRow, layoutRow, namespaceRow, observerOf, writeSegment } from '../segments.testing.ts';
import { planOrSuggestAlternatives, readOrSuggestAlternatives } from './alternatives.ts';

const NOW_MS = 100;
/** At this moment, the backup has no keys. */
const EMPTY_MS = 5;
const rejection = (earlierMs: readonly number[], ...lostDisks: string[]) =>
  new RestoreRejected({ kind: 'access-in-doubt' }, { earlierMs, lostDisks: lostDisks as StoreId[] });

/** `errorAt` plays the backup. */
async function advice(atMs: number | undefined, errorAt: (source: BackupSource) => Error | false) {
  const warnings: Warning[] = [];
  let reads = 0;
  const source = { ...stub<BackupSource>({}), atMs, nowMs: NOW_MS };
  const ways = await readOrSuggestAlternatives(source, observerOf(warnings), async (one, observer) => {
    reads += 1;
    await observer.warn({ kind: 'cut-behind', namespace: 'shop', atMs: 1 });
    const error = errorAt(one);
    if (error) throw error;
    return { rows: stub<MergedRows>({ close: async () => {} }), namespaces: [{ keys: Number(one.atMs !== EMPTY_MS) }] };
  }).then(
    () => undefined,
    ({ alternatives }: RestoreRejected) => alternatives,
  );
  return { ways, reads, warnings: warnings.map(({ kind }) => kind) };
}

it('says what is restored only if something is', async () => {
  expect(await advice(50, () => false)).toEqual({ ways: undefined, reads: 1, warnings: ['cut-behind'] });
  expect(await advice(50, () => rejection([]))).toMatchObject({ ways: [], warnings: ['searching'] });
});

it('follows the candidate restore points of each rejection, past a time that needs another key', async () => {
  const errors = new Map<number | undefined, Error>([
    [50, rejection([40, 10])],
    [40, rejection([30, 20])],
    [30, new BackupTargetError('LOCKED', 'locked')],
  ]);
  expect((await advice(50, ({ atMs }) => errors.get(atMs) ?? false)).ways).toEqual([{ kind: 'earlier', atMs: 20 }]);
});

it('advises no moment that restores nothing', async () => {
  expect((await advice(undefined, ({ atMs }) => atMs !== EMPTY_MS && rejection([EMPTY_MS]))).ways).toEqual([]);
});

it('tries six earlier times, and then the latest', async () => {
  expect(await advice(50, ({ atMs = 0 }) => atMs !== NOW_MS && rejection([atMs - 1]))).toMatchObject({
    ways: [{ kind: 'latest', atMs: NOW_MS }],
    reads: 8,
  });
});

it('follows the leads to later times, and prefers the nearest one to the latest', async () => {
  const tooEarly = (atMs: number) =>
    new RestoreRejected({ kind: 'access-in-doubt' }, { earlierMs: [], laterMs: [atMs + 10], lostDisks: [] });
  const waysFrom = async (firstMs: number) =>
    (await advice(10, ({ atMs = 0 }) => atMs < firstMs && tooEarly(atMs))).ways;
  expect(await waysFrom(50)).toEqual([{ kind: 'later', atMs: 50 }]);
  expect(await waysFrom(60)).toEqual([{ kind: 'latest', atMs: NOW_MS }]);
});

it('advises the latest moment for a namespace that was not there yet', async () => {
  const absent = () => new RestoreRejected({ kind: 'not-in-backup', namespace: 'shop', found: [] });
  expect(await advice(50, ({ atMs }) => atMs !== NOW_MS && absent())).toMatchObject({
    ways: [{ kind: 'latest', atMs: NOW_MS }],
    warnings: [],
  });
  expect(await advice(undefined, absent)).toMatchObject({ ways: [], reads: 1 });
});

it('leaves out the disks of one loss after the other', async () => {
  const { ways } = await advice(undefined, ({ withoutStores = [] }) => {
    const next = ['us-1.b', 'eu-1.a'].find((id) => !withoutStores.includes(id));
    return next !== undefined && rejection([], next);
  });
  expect(ways).toEqual([{ kind: 'without-lost-disks', stores: ['us-1.b', 'eu-1.a'] }]);
});

it('tries sampled times last: the nearest earlier one, and then the nearest later one', async () => {
  const leads = { earlierMs: [], sampledMs: [110, 80, 70, 30, 20], lostDisks: [] };
  const rejected = () => new RestoreRejected({ kind: 'access-in-doubt' }, leads);
  const waysIf = async (...working: number[]) =>
    (await advice(50, ({ atMs = 0 }) => !working.includes(atMs) && rejected())).ways;
  expect(await waysIf(30, NOW_MS)).toEqual([{ kind: 'latest', atMs: NOW_MS }]);
  expect(await waysIf(20, 30, 70)).toEqual([{ kind: 'earlier', atMs: 30 }]);
  expect(await waysIf(70, 80)).toEqual([{ kind: 'later', atMs: 70 }]);
  expect(await waysIf(110)).toEqual([]);
});

it.each([
  ['no-complete-copy', -1],
  ['not-copied', 0],
])('after %s, finds keys that neither the next backup nor the latest one has', async (kind, offsetMs) => {
  const hour = (hours: number): number => Date.UTC(2026, 0, 2, hours);
  const backup = new SimulatedTarget();
  const catalog = [layoutRow({ us: 1, eu: 1 }), namespaceRow('shop', { placement: { eu: 1 } })];
  for (const hours of [1, 2, 3, 4]) {
    const keys = hours === 3 ? [keyRow('shop', 'cart')] : [];
    await writeSegment(backup, { store: 'us-1.a' as StoreId, atMs: hour(hours) }, {}, catalog);
    await writeSegment(backup, { store: 'eu-1.a' as StoreId, atMs: hour(hours) + 1 }, {}, [...catalog, ...keys]);
  }
  const source = { backup, atMs: hour(1) + offsetMs, nowMs: hour(5), scratchDirectory: tmpdir() };
  await expect(
    planOrSuggestAlternatives(
      source,
      { kind: 'namespace', namespace: 'shop' },
      { cluster: undefined, observer: observerOf() },
    ),
  ).rejects.toMatchObject({ rejection: { kind }, alternatives: [{ kind: 'later', atMs: hour(3) + 1 }] });
});

it.each([
  ['reads its last copy', { id: 'us.old', atMs: 40 }, false, ['without-new-disks', 'earlier']],
  ['reads an earlier copy of it', { id: 'us.old', atMs: 30 }, false, []],
  ['reads another disk', { id: 'us.new', atMs: 40 }, false, []],
  ['is rejected', { id: 'us.old', atMs: 40 }, true, []],
])('advises a way to the writes of a replaced disk, or none, if that %s', async (_when, point, isRejected, kinds) => {
  const [source, warnings] = [stub<BackupSource>({ nowMs: NOW_MS }), [] as Warning[]];
  const risks = [{ reason: 'replaced-disk', stores: new Set(['us.old' as StoreId]), copiedAtMs: 40 }];
  await readOrSuggestAlternatives(source, observerOf(warnings), async (one, observer) => {
    if (one === source) await observer.warn(stub({ kind: 'left-out', risks, candidatePoints: { earlierMs: [20] } }));
    const close = async () => {
      if (isRejected) throw rejection([]);
    };
    return { rows: stub<MergedRows>({ storePoints: [point], close }) };
  });
  expect(warnings).toMatchObject([{ alternatives: kinds.map((kind) => ({ kind })) }]);
});
