// The step of an erasure (`meridian erase`) for keys that still exist. After a partial update, a record can still
// contain the old value of a field, although no read returns it. This file blanks such *hidden data* where it can.

import { plainKeyOf, type Sequence } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import { decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import { decodeRecord, encodeRecord } from '@meridian/core/record/codec/record-codec';
import { KeyView } from '@meridian/core/record/view/key-view';
import { blankReplacedFields, mayHaveHiddenData } from '@meridian/core/record/write/erase-replaced';
import { collectableFromMs, isReadable } from '@meridian/core/replication/stored-record';
import type { StoredRow } from '../../ports/store.ts';
import type { UnerasedData } from '../service/erasure.ts';
import type { NodeContext } from '../store/context.ts';
import { scanNamespacePages } from '../store/rows/pages.ts';

type Dependencies = Pick<NodeContext, 'catalog' | 'clock' | 'clusterClock' | 'lifecycle' | 'store' | 'valueCompressor'>;

/** Pages are small, because their objects are parsed without yielding to the event loop. */
const PAGE = { rowsMax: 256, bytesMax: 256 * 1024 };
/** How many keys with remaining hidden data the erasure's status lists by name. */
const KEYS_NAMED_MAX = 100;

/**
 * Blanks the replaced fields of all keys, and reports the keys that still store data that no read
 * returns. `startSequence` is the store's sequence when the erasure started. Registers written later are not reported.
 */
export async function eraseHiddenDataInLiveRows(context: Dependencies, startSequence: Sequence): Promise<UnerasedData> {
  const { catalog, clock, lifecycle, store } = context;
  const keys: UnerasedData['keys'][number][] = [];
  let keyCount = 0;
  for (const namespace of catalog.all())
    for await (const rows of scanNamespacePages(store, namespace.id, PAGE, clock)) {
      if (lifecycle.isStopping)
        throw new Error(
          'the erasure was interrupted, because the node is stopping; run "meridian erase" again after its restart',
        );
      for (const { key } of await erasePage(context, namespace, rows, startSequence))
        if (keyCount++ < KEYS_NAMED_MAX) keys.push({ namespace: namespace.name, key: plainKeyOf(key) });
    }
  // `restores` names the hidden namespaces that a backup is being restored into (`isFilling`).
  return { keyCount, keys, restores: catalog.restorable().flatMap(({ name, isFilling }) => (isFilling ? name : [])) };
}

/** Erases one page of rows. Returns the rows that still contain hidden data. */
async function erasePage(
  { clusterClock, store, valueCompressor: { synchronous } }: Dependencies,
  { conflict }: Namespace,
  rows: readonly StoredRow[],
  startSequence: Sequence,
): Promise<readonly StoredRow[]> {
  const viewOptions = { nowMs: clusterClock.wallMs(), isLww: conflict === 'lww', decompress: synchronous.decompress };
  const readersViewOf = (bytes: Uint8Array) => new KeyView(decodeRecord(bytes), viewOptions);
  const hasHiddenData = ({ record, sequence }: StoredRow): boolean => {
    // A corrupt row cannot be decoded, so it may contain anything.
    if (!isReadable(record)) return true;
    if (isRegisterBytes(record)) return sequence <= startSequence && hasTwoValues(record);
    // Check only live records. `collectableFromMs` is when a record expires: 0 if deleted, `undefined` if never.
    return (
      (collectableFromMs(record) ?? Number.POSITIVE_INFINITY) > viewOptions.nowMs &&
      mayHaveHiddenData(readersViewOf(record))
    );
  };
  const rowsWithHiddenData = rows.filter(hasHiddenData);
  if (rowsWithHiddenData.length === 0) return [];
  const keys = rowsWithHiddenData.map(({ key }) => key);
  const rowsAfterErasure = await store.update(keys, (view) => {
    const existingRows = rowsWithHiddenData.flatMap((row, at) => {
      const bytes = view.record(at);
      if (!bytes) return [];
      const erased =
        !isRegisterBytes(bytes) && isReadable(bytes) && blankReplacedFields(readersViewOf(bytes), synchronous);
      return { ...row, record: erased ? encodeRecord(erased) : bytes, isChanged: Boolean(erased) };
    });
    return {
      writes: existingRows.flatMap(({ key, record, isChanged }) => (isChanged ? { key, record } : [])),
      result: existingRows,
    };
  });
  return rowsAfterErasure.filter(hasHiddenData);
}

/**
 * Whether a register still stores its former value beside the next one. It does so until it learns that Paxos has
 * chosen the next value, or that the transaction that wrote it is committed.
 */
function hasTwoValues(bytes: Uint8Array): boolean {
  const { accepted, committed } = decodeRegister(bytes);
  // `committed` is the last value known to be chosen. The next value is either `accepted`, or a transaction's
  // provisional write inside it (`intent.next`).
  const isReplaced = accepted?.value?.version !== committed?.value?.version || accepted?.value?.markers?.intent?.next;
  return Boolean(committed?.value?.body && isReplaced);
}
