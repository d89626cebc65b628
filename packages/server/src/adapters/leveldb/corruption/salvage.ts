// Salvages a corrupt store at startup: copies its intact data into a new store, and records which key ranges (*spans*)
// may have lost rows, so that other replicas can repair them. If the loss cannot be located, all keys count as lost.
//
// A valid checksum does not prove an entry intact: a LevelDB compaction may have copied it from a corrupt block into a
// new block, with a new checksum.
//
// A store's *head* is the LevelDB entry with its id, its format version, and how much of its write-ahead log has been
// flushed. `notes` are the store's metadata entries.

import { mkdir, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { NO_SEQUENCE, type RecordKey, type Sequence, type StoreId } from '@meridian/core/base/ids';
import { type KeySpan, PROTOCOL_METADATA, parseSalvage, SALVAGE_METADATA, type Salvage } from '../../../ports/store.ts';
import type { StoreState } from '../../commit-batch.ts';
import { Database, type DatabaseLimits, UnknownFormat } from '../database.ts';
import { syncDirectories, touchAfterCreation } from '../directory/store-directory.ts';
import { CommitLog, SEGMENT_FILES, salvageLogEntries } from '../log/commit-log.ts';
import type { LogEntry } from '../log/log-entry.ts';
import { emptyState } from '../log/replay.ts';
import { Memtable } from '../memtable/memtable.ts';
import { ALL_KEYS, spanContains, spansOverlap, type TableSpan } from '../sstable/table-file.ts';
import {
  decodeRowIfIntact,
  formatForProtocol,
  HEAD_KEY,
  type Head,
  isKnownFormat,
  KEY_PREFIX,
  LEVELDB_FILES_DIRECTORY,
  METADATA_SPANS,
  MIGRATION_FINAL_KEY,
  type MigrationOrigin,
  NEWEST_FORMAT,
  ORIGIN_KEY,
  parseJsonBytes,
  RECORD_COUNT_KEY,
  type StoredHead,
} from '../stored-form.ts';
import { type DiskSpaceCheck, RowWriter, writeRows } from '../write-rows.ts';
import { type CorruptFile, CorruptStoreError } from './corrupt-file.ts';
import { readIntactEntries } from './intact-entries.ts';
import { type CorruptionSurvey, surveyCorruption } from './survey.ts';

export interface SalvageOptions {
  /** The directory with the corrupt files. It is only read. */
  readonly from: string;
  /** The directory for the new store. Its contents are deleted first. */
  readonly to: string;
  /** The files that are already known to be corrupt. The salvage may find more. */
  readonly knownCorruptFiles: readonly CorruptFile[];
  /** Returns the id for the new store. Receives the corrupt store's id, if that is readable, and may throw to stop the salvage. */
  readonly createStoreId: (former: StoreId | undefined) => StoreId;
  /** Whether the cluster has any store besides this one. */
  readonly hasOtherStores: boolean;
  /** The random number that identifies the entries of the new store's write-ahead log. */
  readonly logSalt: number;
  /** The size of each file of that log. */
  readonly segmentBytes: number;
  readonly limits: DatabaseLimits;
  readonly hasRoomFor: DiskSpaceCheck;
}

export interface SalvageResult {
  /** The names of the corrupt files. */
  readonly files: readonly string[];
  /** The number of records in the new store. */
  readonly records: number;
  /** The SSTables that were intact and copied completely, so that they can be deleted. */
  readonly copiedTables: readonly string[];
}

/**
 * Builds a new store from the intact rows and metadata entries of a corrupt store, and resolves once it is durable. The
 * new store has no claims, even on the corrupt store's own writes: a claim may be false once rows are missing.
 * @throws NoRoomForRows, UnknownFormat, or the disk's error
 */
export async function salvage(options: SalvageOptions): Promise<SalvageResult> {
  const { from, to, hasRoomFor } = options;
  const surveyResult = await surveyCorruption(join(from, LEVELDB_FILES_DIRECTORY), options.knownCorruptFiles);
  const source = new CorruptStoreReader(surveyResult);
  const state = await source.readState(from);
  const id = options.createStoreId(state.formerId);
  await rm(to, { recursive: true, force: true });
  await mkdir(to, 0o700);
  const log = await CommitLog.create(to, options.segmentBytes, options.logSalt);
  await log.close();
  await touchAfterCreation(join(to, SEGMENT_FILES[0]));
  // `true` allows LevelDB to create the database.
  const database = await Database.open(join(to, LEVELDB_FILES_DIRECTORY), options.limits, true);
  try {
    await database.raiseFormat(state.format ?? formatWithoutHead(state, options));
    const sequence = await copyRows(source, state, new RowWriter(database, hasRoomFor));
    const files = [...new Set([...surveyResult.corruptNames, ...state.corruptLogs])];
    const earlierSalvage = parseSalvage(state.notes.get(SALVAGE_METADATA));
    // Keep the lost ranges of an earlier salvage too, because they may not have been repaired yet.
    const lost = [...(earlierSalvage?.lost ?? []), ...source.lostKeyRanges()];
    const formerIds = [...(earlierSalvage?.formerIds ?? []), ...(state.formerId ? [state.formerId] : [])];
    const salvageMetadata: Salvage = { stage: 'salvaged', files, lost, formerIds };
    const notes = new Map([...state.notes, [SALVAGE_METADATA, JSON.stringify(salvageMetadata)]]);
    // Write the head and the metadata entries last, by flushing a memtable without rows. `false` means that no earlier
    // attempt has flushed a part of it.
    const rows = new Memtable(emptyState(id));
    rows.addCommit({ rows: [], removed: [], after: { ...emptyState(id), sequence, notes } });
    await writeRows(database, rows, { logNumber: 0, logSalt: log.salt, logBytes: log.bytesMin }, hasRoomFor, false);
    if (state.isMigrationFinal) await database.markMigrationFinal();
    await syncDirectories(join(to, LEVELDB_FILES_DIRECTORY), to);
    const intactTables = surveyResult.tables.filter(({ path }) => !files.includes(basename(path)));
    const copiedTables = source.hasSkippedEntries ? [] : intactTables.map(({ path }) => basename(path));
    return { files, records: database.recordCount, copiedTables };
  } finally {
    await database.close();
  }
}

/**
 * Chooses the new store's format version if the old store's head is unreadable. A newer format locks out older
 * releases, so it must not be used while the operator may still roll back an upgrade.
 * - Normally, a metadata entry gives the protocol version that the last finished upgrade requires (`needed`).
 * - If that entry is missing too, a store with peers takes the format for the lowest protocol version. If an upgrade
 *   was finished, the node learns that from its peers, which already reject the previous release.
 * - A cluster's only store has nobody to ask. It assumes that the upgrade was finished, and takes the newest format.
 */
function formatWithoutHead({ notes }: RecoveredState, { hasOtherStores }: SalvageOptions): number {
  const { needed } = JSON.parse(notes.get(PROTOCOL_METADATA) ?? '{}') as { readonly needed?: number };
  return needed === undefined && !hasOtherStores ? NEWEST_FORMAT : formatForProtocol(needed ?? 0);
}

/** What could be recovered from a corrupt store apart from the rows in its SSTables: its metadata and its log. */
interface RecoveredState extends Pick<StoreState, 'sequence' | 'notes'> {
  readonly formerId: StoreId | undefined;
  readonly format: number | undefined;
  /** Describes the LMDB store of an earlier release from which this store was migrated, if any. */
  readonly origin: MigrationOrigin | undefined;
  /** Whether the migration from LMDB is final, so that any LMDB store in the directory is ignored. */
  readonly isMigrationFinal: boolean;
  /** The commits from the write-ahead log that had not been flushed to the SSTables, in order. */
  readonly entries: readonly LogEntry[];
  readonly corruptLogs: readonly string[];
}

const RECORDS_SPAN: TableSpan = { first: KEY_PREFIX.record, last: `${KEY_PREFIX.record}\xff` };

/** Reads a corrupt store, and tracks which keys may be lost. */
class CorruptStoreReader {
  readonly #survey: CorruptionSurvey;
  #mayHaveLostAnyKey: boolean;
  #recordsExpected: number | undefined;
  /** Whether an entry was skipped as corrupt although its block has a valid checksum. */
  hasSkippedEntries = false;

  constructor(surveyResult: CorruptionSurvey) {
    this.#survey = surveyResult;
    // If the head may be missing or outdated, it is unknown which commits are missing, so any key may be lost.
    this.#mayHaveLostAnyKey = surveyResult.lostSpans.some((span) => spanContains(span, HEAD_KEY));
  }

  async *#entries(span: TableSpan): AsyncGenerator<{ readonly key: string; readonly value: Buffer }> {
    let last = '';
    for await (const entry of readIntactEntries(this.#survey.tables, span)) {
      // An out-of-order key shows that a compaction has copied a corrupt key. In that case any key may be lost.
      const isInOrder = entry.key > last;
      if (isInOrder) last = entry.key;
      else this.#mayHaveLostAnyKey = true;
      // `untrustedSpans` lists the key ranges that a compaction may have copied from corrupt blocks.
      if (isInOrder && !this.#survey.untrustedSpans.some((one) => spanContains(one, entry.key))) yield entry;
      else this.hasSkippedEntries = true;
    }
  }

  /**
   * Reads the store's metadata from the SSTables, and updates the sequence and metadata entries from the write-ahead log.
   * @throws UnknownFormat
   */
  async readState(directory: string): Promise<RecoveredState> {
    const values = new Map<string, Buffer>();
    for (const span of METADATA_SPANS) for await (const { key, value } of this.#entries(span)) values.set(key, value);
    const parsed = (key: string) => values.has(key) && parseJsonBytes(values.get(key) as Buffer);
    const head = (parsed(HEAD_KEY) || undefined) as StoredHead | undefined;
    if (head && !isKnownFormat(head.format)) throw new UnknownFormat(`format ${head.format}`);
    const origin = (parsed(ORIGIN_KEY) || undefined) as MigrationOrigin | undefined;
    this.#recordsExpected = values.has(RECORD_COUNT_KEY) ? Number(values.get(RECORD_COUNT_KEY)) : undefined;
    const { entries, corruptLogs } = await readUnflushedCommits(head, directory);
    if (!head || corruptLogs.length > 0) this.#mayHaveLostAnyKey = true;
    const notes = new Map<string, string>();
    for (const [key, value] of values)
      if (key.startsWith(KEY_PREFIX.metadataEntry)) notes.set(decodeKeyWithoutPrefix(key), value.toString('utf8'));
    for (const { state } of entries) for (const [name, text] of state?.notes ?? []) notes.set(name, text);
    const sequence = Math.max(head?.sequence ?? 0, entries.at(-1)?.sequence ?? 0) as Sequence;
    // An earlier release's LMDB store may still be in the directory. Without `origin`, which records its migration, the
    // next startup would prefer that LMDB store to the salvaged one. Declaring the migration final prevents this.
    const isMigrationFinal = values.has(MIGRATION_FINAL_KEY) || !origin;
    return {
      formerId: head?.id,
      format: head?.format,
      sequence,
      notes,
      origin,
      isMigrationFinal,
      entries,
      corruptLogs,
    };
  }

  async *rows(): AsyncGenerator<{ readonly key: RecordKey; readonly sequence: Sequence; readonly record: Uint8Array }> {
    let count = 0;
    for await (const { key, value } of this.#entries(RECORDS_SPAN)) {
      count += 1;
      const row = decodeRowIfIntact(decodeKeyWithoutPrefix(key) as RecordKey, value);
      if (row) yield row;
      // The row's own checksum is wrong although its block's is valid. So a compaction has copied it from a corrupt
      // block, and may have dropped that block's other rows.
      else this.#mayHaveLostAnyKey = this.hasSkippedEntries = true;
    }
    // If the store counted 100 records and 90 were read, the missing 10 are taken to lie in the spans known to be lost.
    // Without such a span, or without LevelDB's list of SSTables (the manifest), they could be any keys.
    const isExplained =
      this.#survey.hasTrustedManifest && this.#survey.lostSpans.some((span) => spansOverlap(span, RECORDS_SPAN));
    if (count !== this.#recordsExpected && !isExplained) this.#mayHaveLostAnyKey = true;
  }

  /** Returns the merged key ranges in which records may be lost. Call it only after `rows` has been read to its end. */
  lostKeyRanges(): readonly KeySpan[] {
    const spans = this.#mayHaveLostAnyKey
      ? [ALL_KEYS]
      : this.#survey.lostSpans.filter((span) => spansOverlap(span, RECORDS_SPAN));
    const mergedSpans: TableSpan[] = [];
    for (const span of spans.toSorted((one, other) => (one.first < other.first ? -1 : 1))) {
      const previousSpan = mergedSpans.at(-1);
      if (!previousSpan || !spansOverlap(previousSpan, span)) mergedSpans.push(span);
      else if (span.last > previousSpan.last)
        mergedSpans[mergedSpans.length - 1] = { first: previousSpan.first, last: span.last };
    }
    return mergedSpans.map(toRecordKeySpan);
  }
}

/** Decodes a LevelDB key as UTF-8, and drops the first character, which identifies the kind of key. */
function decodeKeyWithoutPrefix(key: string): string {
  return Buffer.from(key, 'latin1').toString('utf8', 1);
}

const LAST_CHARACTER = '\u{10ffff}';

/**
 * Converts a range of LevelDB keys to a range of record keys. An SSTable's index may shorten a key in the middle of a UTF-8 character; the
 * range is then widened to whole characters.
 */
function toRecordKeySpan({ first, last }: TableSpan): KeySpan {
  const from = first < RECORDS_SPAN.first ? '' : decodeKeyWithoutPrefix(first).replace(/\ufffd.*/s, '');
  const upTo =
    last > RECORDS_SPAN.last
      ? LAST_CHARACTER
      : decodeKeyWithoutPrefix(last).replace(/\ufffd.*/s, LAST_CHARACTER.repeat(2));
  return { from: from as RecordKey, to: `${upTo}\0` as RecordKey };
}

/**
 * Reads the commits of the write-ahead log that were not flushed yet: those after the entry `head.logNumber`. The log
 * is opened read-only (`true`). If it is corrupt, only its intact commits are returned. Without a head, the last
 * flushed entry and the log's salt are unknown, so all intact commits are returned.
 */
async function readUnflushedCommits(
  head: Head | undefined,
  directory: string,
): Promise<Pick<RecoveredState, 'entries' | 'corruptLogs'>> {
  if (!head) return { entries: await salvageLogEntries(directory, 0, undefined), corruptLogs: [] };
  try {
    const { log, entries } = await CommitLog.open(directory, head.logNumber, head.logSalt, head.logBytes, true);
    await log.close();
    return { entries, corruptLogs: [] };
  } catch (error) {
    if (!(error instanceof CorruptStoreError)) throw error;
    const entries = await salvageLogEntries(directory, head.logNumber, head.logSalt);
    return { entries, corruptLogs: error.files.map(({ name }) => name) };
  }
}

/** Copies the latest row of each key, from the SSTables or from the log, to the new store. Returns the highest sequence. */
async function copyRows(source: CorruptStoreReader, state: RecoveredState, writer: RowWriter): Promise<Sequence> {
  const rowsFromLog = new Map<RecordKey, { readonly sequence: Sequence; readonly record?: Uint8Array }>();
  for (const { rows, removed, sequence } of state.entries) {
    for (const row of rows) rowsFromLog.set(row.key, row);
    for (const key of removed) rowsFromLog.set(key, { sequence });
  }
  let highestSequence = state.sequence;
  const add = (key: RecordKey, sequence: Sequence, record: Uint8Array) => {
    if (sequence > highestSequence) highestSequence = sequence;
    return writer.add({ key, sequence, record, replacedSequence: NO_SEQUENCE, replacedRowDeadFromMs: undefined });
  };
  try {
    for await (const { key, sequence, record } of source.rows()) {
      if ((rowsFromLog.get(key)?.sequence ?? NO_SEQUENCE) >= sequence) continue;
      rowsFromLog.delete(key);
      await add(key, sequence, record);
    }
    for (const [key, { sequence, record }] of rowsFromLog) if (record) await add(key, sequence, record);
    if (state.origin) writer.batch.setMigrationOrigin(state.origin);
    await writer.write();
    return highestSequence;
  } finally {
    await writer.close();
  }
}
