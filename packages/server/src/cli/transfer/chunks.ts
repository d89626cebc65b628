import type { BadRow, ImportRow, InputPosition, ReadRow } from './row.ts';

export type PlacedRow = InputPosition & ImportRow;

export interface ImportChunk {
  readonly rows: readonly PlacedRow[];
  /** The number of source bytes read when the chunk was complete. */
  readonly end: number;
}

export const CHUNK_ROWS_MAX = 500;
/** A larger row gets its own chunk. */
export const CHUNK_BYTES_MAX = 1024 * 1024;

/**
 * Groups rows into batches, limited by row count and bytes. No batch contains a key twice, because the
 * operations of a batch are applied in no particular order.
 */
export async function* chunksOf(
  read: AsyncIterable<ReadRow>,
  bytesRead: () => number,
  onBadRow: (bad: BadRow) => void | Promise<void>,
): AsyncGenerator<ImportChunk, void, void> {
  let rows: PlacedRow[] = [];
  let keys = new Set<string>();
  let size = 0;
  const take = (): ImportChunk => {
    const chunk = { rows, end: bytesRead() };
    [rows, keys, size] = [[], new Set(), 0];
    return chunk;
  };
  for await (const row of read) {
    if ('problem' in row) {
      await onBadRow(row);
      continue;
    }
    const bytes = Buffer.byteLength(row.operation);
    if (rows.length >= CHUNK_ROWS_MAX || (rows.length > 0 && size + bytes > CHUNK_BYTES_MAX) || keys.has(row.key))
      yield take();
    rows.push(row);
    keys.add(row.key);
    size += bytes;
  }
  if (rows.length > 0) yield take();
}
