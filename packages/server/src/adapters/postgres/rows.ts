// Converts between PostgreSQL's result cells and stored rows.

import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import type { StoredRow } from '../../ports/store.ts';

/** The cells of a row, converted by its statement's column functions. */
export type Cells = readonly unknown[];

/** The indexes of some engines reject longer keys. LMDB has the same limit. */
export const POSTGRES_KEY_BYTES_MAX = 1978;

export function keyBytes(key: RecordKey): Buffer {
  return Buffer.from(key, 'utf8');
}

/** Reads a row whose first cells are key, sequence and record. */
export function parseStoredRow(cells: Cells): StoredRow {
  const [key, sequence, record] = cells as [Buffer, Sequence, Uint8Array];
  return { key: key.toString('utf8') as RecordKey, sequence, record };
}

/**
 * Decodes a `bytea` cell. Results arrive as text, because the driver's binary mode reads bytes as UTF-8.
 * PostgreSQL writes bytes in hexadecimal, which Node decodes at about 500 MB/s.
 */
export function decodeBytea(text: string): Uint8Array {
  if (!text.startsWith('\\x'))
    throw new TypeError(
      'the database did not send a bytea value in hexadecimal; set bytea_output to hex for the database role',
    );
  return Buffer.from(text.slice(2), 'hex');
}

export function asText(text: string): string {
  return text;
}
