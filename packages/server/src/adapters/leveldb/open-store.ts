// Opens or creates the embedded LevelDB store. Normally, opening only replays Meridian's own write-ahead log into
// LevelDB. Three cases need more:
// - *Salvage*: if files are corrupt, the intact rows are copied to a new store.
// - *Repair*: a store that a release up to 0.5.0 has written is checked for the effects of a LevelDB bug, and fixed.
// - *Migration*: a store that an earlier release kept in LMDB is copied to LevelDB. The LMDB files stay until the
//   migration is *final*, so that the operator can roll back to that release. If that release then writes to LMDB, the
//   LevelDB data is *outdated*, and the next startup sets it aside and migrates again.
//
// Each step wraps the next: `openEmbeddedStore` locks the directory, `openPinned` and `openOrSalvage` handle salvage,
// `openMonitored` detects corruption, and `openLocked` does the rest.
//
// The store's directory contains:
// - `leveldb/`: the *data directory*, with the two segment files of the write-ahead log;
// - `leveldb/rows/`: LevelDB's own files.

import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { type StoreId, storeIdFor, storeNameOf } from '@meridian/core/base/ids';
import { type Store, StoreOpenError } from '../../ports/store.ts';
import type { StoreState } from '../commit-batch.ts';
import { LegacyLmdbStore, readLogModificationTimes } from '../lmdb/legacy-lmdb-store.ts';
import type { FileLock } from '../system/file-lock.ts';
import {
  type CorruptFile,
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
import { Database, type DatabaseLimits, type StoredMetadata, UnknownFormat } from './database.ts';
import { DiskSpace, FREE_BYTES_TO_OPEN_MIN, RESERVE_BYTES } from './directory/disk-space.ts';
import { PinnedDirectory } from './directory/pinned-directory.ts';
import {
  findUnusedPath,
  makeDirectory,
  readCreationTime,
  syncDirectories,
  touchAfterCreation,
} from './directory/store-directory.ts';
import { lockStore } from './directory/store-lock.ts';
import { DISK_FULL_CODES, EmbeddedStore, type EmbeddedStoreOptions, STORE_ID_RANDOM_LENGTH } from './embedded-store.ts';
import { CommitLog, removeEmptyLog, SEGMENT_FILES } from './log/commit-log.ts';
import { FLUSH_LIMITS } from './logged-database.ts';
import { liveTableSpans, readManifest, truncateLevelDbLogs } from './manifest.ts';
import { Memtable } from './memtable/memtable.ts';
import { messageOf } from './message-of.ts';
import { buildMemtableFromLog, emptyState, migrateFromLmdb } from './migration/migrate-from-lmdb.ts';
import { inspectTables } from './repair/inspect-tables.ts';
import { isReportFalseAlarm, repairStore } from './repair/repair-store.ts';
import { LEVELDB_FILES_DIRECTORY, type MigrationOrigin, mayHoldMetadata } from './stored-form.ts';
import { ensureTestedVersions } from './tested-versions.ts';
import { type DiskSpaceCheck, type LogCheckpoint, writeRows } from './write-rows.ts';

const MEBIBYTE = 1024 * 1024;

/**
 * The subdirectory for LevelDB and the write-ahead log. A subdirectory is needed because earlier
 * releases keep files with the same names directly in the store's directory.
 */
const DATA_DIRECTORY_NAME = 'leveldb';
/** An outdated data directory is renamed to this prefix, followed by its last sequence. */
const OUTDATED_PREFIX = `${DATA_DIRECTORY_NAME}-until-`;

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

interface OpenOptions extends EmbeddedStoreOptions {
  /** The store's directory, *pinned*: accessed through an open descriptor, whatever is later mounted at its path. */
  readonly directory: PinnedDirectory;
  /** The subdirectory that holds LevelDB and the write-ahead log. */
  readonly dataDirectory: string;
  /** Makes the store's directory durable, if it was created during this startup. */
  readonly syncParents: () => Promise<void>;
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

function corruptStoreError(directory: string, files: readonly CorruptFile[], cause?: unknown): CorruptStoreError {
  const names = files.map(({ name }) => name).join(', ');
  const why = names ? `these files are damaged or missing: ${names}` : 'LevelDB has found damage in its files';
  return new CorruptStoreError(
    files,
    `the store cannot be opened: ${join(directory, LEVELDB_FILES_DIRECTORY)}: ${why}`,
    cause,
  );
}

/** Opens LevelDB, repairs it if necessary, and then recovers, migrates or creates the store. `lock` is already held. */
async function openLocked(
  options: OpenOptions,
  space: DiskSpace,
  lock: FileLock,
  monitor: TableMonitor,
): Promise<Store> {
  const { path, dataDirectory: directory } = options;
  const limits = options.sizes ?? limitsFor(space);
  let { database, isNew } = await openDatabase(directory, limits, monitor);
  let lmdbStore: LegacyLmdbStore | undefined;
  try {
    let storedMetadata = await readState(database, path);
    lmdbStore = await openLmdbStoreAt(path, storedMetadata);
    ensureConfiguredStore(lmdbStore?.state.id ?? storedMetadata?.state.id, options);
    // `isSound` is set once the store is known to be free of the LevelDB bug's effects.
    if (storedMetadata && !storedMetadata.head.isSound) {
      // The inspection reads only SSTables, to which opening has flushed LevelDB's own log. Close LevelDB, so that they
      // do not change meanwhile.
      await database.close();
      database = await openRepaired(options, limits, space, monitor);
      storedMetadata = await readState(database, path);
    }
    // LevelDB's data is outdated if LMDB's last commit has changed since the migration recorded it in `origin.mark`.
    const currentMetadata =
      !lmdbStore || lmdbStore.lastCommit === storedMetadata?.origin?.mark ? storedMetadata : undefined;
    if (!currentMetadata && !isNew) {
      await database.close();
      await monitor.releaseAllTables();
      await emptyDataDirectory(storedMetadata, options);
      ({ database, isNew } = await openDatabase(directory, limits, monitor));
    }
    const opened = currentMetadata
      ? await recover(database, currentMetadata, space, options)
      : await createOrMigrate(database, lmdbStore, space, options);
    const birth = reportedCreationTime(await readCreationTime(join(directory, SEGMENT_FILES[0])), opened.origin);
    if (lmdbStore) {
      await lmdbStore.close();
      lmdbStore = undefined;
      // Otherwise an earlier release could, after a rollback, reuse sequences that the LevelDB store has handed out.
      await LegacyLmdbStore.markAsOutdatedCopy(path);
    }
    // Salvage and migration replace these files, so they are watched only from here on.
    const neverReplaced = [LEVELDB_FILES_DIRECTORY, ...SEGMENT_FILES].map((name) => join(DATA_DIRECTORY_NAME, name));
    await options.directory.watch(neverReplaced, [join(DATA_DIRECTORY_NAME, LEVELDB_FILES_DIRECTORY, 'CURRENT')]);
    const reopen = () => reopenDatabase(join(directory, LEVELDB_FILES_DIRECTORY), limits, monitor);
    const removeDiagnosticLog = () => removeOldDiagnosticLog(join(directory, LEVELDB_FILES_DIRECTORY));
    return new EmbeddedStore({
      ...options,
      ...opened,
      database,
      reopen,
      removeDiagnosticLog,
      space,
      lock,
      birth,
      monitor,
    });
  } catch (error) {
    await database.close();
    // Delete a partly created store, because the operator may roll back to an earlier release that needs the space.
    // Delete LevelDB's directory first, because its metadata refers to the write-ahead log.
    if (isNew)
      await removeLevelDbFiles(directory)
        .then(() => removeEmptyLog(directory))
        .catch(() => undefined);
    throw error;
  } finally {
    await lmdbStore?.close();
  }
}

/**
 * Inspects a LevelDB that a release up to 0.5.0 has written, opens it, and repairs the outdated or resurrected rows
 * that a bug in LevelDB's snapshots may have caused.
 * @throws StoreOpenError, CorruptStoreError
 */
async function openRepaired(
  { path, dataDirectory: directory, onInspecting, onRepaired }: OpenOptions,
  limits: DatabaseLimits,
  space: DiskSpace,
  monitor: TableMonitor,
): Promise<Database> {
  const levelDbPath = join(directory, LEVELDB_FILES_DIRECTORY);
  let database: Database | undefined;
  try {
    const inspection = await inspectTables(levelDbPath, onInspecting);
    database = await reopenDatabase(levelDbPath, limits, monitor);
    await repairStore(database, inspection, (bytes) => space.hasRoomToOpenAfter(bytes));
    onRepaired?.(inspection.faults, inspection.records);
    return database;
  } catch (error) {
    await database?.close();
    if (error instanceof CorruptStoreError) throw error;
    throw toOpenError(
      `the store at ${path} cannot be repaired now; check the disk and its free space, then start the node to try again`,
      error,
    );
  }
}

/**
 * Checks that the data on disk belongs to the store that this node is configured for.
 * @throws StoreOpenError OTHER_STORE
 */
function ensureConfiguredStore(id: StoreId | undefined, { path, storeName }: OpenOptions): void {
  if (id === undefined || storeNameOf(id) === storeName) return;
  throw new StoreOpenError(
    'OTHER_STORE',
    `the data at ${path} belongs to the store ${storeNameOf(id)}, not to ${storeName}: correct the store's path, or start the node that owns this data`,
  );
}

/**
 * Returns the file creation time that the store reports (`Store.fileCreationTime`). If that time changes between
 * startups, the node concludes that it runs on a restored copy. A migration from LMDB creates new files, but must not
 * look like a copy.
 * Example: the LMDB file was created in January (`origin.formerBirth`), and the migration created the log in March
 * (`origin.birth`). While the log's creation time (`birth`) is still March, January is reported. Any other time means
 * that the log was copied, and is reported as it is.
 */
function reportedCreationTime(birth: string | undefined, origin: MigrationOrigin | undefined): string | undefined {
  return origin && birth === origin.birth ? origin.formerBirth : birth;
}

/** Opens the LMDB store that an earlier release has left, unless there is none or the migration is final. */
async function openLmdbStoreAt(
  path: string,
  storedMetadata: StoredMetadata | undefined,
): Promise<LegacyLmdbStore | undefined> {
  if (storedMetadata?.isMigrationFinal) return undefined;
  try {
    return await LegacyLmdbStore.open(path);
  } catch (error) {
    // An unreadable LMDB store is harmless if it was migrated and shows no write since: LevelDB has all its data.
    const lastWrite = await readLogModificationTimes(path);
    if (storedMetadata && (lastWrite === undefined || lastWrite === storedMetadata.origin?.lastWrite)) return undefined;
    // A `CorruptStoreError` would trigger a salvage of the LevelDB store, which is not the corrupt one.
    throw error instanceof CorruptStoreError ? new StoreOpenError('UNREADABLE', error.message, error) : error;
  }
}

/**
 * Clears the way for a migration or a new store. Data without metadata is left over from an interrupted startup, and is
 * deleted. An outdated store is only moved aside, because it may have the only copy of some writes.
 */
async function emptyDataDirectory(
  storedMetadata: StoredMetadata | undefined,
  { path, dataDirectory: directory, onMovedAside }: OpenOptions,
): Promise<void> {
  if (!storedMetadata) return removeLevelDbFiles(directory);
  // The name may be taken, because there may have been two rollbacks at the same sequence.
  const asideDirectory = findUnusedPath(join(path, OUTDATED_PREFIX + storedMetadata.state.sequence));
  await rename(directory, asideDirectory);
  await mkdir(directory, 0o700);
  onMovedAside?.(asideDirectory);
}

/** Deletes LevelDB's directory. It is renamed first, because LevelDB could not open a partly deleted directory. */
async function removeLevelDbFiles(directory: string): Promise<void> {
  const trash = join(directory, 'removed');
  await rm(trash, { recursive: true, force: true });
  await rename(join(directory, LEVELDB_FILES_DIRECTORY), trash);
  await rm(trash, { recursive: true });
}

/** Durably deletes `LOG.old`, the diagnostic log that LevelDB wrote before it was last opened. */
async function removeOldDiagnosticLog(levelDbPath: string): Promise<void> {
  await rm(join(levelDbPath, 'LOG.old'), { force: true });
  await syncDirectories(levelDbPath, join(levelDbPath, 'CURRENT'));
}

/**
 * Verifies LevelDB's files and opens it. If there is no database yet, it creates an empty one.
 * @throws CorruptStoreError, StoreOpenError UNREADABLE
 */
async function openDatabase(
  directory: string,
  limits: DatabaseLimits,
  monitor: TableMonitor,
): Promise<{ readonly database: Database; readonly isNew: boolean }> {
  try {
    const levelDbPath = join(directory, LEVELDB_FILES_DIRECTORY);
    const files = await readdir(levelDbPath).catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return [];
      throw error;
    });
    const isNew = !files.some((file) => file === 'CURRENT' || /\.(ldb|log)$/.test(file));
    if (isNew) await makeDatabase(levelDbPath, limits);
    const manifest = await readManifest(levelDbPath);
    const corrupt = await monitor.checkAtStart(manifest.tables, (number) =>
      mayHoldMetadata(manifest.spans.get(number)),
    );
    if (corrupt.length > 0) throw corruptStoreError(directory, corrupt);
    await truncateLevelDbLogs(levelDbPath, manifest);
    return {
      // `false`: do not create a database. `heldTables` lets reads use the SSTables that the monitor keeps open.
      database: await Database.open(levelDbPath, limits, false, {
        heldTables: monitor,
        keyRanges: liveTableSpans(manifest),
      }),
      isNew,
    };
  } catch (error) {
    if (error instanceof CorruptStoreError) throw error;
    throw new StoreOpenError(
      'UNREADABLE',
      `the store at ${directory} cannot be opened: ${messageOf(error)}; check the disk and the directory's permissions`,
      error,
    );
  }
}

/**
 * Reopens LevelDB while the store is running. A missing directory is not corruption, because it may reappear.
 * @throws CorruptStoreError, or the error of LevelDB
 */
async function reopenDatabase(levelDbPath: string, limits: DatabaseLimits, monitor: TableMonitor): Promise<Database> {
  const manifest = existsSync(join(levelDbPath, 'CURRENT')) ? await readManifest(levelDbPath) : undefined;
  if (manifest) await truncateLevelDbLogs(levelDbPath, manifest);
  return Database.open(levelDbPath, limits, /* isNew */ false, {
    heldTables: monitor,
    keyRanges: manifest && liveTableSpans(manifest),
  });
}

/**
 * Creates an empty database under a temporary name, and renames it once opening has synced it. LevelDB does not sync
 * its first manifest, so a power loss could otherwise leave a directory that LevelDB can never open.
 */
async function makeDatabase(levelDbPath: string, limits: DatabaseLimits): Promise<void> {
  const unfinished = `${levelDbPath}-new`;
  for (const path of [unfinished, levelDbPath]) await rm(path, { recursive: true, force: true });
  await (await Database.open(unfinished, limits, /* isNew */ true)).close();
  await rename(unfinished, levelDbPath);
}

/** @throws StoreOpenError UNREADABLE, UNKNOWN_FORMAT */
async function readState(database: Database, path: string): Promise<StoredMetadata | undefined> {
  try {
    return await database.readMetadata();
  } catch (error) {
    const [problem, why] =
      error instanceof UnknownFormat
        ? ([
            'UNKNOWN_FORMAT',
            `was written by another version (${error.message}): run the Meridian release that wrote it, or a newer one`,
          ] as const)
        : (['UNREADABLE', `cannot be read: ${messageOf(error)}; check the disk`] as const);
    throw new StoreOpenError(problem, `the store at ${path} ${why}`, error);
  }
}

interface OpenedStore {
  readonly log: CommitLog;
  readonly state: StoreState;
  readonly isNew: boolean;
  readonly origin: MigrationOrigin | undefined;
}

/** Creates a new store, or migrates the one that an earlier release has written. */
async function createOrMigrate(
  database: Database,
  lmdbStore: LegacyLmdbStore | undefined,
  space: DiskSpace,
  {
    path,
    dataDirectory: directory,
    storeName,
    random,
    syncParents,
    limits = FLUSH_LIMITS,
    onProgress = () => undefined,
  }: OpenOptions,
): Promise<OpenedStore> {
  const log = await CommitLog.create(directory, limits.segmentBytes, random.uint32());
  const hasRoomFor: DiskSpaceCheck = (bytes) => space.hasRoomToOpenAfter(bytes);
  try {
    // The log's files must be durable before LevelDB's metadata refers to them.
    await syncDirectories(directory, directory);
    await syncParents();
    // `readCreationTime` trusts a file's creation time only if its change time differs.
    await touchAfterCreation(join(directory, SEGMENT_FILES[0]));
    if (!lmdbStore) {
      const state = emptyState(storeIdFor(storeName, random.id(STORE_ID_RANDOM_LENGTH)));
      // Flushing an empty memtable writes only the metadata. `false`: there are no replaced rows to look up.
      await writeRows(database, new Memtable(state), checkpointOf(log), hasRoomFor, false);
      return { log, state, isNew: true, origin: undefined };
    }
    const birth = await readCreationTime(join(directory, SEGMENT_FILES[0]));
    // After a migration and a rollback, the LMDB store lacks the writes that were made to LevelDB in between, although
    // peers may have seen them. So the second migration reports the creation time of the new files. The node then
    // behaves as after a restore from a backup, and asks all peers for the missing writes.
    const wasRolledBack = (await readdir(path)).some((name) => name.startsWith(OUTDATED_PREFIX));
    const formerBirth = wasRolledBack ? birth : lmdbStore.fileCreationTime;
    const origin = { mark: lmdbStore.lastCommit, lastWrite: await readLogModificationTimes(path), formerBirth, birth };
    const state = await migrateFromLmdb(database, {
      lmdbStore,
      log: checkpointOf(log),
      origin,
      hasRoomFor,
      onProgress,
    });
    return { log, state, isNew: false, origin };
  } catch (error) {
    await log.close();
    throw toOpenError(
      lmdbStore
        ? `the store at ${path} cannot be migrated from LMDB to LevelDB; check the disk and its free space, then start the node to try again`
        : `failed to create a new store in the directory ${path}; check its permissions and free space`,
      error,
    );
  }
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

/** What LevelDB's metadata records about the log: the last flushed entry, the salt in all entries, the file length. */
function checkpointOf({ lastEntryNumber, salt, bytesMin }: CommitLog): LogCheckpoint {
  return { logNumber: lastEntryNumber, logSalt: salt, logBytes: bytesMin };
}

function toOpenError(why: string, error: unknown): StoreOpenError {
  if (error instanceof StoreOpenError && error.problem === 'OTHER_STORE') return error;
  const problem = DISK_FULL_CODES.has((error as { code?: unknown }).code) ? 'NO_SPACE' : 'NOT_WRITABLE';
  return new StoreOpenError(problem, `${why} (${messageOf(error)})`, error);
}
