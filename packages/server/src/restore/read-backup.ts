import { type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { LayoutDefinition } from '@meridian/core/cluster/definitions/layout-definition';
import { retirementOf } from '@meridian/core/cluster/definitions/layout-definition';
import { isCovered, settingsOf } from '../node/backup/copy-notes.ts';
import type { Listing, Segment } from '../node/backup/listing.ts';
import type { Backup } from '../ports/backup-target.ts';
import { hasEveryKey } from './coverage.ts';
import { takeFromCuts } from './cut-points.ts';
import { clusterAt, listClusters } from './listed-clusters.ts';
import { type BackupNamespace, MergedRows, type Wants } from './merged-rows.ts';
import { OutdatedRows } from './outdated-rows.ts';
import { RestoreRefused } from './restore-errors.ts';
import { absentFrom, momentsIn, openedAt, pointAt, type StorePoint } from './restore-point.ts';
import type { Observer, Warning } from './surroundings.ts';

/** The last copies of stores that are backed up continuously are closer together than this. */
const BEHIND_MS_MAX = 60_000;
/** An object that is dated further ahead than this was written by a node with a wrong clock. It would hide all later ones. */
const AHEAD_MS_MAX = 5 * 60_000;

/** A backup, and what is to be read of it. */
export interface BackupSource {
  readonly backup: Backup;
  readonly nowMs: number;
  /** The moment, in milliseconds since 1970. `undefined`: the latest. */
  readonly atMs?: number | undefined;
  /** Which of the clusters that have written to the place is read. By default it is the one of that moment. */
  readonly clusterNumber?: number | undefined;
  /** The names of stores that are not read. */
  readonly withoutStores?: readonly string[] | undefined;
  /** Whether stores are read that the cluster had retired. They may bring deleted keys back. */
  readonly withRetired?: boolean | undefined;
  /** Whether a namespace may be read although damage may have taken keys of it. */
  readonly allowsMissing?: boolean | undefined;
  /** The merged rows are kept in a new folder inside this one. */
  readonly scratchFolder: string;
}

export interface ReadBackup {
  /** The caller closes them. */
  readonly rows: MergedRows;
  /** Whether the target was meant to get this namespace. One with a region gets only some. */
  readonly isHeld: (namespace: BackupNamespace) => boolean;
  /**
   * Whether each key of the namespace was in a store that could be read whole.
   * @throws RestoreRefused if it was never held, or if damage is the reason and the source does not allow that
   */
  readonly check: (namespace: BackupNamespace) => boolean;
}

/**
 * Reads the keys that `wants` selects, as they were at the moment of the source. `restore-point.ts` chooses the segments of each store,
 * and `merged-rows.ts` merges their rows. @throws RestoreRefused, BackupTargetError, UnknownSegmentFormat
 */
export async function readBackup(place: BackupSource, wants: Wants, observer: Observer): Promise<ReadBackup> {
  const clusters = await listClusters(place.backup);
  const { backup, listing, number } = clusterAt(clusters, momentOf(place), place.clusterNumber);
  if (clusters.length > 1 && place.clusterNumber === undefined) await observer.warn({ kind: 'one-of-several', number });
  const source = { ...place, backup };
  let segments = await chosenSegments(source, listing, observer);
  for (;;) {
    const point = pointIn(segments, source);
    let rows = await merge(source, point, wants, observer);
    try {
      // Which stores were retired is known only now, from the rows.
      const layout = source.withRetired ? undefined : await rows.layout();
      const retired = point.filter(({ id }) => retirementOf(layout, id));
      if (retired.length === 0 || retired.length === point.length) {
        // Damage shows only during the read, so a damaged backup is read twice.
        const outdated = await outdatedIn(point, rows);
        if (outdated) {
          await rows.close();
          rows = await merge(source, point, wants, observer, outdated);
        }
        for (const warning of warningsAbout(point, segments, rows)) await observer.warn(warning);
        const readCut = (cut: readonly StorePoint[], names: readonly string[]): Promise<MergedRows> =>
          merge(source, cut, (namespace, key) => names.includes(namespace) && wants(namespace, key), observer);
        const earlier = segments.filter(({ atMs }) => atMs <= momentOf(source));
        for (const warning of await takeFromCuts(rows, backup.target, earlier, readCut)) await observer.warn(warning);
        return await judged(source, listing, point, rows);
      }
      for (const { store } of retired) await observer.warn({ kind: 'store-retired', store });
      segments = segments.filter(({ store }) => !retirementOf(layout, store));
    } catch (error) {
      await rows.close();
      throw error;
    }
    await rows.close();
  }
}

const momentOf = ({ atMs, nowMs }: BackupSource): number => atMs ?? nowMs + AHEAD_MS_MAX;

async function chosenSegments(
  source: BackupSource,
  { segments }: Listing,
  observer: Observer,
): Promise<readonly Segment[]> {
  const { backup, nowMs, withoutStores = [] } = source;
  const stores = new Set<string>(segments.map(({ store }) => storeNameOf(store)));
  const unknown = withoutStores.find((store) => !stores.has(store));
  if (unknown !== undefined) throw new RestoreRefused({ kind: 'no-such-store', store: unknown, found: [...stores] });
  const chosen = segments.filter(({ store }) => !withoutStores.includes(storeNameOf(store)));
  const ahead = chosen.findLast(({ atMs }) => atMs > nowMs + AHEAD_MS_MAX);
  if (ahead) await observer.warn({ kind: 'dated-ahead', store: storeNameOf(ahead.store), atMs: ahead.atMs });
  return openedAt(backup.target, chosen, momentOf(source));
}

function pointIn(segments: readonly Segment[], source: BackupSource): readonly StorePoint[] {
  const atMs = momentOf(source);
  const point = pointAt(segments, atMs, source.atMs === undefined);
  if (point.length > 0) return point;
  throw new RestoreRefused({ kind: 'no-complete-copy', atMs, firstMs: momentsIn(segments).fromMs ?? undefined });
}

/** Names the stores whose writes a restore of this point may lack. */
function warningsAbout(
  point: readonly StorePoint[],
  segments: readonly Segment[],
  rows: MergedRows,
): readonly Warning[] {
  const lastMs = rows.atMs;
  const absent = absentFrom(point, segments).map((store): Warning => ({ kind: 'store-absent', store, atMs: lastMs }));
  const behind = point
    .filter(({ atMs }) => lastMs - atMs > BEHIND_MS_MAX)
    .map(({ store, atMs }): Warning => ({ kind: 'store-behind', store, behindMs: lastMs - atMs }));
  const broken = [...rows.brokenStores.keys()].map((store): Warning => ({ kind: 'store-broken', store }));
  const damaged: readonly Warning[] = rows.damaged > 0 ? [{ kind: 'records-damaged', records: rows.damaged }] : [];
  return [...absent, ...behind, ...broken, ...damaged];
}

/** The stores that could not be read whole. */
function lackingStores(
  layout: LayoutDefinition | undefined,
  point: readonly StorePoint[],
  { brokenStores }: MergedRows,
): ReadonlySet<StoreName> {
  const all = layout?.regions.flatMap(({ stores }) => stores.map(({ name }) => name)) ?? [];
  const unread = all.filter((name) => !point.some(({ store }) => store === name));
  return new Set([...unread, ...brokenStores.keys()]);
}

/** `undefined` if no store is damaged, or if the others cannot stand in for it. */
async function outdatedIn(point: readonly StorePoint[], rows: MergedRows): Promise<OutdatedRows | undefined> {
  if (rows.brokenStores.size === 0) return undefined;
  const layout = await rows.layout();
  const lacking = lackingStores(layout, point, rows);
  const covered = (await rows.namespaces()).filter(({ definition }) => hasEveryKey(definition, layout, lacking));
  return covered.length > 0
    ? new OutdatedRows(point, rows.brokenStores, new Set(covered.map(({ id }) => id)))
    : undefined;
}

async function judged(
  { backup, allowsMissing }: BackupSource,
  listing: Listing,
  point: readonly StorePoint[],
  rows: MergedRows,
): Promise<ReadBackup> {
  const layout = await rows.layout();
  const lacking = lackingStores(layout, point, rows);
  const copies = point.flatMap(({ segments }) => segments.slice(0, 1));
  const settings = await Promise.all(copies.map((copy) => settingsOf(backup.target, copy, listing)));
  const region = settings.find((one) => one.region !== undefined)?.region;
  const isHeld = ({ definition }: BackupNamespace): boolean => isCovered(region, definition.placement);
  const check = (namespace: BackupNamespace): boolean => {
    const { name, definition } = namespace;
    if (!isHeld(namespace)) throw new RestoreRefused({ kind: 'never-held', namespace: name, region: String(region) });
    if (hasEveryKey(definition, layout, lacking)) return true;
    const [store] = rows.brokenStores.keys();
    if (store === undefined || allowsMissing) return false;
    throw new RestoreRefused({ kind: 'keys-missing', store, namespace: name });
  };
  return { rows, isHeld, check };
}

async function merge(
  { backup, scratchFolder }: BackupSource,
  point: readonly StorePoint[],
  wants: Wants,
  observer: Observer,
  outdated?: OutdatedRows,
): Promise<MergedRows> {
  const totalBytes = point.flatMap(({ segments }) => segments).reduce((sum, { object }) => sum + object.bytes, 0);
  const progress = observer.progress('read', totalBytes);
  let bytes = 0;
  let rows = 0;
  const countAndSelect: Wants = (namespace, key) => {
    rows += 1;
    return wants(namespace, key);
  };
  const onRead = (objectBytes: number): void => {
    bytes += objectBytes;
    progress.update(Math.floor(bytes), rows);
  };
  try {
    return await MergedRows.read(backup, point, countAndSelect, scratchFolder, onRead, outdated);
  } finally {
    progress.stop();
  }
}
