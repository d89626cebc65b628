// Replaces a corrupt store's directory with a *salvage*: a new store into which all intact rows were copied. The
// salvage lists the key ranges that may be lost, so that other replicas can repair them. If no replica has those keys,
// the operator must accept the loss, which this file handles too.

import { existsSync } from 'node:fs';
import { rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { parseSalvage, SALVAGE_METADATA, type Store } from '../../../ports/store.ts';
import { findUnusedPath, syncDirectories } from '../directory/store-directory.ts';
import { LEVELDB_FILES_DIRECTORY } from '../stored-form.ts';
import { type SalvageOptions, type SalvageResult, salvage } from './salvage.ts';

/** The operator creates this file in the store's directory to accept the loss of corrupt data that no other replica has. */
export const ACCEPT_LOSS_FILE = 'accept-loss';

/** Suffixes for the name of the LevelDB directory: a salvage in progress, a finished salvage, and the corrupt original. */
const UNFINISHED_SUFFIX = '-salvaging';
const FINISHED_SUFFIX = '-salvaged';
const CORRUPT_SUFFIX = '-damaged';

/** The result of a replacement: the names of the corrupt files, and the number of records in the new store. */
export interface SalvageReplacement extends Pick<SalvageResult, 'files' | 'records'> {
  /** The directory to which the corrupt files were moved. */
  readonly folder: string;
}

/**
 * Replaces the corrupt store in the directory `from` with a new store that contains its intact rows.
 * After a crash, the next startup repeats the copy or finishes the swap.
 * The old files are moved to another directory. To save space, the SSTables that were copied
 * completely are deleted, unless this is the cluster's only store.
 */
export async function replaceBySalvage(options: Omit<SalvageOptions, 'to'>): Promise<SalvageReplacement> {
  const { from } = options;
  const to = from + UNFINISHED_SUFFIX;
  const { files, records, copiedTables } = await salvage({ ...options, to }).catch(async (error: unknown) => {
    await rm(to, { recursive: true, force: true });
    throw error;
  });
  await renameDurably(to, from + FINISHED_SUFFIX);
  const directory = findUnusedPath(from + CORRUPT_SUFFIX);
  await finishSalvageSwap(from, directory);
  if (options.hasOtherStores) for (const name of copiedTables) await rm(join(directory, LEVELDB_FILES_DIRECTORY, name));
  return { files, records, folder: directory };
}

/** If a finished salvage exists, moves the corrupt `directory` to `asideDirectory`, and the salvage into its place. */
export async function finishSalvageSwap(
  directory: string,
  asideDirectory = findUnusedPath(directory + CORRUPT_SUFFIX),
): Promise<void> {
  if (!existsSync(directory + FINISHED_SUFFIX)) return;
  if (existsSync(directory)) await renameDurably(directory, asideDirectory);
  await renameDurably(directory + FINISHED_SUFFIX, directory);
}

async function renameDurably(from: string, to: string): Promise<void> {
  await rename(from, to);
  await syncDirectories(to, to);
}

export function isLossAccepted(path: string): boolean {
  return existsSync(join(path, ACCEPT_LOSS_FILE));
}

/**
 * Accepts the loss of corrupt data: empties the list of lost key ranges in the store's metadata, so that missing keys
 * count as absent from then on. Also deletes the operator's `ACCEPT_LOSS_FILE`, so that later corruption needs a new
 * decision.
 */
export async function acceptLoss(path: string, store: Store): Promise<void> {
  const salvageMetadata = parseSalvage(store.metadataEntry(SALVAGE_METADATA));
  if (salvageMetadata) await store.setMetadataEntry(SALVAGE_METADATA, JSON.stringify({ ...salvageMetadata, lost: [] }));
  await rm(join(path, ACCEPT_LOSS_FILE));
  await syncDirectories(path, join(path, ACCEPT_LOSS_FILE));
}
