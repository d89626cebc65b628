import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Clock } from '../../../ports/clock.ts';
import type { MayLeaveOut, ScanLimits, Store } from '../../../ports/store.ts';
import { firstEdge, remainingSpanFrom } from './direction.ts';
import { scanRowsExcept } from './rows-without-deleted.ts';

const clock = { soon: setImmediate } as unknown as Clock;
const END = 'k~' as RecordKey;
const isDeleted: MayLeaveOut = (_key, record) => record[0] === 0;

function keyOf(at: number): RecordKey {
  return `k${String(at).padStart(6, '0')}` as RecordKey;
}

/** A store with a row for each flag, of which the live ones are true. It may leave out deleted ones itself. */
function storeOf(isLive: readonly boolean[], leavesOut: boolean) {
  const stored = isLive.map((live, at) => ({
    key: keyOf(at),
    sequence: at as Sequence,
    record: Uint8Array.of(live ? 1 : 0),
  }));
  const scan = async (from: RecordKey, to: RecordKey, { rowsMax, isReverse }: ScanLimits, mayLeaveOut: MayLeaveOut) => {
    const inRange = stored.filter(({ key }) => key >= from && key < to);
    if (isReverse) inRange.reverse();
    const looked = inRange.slice(0, rowsMax);
    const rows = looked.filter(({ key, record }) => !(leavesOut && mayLeaveOut(key, record)));
    const last = looked.at(-1);
    return {
      rows,
      isComplete: looked.length === inRange.length,
      leftOutUpTo: last && !rows.includes(last) ? last.key : undefined,
    };
  };
  return { scan } as unknown as Store;
}

describe('the rows of a range without deleted ones', () => {
  it('are found page by page, each once, whoever leaves out the others', async () => {
    const flags = fc.array(fc.oneof({ weight: 4, arbitrary: fc.constant(false) }, fc.boolean()), { maxLength: 60 });
    await fc.assert(
      fc.property(
        flags,
        fc.boolean(),
        fc.boolean(),
        fc.integer({ min: 1, max: 9 }),
        async (isLive, leavesOut, isReverse, rowsMax) => {
          const store = storeOf(isLive, leavesOut);
          const found: RecordKey[] = [];
          const whole = { from: keyOf(0), to: END };
          const limits = { rowsMax, bytesMax: 1_000, isReverse };
          let edge: RecordKey | undefined = firstEdge(whole, isReverse);
          while (edge !== undefined) {
            const page = await scanRowsExcept(
              isDeleted,
              { store, clock },
              remainingSpanFrom(whole, edge, isReverse),
              limits,
            );
            // A page is only short at the end.
            expect(page.rows.length).toBe(Math.min(rowsMax, isLive.filter(Boolean).length - found.length));
            found.push(...page.rows.map(({ key }) => key));
            edge = page.nextEdge;
          }
          const live = isLive.flatMap((isOne, at) => (isOne ? [keyOf(at)] : []));
          expect(found).toEqual(isReverse ? live.reverse() : live);
        },
      ),
    );
  });

  it('end after many deleted ones, so that a listing can end in time', { tags: 'ci' }, async () => {
    const isLive = Array.from({ length: 100_000 }, (_none, at) => at === 90_000);
    const parts = { store: storeOf(isLive, true), clock };
    const first = await scanRowsExcept(isDeleted, parts, { from: keyOf(0), to: END }, { rowsMax: 10, bytesMax: 1_000 });
    expect(first.rows).toEqual([]);
    const second = await scanRowsExcept(
      isDeleted,
      parts,
      { from: first.nextEdge as RecordKey, to: END },
      { rowsMax: 10, bytesMax: 1_000 },
    );
    expect([second.rows.map(({ key }) => key), second.nextEdge]).toEqual([[keyOf(90_000)], undefined]);
  });
});
