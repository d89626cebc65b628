import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import { collectableFromMs } from '@meridian/core/replication/stored-record';
import type { StoreState } from '../commit-batch.ts';
import type { LevelBatch } from './level-handle.ts';
import type { MemtableRow } from './memtable/memtable.ts';
import {
  encodeKeyNumber,
  encodeRow,
  HEAD_KEY,
  type Head,
  jsonBytes,
  KEY_PREFIX,
  type MigrationOrigin,
  ORIGIN_KEY,
  RECORD_COUNT_KEY,
  ROW_OVERHEAD_BYTES,
} from './stored-form.ts';

/**
 * Queues a batch, and calls `write` when it is the batch's turn, with the store's on-disk format version at that time.
 * `head` and `records` are the store's head entry (see `#head`) and record count after the batch. `replacedRows` is the
 * number of rows that the batch overwrites or removes.
 */
type SubmitBatch = (
  write: (format: number) => Promise<void>,
  head: Head | undefined,
  records: number,
  replacedRows: number,
) => Promise<void>;

/**
 * An atomic write to LevelDB, built while a memtable is flushed or a store is copied. With each row that it changes, it
 * also updates the index by sequence, the index of dead (deleted or expired) rows, and the count of records.
 */
export class Batch {
  readonly #batch: LevelBatch;
  readonly #onNewKey: (key: RecordKey) => void;
  readonly #submit: SubmitBatch;
  readonly #withChecksums: boolean;
  /** The new *head*: the entry with the store's id and sequence, and how much of the write-ahead log is flushed. */
  #head: Head | undefined;
  /** The number of records that the database will have after this batch. */
  #recordCount: number;
  #replacedRows = 0;
  #rowBuffer = Buffer.alloc(4 * 1024);
  #bytes = 0;
  #rows = 0;

  constructor(
    batch: LevelBatch,
    records: number,
    withChecksums: boolean,
    onNewKey: (key: RecordKey) => void,
    submit: SubmitBatch,
  ) {
    this.#withChecksums = withChecksums;
    this.#onNewKey = onNewKey;
    this.#batch = batch;
    this.#recordCount = records;
    this.#submit = submit;
  }

  get rows(): number {
    return this.#rows;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Puts a row, or removes it if there is no `record`. Also deletes the index entries of the key's previous row, whose
   * sequence is `replacedSequence` (0 if there is none). `replacedRowDeadFromMs` is that row's time in the index of
   * dead rows, if it has an entry there.
   */
  applyRow({ key, sequence, record, replacedSequence, replacedRowDeadFromMs }: MemtableRow): void {
    if (replacedSequence > 0) {
      this.#replacedRows += 1;
      this.#batch.del(KEY_PREFIX.index + encodeKeyNumber(replacedSequence));
      if (replacedRowDeadFromMs !== undefined)
        this.#batch.del(KEY_PREFIX.dead + encodeKeyNumber(replacedRowDeadFromMs) + encodeKeyNumber(replacedSequence));
    }
    if (record && replacedSequence === 0) this.#onNewKey(key);
    if (record) this.#put(key, sequence, record);
    else if (replacedSequence > 0) this.#batch.del(KEY_PREFIX.record + key);
    this.#recordCount += (record ? 1 : 0) - (replacedSequence > 0 ? 1 : 0);
    this.#rows += 1;
  }

  #put(key: RecordKey, sequence: Sequence, record: Uint8Array): void {
    const length = ROW_OVERHEAD_BYTES + record.length;
    if (length > this.#rowBuffer.length) this.#rowBuffer = Buffer.alloc(length * 2);
    this.#batch.put(
      KEY_PREFIX.record + key,
      encodeRow(key, { sequence, record }, this.#withChecksums, this.#rowBuffer),
    );
    this.#batch.put(KEY_PREFIX.index + encodeKeyNumber(sequence), Buffer.from(`${record.length} ${key}`));
    // The index of dead rows is sorted by the time from which garbage collection may remove each row.
    const fromMs = collectableFromMs(record);
    if (fromMs !== undefined)
      this.#batch.put(KEY_PREFIX.dead + encodeKeyNumber(fromMs) + encodeKeyNumber(sequence), Buffer.from(key));
    this.#bytes += length + key.length;
  }

  /** Records from which LMDB store of an earlier release this store was migrated. */
  setMigrationOrigin(origin: MigrationOrigin): void {
    this.#batch.put(ORIGIN_KEY, jsonBytes(origin));
  }

  /**
   * Writes the changes of the store's metadata: its replication `positions` (how far it has received each other store's
   * writes) and its named metadata entries (`notes`). Also records that LevelDB has all log entries up to `logNumber`.
   */
  writeMetadataChanges(
    before: StoreState,
    after: StoreState,
    log: Pick<Head, 'logNumber' | 'logSalt' | 'logBytes'>,
  ): void {
    const { id, sequence, positions, notes } = after;
    // Under earlier releases, a LevelDB bug could resurrect old rows. `isSound` lets startup skip the check for that.
    this.#head = { id, sequence, ...log, isSound: true };
    if (positions !== before.positions) {
      for (const [origin, position] of positions)
        if (before.positions.get(origin) !== position)
          this.#batch.put(KEY_PREFIX.position + origin, jsonBytes(position));
      for (const origin of before.positions.keys())
        if (!positions.has(origin)) this.#batch.del(KEY_PREFIX.position + origin);
    }
    if (notes === before.notes) return;
    for (const [name, text] of notes)
      if (before.notes.get(name) !== text) this.#batch.put(KEY_PREFIX.metadataEntry + name, Buffer.from(text));
  }

  /**
   * Writes the batch, which is durable when this resolves. Every batch is synced, because LevelDB sometimes starts a
   * new log file without syncing the previous one, so a later sync might not cover this batch.
   * @throws the error of LevelDB, which then rejects further batches until it is reopened
   */
  async write(): Promise<void> {
    this.#batch.put(RECORD_COUNT_KEY, Buffer.from(String(this.#recordCount)));
    const write = (format: number): Promise<void> => {
      // The format version may have been raised while this batch was being built.
      if (this.#head) this.#batch.put(HEAD_KEY, jsonBytes({ format, ...this.#head }));
      return this.#batch.write({ sync: true });
    };
    await this.#submit(write, this.#head, this.#recordCount, this.#replacedRows);
  }

  /** Frees the batch without writing it. */
  discard(): Promise<void> {
    return this.#batch.discard();
  }
}
