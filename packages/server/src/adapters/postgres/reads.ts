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
import type { FoundState, SharedRows } from '../shared-store/shared-database.ts';
import { byteaArray } from './binary-array.ts';
import type { Connection, Connections } from './connections.ts';
import { storeError } from './failures.ts';
import type { LargeRows } from './large-rows.ts';
import type { PostgresCounters } from './metrics.ts';
import { type BoundStatement, bind, type Parameter, StatementPipeline, type StatementResult } from './pipeline.ts';
import type { Retries } from './retries.ts';
import { type Cells, keyBytes, rowOf } from './rows.ts';
import { rejectStandby } from './session-settings.ts';
import { includesTransaction, NO_STORE, StateRow } from './state-row.ts';
import type { Statement } from './statement.ts';
import type { Statements } from './statements.ts';

/** The table "turns" has one row per recent write transaction. Its newest row holds the store's state. */
const NO_STATE_MESSAGE = `the table "turns" of its database is empty, so the store's transaction history is lost: restore that table, or restart all nodes of this store, which then keep its records and bootstrap`;
/** Upper limits of a page: the server measures every row in the page, and this process briefly holds its bytes twice. */
const PAGE_ROWS_MAX = 16_384;
const PAGE_BYTES_MAX = 32 * 1024 * 1024;

/**
 * The first four cells of each row from a `view` statement: the store's id, the number and unique name of its latest
 * transaction, and the name that the database has for the transaction number that the caller passed. The key, sequence
 * and record follow, and are null if no key matched.
 */
type ViewCells = [id: StoreId, version: number, transaction: string, nameAtSeenVersion: string | null];

export interface ReadsOptions {
  readonly connections: Connections;
  readonly statements: Statements;
  readonly largeRows: LargeRows;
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
  readonly #stateRow = new StateRow();

  constructor(options: ReadsOptions) {
    this.#options = options;
  }

  /** `seen` is the latest transaction known to the caller. The result's `hasSeen` says whether the database has it. */
  get(keys: readonly RecordKey[], seen: TransactionRef): Promise<SharedRows> {
    return this.#rereadIfCommitsMissing(seen, () => this.#get(keys, seen));
  }

  /** A message for operators, set while the database responds but its "turns" table is empty. */
  get problem(): string | undefined {
    return this.#hasState ? undefined : NO_STATE_MESSAGE;
  }

  readState(seen: TransactionRef): Promise<FoundState> {
    return this.#rereadIfCommitsMissing(seen, () => this.#readState(seen));
  }

  /**
   * Runs `read`. If the server lacks the transaction `seen`, either the database has lost commits, or the connection
   * leads to a former primary. To rule out the latter, the read is repeated on a new connection.
   */
  async #rereadIfCommitsMissing<Result extends { readonly hasSeen: boolean }>(
    seen: TransactionRef,
    read: () => Promise<Result>,
  ): Promise<Result> {
    const result = await read();
    if (result.hasSeen) return result;
    // `confirmsLossOf` replaces all connections when a transaction is first reported missing. The read is repeated even
    // if another read has reported it first, because this response may still have come over an old connection.
    this.#options.connections.confirmsLossOf(seen);
    return read();
  }

  async #get(keys: readonly RecordKey[], seen: TransactionRef): Promise<SharedRows> {
    const { statements, largeRows } = this.#options;
    // `largeRows` caches large records. With `parameters`, the statement omits the records whose cached copy is
    // current, and `complete` fills them in from the cache.
    const { parameters, complete } = largeRows.recall(keys);
    const view = parameters ? statements.viewUnlessKept : statements.view;
    const result = await this.run(view, byteaArray(keys.map(keyBytes)), seen.version, ...(parameters ?? []));
    if (result[0] === undefined) throw new StoreFailedError(NO_STORE);
    const [id, version, transaction, nameAtSeenVersion] = result[0] as ViewCells;
    const recordCells = result.filter((cells) => cells[4] !== null).map((cells) => cells.slice(4));
    const rows = complete({ id, version, transaction }, recordCells);
    return {
      id,
      version,
      transaction,
      hasSeen: includesTransaction(seen, { id, version, transaction }, nameAtSeenVersion),
      rows,
    };
  }

  /** Reads a page of a key range. Cell 3 of each row is the number of rows found, up to the row limit plus one. */
  async scan(from: RecordKey, to: RecordKey, limits: ScanLimits): Promise<RowPage> {
    const { scan, scanBack } = this.#options.statements;
    const result = await this.run(
      limits.isReverse ? scanBack : scan,
      keyBytes(from),
      ...pageValues(limits),
      keyBytes(to),
    );
    const rows = result.map(rowOf);
    // Evicts cached records that differ from these rows.
    this.#options.largeRows.compareWith(rows);
    return { rows, isComplete: rows.length === Number(result[0]?.[3] ?? 0) };
  }

  /**
   * Reads a page of the rows written after the sequence `after`, in write order. Cell 0 is the store's sequence, cells
   * 1 to 3 are the row (null if there is none), and cell 4 is the number of rows found.
   */
  async changes(after: Sequence, limits: PageLimits): Promise<ChangesPage> {
    const result = await this.run(this.#options.statements.changes, after, ...pageValues(limits));
    const rows: StoredRow[] = [];
    for (const cells of result) if (cells[1] !== null) rows.push(rowOf(cells.slice(1)));
    this.#options.largeRows.compareWith(rows);
    const isComplete = rows.length === Number(result[0]?.[4] ?? 0);
    const sequence = (result[0]?.[0] ?? after) as Sequence;
    return { rows, isComplete, upTo: isComplete ? sequence : (rows[rows.length - 1]?.sequence ?? after) };
  }

  async #readState(seen: TransactionRef): Promise<FoundState> {
    // `known` holds the cached metadata entries. The server sends the entries only if their tag differs.
    const { known } = this.#stateRow;
    const rows = await this.run(this.#options.statements.readState, known.tag, seen.version);
    this.#hasState = rows.length > 0;
    try {
      return this.#stateRow.parse({ command: 'SELECT', rows }, known, seen).state;
    } catch (error) {
      throw storeError(error);
    }
  }

  /** Returns the rows of one statement. */
  async run(statement: Statement, ...values: readonly Parameter[]): Promise<readonly Cells[]> {
    const { retries, counters, connections } = this.#options;
    const attempt = () => connections.borrow((connection) => rowsOf(connection, bind(statement, ...values)));
    try {
      return await retries.run(attempt, () => counters.retries++);
    } catch (error) {
      throw storeError(error);
    }
  }
}

/** Returns the rows of the last statement. */
export async function rowsOf(
  { client, local }: Connection,
  ...statements: readonly BoundStatement[]
): Promise<readonly Cells[]> {
  const results = await new Promise<readonly StatementResult[]>((resolve, reject) => {
    // Behind a pooler, `local` is the statement that applies the session settings for one transaction. A pipeline is
    // one transaction, so they apply to the read.
    const pipeline = local ? new StatementPipeline(local, ...statements) : new StatementPipeline(...statements);
    pipeline.callback = (error, all) => (error ? reject(error as Error) : resolve(all ?? []));
    client.query(pipeline);
  });
  if (local) rejectStandby(results[0] as StatementResult);
  return (results.at(-1) as StatementResult).rows;
}

/** The parameters of a page query: the row limit, the byte limit, and the row limit plus one, which reveals whether more rows follow. */
export function pageValues({ rowsMax, bytesMax }: PageLimits): [number, number, number] {
  const rows = Math.max(1, Math.floor(Math.min(rowsMax, PAGE_ROWS_MAX)));
  return [rows, Math.floor(Math.min(bytesMax, PAGE_BYTES_MAX)), rows + 1];
}
