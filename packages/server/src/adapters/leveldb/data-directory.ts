// The files of the embedded store while it is being opened. The store's directory contains:
// - `leveldb/`: the *data directory*, with the two segment files of the write-ahead log;
// - `leveldb/rows/`: LevelDB's own files.

import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { type StoreId, storeNameOf } from '@meridian/core/base/ids';
import { StoreOpenError } from '../../ports/store.ts';
import { type CorruptFile, CorruptStoreError } from './corruption/corrupt-file.ts';
import type { TableMonitor } from './corruption/table-monitor.ts';
import { Database, type DatabaseLimits, type StoredMetadata, UnknownFormat } from './database.ts';
import type { PinnedDirectory } from './directory/pinned-directory.ts';
import { syncDirectories, touchAfterCreation } from './directory/store-directory.ts';
import { DISK_FULL_CODES, type EmbeddedStoreOptions } from './embedded-store.ts';
import { CommitLog, removeEmptyLog, SEGMENT_FILES } from './log/commit-log.ts';
import { FLUSH_LIMITS } from './logged-database.ts';
import { liveTableSpans, readManifest, truncateLevelDbLogs } from './manifest.ts';
import { messageOf } from './message-of.ts';
import { LEVELDB_FILES_DIRECTORY, mayHoldMetadata } from './stored-form.ts';
import type { LogCheckpoint } from './write-rows.ts';

/** The subdirectory for LevelDB and the write-ahead log. An LMDB store has files of the same names beside it. */
export const DATA_DIRECTORY_NAME = 'leveldb';

export interface OpenOptions extends EmbeddedStoreOptions {
  /** The store's directory, *pinned*: accessed through an open descriptor, whatever is later mounted at its path. */
  readonly directory: PinnedDirectory;
  /** The subdirectory that holds LevelDB and the write-ahead log. */
  readonly dataDirectory: string;
  /** Makes the store's directory durable, if it was created during this startup. */
  readonly syncParents: () => Promise<void>;
}

/** Holds LevelDB during startup, when it may be closed, replaced and opened again several times. */
export class DataDirectory {
  readonly #options: OpenOptions;
  readonly #limits: DatabaseLimits;
  readonly #monitor: TableMonitor;
  #opened: OpenedDatabase;

  private constructor(options: OpenOptions, limits: DatabaseLimits, monitor: TableMonitor, opened: OpenedDatabase) {
    this.#options = options;
    this.#limits = limits;
    this.#monitor = monitor;
    this.#opened = opened;
  }

  /** @throws CorruptStoreError, StoreOpenError UNREADABLE */
  static async open(options: OpenOptions, limits: DatabaseLimits, monitor: TableMonitor): Promise<DataDirectory> {
    return new DataDirectory(options, limits, monitor, await openDatabase(options.dataDirectory, limits, monitor));
  }

  get database(): Database {
    return this.#opened.database;
  }

  /**
   * Returns `undefined` if no store has been created here yet.
   * @throws StoreOpenError UNREADABLE, UNKNOWN_FORMAT
   */
  readMetadata(): Promise<StoredMetadata | undefined> {
    return readState(this.database, this.#options.path);
  }

  /** Runs `work` on LevelDB's files while it is closed, so that they do not change meanwhile. */
  async whileClosed<Result>(work: (levelDbPath: string) => Promise<Result>): Promise<Result> {
    const levelDbPath = join(this.#options.dataDirectory, LEVELDB_FILES_DIRECTORY);
    await this.database.close();
    const result = await work(levelDbPath);
    this.#opened = { ...this.#opened, database: await reopenDatabase(levelDbPath, this.#limits, this.#monitor) };
    return result;
  }

  /** Starts over with an empty database. The present data is moved to `asideDirectory` if given, or else deleted. */
  async clear(asideDirectory?: string): Promise<void> {
    if (this.#opened.isNew) return;
    const { dataDirectory: directory, onMovedAside } = this.#options;
    await this.database.close();
    await this.#monitor.releaseAllTables();
    if (asideDirectory === undefined) await removeLevelDbFiles(directory);
    else {
      await rename(directory, asideDirectory);
      await mkdir(directory, 0o700);
      onMovedAside?.(asideDirectory);
    }
    this.#opened = await openDatabase(directory, this.#limits, this.#monitor);
  }

  /**
   * Creates the write-ahead log of an empty database, and lets `fill` write the rows and the metadata.
   * @throws StoreOpenError, whose message begins with `failure`
   */
  async initialize<Result>(failure: string, fill: (log: CommitLog) => Promise<Result>): Promise<Result> {
    const { dataDirectory: directory, random, syncParents, limits = FLUSH_LIMITS } = this.#options;
    const log = await CommitLog.create(directory, limits.segmentBytes, random.uint32());
    try {
      // The log's files must be durable before LevelDB's metadata refers to them.
      await syncDirectories(directory, directory);
      await syncParents();
      // `readCreationTime` trusts a file's creation time only if its change time differs.
      await touchAfterCreation(join(directory, SEGMENT_FILES[0]));
      return await fill(log);
    } catch (error) {
      await log.close();
      throw toOpenError(failure, error);
    }
  }

  /** Closes LevelDB after a failed startup, and deletes a partly created store to give its space back. */
  async abandon(): Promise<void> {
    const { dataDirectory: directory } = this.#options;
    await this.database.close();
    // Delete LevelDB's directory first, because its metadata refers to the write-ahead log.
    if (this.#opened.isNew)
      await removeLevelDbFiles(directory)
        .then(() => removeEmptyLog(directory))
        .catch(() => undefined);
  }
}

interface OpenedDatabase {
  readonly database: Database;
  /** Whether this startup has created the database. */
  readonly isNew: boolean;
}

/**
 * Verifies LevelDB's files and opens it. If there is no database yet, it creates an empty one.
 * @throws CorruptStoreError, StoreOpenError UNREADABLE
 */
async function openDatabase(directory: string, limits: DatabaseLimits, monitor: TableMonitor): Promise<OpenedDatabase> {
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
export async function reopenDatabase(
  levelDbPath: string,
  limits: DatabaseLimits,
  monitor: TableMonitor,
): Promise<Database> {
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

/** Deletes LevelDB's directory. It is renamed first, because LevelDB could not open a partly deleted directory. */
async function removeLevelDbFiles(directory: string): Promise<void> {
  const trash = join(directory, 'removed');
  await rm(trash, { recursive: true, force: true });
  await rename(join(directory, LEVELDB_FILES_DIRECTORY), trash);
  await rm(trash, { recursive: true });
}

/**
 * Checks that the data on disk belongs to the store that this node is configured for.
 * @throws StoreOpenError OTHER_STORE
 */
export function ensureConfiguredStore(id: StoreId | undefined, { path, storeName }: OpenOptions): void {
  if (id === undefined || storeNameOf(id) === storeName) return;
  throw new StoreOpenError(
    'OTHER_STORE',
    `the data at ${path} belongs to the store ${storeNameOf(id)}, not to ${storeName}: correct the store's path, or start the node that owns this data`,
  );
}

export function corruptStoreError(
  directory: string,
  files: readonly CorruptFile[],
  cause?: unknown,
): CorruptStoreError {
  const names = files.map(({ name }) => name).join(', ');
  const why = names ? `these files are damaged or missing: ${names}` : 'LevelDB has found damage in its files';
  return new CorruptStoreError(
    files,
    `the store cannot be opened: ${join(directory, LEVELDB_FILES_DIRECTORY)}: ${why}`,
    cause,
  );
}

/** What LevelDB's metadata records about the log: the last flushed entry, the salt in all entries, the file length. */
export function checkpointOf({ lastEntryNumber, salt, bytesMin }: CommitLog): LogCheckpoint {
  return { logNumber: lastEntryNumber, logSalt: salt, logBytes: bytesMin };
}

export function toOpenError(why: string, error: unknown): StoreOpenError {
  if (error instanceof StoreOpenError && error.problem === 'OTHER_STORE') return error;
  const problem = DISK_FULL_CODES.has((error as { code?: unknown }).code) ? 'NO_SPACE' : 'NOT_WRITABLE';
  return new StoreOpenError(problem, `${why} (${messageOf(error)})`, error);
}
