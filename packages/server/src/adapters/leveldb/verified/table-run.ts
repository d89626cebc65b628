// Finds the SSTables and blocks that hold a key or a key range, so that `VerifiedTables` can verify their checksums.

import { KeySearch, type SortedKeyList } from './key-search.ts';
import type { TableReader } from './table-reader.ts';

/**
 * A *run* is a list of SSTables that do not overlap, in key order. It is one level of LevelDB, or a single table.
 * For the binary search (`keyAt`, `isBelow`), each table is represented by its last key.
 */
export class TableRun implements SortedKeyList {
  readonly tables: readonly TableReader[];
  #search: KeySearch | undefined;

  constructor(tables: readonly TableReader[]) {
    this.tables = tables;
  }

  /** The position of the first table that has a key at or after `key`, or the count of tables if there is none. */
  findTableIndex(key: Buffer): number {
    if (this.count === 1) return this.isBelow(0, key) ? 1 : 0;
    this.#search ??= new KeySearch(this);
    return this.#search.lowerBound(key);
  }

  get count(): number {
    return this.tables.length;
  }

  keyAt(table: number): Buffer {
    return (this.tables[table] as TableReader).lastKey;
  }

  isBelow(table: number, key: Buffer): boolean {
    return isBelow(this.keyAt(table), key);
  }
}

/** Whether `one` sorts before `other`. For short keys, this is faster than the native call to `Buffer.compare`. */
export function isBelow(one: Buffer, other: Buffer): boolean {
  const commonLength = Math.min(one.length, other.length);
  for (let at = 0; at < commonLength; at++)
    if (one[at] !== other[at]) return (one[at] as number) < (other[at] as number);
  return one.length < other.length;
}

type BlockPosition = readonly [table: number, block: number];

/**
 * Yields the blocks of a run that must be verified after LevelDB has scanned the keys from `first` to `last`. They
 * include one extra block in the scan's direction, because LevelDB reads one key beyond the range to find its end. If
 * that key is corrupt, the scan may have ended too early.
 */
export function* blocksToVerifyAfterScan(
  run: TableRun,
  first: Buffer,
  last: Buffer,
  isReverse: boolean,
): Generator<readonly [TableReader, number]> {
  const [start, end] = [findBlock(run, first), findBlock(run, last)];
  const [endTable, endBlock] = isReverse ? end : nextBlock(run, end);
  let position = isReverse ? previousBlock(run, start) : start;
  for (
    let [table, block] = position;
    table < endTable || (table === endTable && block <= endBlock);
    [table, block] = position
  ) {
    const reader = run.tables[table];
    if (!reader) return;
    yield [reader, block];
    position = nextBlock(run, position);
  }
}

function findBlock(run: TableRun, key: Buffer): BlockPosition {
  const table = run.findTableIndex(key);
  return [table, run.tables[table]?.findBlockNumber(key) ?? 0];
}

function nextBlock(run: TableRun, [table, block]: BlockPosition): BlockPosition {
  return block + 1 < (run.tables[table]?.blockCount ?? 0) ? [table, block + 1] : [table + 1, 0];
}

function previousBlock(run: TableRun, [table, block]: BlockPosition): BlockPosition {
  const previousTable = block === 0 ? run.tables[table - 1] : undefined;
  return previousTable ? [table - 1, previousTable.blockCount - 1] : [table, Math.max(0, block - 1)];
}
