import { Readable } from 'node:stream';
import type { StoreId } from '@meridian/core/base/ids';
import { buildLayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { segmentName } from '@meridian/core/protocol/backup-names';
import { describe, expect, it, vi } from 'vitest';
import { SimulatedTarget } from '../../../../../test/simulation/ports/simulated-target.ts';
import type { Segment } from '../../node/backup/listing.ts';
import { listBackup } from '../../node/backup/listing.ts';
import { buildPack, toTarBlocks } from '../../node/backup/pack-file.ts';
import { layoutOf } from '../../node/cluster.testing.ts';
import { stub } from '../../node/store/context.testing.ts';
import type { MergedRows } from '../merge/merged-rows.ts';
import { range } from '../segments.testing.ts';
import { switchNamespacesToCuts } from './cut-points.ts';

const AT_MS = Date.UTC(2026, 0, 2);

/** Each word is a segment of us-1, with the name of its cut or a dash. Those in brackets are in a pack. */
async function search(history: string) {
  const { target } = new SimulatedTarget();
  for (const [at, word] of history.split(' ').entries()) {
    const cut = /\w+/.exec(word)?.[0];
    const base = {
      store: 'us-1.a' as StoreId,
      copy: AT_MS,
      epoch: 0,
      atMs: AT_MS + at,
      isEnd: true,
      ...range(at, at + 1),
    };
    const [name, stored] = [segmentName(cut ? { ...base, cut } : base), Uint8Array.of(1)];
    if (word.startsWith('[')) {
      const pack = buildPack([toTarBlocks({ ...base, stored, object: { name, bytes: 1 } })]);
      await target.write(segmentName({ ...base, pack: { fromMs: base.atMs, segments: 1 } }), pack);
    } else await target.write(name, stored);
  }
  const rows = stub<MergedRows>({
    layout: async () => buildLayoutDefinition(layoutOf({ us: 1, eu: 1 })),
    namespaces: async () => [{ id: 'bank.1', name: 'bank', definition: { mode: 'strong', placement: 'all' } }],
    needsCut: () => true,
    switchNamespaceTo: () => {},
    hasEveryKey: async () => true,
    risks: { add: () => {} },
    historyBreaks: new Map(),
    copies: [],
    rowsForNamespace: (): MergedRows => rows,
    atMs: AT_MS,
  });
  const read = vi.spyOn(target, 'read');
  let found: string | undefined;
  const warnings = await switchNamespacesToCuts(rows, target, (await listBackup(target)).segments, async ([point]) => {
    found = point?.segments.at(-1)?.cut;
    return rows;
  });
  return { found: found ?? warnings[0]?.kind, opened: read.mock.calls.length };
}

describe('the search for the latest cut', () => {
  it.each([
    ['opens no pack that is older than a cut', '[old] new', 'new', 0],
    ['finds a later cut in a pack', 'old [new] -', 'new', 1],
    ['opens the newest packs first', '[old] [new] [-]', 'new', 2],
    ['opens four packs of a store', '[old] [-] [-] [-]', 'old', 4],
    ['warns instead of opening a fifth', '[old] [-] [-] [-] [-]', 'no-cut', 4],
  ])('%s', async (_name, history, found, opened) => {
    expect(await search(history)).toEqual({ found, opened });
  });
});

it.each([
  [60_000, true, []],
  [60_001, true, ['cut-behind']],
  [0, false, ['no-cut']],
])('a cut that is %i ms older is used if it is whole (%s), with the warnings %j', async (ageMs, isWhole, kinds) => {
  const [switchNamespaceTo, close] = [vi.fn(), vi.fn()];
  const rowsAt = (atMs: number): MergedRows =>
    stub<MergedRows>({
      layout: async () => buildLayoutDefinition(layoutOf({ us: 1, eu: 1 })),
      namespaces: async () => [{ id: 'bank.1', name: 'bank', definition: { mode: 'strong', placement: 'all' } }],
      needsCut: () => true,
      hasEveryKey: async () => isWhole,
      risks: { add: () => {}, recordCut: () => {} },
      historyBreaks: new Map(),
      copies: [],
      rowsForNamespace: () => rowsAt(atMs),
      table: { pages: vi.fn().mockImplementation(() => Readable.from([])) },
      switchNamespaceTo,
      close,
      atMs,
    });
  const segments = [stub<Segment>({ store: 'us-1.a', cut: 'a', atMs: AT_MS, ...range(0, 1) })];
  const warnings = await switchNamespacesToCuts(rowsAt(AT_MS), new SimulatedTarget(), segments, async () =>
    rowsAt(AT_MS - ageMs),
  );
  expect(warnings.map(({ kind }) => kind)).toEqual(kinds);
  expect([switchNamespaceTo.mock.calls.length, close.mock.calls.length]).toEqual(isWhole ? [1, 0] : [0, 1]);
});
