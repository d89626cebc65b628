// Parses LevelDB's manifest, and truncates torn or corrupt tails of the manifest and of LevelDB's own logs.
// Both kinds of file are sequences of checksummed records. `parseIntactChanges` returns the manifest edits or write
// batches before the first corrupt record, and the offset `end` at which they end.

import { existsSync } from 'node:fs';
import { readdir, readFile, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { CorruptStoreError } from './corruption/corrupt-file.ts';
import { hasIntactRecordAfter, parseIntactChanges } from './corruption/log-records.ts';
import type { TableSizes } from './corruption/table-monitor.ts';
import { LevelByteReader } from './sstable/byte-reader.ts';
import { isFileLostError, stripKeySuffix, type TableSpan, tableFileName } from './sstable/table-file.ts';

/** The contents of LevelDB's manifest. The file `CURRENT` names the manifest. */
export interface Manifest {
  /** The size in bytes of each live SSTable. All three maps are keyed by file number. */
  readonly tables: TableSizes;
  /** The key range of each SSTable that the manifest has ever listed, including tables that have since been compacted. */
  readonly spans: ReadonlyMap<number, TableSpan>;
  /** The level at which each SSTable was last listed. */
  readonly levels: ReadonlyMap<number, number>;
  /** The number of the oldest of LevelDB's own logs whose rows are not in SSTables yet. */
  readonly logNumber: number;
}

/** The field tags of a manifest record, as in `db/version_edit.cc` of LevelDB. All other fields hold a single number. */
const FIELD = { comparator: 1, logNumber: 2, compactedUpTo: 5, removed: 6, added: 7 } as const;

/**
 * Parses LevelDB's manifest. A torn tail is ignored (see `isSafeToTruncate`).
 * @throws CorruptStoreError
 */
export async function readManifest(path: string): Promise<Manifest> {
  const corrupt = (name: string) =>
    new CorruptStoreError([{ name }], `the store cannot be opened: ${join(path, name)} is damaged or missing`);
  const name = /^(MANIFEST-\d+)\n$/.exec(String(await readIfReadable(join(path, 'CURRENT'))))?.[1];
  if (name === undefined) throw corrupt('CURRENT');
  const bytes = (await readIfReadable(join(path, name))) ?? Buffer.alloc(0);
  const { changes: manifestEdits, end } = parseIntactChanges(bytes);
  const manifest = applyManifestEdits(manifestEdits);
  if (!manifest || !isSafeToTruncate(path, bytes, end, manifest)) throw corrupt(name);
  // Suppose that the manifest names log 7, but only log 9 exists. LevelDB deletes log 7 only after syncing a manifest
  // record that names a later log, so that record has been lost. LevelDB would open without an error, and delete the
  // SSTables that the manifest no longer lists.
  const logs = (await listLogFiles(path)).map((log) => Number.parseInt(log, 10));
  const { logNumber } = manifest;
  if (logNumber > 0 && !logs.includes(logNumber) && logs.some((log) => log > logNumber)) throw corrupt(name);
  return manifest;
}

/**
 * Whether the manifest file can be truncated at `end`, its first invalid record, without losing data. `manifest` is
 * parsed from the records before `end`. Two cases are safe:
 * - No intact record follows, as when a power loss has torn the last record.
 * - Intact records follow, but all files in `manifest` still exist. This happens after a failed record write: LevelDB
 *   may append further records, but deletes no more files.
 */
function isSafeToTruncate(path: string, bytes: Buffer, end: number, manifest: Manifest | undefined): boolean {
  if (!hasIntactRecordAfter(bytes, end)) return true;
  if (!manifest) return false;
  const log = `${String(manifest.logNumber).padStart(6, '0')}.log`;
  return [log, ...[...manifest.tables.keys()].map(tableFileName)].every((name) => existsSync(join(path, name)));
}

/** Applies the manifest's records in order. Returns `undefined` if none of them names a log file. */
function applyManifestEdits(manifestEdits: readonly Buffer[]): Manifest | undefined {
  const tables = new Map<number, number>();
  const spans = new Map<number, TableSpan>();
  const levels = new Map<number, number>();
  let logNumber: number | undefined;
  for (const edit of manifestEdits) {
    for (const reader = new LevelByteReader(edit); !reader.isAtEnd;) {
      const field = reader.varint();
      if (field === FIELD.comparator) {
        reader.bytes();
        continue;
      }
      // All remaining fields start with a number. In the fields about SSTables, that number is the level.
      const first = reader.varint();
      if (field === FIELD.logNumber) logNumber = first;
      else if (field === FIELD.compactedUpTo) reader.bytes();
      else if (field === FIELD.removed) tables.delete(reader.varint());
      else if (field === FIELD.added) {
        const number = reader.varint();
        tables.set(number, reader.varint());
        levels.set(number, first);
        // LevelDB appends a sequence number and a type to each stored key. `stripKeySuffix` removes them.
        spans.set(number, { first: stripKeySuffix(reader.bytes()), last: stripKeySuffix(reader.bytes()) });
      }
    }
  }
  return logNumber === undefined ? undefined : { tables, spans, levels, logNumber };
}

/** The key ranges of the live SSTables. The ranges of replaced tables would only waste memory. */
export function liveTableSpans({ tables, spans }: Manifest): ReadonlyMap<number, TableSpan> {
  return new Map([...spans].filter(([number]) => tables.has(number)));
}

/** Truncates LevelDB's manifest if its tail is torn. Returns whether it did. */
export async function truncateTornManifest(path: string): Promise<boolean> {
  const current = await readFile(join(path, 'CURRENT'), 'utf8');
  const file = join(path, current.trimEnd());
  const bytes = await readFile(file);
  const { changes: manifestEdits, end } = parseIntactChanges(bytes);
  if (end === bytes.length || !isSafeToTruncate(path, bytes, end, applyManifestEdits(manifestEdits))) return false;
  await truncate(file, end);
  return true;
}

/**
 * Before LevelDB opens, truncates its oldest live log at any corruption, and empties its later logs.
 *
 * Suppose that Meridian flushed a memtable in three batches, and the third marks the flush as complete. LevelDB's
 * recovery skips a corrupt batch, or a whole log that it cannot open. It could thus skip the second batch and apply the
 * third, and the flush would look complete although rows are missing.
 * Truncating loses nothing, because Meridian's own write-ahead log has whatever is not in SSTables yet.
 */
export async function truncateLevelDbLogs(path: string, { logNumber }: Manifest): Promise<void> {
  const [oldestLog, ...laterLogs] = (await listLogFiles(path)).filter((name) => Number.parseInt(name, 10) >= logNumber);
  if (oldestLog === undefined) return;
  for (const name of laterLogs) await truncate(join(path, name));
  const bytes = await readIfReadable(join(path, oldestLog));
  const { end } = parseIntactChanges(bytes ?? Buffer.alloc(0));
  if (end !== bytes?.length) await truncate(join(path, oldestLog), end);
}

/** Lists LevelDB's own log files, the oldest first. */
async function listLogFiles(path: string): Promise<readonly string[]> {
  const names = (await readdir(path)).filter((name) => /^\d+\.log$/.test(name));
  return names.sort((one, other) => Number.parseInt(one, 10) - Number.parseInt(other, 10));
}

function readIfReadable(file: string): Promise<Buffer | undefined> {
  return readFile(file).catch((error: unknown) => (isFileLostError(error) ? undefined : Promise.reject(error)));
}
