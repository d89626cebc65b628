import type { TableReader } from './table-reader.ts';

/** Tables that do not overlap, in key order: one level of LevelDB, or a single table. */
export type Run = readonly TableReader[];

/** The position of the first table that has a key from `key` on, or the length of the run if there is none. */
export function tableFrom(run: Run, key: Buffer): number {
  let low = 0;
  for (let high = run.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if (isBelow((run[middle] as TableReader).lastKey, key)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** For short keys, this takes less time than the native call of `Buffer.compare`. */
export function isBelow(one: Buffer, other: Buffer): boolean {
  const common = Math.min(one.length, other.length);
  for (let at = 0; at < common; at++) if (one[at] !== other[at]) return (one[at] as number) < (other[at] as number);
  return one.length < other.length;
}

type BlockOfRun = readonly [table: number, block: number];

/**
 * Yields the blocks of a run on which a scan from `first` to `last` depends. They include one more in the scan's direction: LevelDB has
 * looked at its nearest key, which damage may have moved into the range.
 */
export function* blocksOfScan(
  run: Run,
  first: Buffer,
  last: Buffer,
  isReverse: boolean,
): Generator<readonly [TableReader, number]> {
  const [start, end] = [blockFrom(run, first), blockFrom(run, last)];
  const [endTable, endBlock] = isReverse ? end : after(run, end);
  let place = isReverse ? before(run, start) : start;
  for (
    let [table, block] = place;
    table < endTable || (table === endTable && block <= endBlock);
    [table, block] = place
  ) {
    const reader = run[table];
    if (!reader) return;
    yield [reader, block];
    place = after(run, place);
  }
}

function blockFrom(run: Run, key: Buffer): BlockOfRun {
  const table = tableFrom(run, key);
  return [table, run[table]?.blockOf(key) ?? 0];
}

function after(run: Run, [table, block]: BlockOfRun): BlockOfRun {
  return block + 1 < (run[table]?.blockCount ?? 0) ? [table, block + 1] : [table + 1, 0];
}

function before(run: Run, [table, block]: BlockOfRun): BlockOfRun {
  const previous = block === 0 ? run[table - 1] : undefined;
  return previous ? [table - 1, previous.blockCount - 1] : [table, Math.max(0, block - 1)];
}
