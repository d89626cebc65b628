import type { NamespaceId } from '@meridian/core/base/ids';
import { HOLD_MS_MAX } from '@meridian/core/protocol/backup-names';
import type { BackupNamespace, HistoryBreak, MergedRows } from '../merge/merged-rows.ts';
import type { StorePoint } from '../points/restore-point.ts';
import { lossesKnownTo } from './lost-disks.ts';
import { flagLostWrites, flagWritesSinceCut } from './mixed-histories.ts';

/*
 * Chooses the state to restore for a strong namespace that has had transactions and a *loss*: a majority of some keys'
 * replicas lost their disks. See "Lost disks" in docs/internals/storage.md.
 *
 * Say that a transaction writes keys A and B, and B's disks are lost. The cluster goes on with half of the transaction.
 * Each disk has its own backup, a *copy*, but the last copies of B's disks may predate the transaction. What is sure to
 * have no partial transaction is a *cut* from before the loss: a snapshot that the stores took together. The choice is:
 * 1. If clients have written since the loss: the *surviving state*, with which the cluster went on.
 * 2. Otherwise: the last consistent state from before the loss, usually a cut.
 * 3. If the backup has no such state: the surviving state, with a list of the lost writes.
 *
 * Each state is a `MergedRows`, the merge of several copies. Its `risks` tell the operator why the result may be wrong.
 * `contract/restore-risk.ts` explains each kind of risk.
 */

/** The stores finish their parts of one cut within this time. */
const CUT_MS_MAX = 60_000;

/** A restore point. Each `StorePoint` is the copy of one disk (`id`) up to a time (`atMs`). */
type Point = readonly StorePoint[];

/**
 * Reads the namespace at other restore points. `isChosen` filters the points. Each method returns `undefined` if no
 * point passes, or if its copies do not cover all keys. The caller closes the result.
 */
export interface StateReader {
  /** The latest cut up to `untilMs`. */
  readLatestCut(isChosen: (cut: Point) => boolean, untilMs: number): Promise<MergedRows | undefined>;
  /** Each store's last copy up to `atMs`. */
  readAtTime(atMs: number, isChosen: (point: Point) => boolean): Promise<MergedRows | undefined>;
  /** The copies of `point` alone. The other two methods add the writes recovered from lost disks. */
  readWithoutLostDisks(point: Point): Promise<MergedRows | undefined>;
}

/**
 * Makes the choice described at the top. `rows` is the state at the restore point, with the writes recovered from lost
 * disks. To choose another state, this *switches* the namespace: `rows.rowsForNamespace(id)` then returns that state.
 * With `allowsPartialTransactions`, it never switches, and only records the risks.
 * Returns whether the namespace is restored with the surviving state.
 */
export async function chooseStateAfterLoss(
  rows: MergedRows,
  namespace: BackupNamespace,
  states: StateReader,
  allowsPartialTransactions: boolean,
): Promise<boolean> {
  const { id } = namespace;
  // The namespace's latest loss. Its `disks` are the last copies of the lost disks.
  const found = rows.historyBreaks.get(id);
  // None is found once those copies have been pruned, but the copies of the other disks still record the loss.
  if (!found) return lossesKnownTo(rows.copies).some(({ namespaces }) => namespaces.includes(id));
  if (found.isWrittenSinceLoss) return true;
  const before = await consistentStateBefore(rows, id, found.disks, states);
  if (!before) {
    const survivingState = allowsPartialTransactions ? undefined : await states.readWithoutLostDisks(rows.storePoints);
    if (survivingState) await useSurvivingState(rows, survivingState, id, found.disks);
    else rows.risks.add(id, 'no-cut-before-loss', found.disks);
    return survivingState !== undefined;
  }
  try {
    // Records the risk `lost-since-cut` for each key that differs between `rows` and `before`.
    await flagWritesSinceCut(id, rows, before, found.disks);
    // The state before this loss may itself follow an earlier loss.
    const usesSurvivingState =
      before.hasTransactions(id) && (await chooseStateAfterLoss(before, namespace, states, allowsPartialTransactions));
    // The risk `lost-disk` marks keys that only a lost disk's copy has, and that may have been deleted since.
    const differsFromCut = rows.risks.has(id, 'lost-since-cut') || rows.risks.has(id, 'lost-disk');
    // `rows` can stay in use if they equal `before`, and no earlier loss has switched `before` to yet another state.
    if (allowsPartialTransactions || (!differsFromCut && before.rowsForNamespace(id) === before))
      rows.risks.adoptFrom(before.risks, id);
    else useStateBeforeLoss(rows, before, id, found.disks);
    return usesSurvivingState;
  } finally {
    // If `rows` has switched to `before`, closing `rows` will close `before` too.
    if (rows.rowsForNamespace(id) === rows) await before.close();
  }
}

/**
 * Reads the last cut in which a lost disk took part, which must predate the loss. A disk that never finished its
 * bootstrap does not count. Without such a cut, this reads the stores' last copies from before the loss, which are
 * consistent too if the namespace had no transaction until then.
 */
async function consistentStateBefore(
  rows: MergedRows,
  id: NamespaceId,
  disks: HistoryBreak['disks'],
  states: StateReader,
): Promise<MergedRows | undefined> {
  const isOfLostDisk = (end: StorePoint): boolean =>
    disks.some(({ point, isBootstrapped }) => isBootstrapped && point.id === end.id && end.atMs <= point.atMs);
  const isBeforeLoss = (point: Point): boolean =>
    point.some(isOfLostDisk) && point.every(({ atMs }) => atMs < rows.atMs);
  const lostAtMs = Math.max(...disks.map(({ point }) => point.atMs));
  // Old parts of a copy are packed into archives, and the search opens only the newest few. Without the time limit, it
  // could spend them all on the time since the loss.
  const atCut = await states.readLatestCut(isBeforeLoss, lostAtMs + CUT_MS_MAX);
  if (atCut) return atCut;
  // The other stores may have finished the same round of backups up to `HOLD_MS_MAX` after the lost disks, so try that
  // later time first.
  for (const atMs of [lostAtMs + HOLD_MS_MAX, lostAtMs]) {
    const stateAtLoss = await states.readAtTime(atMs, isBeforeLoss);
    if (stateAtLoss && !stateAtLoss.hasTransactions(id)) return stateAtLoss;
    await stateAtLoss?.close();
  }
  return undefined;
}

/**
 * Switches the namespace to `before`. Only the risks of the chosen state are reported, so that state takes over the
 * list of keys that changed between it and the loss, marked as omitted writes.
 */
function useStateBeforeLoss(rows: MergedRows, before: MergedRows, id: NamespaceId, disks: HistoryBreak['disks']): void {
  rows.switchNamespaceTo(before, id);
  // `recoveredNamespaces` lists the namespaces that include writes from lost disks.
  const { risks, recoveredNamespaces, atMs } = before.rowsForNamespace(id);
  risks.adoptFrom(rows.risks, id, 'lost-since-cut');
  risks.add(id, 'lost-since-cut', disks);
  risks.recordCut(id, 'lost-since-cut', atMs);
  risks.markWritesOmitted(id, 'lost-since-cut');
  if (rows.recoveredNamespaces.has(id)) recoveredNamespaces.add(id);
}

/**
 * Switches the namespace to the surviving state, and lists the writes of the lost disks as omitted. If a lost disk's
 * copy is corrupt (`lost-disk-damaged`), that list may be incomplete, so this risk is carried over.
 */
async function useSurvivingState(
  rows: MergedRows,
  survivingState: MergedRows,
  id: NamespaceId,
  disks: HistoryBreak['disks'],
): Promise<void> {
  rows.switchNamespaceTo(survivingState, id);
  survivingState.risks.adoptFrom(rows.risks, id, 'lost-disk-damaged');
  await flagLostWrites(id, survivingState, rows, disks);
  survivingState.risks.markWritesOmitted(id, 'no-cut-before-loss');
}
