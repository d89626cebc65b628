import { type NamespaceId, storeNameOf } from '@meridian/core/base/ids';
import type { LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { decodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { firstMsOf } from '@meridian/core/protocol/backup-names';
import { readIfExists } from '../../node/backup/concurrent-requests.ts';
import type { Segment } from '../../node/backup/listing.ts';
import type { BackupTarget } from '../../ports/backup-target.ts';
import type { Warning } from '../contract/dependencies.ts';
import { chooseStateAfterLoss, type StateReader } from '../losses/before-loss.ts';
import type { BackupNamespace, MergedRows } from '../merge/merged-rows.ts';
import { hasEveryKey, storeNamesInLayout } from '../points/coverage.ts';
import { openPack } from '../points/open-pack.ts';
import { findRestorePointAt, hasAllSegments, type StorePoint, unpackPacksSpanning } from '../points/restore-point.ts';

/*
 * Store A is backed up before a transaction, and store B after it. Merging these backups (*copies*) would restore half
 * of the transaction. This file finds a *cut* to restore instead: a snapshot that the stores took together.
 * Backups consist of objects called *segments*, and old ones are archived in *packs*. The last segment of each store's
 * part of a cut has the cut's id in `cut`. A *loss* means that a majority of some keys' replicas lost their disks.
 */

/** A restore warns if the cut that it uses is more than this much older than the rest of the restored data. */
const BEHIND_MS_MAX = 60_000;
/** The search for a cut opens at most this many packs per store, because opened packs stay in memory. */
const PACKS_PER_STORE_MAX = 4;

/** A restore point: one copy per store. */
type Point = readonly StorePoint[];
/**
 * Merges the rows of the named namespaces. With `skipsLost`, no lost disk adds its writes. The caller closes the rows.
 */
type ReadRows = (point: Point, names: readonly string[], skipsLost?: boolean) => Promise<MergedRows>;

/**
 * Keeps a restore from containing half of a transaction. For each namespace that has had transactions,
 * `rows` is switched to the state at the latest cut that includes enough stores (see `node/backup/snapshots.ts`).
 * `segments` are the segments up to the restore time. With `allowsPartialTransactions`, a cut after a loss is used even
 * if it may contain partial transactions.
 * @throws any error that `read` throws
 */
export async function switchNamespacesToCuts(
  rows: MergedRows,
  target: BackupTarget,
  segments: readonly Segment[],
  read: ReadRows,
  allowsPartialTransactions = false,
): Promise<readonly Warning[]> {
  const layout = await rows.layout();
  // A cluster with a single store needs no cut, because each backup of that store is already a consistent snapshot.
  if (storeNamesInLayout(layout).length === 1) return [];
  const warnings: Warning[] = [];
  // `from` has the rows that the namespace `wanted` is taken from so far: `rows`, or those of a cut.
  const handleDiskLoss = async (from: MergedRows, wanted: BackupNamespace): Promise<void> => {
    const states = createStateReader(wanted, layout, { target, segments, read });
    // After a loss, `chooseStateAfterLoss` picks either a state from before the loss, or the state with which the
    // cluster continued. In the second case it returns true, and the warning `went-on` tells the operator.
    if (await chooseStateAfterLoss(from, wanted, states, allowsPartialTransactions))
      warnings.push({ kind: 'went-on', namespace: wanted.name });
    rows.earliestAtMs = Math.min(rows.earliestAtMs, from.rowsForNamespace(wanted.id).earliestAtMs);
  };
  const needingCut: BackupNamespace[] = [];
  for (const wanted of (await rows.namespaces()).filter(({ id }) => rows.needsCut(id))) {
    // `historyBreaks` has the latest loss per namespace. If only the lost disks have had transactions, the cluster may
    // make no more cuts, so none is searched for.
    if (rows.historyBreaks.get(wanted.id)?.hasSurvivingTransactions === false) await handleDiskLoss(rows, wanted);
    else needingCut.push(wanted);
  }
  // Namespaces with the same placement need the same stores, so they share one cut.
  for (const samePlacement of Map.groupBy(needingCut, ({ definition }) =>
    JSON.stringify(definition.placement),
  ).values()) {
    const cut = await findLatestCut(target, segments, (point) =>
      hasEnoughStores(samePlacement[0] as BackupNamespace, layout, point),
    );
    const atCut =
      cut &&
      (await read(
        cut,
        samePlacement.map(({ name }) => name),
      ));
    const restorableNamespaces = atCut ? await findRestorableNamespaces(atCut, samePlacement) : [];
    if (restorableNamespaces.length === 0) await atCut?.close();
    for (const wanted of samePlacement) {
      const { id, name: namespace } = wanted;
      if (!atCut || !restorableNamespaces.some((one) => one.id === id)) {
        warnings.push({ kind: 'no-cut', namespace });
        rows.risks.add(id, 'no-cut');
        continue;
      }
      rows.switchNamespaceTo(atCut, id);
      await handleDiskLoss(atCut, wanted);
      if (rows.atMs - atCut.atMs <= BEHIND_MS_MAX) continue;
      // The cut is much older than the other copies. `source` is `atCut`, unless `handleDiskLoss` has switched the
      // namespace to another state.
      const source = atCut.rowsForNamespace(id);
      warnings.push({ kind: 'cut-behind', namespace, atMs: source.atMs });
      await flagChangesSinceCut(rows, atCut, id);
      source.risks.recordCut(id, 'cut-behind', atCut.atMs);
    }
  }
  return warnings;
}

/** Gives `chooseStateAfterLoss` the means to read the namespace at other restore points. */
function createStateReader(
  namespace: BackupNamespace,
  layout: LayoutDefinition | undefined,
  { target, segments, read }: { target: BackupTarget; segments: readonly Segment[]; read: ReadRows },
): StateReader {
  const readIfComplete = async (point: Point | undefined, skipsLost?: boolean): Promise<MergedRows | undefined> => {
    const rows = point && (await read(point, [namespace.name], skipsLost));
    if (rows && (await findRestorableNamespaces(rows, [namespace])).length > 0) return rows;
    await rows?.close();
    return undefined;
  };
  return {
    readLatestCut: async (isChosen, untilMs) => {
      const earlierSegments = segments.filter((one) => firstMsOf(one) <= untilMs);
      return readIfComplete(
        await findLatestCut(target, earlierSegments, (cut) => hasEnoughStores(namespace, layout, cut) && isChosen(cut)),
      );
    },
    readAtTime: async (atMs, isChosen) => {
      const point = findRestorePointAt(await unpackPacksSpanning(target, segments, atMs), atMs);
      return readIfComplete(isChosen(point) ? point : undefined);
    },
    readWithoutLostDisks: (point) => readIfComplete(point, true),
  };
}

/**
 * Returns the namespaces that can be restored from the cut: they existed then, and the cut has enough complete copies.
 */
async function findRestorableNamespaces(
  atCut: MergedRows,
  namespaces: readonly BackupNamespace[],
): Promise<readonly BackupNamespace[]> {
  const restorable: BackupNamespace[] = [];
  for (const one of await atCut.namespaces())
    if (namespaces.some(({ id }) => id === one.id) && (await atCut.hasEveryKey(one.id))) restorable.push(one);
  return restorable;
}

/** Records a risk (a reason why the restore may be wrong) for each key that has changed since an old cut. */
async function flagChangesSinceCut(rows: MergedRows, atCut: MergedRows, id: NamespaceId): Promise<void> {
  // The version of the key's value, or `undefined` if it is deleted or expired. A transaction's pending write
  // (`intent.next`) is treated as if it had been applied.
  const versionOf = (row: Uint8Array | undefined): number | undefined => {
    const stored = row && decodeRegister(row).accepted?.value;
    const value = stored?.markers?.intent?.next ?? stored;
    return value?.body && (value.expiresAtMs ?? Number.POSITIVE_INFINITY) > rows.atMs ? value.version : undefined;
  };
  for (const [one, other] of [
    [rows, atCut],
    [atCut, rows],
  ] as const)
    for await (const page of one.table.pages(id)) {
      const found = await other.table.get(page.map(([key]) => key));
      // The second pass looks only for the keys that were removed.
      for (const [at, [key, row]] of page.entries())
        if ((one === rows || !found[at]) && versionOf(row) !== versionOf(found[at]))
          atCut.rowsForNamespace(id).flagRisk('cut-behind', key, []);
    }
}

function hasEnoughStores({ definition }: BackupNamespace, layout: LayoutDefinition | undefined, point: Point): boolean {
  const lackingStores = storeNamesInLayout(layout).filter((name) => !point.some(({ store }) => store === name));
  return layout !== undefined && hasEveryKey(definition, layout, new Set(lackingStores));
}

/**
 * Finds the latest cut that `isGood` accepts. Packs hide the cuts of their segments, so they are opened, newest first,
 * for as long as a pack may contain a later cut, or another store's part of the cut that was found.
 */
async function findLatestCut(
  target: BackupTarget,
  listedSegments: readonly Segment[],
  isGood: (cut: Point) => boolean,
): Promise<Point | undefined> {
  let segments = listedSegments;
  const packsMax = PACKS_PER_STORE_MAX * new Set(listedSegments.map(({ store }) => store)).size;
  const packs = listedSegments.filter(({ pack }) => pack).sort((a, b) => b.atMs - a.atMs);
  for (const pack of packs.slice(0, packsMax)) {
    if (latestCutAmong(segments, isGood)?.every(({ atMs }) => atMs > pack.atMs)) break;
    const stored = await readIfExists(target, pack.object.name);
    const members = await openPack(target, pack, stored);
    if (stored || members.length > 0) segments = segments.flatMap((one) => (one === pack ? members : one));
  }
  return latestCutAmong(segments, isGood);
}

function latestCutAmong(segments: readonly Segment[], isGood: (cut: Point) => boolean): Point | undefined {
  const cutSegments = segments.filter(({ cut }) => cut !== undefined).sort((a, b) => b.atMs - a.atMs);
  for (const ends of Map.groupBy(cutSegments, ({ cut }) => cut).values()) {
    const cut = ends.map((end) => storePointEndingAt(end, segments)).filter(hasAllSegments);
    if (isGood(cut)) return cut;
  }
  return undefined;
}

function storePointEndingAt({ store: id, copy, upTo, atMs }: Segment, all: readonly Segment[]): StorePoint {
  // An idle store adds segments without rows. Their metadata may report a loss that came after the cut.
  const isUpToEnd = (one: Segment): boolean => one.upTo < upTo || (one.upTo === upTo && one.atMs <= atMs);
  const segments = all.filter((one) => one.store === id && one.copy === copy && isUpToEnd(one));
  return { store: storeNameOf(id), id, atMs, segments, lacksFollowingSegments: false };
}
