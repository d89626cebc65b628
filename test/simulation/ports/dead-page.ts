import {
  compareDeadRowPositions,
  type DeadRowPosition,
  encodeDeadRowCursor,
  parseDeadRowCursor,
} from '@meridian/server/ports/dead-place';
import type { DeadRowCursor, DeadRowPage, PageLimits, StoredRow } from '@meridian/server/ports/store';
import { deadFrom } from '../cluster/decoded.ts';

/** `deadRows` from all rows, without an index. */
export function deadPageOf(
  rows: Iterable<StoredRow>,
  atMs: number,
  after: DeadRowCursor | undefined,
  { rowsMax, bytesMax }: PageLimits,
): DeadRowPage {
  const from = after === undefined ? undefined : parseDeadRowCursor(after);
  const dead: (DeadRowPosition & { readonly row: StoredRow })[] = [];
  for (const row of rows) {
    const found = deadFrom(row.record);
    if (found > atMs) continue;
    const entry = { deadFromMs: found, sequence: row.sequence, row };
    if (!from || compareDeadRowPositions(entry, from) > 0) dead.push(entry);
  }
  dead.sort(compareDeadRowPositions);
  let bytes = 0;
  let end = 0;
  while (end < dead.length && (end === 0 || (end < rowsMax && bytes < bytesMax)))
    bytes += (dead[end++] as (typeof dead)[0]).row.record.length;
  const last = dead[end - 1];
  return {
    rows: dead.slice(0, end).map(({ row }) => row),
    next: last && end < dead.length ? encodeDeadRowCursor(last) : undefined,
  };
}
