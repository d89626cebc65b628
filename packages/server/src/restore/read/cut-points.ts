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
 * Each store is backed up separately, and its backup is called a *copy*. If store A is copied before a transaction and
 * store B after it, merging their copies would restore half of the transaction. So once there have been transactions,
 * the stores regularly take a snapshot together, a *cut* (`node/backup/snapshots.ts`). This file finds the latest
 * usable cut, and takes the namespaces that have had transactions from there.
 *
 * A copy is a series of objects called *segments*, each with the store's rows up to the sequence `upTo`. The segment
 * that ends a store's part of a cut has the cut's id in `cut`. Old segments are archived in *packs*.
 *
 * Even a cut can hold half of a transaction after a *loss*, in which a majority of some keys' replicas lost their
 * disks. `chooseStateAfterLoss` then picks a state from before the loss, or the state with which the cluster went on.
 */

/** A restore warns if the cut that it uses is more than this much older than the rest of the restored data. */
const BEHIND_MS_MAX = 60_000;
/** The search for a cut opens at most this many packs per store, because opened packs stay in memory. */
const PACKS_PER_STORE_MAX = 4;

/** A restore point: one copy per store. */
type Point = readonly StorePoint[];
/**
 * Merges the named namespaces at `point`. Also recovers the writes of lost disks, unless `skipsLost` is set. The caller
 * closes the rows.
 */
type ReadRows = (point: Point, names: readonly string[], skipsLost?: boolean) => Promise<MergedRows>;

/**
 * `rows` are the merged copies at the restore time, and `segments` the segments up to that time. Switches each
 * namespace that has had transactions to the latest cut that includes enough replicas of each key. With
 * `allowsPartialTransactions`, a cut after a loss is used even if it may contain partial transactions.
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
  // If the namespace `wanted` has had a loss, this may switch it once more. So far, it is taken from the rows `from`.
  const handleDiskLoss = async (from: MergedRows, wanted: BackupNamespace): Promise<void> => {
    const states = createStateReader(wanted, layout, { target, segments, read });
    // True if it has picked the state with which the cluster went on.
    if (await chooseStateAfterLoss(from, wanted, states, allowsPartialTransactions))
      warnings.push({ kind: 'went-on', namespace: wanted.name });
    // Writes after `earliestAtMs` may be missing from the restore, and the switch may have moved that time back.
    rows.earliestAtMs = Math.min(rows.earliestAtMs, from.rowsForNamespace(wanted.id).earliestAtMs);
  };
  const needingCut: BackupNamespace[] = [];
  for (const wanted of (await rows.namespaces()).filter(({ id }) => rows.needsCut(id))) {
    // `historyBreaks` has each namespace's latest loss. If every trace of its transactions was on the lost disks, the
    // cluster may have seen no need for cuts since then, so none is searched for.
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

/** Flags each key that differs between `rows` and an old cut, so that the operator learns which changes are omitted. */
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
      // The first pass has compared all keys in `rows`. The second adds the keys that only the cut has.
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
 * Finds the latest cut that `isGood` accepts. The listing does not show the cuts inside a pack, so packs are opened,
 * newest first, until all parts of the best cut so far are newer than the next pack.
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

/** A store's part of a cut: the given segment, and the segments before it in the same copy. */
function storePointEndingAt({ store: id, copy, upTo, atMs }: Segment, all: readonly Segment[]): StorePoint {
  // An idle store keeps adding empty segments with the same `upTo`, so their times are compared too. A segment from
  // after the cut must be left out, because its metadata may report a loss that had not happened yet.
  const isUpToEnd = (one: Segment): boolean => one.upTo < upTo || (one.upTo === upTo && one.atMs <= atMs);
  const segments = all.filter((one) => one.store === id && one.copy === copy && isUpToEnd(one));
  return { store: storeNameOf(id), id, atMs, segments, lacksFollowingSegments: false };
}
