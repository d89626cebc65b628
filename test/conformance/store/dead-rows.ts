import { NO_SEQUENCE } from '@meridian/core/base/ids';
import { encodeRecord } from '@meridian/core/record/codec/record-codec';
import type { Sibling } from '@meridian/core/record/entries/record';
import { dot, record, sibling } from '@meridian/core/record/entries/record.testing';
import { encodeDeadRowCursor } from '@meridian/server/ports/dead-place';
import type { PageLimits, Store } from '@meridian/server/ports/store';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { deadPageOf } from '../../simulation/ports/dead-page.ts';
import { ALL, deadPagesOf, FIRST, key, LAST, MEBIBYTE, remove } from './moves.ts';
import type { StoreCapabilities, StoreMedium, StoreUnderTest } from './subject.ts';

const NOW_MS = 1_000_000;

function write(store: Store, name: string, changes: Partial<Sibling>): Promise<null> {
  const bytes = encodeRecord(record([sibling(dot('us-1.a', 1), 1, changes)]));
  return store.update([key(name)], () => ({ writes: [{ key: key(name), record: bytes }], result: null }));
}

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'];
const RANGES = [1, 600, NOW_MS];
type State = 'removed' | 'live' | 'deleted' | number;
/** What a key gets: nothing (it is removed), a value, a tombstone, or a value with a TTL. */
const anyState = fc.constantFrom<State>('removed', 'live', 'deleted', 500, 700, NOW_MS);
const anyStep = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant('write' as const),
      rows: fc.array(fc.tuple(fc.constantFrom(...NAMES), anyState), { minLength: 1, maxLength: 6 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('compare' as const),
      atMs: fc.constantFrom(...RANGES),
      rowsMax: fc.constantFrom(1, 3, 100),
    }),
  },
  { weight: 1, arbitrary: fc.constant({ kind: 'reopen' as const }) },
);
const COMPARE = { kind: 'compare', atMs: NOW_MS, rowsMax: 2 } as const;

async function writeState(store: Store, name: string, state: State): Promise<void> {
  if (state === 'removed') await remove(store, name);
  else await write(store, name, state === 'live' ? {} : state === 'deleted' ? DELETED : expiring(state));
}

async function compare(
  store: Store,
  { atMs, rowsMax }: { readonly atMs: number; readonly rowsMax: number },
): Promise<void> {
  const all = await store.scan(FIRST, LAST, ALL);
  const expected = deadPageOf(all.rows, atMs, undefined, ALL).rows.map((row) => `${row.key}@${row.sequence}`);
  expect((await deadPages(store, atMs, { rowsMax, bytesMax: MEBIBYTE })).flat()).toEqual(expected);
}

const DELETED = { body: null };
const expiring = (expiresAtMs: number) => ({ expiresAtMs });

/** All pages, each as the names of its rows. */
async function deadPages(store: Store, atMs = NOW_MS, limits?: PageLimits): Promise<string[][]> {
  const pages = await deadPagesOf(store, atMs, limits);
  return pages.map((rows) => rows.map((row) => `${row.key}@${row.sequence}`));
}

/** Finding rows that hold nothing live. */
export function describeDeadRows(
  subject: StoreUnderTest,
  makeMedium: () => Promise<StoreMedium>,
  { propertyRuns }: StoreCapabilities,
): void {
  describe('dead rows', () => {
    it('are the same as without an index, after random writes, removals and restarts', async () => {
      await fc.assert(
        fc.property(fc.array(anyStep, { minLength: 5, maxLength: 60 }), async (steps) => {
          const medium = await makeMedium();
          let store = await medium.open();
          try {
            for (const step of [...steps, COMPARE]) {
              if (step.kind === 'write')
                await Promise.all(step.rows.map(([name, state]) => writeState(store, name, state)));
              if (step.kind === 'compare') await compare(store, step);
              if (step.kind !== 'reopen') continue;
              await store.close();
              store = await medium.open();
            }
          } finally {
            await store.close();
            await medium.dispose();
          }
        }),
        { numRuns: propertyRuns },
      );
    });

    it('are deleted ones first, then expired ones in the order of their expiry', async () => {
      await write(subject.store, 'late', expiring(NOW_MS));
      await write(subject.store, 'early', expiring(500));
      await write(subject.store, 'not yet', expiring(NOW_MS + 1));
      await write(subject.store, 'live', {});
      await write(subject.store, 'deleted', DELETED);
      await write(subject.store, 'again', DELETED);
      const dead = ['deleted@5', 'again@6', 'early@2', 'late@1'];
      expect(await deadPages(subject.store)).toEqual([dead]);
      await subject.reopen();
      expect(await deadPages(subject.store)).toEqual([dead]);
      expect(await deadPages(subject.store, NOW_MS + 1)).toEqual([[...dead, 'not yet@3']]);
      expect(await deadPages(subject.store, 0)).toEqual([dead.slice(0, 2)]);
    });

    it('are no longer there once they were written again or removed', async () => {
      for (const name of ['a', 'b', 'c', 'd']) await write(subject.store, name, DELETED);
      await subject.reopen();
      await write(subject.store, 'a', {});
      await write(subject.store, 'b', expiring(700));
      await remove(subject.store, 'c');
      expect(await deadPages(subject.store)).toEqual([['d@4', 'b@6']]);
      await subject.reopen();
      expect(await deadPages(subject.store)).toEqual([['d@4', 'b@6']]);
      await remove(subject.store, 'd');
      await write(subject.store, 'b', expiring(NOW_MS + 1));
      expect(await deadPages(subject.store)).toEqual([[]]);
    });

    it('come in pages that go on after the last row, also after a restart', async () => {
      for (const name of ['a', 'b', 'c']) await write(subject.store, name, DELETED);
      await write(subject.store, 'd', { ...expiring(500), body: new Uint8Array(5000) });
      await write(subject.store, 'e', expiring(500));
      const byTwo = { rowsMax: 2, bytesMax: MEBIBYTE };
      expect(await deadPages(subject.store, NOW_MS, byTwo)).toEqual([['a@1', 'b@2'], ['c@3', 'd@4'], ['e@5']]);
      expect(await deadPages(subject.store, NOW_MS, { rowsMax: 10, bytesMax: 1000 })).toEqual([
        ['a@1', 'b@2', 'c@3', 'd@4'],
        ['e@5'],
      ]);
      const first = await subject.store.deadRows(NOW_MS, undefined, byTwo);
      await subject.reopen();
      await remove(subject.store, 'b');
      const rest = await subject.store.deadRows(NOW_MS, first.next, ALL);
      expect(rest.rows.map((row) => row.key)).toEqual(['c', 'd', 'e']);
    });

    it('can be read from a time on, which finds a value that was prolonged beyond it', async () => {
      await write(subject.store, 'a', DELETED);
      await write(subject.store, 'b', expiring(500));
      await write(subject.store, 'c', expiring(600));
      await write(subject.store, 'd', expiring(NOW_MS + 100));
      const from = encodeDeadRowCursor({ deadFromMs: 600, sequence: NO_SEQUENCE });
      await write(subject.store, 'b', expiring(700));
      const { rows } = await subject.store.deadRows(NOW_MS, from, ALL);
      expect(rows.map((row) => row.key)).toEqual(['c', 'b']);
    });
  });
}
