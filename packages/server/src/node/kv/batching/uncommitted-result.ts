import type { Sequence } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { EMPTY_RECORD } from '@meridian/core/record/entries/record';
import { type KeyReadResult, NO_VALUES, type ResultHead, type UpdateMutation } from '../../service/key-values.ts';
import { type ValueReader, winnerWithFields } from '../seen-values.ts';
import { plainValueOfPut } from '../whole-mutation.ts';

/**
 * The metadata of a simulated read. No stored value has this ETag, so a client that watches the key sees it as changed.
 * The context and session token are empty, so that neither refers to a value that may never be stored.
 */
const UNCOMMITTED = { etag: 'uncommitted', context: '', session: '' };

/**
 * Simulates the result of reading a strong key after `mutation`, which is not committed yet. Updates that share one
 * commit (a batch) run in order, and each must see what the previous one has written.
 */
export function simulateReadAfter(
  reader: ValueReader,
  namespace: Namespace,
  before: KeyReadResult,
  mutation: UpdateMutation,
): KeyReadResult {
  const { receipt } = before.head;
  const head: ResultHead = { ...UNCOMMITTED, receipt };
  if (mutation.kind === 'delete') return { head, values: NO_VALUES };
  const timeMs = Math.floor(reader.clusterClock.wallMs());
  // Wrap the value in a record with a placeholder dot, so that the normal read code can present it.
  const sibling = {
    ...plainValueOfPut(mutation.value, namespace, reader.clusterClock),
    dot: { store: receipt.store, sequence: 1 as Sequence },
    timeMs,
    session: EMPTY_VECTOR,
  };
  // At time 0 nothing has expired. That is intended: the batch itself handles a value that is about to expire.
  const viewOptions = { nowMs: 0, isLww: false, decompress: reader.valueCompressor.synchronous.decompress };
  return { head, values: winnerWithFields(reader, { ...EMPTY_RECORD, siblings: [sibling] }, viewOptions, undefined) };
}
