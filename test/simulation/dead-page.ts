import { deadFromMs } from '@meridian/core/wire/stored-record';
import { compareDeadOrder, type DeadOrder, deadPlaceOf, parseDeadPlace } from '@meridian/server/ports/dead-place';
import type { DeadPage, DeadPlace, PageLimits, StoredRow } from '@meridian/server/ports/store';

/** The same bytes are asked for again and again, and decoding them would take a tenth of a simulated run. */
const KNOWN = new WeakMap<Uint8Array, number>();

function deadFromOf({ record }: StoredRow): number {
  let found = KNOWN.get(record);
  if (found === undefined) {
    found = deadFromMs(record) ?? Number.POSITIVE_INFINITY;
    KNOWN.set(record, found);
  }
  return found;
}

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
    const found = deadFromOf(row);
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
