import { type NamespaceId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import { areMajorityOfVoters, findRetirement } from '@meridian/core/cluster/definitions/layout-definition';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { isBackedUpIn } from '@meridian/core/cluster/placement/residency';
import { findIncompleteStores, findOmittedNamespaces, readChainSettings } from '../../node/backup/copy-sidecars.ts';
import type { BackupListing, Segment } from '../../node/backup/listing.ts';
import type { Backup } from '../../ports/backup-target.ts';
import type { DataLossCaveat, Observer, Warning } from '../contract/dependencies.ts';
import { RestoreRejected, type RestoreRejection } from '../contract/restore-errors.ts';
import type { RestoreRisk, RiskReason } from '../contract/restore-risk.ts';
import type { BackupNamespace, KeyFilter, MergedRows } from '../merge/merged-rows.ts';
import { isWriterName, keepOneWriterPerStore } from '../points/chosen-writers.ts';
import { storeNamesInLayout } from '../points/coverage.ts';
import { chooseClusterAt, listClusters, numbersOfClustersAfter } from '../points/listed-clusters.ts';
import {
  findRestorePointAt,
  lastPointPerStore,
  restorePointRange,
  type StorePoint,
  storesMissingFromPoint,
  unpackPacksSpanning,
} from '../points/restore-point.ts';
import { candidateTimesAfter, proposeRestorePoints, sampleBackupTimes } from './candidate-points.ts';
import {
  findCopiesLackingOwnWrites,
  findForkedCopies,
  findLostDiskCopies,
  findPreRollbackCopies,
  findRemovedStoreCopies,
  findRetiredCopies,
  findRolledBackCopies,
} from './chosen-copies.ts';
import { switchNamespacesToCuts } from './cut-points.ts';
import { incompleteStoreWarnings, warnOfLostRows } from './lost-rows.ts';
import {
  addCopies,
  addEarlierCopies,
  type BackupReadContext,
  reconcileDeletesAndLosses,
  withMergedRows,
} from './merge-copies.ts';
import { flagReplacedDisks } from './replaced-disks.ts';

/*
 * Turns a backup into the rows to restore. Each store is backed up separately, to a *target* such as a bucket. A
 * store's *copy* is a full backup and its increments, stored as objects called *segments*. A *restore point* selects
 * the state of one copy per store. The result must be the latest consistent state of one history:
 * 1. **Latest**: the copies are merged, as replicas merge rows. A key that only older copies have is dropped if a newer
 *    copy shows that it was deleted.
 * 2. **One history**: the one with which the cluster continued. Copies that it has abandoned are left out. After a
 *    *loss*, in which a majority of some keys' replicas lost their disks, the last copies of those disks add only
 *    writes that cannot contradict that history.
 * 3. **Consistent**: each key must be in enough intact copies. Copies from different times could hold half of a
 *    transaction, so a namespace with transactions is read from a *cut*, a snapshot that the stores took together.
 *
 * Where the backup leaves the result in doubt, these steps record a *risk*. The checks in `BackupContents` turn each
 * risk into a warning or a rejection. See "Backups" in docs/internals/storage.md.
 */

/** A store whose copy is this much older than the newest gets a warning. Continuous backups are closer together. */
const BEHIND_MS_MAX = 60_000;
/** An object dated further in the future than this came from a wrong clock. It would hide all later objects. */
const AHEAD_MS_MAX = 5 * 60_000;
/** The risks that mean only that a transaction may be restored in part. They do not matter if a single key is read. */
const TRANSACTION_RISKS = new Set<RiskReason>(['no-cut', 'no-cut-before-loss', 'lost-since-cut']);

/** A backup, and the options for reading it. */
export interface BackupSource {
  readonly backup: Backup;
  readonly nowMs: number;
  /** The time to restore, in milliseconds since 1970. `undefined`: the latest. */
  readonly atMs?: number | undefined;
  /**
   * Which of the clusters that have written to the backup location is read. The default is the cluster
   * that was active at the restore point.
   */
  readonly clusterNumber?: number | undefined;
  /**
   * What not to read: store names, disk ids, or names of *writers* (machines that have backed up as the same store).
   */
  readonly withoutStores?: readonly string[] | undefined;
  /** Whether to read stores that the cluster had retired. They may resurrect deleted keys. */
  readonly withRetired?: boolean | undefined;
  /** Whether a namespace may be read although some of its keys may be missing, or are at risk. */
  readonly allowsMissing?: boolean | undefined;
  /** Whether a single key is read, which needs no cut. */
  readonly isOneKey?: boolean | undefined;
  /** The merged rows are kept in a new subdirectory of this directory. */
  readonly scratchDirectory: string;
}

export interface BackupContents {
  /** The cluster that was read, and those that have restore points in the same location after it. */
  readonly clusterNumber: number;
  readonly laterClusterNumbers: readonly number[];
  /** The merged rows, which the caller must close. */
  readonly rows: MergedRows;
  /** @throws RestoreRejected if the backup has no such namespace at the restore point */
  readonly findNamespace: (name: string) => Promise<BackupNamespace>;
  /**
   * Whether the target was meant to receive this namespace. That depends on where the target is.
   */
  readonly isCoveredByTarget: (namespace: BackupNamespace) => boolean;
  /**
   * Whether the backup has all wanted keys of the namespace, without an unresolved risk. Also warns of lost rows and
   * omitted writes.
   * @throws RestoreRejected if the target never held the namespace. Unless the operator has accepted missing data, it
   * is also thrown instead of returning `false`.
   */
  readonly checkNamespace: (namespace: BackupNamespace) => Promise<boolean>;
  /**
   * @throws RestoreRejected if the last changes of roles and tokens may be missing, and the source does not allow that
   */
  readonly checkRolesAndTokens: () => void;
}

/**
 * Reads the keys that `keyFilter` selects, as of the source's restore point.
 * @throws RestoreRejected, BackupTargetError, UnknownSegmentFormat
 */
export async function readBackup(
  requestedSource: BackupSource,
  keyFilter: KeyFilter,
  observer: Observer,
): Promise<BackupContents> {
  const clusters = await listClusters(requestedSource.backup);
  const {
    backup,
    listing: fullListing,
    number,
  } = chooseClusterAt(clusters, restoreTimeOf(requestedSource), requestedSource.clusterNumber);
  if (clusters.length > 1 && requestedSource.clusterNumber === undefined)
    await observer.warn({ kind: 'one-of-several', number });
  // `incompleteStores` are the stores that the cluster has found to have lost rows.
  const source = { ...requestedSource, backup, incompleteStores: findIncompleteStores(fullListing) };
  // If a machine and its clone have both backed up as the same store, only the segments of one of them are read.
  const listing = {
    ...fullListing,
    segments: await keepOneWriterPerStore(
      backup.target,
      fullListing.segments,
      restoreTimeOf(requestedSource),
      observer,
      requestedSource.withoutStores,
    ),
  };
  let segments = await selectSegments(source, listing, observer);
  const omittedStores = new Set<StoreName>();
  // Only the merged rows show which copies the cluster has abandoned. If there are any, the merge is repeated without
  // them. `reading` is the state that the steps share, and `read` is the result, or `undefined` to repeat.
  for (;;) {
    const reading = {
      ...source,
      segments: segments.filter(({ atMs }) => atMs <= restoreTimeOf(source)),
      keyFilter,
      observer,
    };
    const chosen = segments.filter(({ store }) => !omittedStores.has(storeNameOf(store)));
    const read = await withMergedRows(reading, chooseRestorePoint(chosen, source), async (rows) => {
      // Two kinds of older copies may fill gaps. `addOldCopies` adds stores that were last backed up long ago.
      // `addEarlierCopies` adds the previous copy of each store that was backed up while still bootstrapping.
      await addOldCopies(reading, rows, lastPointPerStore(chosen, restoreTimeOf(source), source.atMs === undefined));
      await addEarlierCopies(reading, rows);
      const layout = await rows.layout();
      const retired = source.withRetired ? [] : findRetiredCopies(rows.copies, layout);
      // Copies from before a rollback of the cluster, and of stores that have left the layout or lost their disks.
      const abandonedCopies = findPreRollbackCopies(rows.copies, segments, layout);
      const departedOrLostCopies = [...findRemovedStoreCopies(rows.copies, layout), ...findLostDiskCopies(rows.copies)];
      if (retired.length + abandonedCopies.length + departedOrLostCopies.length === 0) {
        const neverCopied = storeNamesInLayout(layout).filter(
          (name) => !listing.segments.some(({ store }) => storeNameOf(store) === name),
        );
        for (const warning of [
          ...storeWarnings(chosen, rows, neverCopied),
          ...(await finishMerge(reading, rows, listing)),
        ])
          await observer.warn(warning);
        return attachChecks(reading, listing, rows, observer);
      }
      for (const { point } of retired) await observer.warn({ kind: 'store-retired', store: point.store });
      for (const { point } of abandonedCopies) await observer.warn({ kind: 'store-undone', store: point.store });
      for (const { point } of [...abandonedCopies, ...departedOrLostCopies]) omittedStores.add(point.store);
      if (retired.length > 0) segments = segments.filter(({ store }) => !findRetirement(layout, store));
      await rows.close();
      return undefined;
    });
    if (read) return { ...read, clusterNumber: number, laterClusterNumbers: numbersOfClustersAfter(clusters, number) };
  }
}

/**
 * Checks that the requested restore point exists, from the backup's listing and without merging any rows.
 * @throws RestoreRejected if the backup has no such restore point; BackupTargetError
 */
export async function ensureRestorePointExists(requestedSource: BackupSource, observer: Observer): Promise<void> {
  const { backup, listing } = chooseClusterAt(
    await listClusters(requestedSource.backup),
    restoreTimeOf(requestedSource),
    requestedSource.clusterNumber,
  );
  chooseRestorePoint(await selectSegments({ ...requestedSource, backup }, listing, observer), requestedSource);
}

/**
 * The first time at which each store that was backed up after `source.atMs` has such a state. `undefined` if none was.
 * @throws RestoreRejected, BackupTargetError
 */
export async function findNextRestorePoint(source: BackupSource, observer: Observer): Promise<number | undefined> {
  const atMs = restoreTimeOf(source);
  const { backup, listing } = chooseClusterAt(await listClusters(source.backup), atMs, source.clusterNumber);
  const later = (await selectSegments({ ...source, backup }, listing, observer)).filter((one) => one.atMs >= atMs);
  const byStore = Map.groupBy(later, ({ store }) => storeNameOf(store));
  const firstTimes = [...byStore.values()].flatMap((segments) => restorePointRange(segments).fromMs ?? []);
  return firstTimes.length > 0 ? Math.max(atMs, ...firstTimes) : undefined;
}

/**
 * A restore point omits a store that was last backed up long before the others, because it has probably left the
 * cluster. This adds such stores after all, if they are still in the layout and keys are missing without them.
 */
async function addOldCopies(reading: BackupReadContext, rows: MergedRows, all: readonly StorePoint[]): Promise<void> {
  const stores = storeNamesInLayout(await rows.layout());
  const oldCopies = all.filter(
    ({ store }) => stores.includes(store) && !rows.storePoints.some((read) => read.store === store),
  );
  if (oldCopies.length === 0) return;
  for (const { id } of await rows.namespaces())
    if (!(await rows.hasEveryKey(id))) return addCopies(reading, rows, oldCopies);
}

/**
 * Completes the merged rows: drops deleted keys, recovers writes from lost disks, replaces the rows of namespaces that
 * have had transactions with those of a cut, and records the risks of rolled-back disks. Returns the warnings.
 */
async function finishMerge(
  reading: BackupReadContext,
  rows: MergedRows,
  listing: BackupListing,
): Promise<readonly Warning[]> {
  const lossWarnings = await reconcileDeletesAndLosses(reading, rows);
  await flagReplacedDisks(reading, rows);
  const readCut = (
    cut: readonly StorePoint[],
    names: readonly string[],
    skipsLostDisks?: boolean,
  ): Promise<MergedRows> => {
    const cutReading: BackupReadContext = {
      ...reading,
      skipsLostDisks,
      keyFilter: (name, key) => names.includes(name) && reading.keyFilter(name, key),
    };
    return withMergedRows(cutReading, cut, (atCut) => reconcileDeletesAndLosses(cutReading, atCut).then(() => atCut));
  };
  const { backup, segments, allowsMissing, isOneKey } = reading;
  const cutWarnings = await switchNamespacesToCuts(rows, backup.target, segments, readCut, allowsMissing || isOneKey);
  // `went-on`: the cluster continued after losing disks, so some transactions may be restored only in part.
  rows.caveats.push(...cutWarnings.filter((warning) => warning.kind === 'went-on'));
  const rolledBack = [
    ...findRolledBackCopies(rows.copies, reading.segments),
    ...findForkedCopies(rows.copies, listing),
    ...findCopiesLackingOwnWrites(rows.copies, reading.segments, await rows.layout()),
  ];
  // A disk that was rolled back to a snapshot puts every namespace at risk (`disks-put-back`), and the catalog too.
  if (rolledBack.length > 0)
    for (const { id } of [...(await rows.namespaces()), { id: CATALOG_NAMESPACE }])
      rows.rowsForNamespace(id).risks.add(id, 'disks-put-back', rolledBack);
  // `lossWarnings` report that writes from lost disks were added to `recoveredNamespaces`. Those writes could be parts
  // of transactions, so a namespace that has no cut from before the loss may have omitted them again. If all have, the
  // warnings are no longer true.
  const usesLostDiskWrites = (id: NamespaceId): boolean =>
    !rows.rowsForNamespace(id).risks.areWritesOmitted(id, 'no-cut-before-loss');
  return [
    ...([...rows.recoveredNamespaces].some(usesLostDiskWrites) ? lossWarnings : []),
    ...cutWarnings,
    ...incompleteStoreWarnings(rows),
  ];
}

const restoreTimeOf = ({ atMs, nowMs }: BackupSource): number => atMs ?? nowMs + AHEAD_MS_MAX;

async function selectSegments(
  source: BackupSource,
  { segments }: BackupListing,
  observer: Observer,
): Promise<readonly Segment[]> {
  const { backup, nowMs, withoutStores = [] } = source;
  const stores = new Set<string>(segments.map(({ store }) => storeNameOf(store)));
  const unknown = withoutStores.find(
    (name) => !isWriterName(name) && !stores.has(name) && !segments.some(({ store }) => store === name),
  );
  if (unknown !== undefined) throw new RestoreRejected({ kind: 'no-such-store', store: unknown, found: [...stores] });
  const chosen = segments.filter(
    ({ store }) => !withoutStores.includes(storeNameOf(store)) && !withoutStores.includes(store),
  );
  const futureSegment = chosen.findLast(({ atMs }) => atMs > nowMs + AHEAD_MS_MAX);
  if (futureSegment)
    await observer.warn({ kind: 'dated-ahead', store: storeNameOf(futureSegment.store), atMs: futureSegment.atMs });
  // A *pack* is an archive of segments. Open those that span the restore time, to leave out their later segments.
  return unpackPacksSpanning(backup.target, chosen, restoreTimeOf(source));
}

function chooseRestorePoint(segments: readonly Segment[], source: BackupSource): readonly StorePoint[] {
  const atMs = restoreTimeOf(source);
  const point = findRestorePointAt(segments, atMs, source.atMs === undefined);
  if (point.length > 0) return point;
  const firstMs = restorePointRange(segments).fromMs ?? undefined;
  // Other times to try, so that the error can suggest one that works.
  const leads = {
    earlierMs: [],
    laterMs: candidateTimesAfter(atMs, segments),
    sampledMs: sampleBackupTimes(segments),
    lostDisks: [],
  };
  throw new RestoreRejected({ kind: 'no-complete-copy', atMs, firstMs }, leads);
}

/** Names the stores whose writes a restore of this point may lack. */
function storeWarnings(
  segments: readonly Segment[],
  rows: MergedRows,
  neverCopied: readonly StoreName[],
): readonly Warning[] {
  const { storePoints, atMs: lastMs } = rows;
  const absent = [...storesMissingFromPoint(storePoints, segments), ...neverCopied].map(
    (store): Warning => ({ kind: 'store-absent', store, atMs: lastMs }),
  );
  const behind = storePoints
    .filter(({ atMs }) => lastMs - atMs > BEHIND_MS_MAX)
    .map(({ store, atMs }): Warning => ({ kind: 'store-behind', store, behindMs: lastMs - atMs }));
  const broken = [...rows.storesWithCorruptCopy].map((store): Warning => ({ kind: 'store-broken', store }));
  const corrupt: readonly Warning[] =
    rows.corruptRowCount > 0 ? [{ kind: 'records-damaged', records: rows.corruptRowCount }] : [];
  return [...absent, ...behind, ...broken, ...corrupt];
}

/**
 * Returns `rows` with the checks that decide whether a namespace, or the roles and tokens, may be restored from them.
 */
async function attachChecks(
  source: BackupSource & BackupReadContext,
  listing: BackupListing,
  rows: MergedRows,
  observer: Observer,
): Promise<Omit<BackupContents, 'clusterNumber' | 'laterClusterNumbers'>> {
  const { backup, allowsMissing, isOneKey, withoutStores = [] } = source;
  const layout = await rows.layout();
  const stores = storeNamesInLayout(layout);
  // `lostDiskStandIns` are the last copies of lost disks whose stores have not been backed up since.
  const complete = [...rows.copies, ...rows.lostDiskStandIns].filter(({ isComplete }) => isComplete);
  const storesWithoutCompleteCopy = stores.filter((store) => !complete.some(({ point }) => point.store === store));
  // An operator who excludes a store has accepted that its keys are missing.
  const acceptsMissingKeys =
    allowsMissing ||
    (storesWithoutCompleteCopy.length > 0 && storesWithoutCompleteCopy.every((store) => withoutStores.includes(store)));
  const firstSegments = rows.storePoints.flatMap(({ segments }) => segments.slice(0, 1));
  const settings = await Promise.all(firstSegments.map((first) => readChainSettings(backup.target, first, listing)));
  const region = settings.find((one) => one.region !== undefined)?.region;
  const isCoveredByTarget = ({ definition }: BackupNamespace): boolean => isBackedUpIn(region, definition);
  // After a namespace is admitted to the target, each store needs a new full copy.
  const storesOmitting = (id: NamespaceId): readonly StoreName[] => {
    const points = [...rows.storePoints, ...rows.rowsForNamespace(id).storePoints];
    const omits = (last: Segment): boolean => findOmittedNamespaces(last, listing).includes(id);
    return [...new Set(points.flatMap(({ store, segments }) => (segments.slice(-1).some(omits) ? store : [])))];
  };
  const rejectionWithCandidates = (rejection: RestoreRejection, doubts: readonly RestoreRisk[] = []): RestoreRejected =>
    new RestoreRejected(
      rejection,
      proposeRestorePoints(rows, doubts, listing.segments, rejection.kind === 'not-copied' ? rejection.stores : []),
    );
  const checkNamespace = async (from: BackupNamespace): Promise<boolean> => {
    const { id, name: namespace } = from;
    if (!isCoveredByTarget(from))
      throw new RestoreRejected({ kind: 'never-held', namespace, region, residency: from.definition.residency });
    const omitting = storesOmitting(id);
    if (omitting.length > 0 && !allowsMissing)
      throw rejectionWithCandidates({ kind: 'not-copied', stores: omitting, namespace });
    const hasEveryKey = omitting.length === 0 && (await rows.hasEveryKey(id));
    if (!hasEveryKey && !acceptsMissingKeys) {
      const [store] = rows.storesWithCorruptCopy;
      throw rejectionWithCandidates(
        store
          ? { kind: 'keys-missing', store, namespace }
          : { kind: 'not-copied', stores: storesWithoutCompleteCopy, namespace },
      );
    }
    if (hasEveryKey) await warnOfLostRows(source, rows, from);
    const all = rows.rowsForNamespace(id).risks.forNamespace(id);
    // A risk is resolved if the restore omits the doubtful writes, and then only causes a warning. The other risks,
    // which errors call `doubts`, reject the restore unless `allowsMissing` is set.
    const risks = all.filter(
      ({ reason, areWritesOmitted }) => !areWritesOmitted && !(isOneKey && TRANSACTION_RISKS.has(reason)),
    );
    const warningRisks = all.filter(({ areWritesOmitted }) => areWritesOmitted);
    if (warningRisks.length > 0) {
      const caveat: DataLossCaveat = {
        kind: 'left-out',
        namespace,
        risks: warningRisks,
        candidatePoints: proposeRestorePoints(rows, warningRisks, listing.segments),
      };
      rows.caveats.push(caveat);
      await observer.warn(caveat);
    }
    if (risks.length === 0) return hasEveryKey;
    if (!allowsMissing) throw rejectionWithCandidates({ kind: 'in-doubt', namespace, doubts: risks }, risks);
    await observer.warn({ kind: 'in-doubt', namespace, risks });
    return false;
  };
  // A change of the catalog (namespace definitions, roles and tokens) may have reached only a majority of the voters.
  // If that many have no complete copy, the backup may lack the change.
  const hasTooFewCopies = layout
    ? areMajorityOfVoters(storesWithoutCompleteCopy, layout)
    : rows.storesWithCorruptCopy.size > 0;
  const findNamespace = async (namespace: string): Promise<BackupNamespace> => {
    const all = await rows.namespaces();
    const wanted = all.find(({ name }) => name === namespace);
    if (wanted) return wanted;
    const absent = { kind: 'not-in-backup', namespace, found: all.map(({ name }) => name) } as const;
    const droppedAtMs = await rows.droppedAtMs(namespace);
    if (droppedAtMs !== undefined)
      throw new RestoreRejected({ ...absent, isDropped: true }, { earlierMs: [droppedAtMs - 1], lostDisks: [] });
    if (hasTooFewCopies && rows.storesWithCorruptCopy.size > 0)
      throw rejectionWithCandidates({ kind: 'definition-missing', namespace, stores: [...rows.storesWithCorruptCopy] });
    throw new RestoreRejected(absent);
  };
  const checkRolesAndTokens = (): void => {
    if (
      (hasTooFewCopies && !acceptsMissingKeys) ||
      (rows.risks.forNamespace(CATALOG_NAMESPACE).length > 0 && !allowsMissing)
    )
      throw rejectionWithCandidates({ kind: 'access-in-doubt' });
  };
  return { rows, findNamespace, isCoveredByTarget, checkNamespace, checkRolesAndTokens };
}
