import type { BadRow, ImportRow, InputPosition, ReadRow } from './row.ts';

/** A row to import, with its position in the input. */
export type PositionedRow = InputPosition & ImportRow;

export interface ImportChunk {
  readonly rows: readonly PositionedRow[];
  /** How much of the source was read when the chunk was complete, for the progress display. */
  readonly amountRead: number;
}

export const CHUNK_ROWS_MAX = 500;
/** A single row that exceeds this limit gets a chunk of its own. */
export const CHUNK_BYTES_MAX = 1024 * 1024;

/**
 * Groups rows into chunks, limited by row count and bytes. Each chunk is sent as one batch request. No chunk contains
 * a key twice, because the operations of a batch are applied in no particular order.
 */
export async function* groupIntoChunks(
  inputRows: AsyncIterable<ReadRow>,
  amountRead: () => number,
  onBadRow: (badRow: BadRow) => void | Promise<void>,
): AsyncGenerator<ImportChunk, void, void> {
  let rows: PositionedRow[] = [];
  let keys = new Set<string>();
  let size = 0;
  const finishChunk = (): ImportChunk => {
    const chunk = { rows, amountRead: amountRead() };
    [rows, keys, size] = [[], new Set(), 0];
    return chunk;
  };
  for await (const row of inputRows) {
    if ('problem' in row) {
      await onBadRow(row);
      continue;
    }
    const bytes = Buffer.byteLength(row.operation) + Buffer.byteLength(row.siblings?.join('') ?? '');
    if (rows.length >= CHUNK_ROWS_MAX || (rows.length > 0 && size + bytes > CHUNK_BYTES_MAX) || keys.has(row.key))
      yield finishChunk();
    rows.push(row);
    keys.add(row.key);
    size += bytes;
  }
  if (rows.length > 0) yield finishChunk();
}
