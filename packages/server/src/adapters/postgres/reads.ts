import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import {
  type ChangesPage,
  type PageLimits,
  type RowPage,
  type ScanLimits,
  type StoredRow,
  StoreFailedError,
  type TransactionRef,
} from '../../ports/store.ts';
import type { SharedRows, StateReadResult } from '../shared-store/shared-database.ts';
import { byteaArray } from './binary-array.ts';
import type { Connection, Connections } from './connections.ts';
import { toStoreError } from './failures.ts';
import type { LargeRowCache } from './large-rows.ts';
import type { PostgresCounters } from './metrics.ts';
import { type BoundStatement, bind, type Parameter, StatementPipeline, type StatementResult } from './pipeline.ts';
import type { Retries } from './retries.ts';
import { type Cells, keyBytes, parseStoredRow } from './rows.ts';
import { rejectStandby } from './session-settings.ts';
import { includesTransaction, STORE_MISSING_MESSAGE, StateRowParser } from './state-row.ts';
import type { Statement } from './statement.ts';
import type { Statements } from './statements.ts';

/** The table "turns" has one row per recent write transaction. Its newest row holds the store's state. */
const NO_STATE_MESSAGE = `the table "turns" of its database is empty, so the store's transaction history is lost: restore that table, or restart all nodes of this store, which then keep its records and bootstrap`;
/** Upper limits of a page: the server computes the size of each row, and this process briefly holds the page twice. */
const PAGE_ROWS_MAX = 16_384;
const PAGE_BYTES_MAX = 32 * 1024 * 1024;

/**
 * The first four cells of each row from a `rowsWithState` statement. The key, sequence and record follow, and are null
 * if no key matched.
 * Each write transaction has a number (`version`) and a unique name (`transaction`). The first three cells are the
 * store's id and its latest transaction. If the caller has seen transaction 7, `nameAtSeenVersion` is the name of the
 * database's transaction 7. Another name than the caller knows means that commits were lost.
 */
type ViewCells = [id: StoreId, version: number, transaction: string, nameAtSeenVersion: string | null];

export interface ReadsOptions {
  readonly connections: Connections;
  readonly statements: Statements;
  readonly largeRows: LargeRowCache;
  readonly retries: Retries;
  readonly counters: PostgresCounters;
}

/**
 * Reads committed data through a connection pool. Each read is one statement, so it sees one consistent state and can
 * be retried. The store's *state* is its id, sequence, replication positions and metadata entries.
 */
export class PostgresReads {
  readonly #options: ReadsOptions;
  #hasState = true;
  readonly #stateRow = new StateRowParser();

  constructor(options: ReadsOptions) {
    this.#options = options;
  }

  /**
   * `seen` is the latest transaction known to the caller. The result's `hasKnownTransaction` says whether the database
   * has it.
   */
  get(keys: readonly RecordKey[], seen: TransactionRef): Promise<SharedRows> {
    return this.#rereadIfCommitsMissing(seen, () => this.#get(keys, seen));
  }

  /** A message for operators, set while the database responds but its "turns" table is empty. */
  get missingStateMessage(): string | undefined {
    return this.#hasState ? undefined : NO_STATE_MESSAGE;
  }

  readState(seen: TransactionRef): Promise<StateReadResult> {
    return this.#rereadIfCommitsMissing(seen, () => this.#readState(seen));
  }

  /**
   * Runs `read`. If the server lacks the transaction `seen`, either the database has lost commits, or the connection
   * leads to a former primary. To rule out the latter, the read is repeated on a new connection.
   */
  async #rereadIfCommitsMissing<Result extends { readonly hasKnownTransaction: boolean }>(
    seen: TransactionRef,
    read: () => Promise<Result>,
  ): Promise<Result> {
    const result = await read();
    if (result.hasKnownTransaction) return result;
    // `confirmLossOrReconnect` replaces all connections when a transaction is first reported missing. The read is
    // repeated even if another read has reported it first, because this response may still have come over an old
    // connection.
    this.#options.connections.confirmLossOrReconnect(seen);
    return read();
  }

  async #get(keys: readonly RecordKey[], seen: TransactionRef): Promise<SharedRows> {
    const { statements, largeRows } = this.#options;
    // `largeRows` caches large records. With `cacheParameters`, the statement omits the records whose cached copy is
    // current, and `fillInCachedRecords` fills them in from the cache.
    const { cacheParameters, fillInCachedRecords } = largeRows.lookUp(keys);
    const view = cacheParameters ? statements.rowsWithStateUnlessCached : statements.rowsWithState;
    const result = await this.run(view, byteaArray(keys.map(keyBytes)), seen.version, ...(cacheParameters ?? []));
    if (result[0] === undefined) throw new StoreFailedError(STORE_MISSING_MESSAGE);
    const [id, version, transaction, nameAtSeenVersion] = result[0] as ViewCells;
    const recordCells = result.filter((cells) => cells[4] !== null).map((cells) => cells.slice(4));
    const rows = fillInCachedRecords({ id, version, transaction }, recordCells);
    return {
      id,
      version,
      transaction,
      hasKnownTransaction: includesTransaction(seen, { id, version, transaction }, nameAtSeenVersion),
      rows,
    };
  }

  /**
   * Reads a page of a key range. Cell 3 of each row is the number of rows found before the page was cut to its limits.
   * If the page has that many rows, it reaches the end of the range (`isComplete`).
   */
  async scan(from: RecordKey, to: RecordKey, limits: ScanLimits): Promise<RowPage> {
    const { scan, scanBack } = this.#options.statements;
    const result = await this.run(
      limits.isReverse ? scanBack : scan,
      keyBytes(from),
      ...pageLimitParameters(limits),
      keyBytes(to),
    );
    const rows = result.map(parseStoredRow);
    // A cached copy that differs from the database's row would hide a corrupted row from its repair.
    this.#options.largeRows.evictIfDifferent(rows);
    return { rows, isComplete: rows.length === Number(result[0]?.[3] ?? 0) };
  }

  /**
   * Reads a page of the rows written after the sequence `after`, in write order. Cell 0 is the store's sequence, cells
   * 1 to 3 are the row (null if there is none), and cell 4 is the number of rows found, as in `scan`.
   * The page covers the writes up to the sequence `upTo`.
   */
  async changes(after: Sequence, limits: PageLimits): Promise<ChangesPage> {
    const result = await this.run(this.#options.statements.changes, after, ...pageLimitParameters(limits));
    const rows: StoredRow[] = [];
    for (const cells of result) if (cells[1] !== null) rows.push(parseStoredRow(cells.slice(1)));
    this.#options.largeRows.evictIfDifferent(rows);
    const isComplete = rows.length === Number(result[0]?.[4] ?? 0);
    const sequence = (result[0]?.[0] ?? after) as Sequence;
    return { rows, isComplete, upTo: isComplete ? sequence : (rows[rows.length - 1]?.sequence ?? after) };
  }

  async #readState(seen: TransactionRef): Promise<StateReadResult> {
    // The metadata entries have a `tag` that changes with them. The server omits them if the cached tag is current.
    const { cachedMetadata } = this.#stateRow;
    const rows = await this.run(this.#options.statements.readState, cachedMetadata.tag, seen.version);
    this.#hasState = rows.length > 0;
    try {
      return this.#stateRow.parse({ command: 'SELECT', rows }, cachedMetadata, seen).state;
    } catch (error) {
      throw toStoreError(error);
    }
  }

  /** Returns the rows of one statement. */
  async run(statement: Statement, ...values: readonly Parameter[]): Promise<readonly Cells[]> {
    const { retries, counters, connections } = this.#options;
    const attempt = () =>
      connections.withPooledConnection((connection) => queryRows(connection, bind(statement, ...values)));
    try {
      return await retries.run(attempt, () => counters.retries++);
    } catch (error) {
      throw toStoreError(error);
    }
  }
}

/** Returns the rows of the last statement. */
export async function queryRows(
  { client, localSettings }: Connection,
  ...statements: readonly BoundStatement[]
): Promise<readonly Cells[]> {
  const results = await new Promise<readonly StatementResult[]>((resolve, reject) => {
    // Behind a pooler, `localSettings` is the statement that applies the session settings for one transaction. A
    // pipeline is one transaction, so they apply to the read.
    const pipeline = localSettings
      ? new StatementPipeline(localSettings, ...statements)
      : new StatementPipeline(...statements);
    pipeline.callback = (error, all) => (error ? reject(error as Error) : resolve(all ?? []));
    client.query(pipeline);
  });
  // `localSettings` also reports whether the server is a standby, because a pooler can switch servers at any time.
  if (localSettings) rejectStandby(results[0] as StatementResult);
  return (results.at(-1) as StatementResult).rows;
}

/**
 * The parameters of a page query: the row limit, the byte limit, and the row limit plus one, which reveals whether more
 * rows follow.
 */
export function pageLimitParameters({ rowsMax, bytesMax }: PageLimits): [number, number, number] {
  const rows = Math.max(1, Math.floor(Math.min(rowsMax, PAGE_ROWS_MAX)));
  return [rows, Math.floor(Math.min(bytesMax, PAGE_BYTES_MAX)), rows + 1];
}
