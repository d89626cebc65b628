// Reads an earlier release's LMDB store for migration, and afterwards locks earlier releases out of it.

import { mkdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import type * as lmdb from 'lmdb';
import { type StoredRow, StoreOpenError } from '../../ports/store.ts';
import type { StoreState } from '../commit-batch.ts';
import { readCreationTime, syncDirectories } from '../leveldb/directory/store-directory.ts';
import { readSequence, SEQUENCE_BYTES } from '../leveldb/key-codec.ts';
import { CommitLog, SEGMENT_FILES } from '../leveldb/log/commit-log.ts';
import type { LogEntry } from '../leveldb/log/log-entry.ts';
import { messageOf } from '../leveldb/message-of.ts';
import { parseJsonBytes } from '../leveldb/stored-form.ts';
import { checkDataFile, DATA_FILE, LOCK_FILE } from './data-file.ts';

/**
 * The supported formats. Format 2 has a write-ahead log in front of LMDB's B-trees. Format 3 is the
 * same, for programs that use protocol version 10.
 */
const FORMATS: readonly number[] = [2, 3];

/** Marks a store whose rows have moved to LevelDB. Earlier releases reject this format with a one-line error. */
const FORMAT_MIGRATED = 4;
/**
 * What replaces the data file on a machine without the `lmdb` package, where `FORMAT_MIGRATED` cannot be written.
 * Earlier releases reject this text too, because it is not a database.
 */
const TEXT_MIGRATED = 'The rows of this store are in LevelDB. Earlier releases of Meridian cannot open it.\n';

/** Release 0.2.0 leaves a copy of its rows in this directory if it is killed while it moves a store to new files. */
const UNFINISHED_DIRECTORY = 'new-files';

/**
 * The metadata entry in which a node records its data file's creation time, or *birth*. If the file's birth differs at
 * startup, the node treats the store as a copy that may be outdated (`node/store/metadata/disk-metadata.ts`).
 */
const BIRTH_METADATA_KEY = Buffer.from('note/lies-in');
/** A value for that entry that matches no file. */
const BIRTH_MIGRATED = Buffer.from('taken-over');

/** A read-only view of a store that an earlier release kept in LMDB, with a log of commits that LMDB's B-trees may lack. */
export class LegacyLmdbStore {
  /** The store's own state in the B-trees, such as its id and metadata entries, before `entries` are applied. */
  readonly state: StoreState;
  /** The commits that the B-trees lack, in order. */
  readonly entries: readonly LogEntry[];
  /** Changes when an earlier release commits anything. */
  readonly lastCommit: string;
  readonly fileCreationTime: string | undefined;
  readonly #root: Root;
  readonly #records: Tree;

  private constructor(
    root: Root,
    records: Tree,
    {
      state,
      entries,
      lastCommit,
      fileCreationTime,
    }: Pick<LegacyLmdbStore, 'state' | 'entries' | 'lastCommit' | 'fileCreationTime'>,
  ) {
    this.#root = root;
    this.#records = records;
    this.state = state;
    this.entries = entries;
    this.lastCommit = lastCommit;
    this.fileCreationTime = fileCreationTime;
  }

  /**
   * Opens the LMDB store at `path`. Returns `undefined` if there is none, or if it is not needed any more.
   * @throws StoreOpenError UNREADABLE, UNKNOWN_FORMAT, NOT_WRITABLE
   */
  static async open(path: string): Promise<LegacyLmdbStore | undefined> {
    if (!(await checkDataFile(path))) return undefined;
    const root = await openTrees(path);
    try {
      const head = readHead(root, path);
      if (!head) {
        await root.close();
        return undefined;
      }
      const { log, entries } = await CommitLog.open(path, head.logNumber, head.logSalt ?? 0, head.logBytes, true);
      await log.close();
      const records = root.openDB<Buffer, Buffer>({ name: 'records', ...BINARY });
      return new LegacyLmdbStore(root, records, {
        state: readStoreState(root, head),
        entries,
        lastCommit: `${head.id} ${log.lastEntryNumber}`,
        fileCreationTime: await readCreationTime(join(path, DATA_FILE)),
      });
    } catch (error) {
      await root.close();
      throw error;
    }
  }

  get recordCount(): number {
    return (this.#records.getStats() as { readonly entryCount: number }).entryCount;
  }

  /** Yields the rows of the B-trees, in key order. */
  *rows(): Generator<StoredRow> {
    for (const { key, value } of this.#records.getRange({})) {
      const record = new Uint8Array(value.subarray(SEQUENCE_BYTES));
      yield { key: key.toString('utf8') as RecordKey, sequence: readSequence(value, 0) as Sequence, record };
    }
  }

  close(): Promise<void> {
    return this.#root.close();
  }

  /**
   * Marks the LMDB store as an outdated copy, in case the operator rolls back to an earlier release. Say LMDB ends at
   * sequence 100, and LevelDB has since sent 101 to a region that is now unreachable. Without the mark, the earlier
   * release could use 101 again for another write. Call it once the store is closed.
   */
  static async markAsOutdatedCopy(path: string): Promise<void> {
    const { open: openLmdb } = await import('lmdb');
    const root = openLmdb<Buffer, Buffer>({ path, noSubdir: false, maxDbs: 3, ...BINARY });
    try {
      const recordedBirth = root.get(BIRTH_METADATA_KEY);
      if (recordedBirth && !recordedBirth.equals(BIRTH_MIGRATED)) await root.put(BIRTH_METADATA_KEY, BIRTH_MIGRATED);
    } finally {
      await root.close();
    }
  }
}

/** The modification times of the LMDB store's log, which every commit of an earlier release changes. `undefined` if there is no log. */
export async function readLogModificationTimes(path: string): Promise<string | undefined> {
  try {
    const files = await Promise.all(SEGMENT_FILES.map((name) => stat(join(path, name), { bigint: true })));
    return files.map(({ mtimeNs }) => mtimeNs).join(' ');
  } catch {
    return undefined;
  }
}

/**
 * The files in which an earlier release has left rows. Once the log is gone, the data file only locks such releases
 * out.
 */
export async function listLegacyLmdbFiles(path: string): Promise<readonly string[]> {
  return (await readLogModificationTimes(path)) === undefined ? [] : [DATA_FILE, ...SEGMENT_FILES];
}

/**
 * Removes the files that earlier releases would open, so that those releases reject the store from
 * then on. This is durable when it resolves.
 */
export async function removeLegacyLmdbStore(path: string): Promise<void> {
  // Build a placeholder data file in a temporary directory, and rename it over the real one.
  const directory = join(path, 'elsewhere');
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory);
  const file = join(directory, DATA_FILE);
  try {
    const { open: openLmdb } = await import('lmdb');
    const root = openLmdb<Buffer, Buffer>({ path: directory, noSubdir: false, maxDbs: 3, ...BINARY });
    await root.put(Buffer.from('state'), Buffer.from(JSON.stringify({ format: FORMAT_MIGRATED })));
    await root.close();
  } catch {
    await writeFile(file, TEXT_MIGRATED, { flush: true });
  }
  await rename(file, join(path, DATA_FILE));
  await syncDirectories(path, join(path, DATA_FILE));
  for (const name of [LOCK_FILE, ...SEGMENT_FILES, UNFINISHED_DIRECTORY, 'elsewhere'])
    await rm(join(path, name), { recursive: true, force: true });
}

type Root = lmdb.RootDatabase<Buffer, Buffer>;
type Tree = lmdb.Database<Buffer, Buffer>;
const BINARY = { encoding: 'binary', keyEncoding: 'binary' } as const;

/** @throws StoreOpenError UNREADABLE */
async function openTrees(path: string): Promise<Root> {
  try {
    // Imported lazily, because only stores of earlier releases need the package, and it has platform-specific code.
    const { open: openLmdb } = await import('lmdb');
    return openLmdb<Buffer, Buffer>({ path, noSubdir: false, maxDbs: 3, readOnly: true, ...BINARY });
  } catch (error) {
    const why =
      (error as NodeJS.ErrnoException).code === 'ERR_MODULE_NOT_FOUND'
        ? 'an earlier release wrote it, and the package "lmdb" that reads it is not installed: npm install lmdb'
        : messageOf(error);
    throw new StoreOpenError('UNREADABLE', `the store at ${path} cannot be opened: ${why}`, error);
  }
}

/** The entry `state`: the store's format, id and sequence, and the log position that the B-trees reflect. */
interface Head {
  readonly format: number;
  readonly id: StoreId;
  readonly sequence: Sequence;
  readonly logNumber: number;
  readonly logSalt?: number;
  readonly logBytes?: number;
}

/**
 * Returns `undefined` for a store that was never written.
 * @throws StoreOpenError UNKNOWN_FORMAT
 */
function readHead(root: Root, path: string): Head | undefined {
  const bytes = root.get(Buffer.from('state'));
  if (!bytes) return undefined;
  const head = parseJsonBytes(bytes) as Head;
  if (FORMATS.includes(head.format)) return head;
  if (head.format === FORMAT_MIGRATED)
    throw new StoreOpenError(
      'UNREADABLE',
      `the store at ${path} cannot be opened: its leveldb directory is missing or empty; put it back, or follow the runbook "A lost disk"`,
    );
  throw new StoreOpenError(
    'UNKNOWN_FORMAT',
    `the store at ${path} was written by another version (format ${head.format}): run the Meridian release that wrote it, or a newer one`,
  );
}

function readStoreState(root: Root, { id, sequence }: Head): StoreState {
  const positions = new Map<StoreId, StreamPosition>();
  const notes = new Map<string, string>();
  for (const [name, value] of entriesWithPrefix(root, 'position/'))
    positions.set(name as StoreId, parseJsonBytes(value) as StreamPosition);
  for (const [name, value] of entriesWithPrefix(root, 'note/')) notes.set(name, value.toString('utf8'));
  return { id, sequence, positions, notes };
}

function* entriesWithPrefix(root: Root, prefix: string): Generator<readonly [name: string, value: Buffer]> {
  const range = { start: Buffer.from(prefix), end: Buffer.from(`${prefix}\u{10ffff}`) };
  for (const { key, value } of root.getRange(range)) yield [key.toString('utf8').slice(prefix.length), value];
}
