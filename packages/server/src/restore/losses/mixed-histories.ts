import type { NamespaceId, RecordKey } from '@meridian/core/base/ids';
import { decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { MergedRows } from '../merge/merged-rows.ts';
import type { StoreCopy } from '../merge/store-copy.ts';

/*
 * When a majority of a strong key's replicas lose their disks, the cluster continues without the last writes. Backups
 * of the lost disks may still have those writes, but restoring them can produce a state that never existed. Say that
 * the sale of the last item was lost, and a client has since bought that item again. Mixing the two histories would
 * restore both sales.
 *
 * `lost-disks.ts` and `before-loss.ts` choose which state to restore. This file compares two states of a namespace, and
 * records the keys that differ as *risks*, which the restore reports to the operator. Each state is a `MergedRows`: the
 * merge of several *copies*, each of which is the backup of one disk.
 */

/**
 * Compares the cluster's state after a loss (`rows`) with the backups of the lost disks (`lost`). Call this before
 * `lost` is merged into `rows`. It records the loss in `rows.historyBreaks`. If clients have written since the loss, it
 * also records a risk for each key that is newer in `lost`.
 * @param mark a key version that separates the histories: all writes since the loss have higher versions
 * @param isLost whether the lost disks may have been a majority of a key's replicas. Only such keys get a risk.
 */
export async function flagMixedHistories(
  id: NamespaceId,
  rows: MergedRows,
  lost: MergedRows,
  mark: number,
  isLost: (key: RecordKey) => boolean,
): Promise<void> {
  // A replacement disk may have been backed up before the loss was detected, and so appear in `lost`. Its store id is
  // then in `rows` too, unlike the id of a disk that was really lost.
  const replacedDisks = lost.copies.filter(({ point }) => !rows.storePoints.some((present) => present.id === point.id));
  const disks = replacedDisks.length > 0 ? replacedDisks : lost.copies;
  const isWrittenSinceLoss =
    rows.historyBreaks.get(id)?.isWrittenSinceLoss || (await isWrittenSince(id, rows, lost, mark));
  if (!rows.historyBreaks.has(id))
    rows.historyBreaks.set(id, { disks, isWrittenSinceLoss, hasSurvivingTransactions: rows.hasTransactions(id) });
  if (!isWrittenSinceLoss) return;
  for await (const { key } of newerWrites(id, lost, rows, rows.atMs))
    if (isLost(key)) rows.flagRisk('written-since-loss', key, disks);
}

/**
 * For a loss that has an earlier *cut*: a snapshot across stores in which no transaction is partial. `rows` includes
 * the writes recovered from the lost `disks`. These disks and the others were last backed up at different times, so any
 * write since the cut may be half of a transaction. Records a risk for each key that differs between `rows` and
 * `atCut`.
 */
export async function flagWritesSinceCut(
  id: NamespaceId,
  rows: MergedRows,
  atCut: MergedRows,
  disks: readonly StoreCopy[],
): Promise<void> {
  for (const writes of [newerWrites(id, rows, atCut, rows.atMs), newerWrites(id, atCut, rows, rows.atMs)])
    for await (const { key } of writes) rows.flagRisk('lost-since-cut', key, disks);
  rows.risks.recordCut(id, 'lost-since-cut', atCut.atMs);
}

/**
 * For a loss without an earlier cut, after which the restore omits the writes of the lost `disks`. `surviving` is the
 * state without those writes, and `mixed` the state with them. Records a risk in `surviving` for each key that is newer
 * in `mixed`.
 */
export async function flagLostWrites(
  id: NamespaceId,
  surviving: MergedRows,
  mixed: MergedRows,
  disks: readonly StoreCopy[],
): Promise<void> {
  for await (const { key } of newerWrites(id, mixed, surviving, surviving.atMs))
    surviving.flagRisk('no-cut-before-loss', key, disks);
}

/** Whether any key that is being restored was written after the loss, and so has a version above `mark`. */
async function isWrittenSince(id: NamespaceId, rows: MergedRows, lost: MergedRows, mark: number): Promise<boolean> {
  for await (const { key, version } of newerWrites(id, rows, lost, rows.atMs))
    if (version > mark && rows.isWanted(key)) return true;
  return false;
}

/**
 * The keys that have a higher version in `one` than in `other`, except those that have a value in neither. A value that
 * has expired by `atMs` counts as no value.
 */
async function* newerWrites(
  id: NamespaceId,
  one: MergedRows,
  other: MergedRows,
  atMs: number,
): AsyncGenerator<{ readonly key: RecordKey; readonly version: number }> {
  const readKeyState = async (source: MergedRows, row: Uint8Array | undefined) => {
    const accepted = row && isRegisterBytes(row) ? decodeRegister(row).accepted : undefined;
    // `applyCommittedIntent` applies a transaction's pending write, if the transaction committed.
    const { version = 0, body, expiresAtMs } = (await source.applyCommittedIntent(id, accepted))?.value ?? {};
    return { version, hasValue: Boolean(body) && (expiresAtMs ?? Number.POSITIVE_INFINITY) > atMs };
  };
  for await (const page of one.table.pages(id)) {
    const found = await other.table.get(page.map(([key]) => key));
    for (const [at, [key, row]] of page.entries()) {
      const [ourState, theirState] = [await readKeyState(one, row), await readKeyState(other, found[at])];
      if (ourState.version > theirState.version && (ourState.hasValue || theirState.hasValue))
        yield { key, version: ourState.version };
    }
  }
}
