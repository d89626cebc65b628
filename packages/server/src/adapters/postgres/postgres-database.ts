import type { RecordKey, Sequence, StoreName } from '@meridian/core/ids';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { Random } from '../../ports/random.ts';
import {
  type ChangesPage,
  type DeadPage,
  type DeadPlace,
  type PageLimits,
  type RowPage,
  type ScanLimits,
  StoreFailedError,
  type StoreFigures,
  type TransactionMark,
} from '../../ports/store.ts';
import type {
  FoundState,
  LatestTransaction,
  SharedDatabase,
  SharedRows,
  SharedState,
  TransactionDecision,
} from '../shared-store/shared-database.ts';
import { DeadRows } from './dead-rows.ts';
import { storeError } from './failures.ts';
import { findOrCreateStore, type Opening } from './find-or-create-store.ts';
import { newCounters, type PostgresFigures } from './metrics.ts';
import { migrate } from './migrations.ts';
import { Reads } from './reads.ts';
import { Retries } from './retries.ts';
import { POSTGRES_KEY_BYTES_MAX } from './rows.ts';
import { OPEN_MS, type PostgresSettings, RETRY_MS, TRANSACTIONS_KEPT } from './settings.ts';
import { type Statements, statementsFor } from './statements.ts';
import { measureStore } from './store-size.ts';
import { Transactions } from './transactions.ts';

export interface PostgresDatabaseOptions {
  readonly settings: PostgresSettings;
  readonly storeName: StoreName;
  readonly random: Random;
  readonly clock: Clock;
  /** Gets a warning if the server's settings let a crash destroy committed data. */
  readonly log?: Pick<Log, 'warn'>;
  /** How long a transaction or a read is retried after a temporary failure. */
  readonly retryMs?: number;
  /** How long to wait for a database that cannot be reached when it is opened. */
  readonly openMs?: number;
  /** How many transactions the database remembers. Must be the same for all nodes of a store. */
  readonly transactionsKept?: number;
}

export interface PostgresDatabase extends SharedDatabase {
  readonly counters: PostgresFigures;
}

/** A name that needs no quotes. This also prevents SQL injection through the schema. */
const SCHEMA = /^[a-z_][a-z0-9_]{0,62}$/;

/**
 * Opens the store in this database, or creates it.
 * @throws StoreOpenError with one line that says what is wrong, and names host, port and database
 */
export async function openPostgresDatabase(options: PostgresDatabaseOptions): Promise<PostgresDatabase> {
  const { settings, clock, random, openMs = OPEN_MS } = options;
  if (!SCHEMA.test(settings.schema)) throw new RangeError('the schema is not a plain lower-case name');
  const statements = statementsFor(settings.schema);
  const opening = await findOrCreateStore(options, statements, new Retries({ clock, random, withinMs: openMs }));
  return new OpenDatabase(options, statements, opening);
}

class OpenDatabase implements PostgresDatabase {
  readonly isNew: boolean;
  readonly state: SharedState;
  readonly counters: PostgresFigures;
  readonly keyBytesMax = POSTGRES_KEY_BYTES_MAX;
  readonly #retries: Retries;
  readonly #transactions: Transactions;
  readonly #reads: Reads;
  readonly #deadRows: DeadRows;
  readonly #settings: PostgresSettings;
  #closing: Promise<void> | undefined;

  constructor(options: PostgresDatabaseOptions, statements: Statements, opening: Opening) {
    const { settings, clock, random, log, retryMs = RETRY_MS, transactionsKept = TRANSACTIONS_KEPT } = options;
    const retries = new Retries({ clock, random, withinMs: retryMs });
    const counters = newCounters();
    const parts = { settings, statements, random, clock, retries, counters, transactionsKept, log };
    this.isNew = opening.isNew;
    this.state = opening.state;
    this.counters = counters;
    this.#retries = retries;
    this.#transactions = new Transactions(parts);
    this.#reads = new Reads(parts);
    this.#deadRows = new DeadRows(this.#reads, statements.dead);
    this.#settings = settings;
  }

  transact(keys: readonly RecordKey[], decide: TransactionDecision, latest: LatestTransaction): Promise<SharedState> {
    return this.#whileOpen(() => this.#transactions.run(keys, decide, latest));
  }

  get(keys: readonly RecordKey[], seen: TransactionMark): Promise<SharedRows> {
    return this.#whileOpen(() => this.#reads.get(keys, seen));
  }

  scan(from: RecordKey, to: RecordKey, limits: ScanLimits): Promise<RowPage> {
    return this.#whileOpen(() => this.#reads.scan(from, to, limits));
  }

  changes(after: Sequence, limits: PageLimits): Promise<ChangesPage> {
    return this.#whileOpen(() => this.#reads.changes(after, limits));
  }

  deadRows(atMs: number, after: DeadPlace | undefined, limits: PageLimits): Promise<DeadPage> {
    return this.#whileOpen(() => this.#deadRows.page(atMs, after, limits));
  }

  readState(seen: TransactionMark): Promise<FoundState> {
    return this.#whileOpen(() => this.#reads.readState(seen));
  }

  requireVersion(version: number): Promise<void> {
    return this.#whileOpen(() =>
      this.#retries
        .run(() => migrate(this.#settings, version))
        .catch((error) => {
          throw storeError(error);
        }),
    );
  }

  figures(): Promise<StoreFigures> {
    return this.#whileOpen(() => measureStore(this.#reads, this.#settings.schema));
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#retries.stop();
    await this.#deadRows.stop();
    await this.#transactions.close();
    await this.#reads.close();
  }

  #whileOpen<Result>(ask: () => Promise<Result>): Promise<Result> {
    if (this.#closing) return Promise.reject(new StoreFailedError('the store is closed'));
    return ask();
  }
}
