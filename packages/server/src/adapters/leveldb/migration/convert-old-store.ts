// Brings the store of an old release into today's form, before it is opened:
// - *Repair*: a store that a release up to 0.5.0 has written is checked for the effects of a LevelDB bug, and fixed.
// - *Migration*: a store that a release up to 0.2.0 kept in LMDB is copied to LevelDB. The LMDB files stay until the
//   migration is *final*, so that the operator can roll back to that release. If that release then writes to LMDB, the
//   LevelDB data is *outdated*, and the next startup sets it aside and migrates again.

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { StoreOpenError } from '../../../ports/store.ts';
import { LegacyLmdbStore, readLogModificationTimes } from '../../lmdb/legacy-lmdb-store.ts';
import { CorruptStoreError } from '../corruption/corrupt-file.ts';
import {
  checkpointOf,
  DATA_DIRECTORY_NAME,
  type DataDirectory,
  ensureConfiguredStore,
  type OpenOptions,
  toOpenError,
} from '../data-directory.ts';
import type { StoredMetadata } from '../database.ts';
import type { DiskSpace } from '../directory/disk-space.ts';
import { findUnusedPath, readCreationTime } from '../directory/store-directory.ts';
import { SEGMENT_FILES } from '../log/commit-log.ts';
import { inspectTables } from '../repair/inspect-tables.ts';
import { repairStore } from '../repair/repair-store.ts';
import { migrateFromLmdb } from './migrate-from-lmdb.ts';

/** An outdated data directory is renamed to this prefix, followed by its last sequence. */
const OUTDATED_PREFIX = `${DATA_DIRECTORY_NAME}-until-`;

/**
 * Repairs or migrates the store if it needs that, and returns its metadata, or `undefined` if there is no store yet.
 * Data that belongs to another store is rejected before anything is changed.
 * @throws StoreOpenError, CorruptStoreError
 */
export async function convertOldStore(
  data: DataDirectory,
  space: DiskSpace,
  options: OpenOptions,
): Promise<StoredMetadata | undefined> {
  let metadata = await data.readMetadata();
  const lmdbStore = await openLmdbStoreAt(options.path, metadata);
  try {
    ensureConfiguredStore(lmdbStore?.state.id ?? metadata?.state.id, options);
    // `isSound` is set once the store is known to be free of the LevelDB bug's effects.
    if (metadata && !metadata.head.isSound) {
      await repair(data, space, options);
      metadata = await data.readMetadata();
    }
    // LevelDB's data is outdated if LMDB's last commit has changed since the migration recorded it in `origin.mark`.
    if (lmdbStore && lmdbStore.lastCommit !== metadata?.origin?.mark) {
      // Data without metadata is left over from an interrupted startup, and is deleted. An outdated store is only moved
      // aside, because it may have the only copy of some writes. Two rollbacks may have been at the same sequence.
      await data.clear(metadata && findUnusedPath(join(options.path, OUTDATED_PREFIX + metadata.state.sequence)));
      await migrate(lmdbStore, data, space, options);
      metadata = await data.readMetadata();
    }
  } finally {
    await lmdbStore?.close();
  }
  // Otherwise the old release could, after a rollback, reuse sequences that the LevelDB store has handed out.
  if (lmdbStore) await LegacyLmdbStore.markAsOutdatedCopy(options.path);
  return metadata;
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

/** Repairs the outdated or resurrected rows that a bug in LevelDB's snapshots may have caused. */
async function repair(
  data: DataDirectory,
  space: DiskSpace,
  { path, onInspecting, onRepaired }: OpenOptions,
): Promise<void> {
  try {
    // The inspection reads only SSTables, to which opening has flushed LevelDB's own log.
    const inspection = await data.whileClosed((levelDbPath) => inspectTables(levelDbPath, onInspecting));
    await repairStore(data.database, inspection, (bytes) => space.hasRoomToOpenAfter(bytes));
    onRepaired?.(inspection.faults, inspection.records);
  } catch (error) {
    if (error instanceof CorruptStoreError) throw error;
    throw toOpenError(
      `the store at ${path} cannot be repaired now; check the disk and its free space, then start the node to try again`,
      error,
    );
  }
}

async function migrate(
  lmdbStore: LegacyLmdbStore,
  data: DataDirectory,
  space: DiskSpace,
  { path, dataDirectory, onProgress = () => undefined }: OpenOptions,
): Promise<void> {
  const failure = `the store at ${path} cannot be migrated from LMDB to LevelDB; check the disk and its free space, then start the node to try again`;
  await data.initialize(failure, async (log) => {
    const birth = await readCreationTime(join(dataDirectory, SEGMENT_FILES[0]));
    // After a migration and a rollback, the LMDB store lacks the writes that were made to LevelDB in between, although
    // peers may have seen them. So the second migration reports the creation time of the new files. The node then
    // behaves as after a restore from a backup, and asks all peers for the missing writes.
    const wasRolledBack = (await readdir(path)).some((name) => name.startsWith(OUTDATED_PREFIX));
    const formerBirth = wasRolledBack ? birth : lmdbStore.fileCreationTime;
    const origin = { mark: lmdbStore.lastCommit, lastWrite: await readLogModificationTimes(path), formerBirth, birth };
    const hasRoomFor = (bytes: number): boolean => space.hasRoomToOpenAfter(bytes);
    await migrateFromLmdb(data.database, { lmdbStore, log: checkpointOf(log), origin, hasRoomFor, onProgress });
    await log.close();
  });
}
