// Opens or creates the embedded LevelDB store. Normally, opening only replays Meridian's own write-ahead log into
// LevelDB. If files are corrupt, a *salvage* copies the intact rows to a new store. A store in an old form is converted
// first (`migration/convert-old-store.ts`).
//
// Each step wraps the next: `openEmbeddedStore` locks the directory, `openPinned` and `openOrSalvage` handle salvage,
// `openMonitored` detects corruption, and `openLocked` does the rest.

import { existsSync } from 'node:fs';
import { mkdir, rm } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { type StoreId, storeIdFor } from '@meridian/core/base/ids';
import { type Store, StoreOpenError } from '../../ports/store.ts';
import type { StoreState } from '../commit-batch.ts';
import type { FileLock } from '../system/file-lock.ts';
import {
  CorruptStoreError,
  isCorruption,
  readCorruptionReport,
  removeCorruptionReport,
  writeCorruptionReport,
} from './corruption/corrupt-file.ts';
import {
  ACCEPT_LOSS_FILE,
  acceptLoss,
  finishSalvageSwap,
  isLossAccepted,
  replaceBySalvage,
} from './corruption/replace-directory.ts';
import { TableMonitor } from './corruption/table-monitor.ts';
import {
  checkpointOf,
  corruptStoreError,
  DATA_DIRECTORY_NAME,
  DataDirectory,
  ensureConfiguredStore,
  type OpenOptions,
  reopenDatabase,
  toOpenError,
} from './data-directory.ts';
import type { Database, DatabaseLimits, StoredMetadata } from './database.ts';
import { DiskSpace, FREE_BYTES_TO_OPEN_MIN, RESERVE_BYTES } from './directory/disk-space.ts';
import { PinnedDirectory } from './directory/pinned-directory.ts';
import { makeDirectory, readCreationTime, syncDirectories } from './directory/store-directory.ts';
import { lockStore } from './directory/store-lock.ts';
import { EmbeddedStore, type EmbeddedStoreOptions, STORE_ID_RANDOM_LENGTH } from './embedded-store.ts';
import { CommitLog, SEGMENT_FILES } from './log/commit-log.ts';
import { buildMemtableFromLog, emptyState } from './log/replay.ts';
import { FLUSH_LIMITS } from './logged-database.ts';
import { Memtable } from './memtable/memtable.ts';
import { convertOldStore } from './migration/convert-old-store.ts';
import { isReportFalseAlarm } from './repair/repair-store.ts';
import { LEVELDB_FILES_DIRECTORY, type MigrationOrigin, reportedCreationTime } from './stored-form.ts';
import { ensureTestedVersions } from './tested-versions.ts';
import { writeRows } from './write-rows.ts';

const MEBIBYTE = 1024 * 1024;

/** Scales LevelDB's buffers and files to the disk. Larger ones save compaction work, but need more free space. */
function limitsFor({ totalBytes }: DiskSpace): DatabaseLimits {
  const shareOf = (share: number, bytesMax: number) => Math.min(Math.max(totalBytes / share, MEBIBYTE), bytesMax);
  return {
    cacheBytes: 32 * MEBIBYTE,
    bufferBytes: shareOf(256, 32 * MEBIBYTE),
    // Ten tables must be smaller than level 2, which holds 100 MiB. Otherwise LevelDB lets each flush skip level 0,
    // where several flushes would accumulate, and merges each flush separately with all of level 2.
    fileBytes: shareOf(1_024, 8 * MEBIBYTE),
    largeFileBytes: shareOf(1_024, 16 * MEBIBYTE),
  };
}

/**
 * Opens the store at `path`, or creates a new store.
 * @throws StoreOpenError with a one-line description of the problem
 */
export async function openEmbeddedStore(options: EmbeddedStoreOptions): Promise<Store> {
  // The adapter relies on internals of its LevelDB packages, so it rejects versions that it was not tested with.
  ensureTestedVersions();
  const { path } = options;
  const topmostCreated = await makeDirectory(path);
  const space = new DiskSpace(path, options.reserveBytes ?? RESERVE_BYTES);
  const freeBytes = space.bytesFree();
  if (freeBytes < FREE_BYTES_TO_OPEN_MIN) {
    throw new StoreOpenError(
      'NO_SPACE',
      `the disk of ${path} has ${freeBytes} bytes free: too few to open a store on it; free some space, and start the node again`,
    );
  }
  const directory = await PinnedDirectory.open(path, options.onReplaced);
  let lock: FileLock | undefined;
  try {
    lock = lockStore(path);
    const syncParents = async () =>
      topmostCreated ? syncDirectories(dirname(resolve(path)), topmostCreated) : undefined;
    return await openPinned({ ...withPinnedPaths(directory, options), syncParents }, space, lock);
  } catch (error) {
    await directory.check();
    lock?.release();
    await directory.close();
    throw directory.errorWithConfiguredPath(error);
  }
}

/** Returns options whose paths resolve through the pinned directory. Their callbacks still get the configured path. */
function withPinnedPaths(directory: PinnedDirectory, options: EmbeddedStoreOptions): Omit<OpenOptions, 'syncParents'> {
  return {
    ...options,
    directory,
    path: directory.path,
    dataDirectory: join(directory.path, DATA_DIRECTORY_NAME),
    onError: (error) => options.onError?.(directory.errorWithConfiguredPath(error)),
    onMovedAside: (folder) => options.onMovedAside?.(directory.withConfiguredPath(folder)),
    onSalvaging: (reason) => options.onSalvaging?.(directory.withConfiguredPath(reason)),
    onSalvaged: (replaced) =>
      options.onSalvaged?.({ ...replaced, folder: directory.withConfiguredPath(replaced.folder) }),
  };
}

async function openPinned(options: OpenOptions, space: DiskSpace, lock: FileLock): Promise<Store> {
  const { path, dataDirectory, directory } = options;
  // A crash may have left a finished salvage that has not replaced the corrupt data directory yet.
  await finishSalvageSwap(dataDirectory);
  // A recursive `mkdir` would loop forever in a pinned directory that has been deleted.
  if (!existsSync(dataDirectory)) await mkdir(dataDirectory, 0o700);
  const store = await openOrSalvage(options, space, lock);
  // The operator accepts the loss of corrupt rows by creating the file `accept-loss`. `acceptLoss` makes the store
  // treat the lost keys as absent, and deletes the file. After a failure the file stays, so the next startup retries.
  if (isLossAccepted(path)) await acceptLoss(path, store).catch((error: unknown) => options.onError?.(error));
  await directory.check();
  return store;
}

async function openOrSalvage(options: OpenOptions, space: DiskSpace, lock: FileLock): Promise<Store> {
  try {
    return await openMonitored(options, space, lock);
  } catch (error) {
    if (!(error instanceof CorruptStoreError)) throw error;
    await salvageCorrupt(error, options, space);
    return openMonitored(options, space, lock);
  }
}

/**
 * Replaces a corrupt store with a new store that holds its intact rows. This is allowed only if other
 * stores can supply the rest, or if the operator has accepted the loss.
 * @throws StoreOpenError, which names the corrupt files
 */
async function salvageCorrupt(corruption: CorruptStoreError, options: OpenOptions, space: DiskSpace): Promise<void> {
  const { path, dataDirectory: directory, storeName, random, hasOtherStores = false, limits = FLUSH_LIMITS } = options;
  if (!hasOtherStores && !isLossAccepted(path)) {
    const advice = `No other store has its data: restore a backup, or create the file ${join(path, ACCEPT_LOSS_FILE)} to continue with the undamaged rows`;
    throw new StoreOpenError('UNREADABLE', `${corruption.message}. ${advice}`, corruption);
  }
  options.onSalvaging?.(corruption.message);
  const createStoreId = (formerId: StoreId | undefined): StoreId => {
    ensureConfiguredStore(formerId, options);
    return storeIdFor(storeName, random.id(STORE_ID_RANDOM_LENGTH));
  };
  try {
    const replaced = await replaceBySalvage({
      from: directory,
      knownCorruptFiles: corruption.files,
      createStoreId,
      hasOtherStores,
      logSalt: random.uint32(),
      segmentBytes: limits.segmentBytes,
      limits: limitsFor(space),
      hasRoomFor: (bytes) => space.hasRoomFor(bytes),
    });
    options.onSalvaged?.(replaced);
  } catch (error) {
    throw toOpenError(`${corruption.message}, and the undamaged rows cannot be copied`, error);
  }
}

/**
 * Opens the store while verifying the checksums of its SSTables.
 * @throws CorruptStoreError, including when an earlier run has left a corruption report
 */
async function openMonitored(options: OpenOptions, space: DiskSpace, lock: FileLock): Promise<Store> {
  const { dataDirectory: directory } = options;
  const reportedFiles = await readCorruptionReport(directory);
  // A report that names no file may be a false alarm, caused by the LevelDB bug that the repair corrects.
  if (reportedFiles?.length === 0 && (await isReportFalseAlarm(directory, options.onInspecting)))
    await removeCorruptionReport(directory);
  else if (reportedFiles) throw corruptStoreError(directory, reportedFiles);
  const monitor = new TableMonitor(join(directory, LEVELDB_FILES_DIRECTORY), space, options.monitorLimits);
  try {
    return await openLocked(options, space, lock, monitor);
  } catch (error) {
    const cause = error instanceof StoreOpenError ? error.cause : error;
    await monitor.close(isCorruption(cause));
    if (monitor.corruptFiles.length === 0 && !isCorruption(cause)) throw error;
    // If LevelDB has been open, it may have compacted the corrupt files away. Save a report, so that the
    // next startup still detects the corruption. `blocks` lists the corrupt blocks of an otherwise readable SSTable.
    const mayBeCompacted = !(error instanceof CorruptStoreError) && monitor.corruptFiles.some(({ blocks }) => blocks);
    if (mayBeCompacted) await writeCorruptionReport(directory, monitor.corruptFiles).catch(() => undefined);
    throw corruptStoreError(directory, monitor.corruptFiles, cause);
  }
}

/** Opens LevelDB, and then recovers or creates the store. `lock` is already held. */
async function openLocked(
  options: OpenOptions,
  space: DiskSpace,
  lock: FileLock,
  monitor: TableMonitor,
): Promise<Store> {
  const { dataDirectory: directory } = options;
  const limits = options.sizes ?? limitsFor(space);
  const data = await DataDirectory.open(options, limits, monitor);
  try {
    const metadata = await convertOldStore(data, space, options);
    const opened = metadata
      ? await recover(data.database, metadata, space, options)
      : await create(data, space, options);
    const birth = reportedCreationTime(await readCreationTime(join(directory, SEGMENT_FILES[0])), opened.origin);
    // Salvage and migration replace these files, so they are watched only from here on.
    const neverReplaced = [LEVELDB_FILES_DIRECTORY, ...SEGMENT_FILES].map((name) => join(DATA_DIRECTORY_NAME, name));
    await options.directory.watch(neverReplaced, [join(DATA_DIRECTORY_NAME, LEVELDB_FILES_DIRECTORY, 'CURRENT')]);
    const reopen = () => reopenDatabase(join(directory, LEVELDB_FILES_DIRECTORY), limits, monitor);
    const removeDiagnosticLog = () => removeOldDiagnosticLog(join(directory, LEVELDB_FILES_DIRECTORY));
    return new EmbeddedStore({
      ...options,
      ...opened,
      database: data.database,
      reopen,
      removeDiagnosticLog,
      space,
      lock,
      birth,
      monitor,
    });
  } catch (error) {
    await data.abandon();
    throw error;
  }
}

/** Durably deletes `LOG.old`, the diagnostic log that LevelDB wrote before it was last opened. */
async function removeOldDiagnosticLog(levelDbPath: string): Promise<void> {
  await rm(join(levelDbPath, 'LOG.old'), { force: true });
  await syncDirectories(levelDbPath, join(levelDbPath, 'CURRENT'));
}

interface OpenedStore {
  readonly log: CommitLog;
  readonly state: StoreState;
  readonly isNew: boolean;
  readonly origin: MigrationOrigin | undefined;
}

async function create(data: DataDirectory, space: DiskSpace, options: OpenOptions): Promise<OpenedStore> {
  const { path, storeName, random } = options;
  await data.clear();
  const failure = `failed to create a new store in the directory ${path}; check its permissions and free space`;
  return data.initialize(failure, async (log) => {
    const state = emptyState(storeIdFor(storeName, random.id(STORE_ID_RANDOM_LENGTH)));
    // Flushing an empty memtable writes only the metadata. `false`: there are no replaced rows to look up.
    await writeRows(
      data.database,
      new Memtable(state),
      checkpointOf(log),
      (bytes) => space.hasRoomToOpenAfter(bytes),
      false,
    );
    return { log, state, isNew: true, origin: undefined };
  });
}

/** Recovers an existing store: replays the commits that only the write-ahead log has into LevelDB. */
async function recover(
  database: Database,
  { head, state, origin }: StoredMetadata,
  space: DiskSpace,
  { path, dataDirectory: directory }: OpenOptions,
): Promise<OpenedStore> {
  const { log, entries } = await CommitLog.open(directory, head.logNumber, head.logSalt, head.logBytes);
  if (entries.length === 0) return { log, state, isNew: false, origin };
  const rows = buildMemtableFromLog(entries, state);
  try {
    // `true` makes the flush look up the rows that it replaces, because a crash may have interrupted an earlier flush.
    await writeRows(database, rows, checkpointOf(log), (bytes) => space.hasRoomToOpenAfter(bytes), true);
    return { log, state: rows.stateAfter, isNew: false, origin };
  } catch (error) {
    await log.close();
    throw toOpenError(
      `the store at ${path} cannot be opened: failed to replay the commit log into LevelDB; acknowledged writes remain in the commit log; check the disk`,
      error,
    );
  }
}
