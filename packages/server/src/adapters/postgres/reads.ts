import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import { Pool, type PoolClient } from 'pg';
import type { Clock } from '../../ports/clock.ts';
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
import { clientClass } from './channel-binding.ts';
import { clientConfig } from './client-config.ts';
import { failureOf, storeError } from './failures.ts';
import type { PostgresCounters } from './metrics.ts';
import { type BoundStatement, bind, type Parameter, type StatementAnswer, StatementPipeline } from './pipeline.ts';
import type { Retries } from './retries.ts';
import { type Cells, keyBytes, rowOf } from './rows.ts';
import { refuseStandby, setUpSession } from './session-settings.ts';
import { GOODBYE_MS, POOL_IDLE_MS, type PostgresSettings } from './settings.ts';
import { includesTransaction, NO_STORE, StateRow } from './state-row.ts';
import type { Statement } from './statement.ts';
import type { Statements } from './statements.ts';

/** Upper limits of a page: the server measures every row of it, and this process briefly holds its bytes twice. */
const PAGE_ROWS_MAX = 16_384;
const PAGE_BYTES_MAX = 32 * 1024 * 1024;

/** The first cells of each row of a view. */
type ViewCells = [id: StoreId, version: number, transaction: string, seenTransaction: string | null];

export interface ReadsOptions {
  readonly settings: PostgresSettings;
  readonly statements: Statements;
  readonly clock: Clock;
  readonly retries: Retries;
  readonly counters: PostgresCounters;
}

/**
 * Reads committed data through a connection pool. Each read is one statement, so it sees one state and can be repeated.
 */
export class PostgresReads {
  readonly #options: ReadsOptions;
  readonly #pool: Pool;
  readonly #clients = new Set<PoolClient>();
  readonly #stateRow = new StateRow();
  /** For each connection that leads to a pooler, the statement that applies the settings. */
  readonly #localSettings = new WeakMap<PoolClient, BoundStatement | undefined>();

  constructor(options: ReadsOptions) {
    this.#options = options;
    const { settings, counters } = options;
    this.#pool = new Pool({
      ...clientConfig(settings),
      Client: clientClass(settings),
      max: settings.poolSize,
      idleTimeoutMillis: POOL_IDLE_MS,
      verify: (client, proceed) => {
        setUpSession(client, settings).then((local) => {
          this.#localSettings.set(client, local);
          proceed();
        }, proceed);
      },
    });
    this.#pool.on('error', () => counters.readsDisconnected++);
    this.#pool.on('connect', (client) => {
      this.#clients.add(client);
      // The pool listens only to idle clients. Without this listener, an error during `verify` or a second error would
      // end the process.
      client.on('error', () => undefined);
    });
    this.#pool.on('remove', (client) => this.#clients.delete(client));
  }

  async get(keys: readonly RecordKey[], seen: TransactionRef): Promise<SharedRows> {
    const answer = await this.run(this.#options.statements.view, byteaArray(keys.map(keyBytes)), seen.version);
    if (answer[0] === undefined) throw new StoreFailedError(NO_STORE);
    const [id, version, transaction, seenTransaction] = answer[0] as ViewCells;
    const rows = new Map<RecordKey, StoredRow>();
    for (const cells of answer) {
      if (cells[4] === null) continue;
      const row = rowOf(cells.slice(4));
      rows.set(row.key, row);
    }
    return {
      id,
      version,
      transaction,
      hasSeen: includesTransaction(seen, { id, version, transaction }, seenTransaction),
      rows,
    };
  }

  async scan(from: RecordKey, to: RecordKey, limits: ScanLimits): Promise<RowPage> {
    const { scan, scanBack } = this.#options.statements;
    const answer = await this.run(
      limits.isReverse ? scanBack : scan,
      keyBytes(from),
      ...pageValues(limits),
      keyBytes(to),
    );
    const rows = answer.map(rowOf);
    return { rows, isComplete: rows.length === Number(answer[0]?.[3] ?? 0) };
  }

  async changes(after: Sequence, limits: PageLimits): Promise<ChangesPage> {
    const answer = await this.run(this.#options.statements.changes, after, ...pageValues(limits));
    const rows: StoredRow[] = [];
    for (const cells of answer) if (cells[1] !== null) rows.push(rowOf(cells.slice(1)));
    const isComplete = rows.length === Number(answer[0]?.[4] ?? 0);
    const sequence = (answer[0]?.[0] ?? after) as Sequence;
    return { rows, isComplete, upTo: isComplete ? sequence : (rows[rows.length - 1]?.sequence ?? after) };
  }

  async readState(seen: TransactionRef): Promise<FoundState> {
    const { known } = this.#stateRow;
    const rows = await this.run(this.#options.statements.readState, known.tag, seen.version);
    try {
      return this.#stateRow.parse({ command: 'SELECT', rows }, known, seen).state;
    } catch (error) {
      throw storeError(error);
    }
  }

  /** Closes all connections properly, or drops them if the server does not answer in time. */
  async close(): Promise<void> {
    const { clock } = this.#options;
    const cancel = clock.timer(GOODBYE_MS, () => {
      for (const { connection } of this.#clients) connection.stream.destroy();
    });
    const streams = [...this.#clients].map(({ connection }) => connection.stream).filter((stream) => !stream.closed);
    const closed = streams.map((stream) => new Promise((resolve) => stream.once('close', resolve)));
    await this.#pool.end();
    // The pool does not wait for idle connections. If the server hangs, they would keep the process alive.
    await Promise.all(closed);
    cancel();
  }

  /** Returns the rows of one statement. */
  async run(statement: Statement, ...values: readonly Parameter[]): Promise<readonly Cells[]> {
    const { retries, counters, settings } = this.#options;
    const attempt = async () => {
      if (this.#pool.idleCount === 0 && this.#pool.totalCount >= settings.poolSize) counters.poolWaits++;
      try {
        return (await this.#ask(bind(statement, ...values))).rows;
      } catch (error) {
        throw failureOf(error);
      }
    };
    try {
      return await retries.run(attempt, () => counters.retries++);
    } catch (error) {
      throw storeError(error);
    }
  }

  async #ask(statement: BoundStatement): Promise<StatementAnswer> {
    const client = await this.#pool.connect();
    const local = this.#localSettings.get(client);
    let hasFailed = true;
    try {
      const answers = await new Promise<readonly StatementAnswer[]>((resolve, reject) => {
        // The statements of a pipeline are one transaction, so the settings hold for the read.
        const pipeline = local ? new StatementPipeline(local, statement) : new StatementPipeline(statement);
        pipeline.callback = (error, all) => (error ? reject(error as Error) : resolve(all ?? []));
        client.query(pipeline);
      });
      if (local) refuseStandby(answers[0] as StatementAnswer);
      hasFailed = false;
      return answers.at(-1) as StatementAnswer;
    } finally {
      client.release(hasFailed);
    }
  }
}

/** Maximum of rows, maximum of bytes, and one row more, which shows whether there are further rows. */
export function pageValues({ rowsMax, bytesMax }: PageLimits): [number, number, number] {
  const rows = Math.max(1, Math.floor(Math.min(rowsMax, PAGE_ROWS_MAX)));
  return [rows, Math.floor(Math.min(bytesMax, PAGE_BYTES_MAX)), rows + 1];
}
