// Reads the intact entries of possibly corrupt SSTables in key order, without using LevelDB. Salvaging a
// corrupt store uses this, and so does the inspection at startup. A *span* is a range of keys.

import { open } from 'node:fs/promises';
import { basename } from 'node:path';
import {
  decodeBlockEntries,
  isFileLostError,
  readBlocks,
  readIndex,
  spanContains,
  spansOverlap,
  type TableEntry,
  type TableSpan,
} from '../sstable/table-file.ts';
import { CorruptReadError } from './corrupt-file.ts';

/** A table file whose index can be read. */
export interface ReadableTable {
  readonly path: string;
  readonly bytes: number;
  readonly span: TableSpan;
  /** The key ranges of the table's corrupt blocks. */
  readonly corruptSpans: readonly TableSpan[];
}

/** The newest entry of a key, with the table that has it. */
export interface NewestEntry<Table> extends Pick<TableEntry, 'key' | 'value'> {
  readonly table: Table;
  /** The other tables that have older entries of this key. */
  readonly tablesWithOlderEntry: Table[];
}

/** A read position in one table: `entries` is the current block's page, and `at` is the index of its next entry. */
interface Cursor<Table = ReadableTable> {
  readonly table: Table;
  readonly pages: AsyncGenerator<readonly TableEntry[]>;
  entries: readonly TableEntry[];
  at: number;
}

/** Like `readNewestEntries`, but yields entries one at a time, and skips deleted keys. */
export async function* readIntactEntries(
  tables: readonly ReadableTable[],
  span: TableSpan,
): AsyncGenerator<{ readonly key: string; readonly value: Buffer }> {
  for await (const entries of readNewestEntries(tables, span))
    for (const { key, value } of entries) if (value) yield { key, value };
}

/**
 * Merges the intact blocks of the SSTables, and yields pages with the newest entry of each key in `span`, in key order. LevelDB
 * cannot be used for this: it would trust corrupt blocks, and change the files. `onRead` gets the size of each block.
 * @throws CorruptReadError if a file has more corruption than was known
 */
export async function* readNewestEntries<Table extends ReadableTable>(
  tables: readonly Table[],
  span: TableSpan,
  onRead?: (bytes: number) => void,
): AsyncGenerator<readonly NewestEntry<Table>[]> {
  // Open each table only when the merge reaches its first key, so that few are open at a time. The next one to open is
  // last in `unopened`.
  const unopened = tables
    .filter((table) => spansOverlap(table.span, span))
    .sort((one, other) => (one.span.first < other.span.first ? 1 : -1));
  const cursors = new Set<Cursor<Table>>();
  const nextPage = async (cursor: Cursor<Table>): Promise<void> => {
    const page = await cursor.pages.next();
    if (page.done) cursors.delete(cursor);
    else Object.assign(cursor, { entries: page.value, at: 0 });
  };
  try {
    for (const newestSoFar: NewestEntry<Table>[] = []; ;) {
      const cursor = cursorWithLowestKey(cursors);
      const table = unopened.at(-1);
      if (table && (!cursor || table.span.first <= entryAt(cursor).key)) {
        unopened.pop();
        const newCursor = { table, pages: readIntactPages(table, span, onRead), entries: [], at: 0 };
        cursors.add(newCursor);
        await nextPage(newCursor);
        continue;
      }
      if (!cursor) return yield newestSoFar;
      const { key, value } = entryAt(cursor);
      const last = newestSoFar.at(-1);
      if (last?.key !== key) newestSoFar.push({ key, value, table: cursor.table, tablesWithOlderEntry: [] });
      else if (last.table !== cursor.table) last.tablesWithOlderEntry.push(cursor.table);
      if (++cursor.at < cursor.entries.length) continue;
      // Hold back the last key, because more of its entries may follow.
      yield newestSoFar.splice(0, newestSoFar.length - 1);
      await nextPage(cursor);
    }
  } finally {
    for (const { pages } of cursors) await pages.return(undefined);
  }
}

function entryAt({ entries, at }: Cursor): TableEntry {
  return entries[at] as TableEntry;
}

/** Returns the cursor with the lowest key. If several have that key, it returns the one with the newest entry. */
function cursorWithLowestKey<One extends Cursor>(cursors: ReadonlySet<One>): One | undefined {
  let first: One | undefined;
  for (const cursor of cursors) {
    const { key, version } = entryAt(cursor);
    const best = first && entryAt(first);
    if (!best || key < best.key || (key === best.key && version > best.version)) first = cursor;
  }
  return first;
}

/** Yields the entries within `span` of each intact block of a table. It never yields an empty array. */
async function* readIntactPages(
  { path, bytes, corruptSpans }: ReadableTable,
  span: TableSpan,
  onRead: ((bytes: number) => void) | undefined,
): AsyncGenerator<readonly TableEntry[]> {
  const file = await open(path).catch((error: unknown) => {
    throw isFileLostError(error) ? new CorruptReadError(basename(path)) : error;
  });
  try {
    const index = await readIndex(file, bytes);
    if (!index) throw new CorruptReadError(basename(path));
    const isIntact = (block: TableSpan) =>
      !corruptSpans.some(({ first, last }) => first === block.first && last === block.last);
    const blocks = index.blocks.filter((block) => spansOverlap(block, span) && isIntact(block));
    for await (const read of readBlocks(file, blocks)) {
      for (const { intactBytes } of read) {
        if (!intactBytes) throw new CorruptReadError(basename(path));
        onRead?.(intactBytes.length);
        const entries = decodeBlockEntries(intactBytes).filter(({ key }) => spanContains(span, key));
        if (entries.length > 0) yield entries;
      }
    }
  } finally {
    await file.close();
  }
}
