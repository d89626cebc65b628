import { type NamespaceId, storeNameOf } from '@meridian/core/base/ids';
import type { LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { decodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { firstMsOf } from '@meridian/core/protocol/backup-names';
import type { Segment } from '../node/backup/listing.ts';
import { readIfThere } from '../node/backup/side-by-side.ts';
import type { BackupTarget } from '../ports/backup-target.ts';
import { hasEveryKey, storesOf } from './coverage.ts';
import { lossesKnownTo } from './lost-disks.ts';
import type { BackupNamespace, Break, MergedRows } from './merged-rows.ts';
import { doubtWritesSinceCut } from './mixed-histories.ts';
import { openPack } from './open-pack.ts';
import { isWhole, type StorePoint } from './restore-point.ts';
import type { Warning } from './surroundings.ts';

/** A restore warns if the cut that it uses is more than this much older than the rest of the restored data. */
const BEHIND_MS_MAX = 60_000;
/** The search for a cut opens at most this many packs for each store, because opened packs stay in memory. */
const PACKS_PER_STORE_MAX = 4;

type Point = readonly StorePoint[];
/** Reads these namespaces at the latest cut up to `untilMs` that has enough stores and `isChosen`. The caller closes the rows. */
type ReadLatest = (
  names: readonly string[],
  isChosen?: (cut: Point) => boolean,
  untilMs?: number,
) => Promise<MergedRows | undefined>;

/**
 * Keeps a restore from containing half of a transaction. For each namespace that has had transactions, `rows` is switched to the state at
 * the latest cut that includes enough stores. A cut is a consistent point across the backups of several stores (`node/backup/cuts.ts`).
 * `segments` are the segments up to the time to restore, and `read` merges the rows of the named namespaces at a cut. With `maySplit`,
 * a cut after a loss is used even if it may have parts of transactions.
 * @throws what `read` throws
 */
export async function takeFromCuts(
  rows: MergedRows,
  target: BackupTarget,
  segments: readonly Segment[],
  read: (cut: Point, names: readonly string[]) => Promise<MergedRows>,
  maySplit = false,
): Promise<readonly Warning[]> {
  const layout = await rows.layout();
  // A cluster with a single store needs no cut, because each backup of that store is already a consistent snapshot.
  if (storesOf(layout).length === 1) return [];
  const needing = (await rows.namespaces()).filter(({ id }) => rows.needsCut(id));
  const warnings: Warning[] = [];
  for (const alike of Map.groupBy(needing, ({ definition }) => JSON.stringify(definition.placement)).values()) {
    const readLatest: ReadLatest = async (names, isChosen = () => true, untilMs = Number.POSITIVE_INFINITY) => {
      const isGood = (point: Point): boolean => isEnough(alike[0] as BackupNamespace, layout, point) && isChosen(point);
      const cut = await latestCut(
        target,
        segments.filter((one) => firstMsOf(one) <= untilMs),
        isGood,
      );
      return cut && read(cut, names);
    };
    const atCut = await readLatest(alike.map(({ name }) => name));
    const taken = atCut ? await wholeIn(atCut, alike) : [];
    if (taken.length === 0) await atCut?.close();
    for (const wanted of alike) {
      const { id, name: namespace } = wanted;
      if (!atCut || !taken.some((one) => one.id === id)) {
        warnings.push({ kind: 'no-cut', namespace });
        rows.doubts.add(id, 'no-cut');
        continue;
      }
      rows.takeFrom(atCut, id);
      if (await judgeBreak(atCut, wanted, readLatest, maySplit)) warnings.push({ kind: 'went-on', namespace });
      const source = atCut.sourceOf(id);
      rows.earliestAtMs = Math.min(rows.earliestAtMs, source.earliestAtMs);
      if (rows.atMs - atCut.atMs <= BEHIND_MS_MAX) continue;
      warnings.push({ kind: 'cut-behind', namespace, atMs: source.atMs });
      await doubtChanges(rows, atCut, id);
      source.doubts.noteCut(id, 'cut-behind', atCut.atMs);
    }
  }
  return warnings;
}

/**
 * A cut after a loss has what the loss has left, which may be parts of transactions. Until clients go on with that, the last cut of the
 * lost disks takes its place if they differ. Returns whether the namespace is restored with what a loss has left.
 */
async function judgeBreak(
  rows: MergedRows,
  namespace: BackupNamespace,
  readLatest: ReadLatest,
  maySplit: boolean,
): Promise<boolean> {
  const { id, name } = namespace;
  const found = rows.breaks.get(id);
  // Stores remember a loss for longer than the backup keeps the lost disks.
  if (!found) return lossesKnownTo(rows.copies).some(({ namespaces }) => namespaces.includes(id));
  if (found.hasGoneOn) return true;
  const isOfLostDisk = (end: StorePoint): boolean =>
    found.disks.some(({ point, isBootstrapped }) => isBootstrapped && point.id === end.id && end.atMs <= point.atMs);
  const isEarlier = (cut: Point): boolean => cut.every(({ atMs }) => atMs < rows.atMs);
  // Otherwise the packs of the weeks since would use up the search.
  const untilMs = Math.max(...found.disks.map(({ point }) => point.atMs)) + BEHIND_MS_MAX;
  const before = await readLatest([name], (cut) => cut.some(isOfLostDisk) && isEarlier(cut), untilMs);
  try {
    if (!before || (await wholeIn(before, [namespace])).length === 0) {
      rows.doubts.add(id, 'no-cut-before-loss', found.disks);
      return false;
    }
    await doubtWritesSinceCut(id, rows, before, found.disks);
    const hasGoneOn = await judgeBreak(before, namespace, readLatest, maySplit);
    const differs = rows.doubts.has(id, 'lost-since-cut') || rows.doubts.has(id, 'lost-disk');
    if (maySplit || (!differs && before.sourceOf(id) === before)) rows.doubts.takeOver(before.doubts, id);
    else goBack(rows, before, id, found.disks);
    return hasGoneOn;
  } finally {
    if (rows.sourceOf(id) === rows) await before?.close();
  }
}

/** Takes the namespace from the cut before the loss of `disks`, and notes that the writes since are left out. */
function goBack(rows: MergedRows, before: MergedRows, id: NamespaceId, disks: Break['disks']): void {
  rows.takeFrom(before, id);
  const { doubts, recovered, atMs } = before.sourceOf(id);
  doubts.takeOver(rows.doubts, id, 'lost-since-cut');
  doubts.add(id, 'lost-since-cut', disks);
  doubts.noteCut(id, 'lost-since-cut', atMs);
  doubts.noteLeftOut(id, 'lost-since-cut');
  if (rows.recovered.has(id)) recovered.add(id);
}

/** Returns the namespaces that can be restored from the cut: they existed then, and the cut has enough complete copies. */
async function wholeIn(atCut: MergedRows, namespaces: readonly BackupNamespace[]): Promise<readonly BackupNamespace[]> {
  const whole: BackupNamespace[] = [];
  for (const one of await atCut.namespaces())
    if (namespaces.some(({ id }) => id === one.id) && (await atCut.hasEveryKey(one.id))) whole.push(one);
  return whole;
}

/** Notes the keys that the copies have in another state than an old cut. */
async function doubtChanges(rows: MergedRows, atCut: MergedRows, id: NamespaceId): Promise<void> {
  const versionOf = (row: Uint8Array | undefined): number | undefined => {
    const stored = row && decodeRegister(row).accepted?.value;
    const value = stored?.traces?.intent?.next ?? stored;
    return value?.body && (value.expiresAtMs ?? Number.POSITIVE_INFINITY) > rows.atMs ? value.version : undefined;
  };
  for (const [one, other] of [
    [rows, atCut],
    [atCut, rows],
  ] as const)
    for await (const page of one.table.pages(id)) {
      const found = await other.table.get(page.map(([key]) => key));
      // The second round looks only for the keys that were removed.
      for (const [at, [key, row]] of page.entries())
        if ((one === rows || !found[at]) && versionOf(row) !== versionOf(found[at]))
          atCut.sourceOf(id).doubt('cut-behind', key, []);
    }
}

function isEnough({ definition }: BackupNamespace, layout: LayoutDefinition | undefined, point: Point): boolean {
  const lacking = storesOf(layout).filter((name) => !point.some(({ store }) => store === name));
  return layout !== undefined && hasEveryKey(definition, layout, new Set(lacking));
}

/**
 * Finds the latest cut that `isGood` accepts. Packs hide the cuts of their segments, so they are opened, newest first, for as long as a
 * pack may contain a later cut, or another store's part of the cut that was found.
 */
async function latestCut(
  target: BackupTarget,
  listed: readonly Segment[],
  isGood: (cut: Point) => boolean,
): Promise<Point | undefined> {
  let segments = listed;
  const packsMax = PACKS_PER_STORE_MAX * new Set(listed.map(({ store }) => store)).size;
  const packs = listed.filter(({ pack }) => pack).sort((a, b) => b.atMs - a.atMs);
  for (const pack of packs.slice(0, packsMax)) {
    if (latestAmong(segments, isGood)?.every(({ atMs }) => atMs > pack.atMs)) break;
    const stored = await readIfThere(target, pack.object.name);
    const members = await openPack(target, pack, stored);
    if (stored || members.length > 0) segments = segments.flatMap((one) => (one === pack ? members : one));
  }
  return latestAmong(segments, isGood);
}

function latestAmong(segments: readonly Segment[], isGood: (cut: Point) => boolean): Point | undefined {
  const marked = segments.filter(({ cut }) => cut !== undefined).sort((a, b) => b.atMs - a.atMs);
  for (const ends of Map.groupBy(marked, ({ cut }) => cut).values()) {
    const cut = ends.map((end) => pointOf(end, segments)).filter(isWhole);
    if (isGood(cut)) return cut;
  }
  return undefined;
}

function pointOf({ store: id, copy, upTo, atMs }: Segment, all: readonly Segment[]): StorePoint {
  // An idle store adds segments without rows. Their summaries may tell of a loss that came after the cut.
  const isUpToEnd = (one: Segment): boolean => one.upTo < upTo || (one.upTo === upTo && one.atMs <= atMs);
  const segments = all.filter((one) => one.store === id && one.copy === copy && isUpToEnd(one));
  return { store: storeNameOf(id), id, atMs, segments, isCutShort: false };
}
