import { splitIntoGroups } from '@meridian/core/base/groups';
import type { NodeName } from '@meridian/core/base/ids';
import type { WireRows } from '@meridian/core/protocol/fields';
import type { Calls } from '../../cluster/calls.ts';
import type { RequestOptions } from '../../service/request.ts';
import type { RowToMerge } from './merge-rows.ts';

/** The limits of one message. Rows are never split, so the last row may take a message over the byte limit. */
const MESSAGE_ROWS_MAX = 1_000;
const MESSAGE_BYTES_MAX = 4 * 1024 * 1024;

export interface SendRowsResult {
  /** How many of the rows changed the peer's record. */
  readonly applied: number;
  /** How many of the changed records have more than one live value at the peer afterwards. */
  readonly concurrent: number;
}

/**
 * Sends rows to a peer, which merges them. They are on the peer's disk when this resolves.
 * @throws CallFailed, MeridianError
 */
export async function sendRows(
  calls: Calls,
  to: NodeName,
  rows: readonly RowToMerge[],
  { requestId, timeoutMs }: RequestOptions,
): Promise<SendRowsResult> {
  let applied = 0;
  let concurrent = 0;
  for (const chunk of splitIntoGroups(rows, MESSAGE_ROWS_MAX, MESSAGE_BYTES_MAX, ({ bytes }) => bytes.length)) {
    const entries: WireRows = chunk.map(({ key, bytes }) => [key, bytes] as const);
    const { changed, conflicts } = await calls.call(to, requestId, { timeoutMs }, { kind: 'merge', rows: entries });
    applied += changed;
    concurrent += conflicts;
  }
  return { applied, concurrent };
}
