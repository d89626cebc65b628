// Runs the write transactions of a PostgreSQL store, which several nodes may share (docs/internals/storage.md).
// A transaction takes two round trips. The first locks the whole store, and reads its state and the rows. The caller's
// function `decide` then computes the changes, and the second round trip writes and commits them.
//
// Each commit also logs its number (`version`) and a unique name in the database. This log answers two questions:
// - Did a transaction commit although the connection broke? It did if the log has its name.
// - Has the server lost commits, as in a failover to a lagging standby? It has if the log lacks the latest transaction
//   that the node has seen.

import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import type { CancelTimer, Clock } from '../../ports/clock.ts';
import type { Random } from '../../ports/random.ts';
import { StoreFailedError, type TransactionRef } from '../../ports/store.ts';
import type { CommitChanges } from '../commit-batch.ts';
import type {
  GetLatestTransaction,
  SharedState,
  SharedTransaction,
  TransactionDecision,
} from '../shared-store/shared-database.ts';
import { byteaArray } from './binary-array.ts';
import { isCitus } from './citus.ts';
import type { CrashSafety } from './crash-safety.ts';
import { isTimeout, PostgresFailure, toPostgresFailure, toStoreError } from './failures.ts';
import type { CachedRowLookup } from './large-rows.ts';
import { bind, type StatementResult } from './pipeline.ts';
import type { ReadsOptions } from './reads.ts';
import { keyBytes } from './rows.ts';
import { Session } from './session.ts';
import { POOL_IDLE_MS } from './settings.ts';
import { type ParsedStateRow, StateRowParser } from './state-row.ts';
import { ROLLBACK } from './statements.ts';
import { buildWriteStatements } from './write-statements.ts';

const PROCESS_ID_LENGTH = 20;

export interface TransactionsOptions extends ReadsOptions {
  readonly clock: Clock;
  readonly random: Random;
  /** How many recent transactions the log retains. */
  readonly transactionsKept: number;
  readonly crashSafety: CrashSafety;
}

interface RowsToRead {
  readonly keys: readonly Uint8Array[];
  /** The large rows among `keys` that this node has cached. The server does not resend those that are unchanged. */
  readonly recalled: CachedRowLookup;
}

// The kinds of `PostgresFailure` in this file:
// - `lost`: the connection is unusable, and its last statement may or may not have taken effect. Retried.
// - `undone`: the server has rolled the transaction back. Retried.
// - `refused`: the same statement would fail again. Not retried.

const NOT_ON_STANDBYS = new PostgresFailure(
  'lost',
  'the database server stopped waiting for its synchronous standbys to confirm a commit; check those standbys',
);

const MAY_BE_FORMER_PRIMARY = new PostgresFailure(
  'lost',
  'the database server lacks a transaction that this node has seen, and may be a former primary; check that the database URL leads to the current primary',
);

/** The commit was sent, but its outcome is not known. */
class UnknownOutcome extends Error {
  override readonly name = 'UnknownOutcome';
  /** The store's state (id, sequence, replication positions and metadata entries) if the transaction has committed. */
  readonly after: SharedState;
  readonly failure: PostgresFailure;

  constructor(after: SharedState, failure: PostgresFailure) {
    super(failure.message);
    this.after = after;
    this.failure = failure;
  }
}

/** Wraps an error that `decide` threw, to distinguish it from a database failure. */
class DecisionFailure extends Error {
  override readonly name = 'DecisionFailure';

  constructor(cause: unknown) {
    super('Meridian failed while computing the writes of a database transaction. Please report this bug.', { cause });
  }
}

/** Runs this process's write transactions one after another, on one session. The lock excludes the other nodes. */
export class PostgresTransactions {
  readonly #options: TransactionsOptions;
  /** The prefix of each transaction's name. */
  readonly #processId: string;
  /** Counts the commit attempts, and so gives each transaction's name a unique suffix. */
  #attempts = 0;
  readonly #stateRow = new StateRowParser();
  #session: Session | undefined;
  /** The session of the previous attempt at a transaction. If `#session` differs, the connection is new. */
  #lastSession: Session | undefined;
  #previousRun: Promise<unknown> = Promise.resolve();
  #lastUsedAtMs = 0;
  #cancelIdle: CancelTimer | undefined;

  constructor(options: TransactionsOptions) {
    this.#options = options;
    this.#processId = options.random.id(PROCESS_ID_LENGTH);
  }

  /**
   * Locks the store, reads the rows of `keys`, and commits the changes that `decide` returns. `latest` returns the
   * latest transaction that the caller has seen.
   * @throws StoreFullError, StoreFailedError, or the error that `decide` throws
   */
  run(keys: readonly RecordKey[], decide: TransactionDecision, latest: GetLatestTransaction): Promise<SharedState> {
    const transaction = this.#previousRun.then(() => this.#runNow(keys, decide, latest));
    this.#previousRun = transaction.catch(() => undefined);
    this.#lastUsedAtMs = this.#options.clock.monotonicMs();
    this.#endWhenIdle(POOL_IDLE_MS);
    return transaction;
  }

  /** Closes the session when it is idle, because some databases suspend only while no client is connected. */
  #endWhenIdle(delayMs: number): void {
    const { clock } = this.#options;
    this.#cancelIdle ??= clock.timer(delayMs, () => {
      this.#cancelIdle = undefined;
      const leftMs = this.#lastUsedAtMs + POOL_IDLE_MS - clock.monotonicMs();
      if (leftMs > 0) this.#endWhenIdle(leftMs);
      else this.#previousRun = this.#previousRun.then(() => this.#endSession());
    });
  }

  #endSession(): void {
    this.#session?.end();
    this.#session = undefined;
  }

  /** Waits for the transactions that were already started. */
  async close(): Promise<void> {
    this.#cancelIdle?.();
    await this.#previousRun;
    this.#endSession();
  }

  async #runNow(
    keys: readonly RecordKey[],
    decide: TransactionDecision,
    latest: GetLatestTransaction,
  ): Promise<SharedState> {
    const { retries, counters, connections, largeRows } = this.#options;
    counters.transactions++;
    const recalled = largeRows.lookUp(keys);
    const rowsToRead = { keys: keys.map(keyBytes), recalled };
    let changes: CommitChanges | undefined;
    const decideAndRemember: TransactionDecision = (transaction) => {
      changes = decide(transaction);
      return changes;
    };
    try {
      const stateAfter = await retries.run(
        () => this.#attempt(rowsToRead, decideAndRemember, latest),
        () => counters.retries++,
      );
      // When the node looks for the primary after a failover, it prefers a server that has this transaction.
      connections.timelines.recordLatestTransaction(stateAfter);
      // Updates the cache of large rows.
      if (changes) recalled.onCommit(stateAfter, changes);
      return stateAfter;
    } catch (error) {
      if (error instanceof DecisionFailure) throw error.cause;
      throw toStoreError(error);
    }
  }

  async #attempt(
    rowsToRead: RowsToRead,
    decide: TransactionDecision,
    latest: GetLatestTransaction,
  ): Promise<SharedState> {
    try {
      return await this.#transact(rowsToRead, decide, latest);
    } catch (error) {
      if (!(error instanceof UnknownOutcome)) throw error;
      this.#options.counters.unknownOutcomes++;
      if (await this.#lookUpOutcome(error)) return error.after;
      // The transaction has not committed. If the server reported a reason, that reason decides whether to retry.
      const { kind, message, code, isFromServer } = error.failure;
      throw new PostgresFailure(isFromServer && kind !== 'lost' ? kind : 'undone', message, code);
    }
  }

  async #transact(
    rowsToRead: RowsToRead,
    decide: TransactionDecision,
    latest: GetLatestTransaction,
  ): Promise<SharedState> {
    const session = await this.#connect();
    // A new connection may lead to a server that has lost commits which only the store's other nodes have seen. So
    // `latest` is told whether the connection is new, and then asks those nodes too.
    const seen = await latest(session !== this.#lastSession);
    this.#lastSession = session;
    try {
      const transaction = await this.#begin(session, rowsToRead, seen);
      // A server that lacks `seen` may just be a former primary. So the first time, replace all connections and retry.
      // If `seen` is still missing, the loss is real, and `decide` learns of it from `hasKnownTransaction`.
      if (!transaction.state.hasKnownTransaction && !this.#options.connections.confirmLossOrReconnect(seen))
        throw MAY_BE_FORMER_PRIMARY;
      const changes = callDecide(transaction, decide);
      if (changes !== undefined) return await this.#commit(session, transaction.found, changes);
      // No need to wait: the next statements of this session run after the rollback.
      session.run(bind(ROLLBACK)).catch(() => session.drop());
      return transaction.state;
    } catch (error) {
      await this.#rollBack(session, error);
      throw error;
    }
  }

  /** The first round trip. `found` is the store's state as it was read, from which `#commit` derives its writes. */
  async #begin(
    session: Session,
    { keys, recalled: { cacheParameters, fillInCachedRecords } }: RowsToRead,
    seen: TransactionRef,
  ): Promise<SharedTransaction & { readonly found: ParsedStateRow }> {
    const { statements } = this.#options;
    // The server omits what this node has cached, if it is unchanged: the metadata entries, whose version is `tag`, and
    // the large rows that `cacheParameters` describes.
    const { cachedMetadata } = this.#stateRow;
    const readState = bind(statements.readState, cachedMetadata.tag, seen.version);
    const select = cacheParameters ? statements.rowsUnlessCached : statements.rows;
    const readRows = keys.length > 0 ? [bind(select, byteaArray(keys), ...(cacheParameters ?? []))] : [];
    const [beginResults, results] = await settleAllOrThrow(
      session.inOneSocketWrite(() => [
        this.#lock(session),
        // Separate statements, so that they see what was committed while this transaction waited for the lock.
        session.run(...readRows, readState),
      ]),
    );
    // Warn of unsafe settings, such as `fsync = off`. They do not matter if the engine stores its data elsewhere.
    if (beginResults && session.durabilitySettings && !session.hasExternalStorage)
      this.#options.crashSafety.check(beginResults[1] as StatementResult);
    const [stateResult, rowsResult] = results?.toReversed() ?? [];
    const found = this.#stateRow.parse(stateResult as StatementResult, cachedMetadata, seen);
    const rows = fillInCachedRecords(found.state, rowsResult?.rows ?? []);
    const [highest] = found.state.markersDiffer ? await session.run(bind(statements.highestRowSequence)) : [];
    const highestRowSequence = highest?.rows[0]?.[0] as Sequence | undefined;
    return { state: found.state, found, highestRowSequence, read: (key) => rows.get(key) };
  }

  /**
   * Begins a transaction, waits for the store's lock, and returns the result of each statement. If the engine can
   * report its settings, result 1 has their current values, and `session.durabilitySettings` has their values from when
   * the session was opened.
   */
  async #lock(session: Session): Promise<readonly StatementResult[]> {
    const { pinCitusShard, lock } = this.#options.statements;
    // On Citus, the sharding extension, `pinCitusShard` must run before the lock, to keep the locked row's shard from
    // moving to another worker. The settings show whether Citus is loaded.
    const isPinned = isCitus(session.durabilitySettings);
    const beginResults = await session.run(
      ...session.beginStatements,
      ...(isPinned ? [bind(pinCitusShard)] : []),
      bind(lock),
    );
    // Behind a pooler, a connection outlives a restart of the server, so Citus may have been loaded since this session
    // was opened. The shard is then not pinned, so retry with a new session.
    if (session.durabilitySettings && !isPinned && isCitus(beginResults[1]))
      throw new PostgresFailure(
        'lost',
        'the server has loaded Citus since this connection was opened, so a new connection is needed',
      );
    return beginResults;
  }

  async #commit(session: Session, found: ParsedStateRow, changes: CommitChanges): Promise<SharedState> {
    // Each attempt has its own name, because a retry can get the same version as the attempt that was rolled back.
    const transaction = `${this.#processId}.${(this.#attempts++).toString(36)}`;
    const after: SharedState = { ...changes.after, version: found.state.version + 1, transaction };
    const [written, committed] = await Promise.allSettled(
      session.inOneSocketWrite(() => [this.#write(session, found, after, changes), session.commit()] as const),
    );
    // If the server rejected a statement, the transaction is rolled back, whatever the response to the commit. An error
    // of kind `lost` proves nothing: it may come from a proxy, which does not know the commit's outcome.
    const rejection = written.status === 'rejected' ? toPostgresFailure(written.reason) : undefined;
    if (rejection?.isFromServer && rejection.kind !== 'lost') throw rejection;
    if (committed.status === 'fulfilled') {
      if (committed.value === 'committed') return after;
      // `warned`: the server has committed, but its wait for the synchronous standbys was cancelled.
      if (committed.value === 'warned') throw new UnknownOutcome(after, NOT_ON_STANDBYS);
      throw (
        rejection ??
        new PostgresFailure(
          'undone',
          'the database server rolled the transaction back, so nothing was written; it is safe to retry',
        )
      );
    }
    const failure = toPostgresFailure(committed.reason);
    if (failure.isFromServer && failure.kind === 'undone') throw failure;
    throw new UnknownOutcome(after, failure);
  }

  /** Builds all statements before sending any, so that a failure to build one cannot commit part of the changes. */
  #write(session: Session, before: ParsedStateRow, after: SharedState, changes: CommitChanges): Promise<unknown> {
    const { statements, random, transactionsKept } = this.#options;
    const groups = buildWriteStatements(statements, random, { before, after, changes, transactionsKept });
    return settleAllOrThrow(groups.map((group) => session.run(...group)));
  }

  /**
   * Determines whether a transaction has committed, by looking for its name in the log. The lookup first takes the
   * store's lock, which waits until the transaction has ended. If the server has not noticed the broken connection, its
   * idle timeout ends the transaction.
   * @throws StoreFailedError with `isDoubtful` (the write may have been applied) if the lookup does not succeed in time
   */
  async #lookUpOutcome({ after, failure }: UnknownOutcome): Promise<boolean> {
    try {
      return await this.#options.retries.run(() => this.#isCommitted(after));
    } catch {
      throw new StoreFailedError(
        `the outcome of a commit is not known: ${failure.message}; read the key to see whether the write was applied`,
        {
          cause: failure,
          isDoubtful: true,
        },
      );
    }
  }

  async #isCommitted(after: SharedState): Promise<boolean> {
    const { version } = after;
    const { statements } = this.#options;
    const session = await this.#connect();
    try {
      const { cachedMetadata } = this.#stateRow;
      const [, results] = await settleAllOrThrow(
        session.inOneSocketWrite(() => [
          this.#lock(session),
          session.run(
            bind(statements.readState, cachedMetadata.tag, version),
            bind(statements.findTransaction, version),
          ),
        ]),
      );
      const [stateResult, lookupResult] = results ?? [];
      const name = lookupResult?.rows[0]?.[0];
      const isCommitted = name === after.transaction;
      // If the original session ended while it waited for the standbys, its commit is visible before they have it. So
      // this lookup commits too, which waits until the standbys have all earlier commits.
      if (!isCommitted) await session.run(bind(ROLLBACK));
      else if ((await session.commit()) === 'warned') throw NOT_ON_STANDBYS;
      const { state } = this.#stateRow.parse(stateResult as StatementResult, cachedMetadata, after);
      // The outcome is certain if the log has this version, or has not reached it. Otherwise the log has dropped it.
      if (name !== undefined || state.version < version) return isCommitted;
    } catch (error) {
      await this.#rollBack(session, error);
      throw error;
    }
    throw new PostgresFailure(
      'refused',
      'the database no longer records whether this transaction committed; read the key to see whether the write was applied',
    );
  }

  /** Rolls back, or drops the session if it cannot be used any more. */
  async #rollBack(session: Session, error: unknown): Promise<void> {
    // The session is dropped after a timeout too, because it may lead to a former primary. There, a commit waits for
    // its standby forever and keeps the lock. Only a new connection finds the new primary.
    const isUsable =
      error instanceof DecisionFailure ||
      (error instanceof PostgresFailure && error.kind === 'undone' && !isTimeout(error));
    if (!isUsable || session.isDisconnected) {
      session.drop();
      return;
    }
    await session.run(bind(ROLLBACK)).catch(() => session.drop());
  }

  async #connect(): Promise<Session> {
    if (this.#session && !this.#session.isDisconnected) return this.#session;
    this.#options.counters.connections++;
    this.#session = await Session.open(this.#options.connections).catch((error: unknown) => {
      // Always worth a retry: an operator may be rotating a password or a certificate.
      const { message, code } = toPostgresFailure(error);
      throw new PostgresFailure('lost', message, code);
    });
    return this.#session;
  }
}

function callDecide(transaction: SharedTransaction, decide: TransactionDecision): CommitChanges | undefined {
  try {
    return decide(transaction);
  } catch (error) {
    throw new DecisionFailure(error);
  }
}

/** Waits for all results, then throws the first failure: in a transaction, later failures are only its consequences. */
async function settleAllOrThrow<Result>(results: readonly Promise<Result>[]): Promise<Result[]> {
  const settled = await Promise.allSettled(results);
  const failed = settled.find((result) => result.status === 'rejected');
  if (failed) throw failed.reason;
  return settled.map((result) => (result as PromiseFulfilledResult<Result>).value);
}
