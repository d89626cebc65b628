import { compareDeadOrder, type DeadOrder, deadPlaceOf, parseDeadPlace } from '@meridian/server/ports/dead-place';
import type { DeadPage, DeadPlace, PageLimits, StoredRow } from '@meridian/server/ports/store';
import { deadFrom } from '../cluster/decoded.ts';

/** `deadRows` from all rows, without an index. */
export function deadPageOf(
  rows: Iterable<StoredRow>,
  atMs: number,
  after: DeadPlace | undefined,
  { rowsMax, bytesMax }: PageLimits,
): DeadPage {
  const from = after === undefined ? undefined : parseDeadPlace(after);
  const dead: (DeadOrder & { readonly row: StoredRow })[] = [];
  for (const row of rows) {
    const found = deadFrom(row.record);
    if (found > atMs) continue;
    const entry = { deadFromMs: found, sequence: row.sequence, row };
    if (!from || compareDeadOrder(entry, from) > 0) dead.push(entry);
  }
  dead.sort(compareDeadOrder);
  let bytes = 0;
  let end = 0;
  while (end < dead.length && (end === 0 || (end < rowsMax && bytes < bytesMax)))
    bytes += (dead[end++] as (typeof dead)[0]).row.record.length;
  const last = dead[end - 1];
  return {
    rows: dead.slice(0, end).map(({ row }) => row),
    next: last && end < dead.length ? deadPlaceOf(last) : undefined,
  };
}
