import type { NamespaceId, RecordKey } from '@meridian/core/base/ids';
import { decodeRegister, isRegisterBytes } from '@meridian/core/consensus/codec/register-codec';
import type { MergedRows } from '../merge/merged-rows.ts';
import type { StoreCopy } from '../merge/store-copy.ts';

/*
 * After a majority of replicas lose their disks, a strong namespace has two histories: that of the lost disks (`lost`),
 * and the one with which the cluster continued (`rows`). A restore uses one of them. Mixing writes from both would
 * produce a state that never existed, such as an order that the stock count does not reflect. This file records the
 * keys in which they differ as *risks*, which the restore reports to the operator.
 * Each history is read from backups of stores (*copies*). A loss's `mark` is a version number: all writes after the
 * loss have higher ones.
 */

/**
 * Records the loss in `rows.historyBreaks`. If clients have since written to a key that is being restored, it also
 * records a risk for each key whose last write only the lost disks have. Call this before the histories are merged.
 * `isLost` says whether the lost disks may have been a majority of a key's replicas. Only such keys get a risk.
 */
export async function flagMixedHistories(
  id: NamespaceId,
  rows: MergedRows,
  lost: MergedRows,
  mark: number,
  isLost: (key: RecordKey) => boolean,
): Promise<void> {
  // `lost` has the copies from before the loss was detected, so some may already be of the new disks. A new disk is
  // recognized by its store id (`point.id`), which is also among the copies in `rows` (`storePoints`).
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
 * The lost disks and the others were last backed up at different times, so the history before a loss is consistent only
 * up to its last cut (a transaction-consistent snapshot across stores). Here, `rows` already includes the writes that
 * were recovered from the lost `disks`. Records a risk for each key whose state in `rows` differs from that cut.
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
 * `surviving` is the state with which the cluster continued, and `mixed` is that state plus the writes of the lost
 * `disks`. Records a risk in `surviving` for each key that is newer in `mixed`.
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

/** Whether clients have written to a key that is being restored since the loss: its version is above `mark`. */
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
