import type { RecordKey } from '@meridian/core/base/ids';
import type { Clock } from '../../ports/clock.ts';
import { type StoredRow, StoreFailedError, type TransactionRef } from '../../ports/store.ts';
import { Batcher } from '../batcher.ts';
import type { SharedDatabase, SharedRows } from './shared-database.ts';

export const LOST_TRANSACTIONS_MESSAGE =
  'the database has lost transactions that this node has already seen, probably in a failover or restore; retry, and check "meridian status"';
const ID_CHANGED_MESSAGE =
  'the store got a new id during the read, as after a database failover or restore; retry the read';

/** The maximum number of keys per statement. */
const KEYS_MAX = 256;
/**
 * How many bytes one statement should return. All connections of the pool share one thread that reads the
 * results, and the server cancels a statement whose result is not read in time.
 */
const BYTES_MAX = 4 * 1024 * 1024;
/** The key limit for the first statement, before the size of any record is known. */
const FIRST_KEYS_MAX = 1;

export interface ReadBatchesOptions {
  readonly database: Pick<SharedDatabase, 'get'>;
  readonly clock: Pick<Clock, 'soon'>;
  /** The latest transaction known to this node. Each statement checks that the database still has it. */
  readonly latestTransaction: () => TransactionRef;
  /**
   * Whether these rows include everything that this node has seen. False if the database has lost commits, or if the
   * result's store id (`id`) is not the one that this node knows.
   */
  readonly isRecent: (result: SharedRows) => boolean;
}

/**
 * Batches a shared store's key reads of one event loop tick into one SQL statement, or into several if recently read
 * records were large. A read never joins a statement that was already sent, which could miss a recent write.
 */
export class ReadBatches {
  readonly #options: ReadBatchesOptions;
  readonly #batcher: Batcher<RecordKey, StoredRow | undefined>;
  #keysMax = FIRST_KEYS_MAX;
  /** Reads that have not been sent yet, so that a key is read once per tick. */
  #unsentReads = new Map<RecordKey, Promise<StoredRow | undefined>>();

  constructor(options: ReadBatchesOptions) {
    this.#options = options;
    this.#batcher = new Batcher({
      clock: options.clock,
      send: (keys) => {
        if (this.#unsentReads.size > 0) this.#unsentReads = new Map();
        return this.readTogether(keys);
      },
      itemsMax: () => this.#keysMax,
    });
  }

  read(key: RecordKey): Promise<StoredRow | undefined> {
    const unsentRead = this.#unsentReads.get(key);
    if (unsentRead) return unsentRead;
    const row = this.#batcher.submit(key);
    this.#unsentReads.set(key, row);
    return row;
  }

  /** Sends a single statement immediately, so the rows come from one snapshot. */
  async readTogether(keys: readonly RecordKey[]): Promise<readonly (StoredRow | undefined)[]> {
    const { database, latestTransaction, isRecent } = this.#options;
    let result: SharedRows;
    try {
      result = await database.get(keys, latestTransaction());
    } catch (failure) {
      this.#shrinkKeyLimit(keys.length);
      throw failure;
    }
    this.#adaptKeyLimit(keys.length, result);
    // If the store's id has changed, the read fails instead of being retried. The caller may have checked that the
    // store was bootstrapped, which need not hold under the new id.
    if (!isRecent(result))
      throw new StoreFailedError(result.id === latestTransaction().id ? LOST_TRANSACTIONS_MESSAGE : ID_CHANGED_MESSAGE);
    return keys.map((key) => result.rows.get(key));
  }

  /**
   * Adapts the key limit. It drops immediately to the number of keys that fits records of this size. It grows only by the
   * number of keys just read, so the next statement is at most twice as large as one that succeeded.
   */
  #adaptKeyLimit(keys: number, { rows }: SharedRows): void {
    let bytes = 0;
    for (const { record } of rows.values()) bytes += record.length;
    const keysThatFit = Math.floor((BYTES_MAX * keys) / Math.max(1, bytes));
    this.#keysMax = Math.min(Math.max(1, keysThatFit), this.#keysMax + keys, KEYS_MAX);
  }

  /**
   * A failed statement may have been too large, so later statements get at most a quarter as many keys. If the failed
   * statement had fewer keys than a quarter of the key limit, size was not the cause, and the limit stays.
   */
  #shrinkKeyLimit(keys: number): void {
    if (keys * 4 >= this.#keysMax) this.#keysMax = Math.min(this.#keysMax, Math.ceil(keys / 4));
  }
}
