// The interface to the database behind a store that several nodes share.

import type { RecordKey, Sequence } from '@meridian/core/base/ids';
import type { SharedStoreAccess, Store, StoredRow, TransactionRef } from '../../ports/store.ts';
import type { CommitChanges, RowSource, StoreState } from '../commit-batch.ts';

export const EMPTY_DATABASE_MESSAGE =
  'its database URL now leads to an empty database: point it back, or if the database is lost, stop all nodes of this store and start them again';

/** A store's id, sequence, replication positions and metadata entries, and the transaction that wrote them. */
export interface SharedState extends StoreState, TransactionRef {
  /** The result of `doMarkersDiffer`. A state that a commit returns omits it, because a commit makes the markers equal. */
  readonly markersDiffer?: boolean;
}

/**
 * Part of each read's result. The caller passes the latest transaction that it has seen (`seen`), to detect commits
 * that were lost in a restore, or in a failover to a lagging standby.
 */
interface Found {
  /**
   * False if the database has lost commits: it has the same store id, but not the transaction that the
   * caller has seen. The database records only recent transactions, and an older one is assumed to be present.
   */
  readonly hasKnownTransaction: boolean;
}

/** A state as read from the database. */
export interface StateReadResult extends SharedState, Found {}

/**
 * What a transaction sees once it has locked the store: the state, and the rows through `read(key)`. All of it is
 * committed, and does not change until the transaction ends.
 */
export interface SharedTransaction extends RowSource {
  readonly state: StateReadResult;
  /** The highest sequence of any row. Set only if `state.markersDiffer`, because otherwise the state's is no lower. */
  readonly highestRowSequence?: Sequence | undefined;
}

/** Rows, with the store's id and latest transaction at the time of the read. */
export interface SharedRows extends TransactionRef, Found {
  /** Does not contain keys without a row. */
  readonly rows: ReadonlyMap<RecordKey, StoredRow>;
}

/**
 * Returns what a transaction changes, or `undefined` if it writes nothing. It may be called several times, because an attempt
 * that did not commit leaves nothing behind. If it throws, nothing is written, and `transact` rejects with the same error.
 */
export type TransactionDecision = (transaction: SharedTransaction) => CommitChanges | undefined;

/**
 * Returns the latest transaction known to the caller. Called for each attempt. `isReconnected` is true for
 * the first attempt on a connection. The caller can then ask the store's other nodes for their latest transactions,
 * because the new connection may lead to a server that has lost them.
 */
export type GetLatestTransaction = (isReconnected: boolean) => TransactionRef | Promise<TransactionRef>;

/**
 * The database behind a store that several nodes share. Only one write transaction runs at a time, across all
 * nodes: it holds the store's lock from before it reads until it is durable. So sequences follow commit
 * order, and a reader that sees one sequence also sees all lower sequences.
 * The members picked from `SharedStoreAccess` track failovers (each starts a new *timeline*), and carry messages for
 * operators.
 */
export interface SharedDatabase
  extends Pick<Store, 'scan' | 'changes' | 'deadRows' | 'requireVersion' | 'metrics'>,
    Pick<
      SharedStoreAccess,
      'timeline' | 'followTimeline' | 'unusedTimeline' | 'rejection' | 'otherPrimary' | 'warnings'
    > {
  /** Whether opening the database created the store. */
  readonly isNew: boolean;
  /** The store's state when the database was opened. */
  readonly state: SharedState;
  /** The longest record key that the database can store, in UTF-8 bytes. */
  readonly keyBytesMax: number;
  /**
   * Runs one transaction: reads the state and the rows of `keys`, decides, writes, commits. If the database rolled it back
   * (deadlock, serialization failure, connection lost before the commit, lock timeout), it is retried. Resolves with the new
   * state once the outcome is certain, even if the connection was lost during the commit. A commit also writes the
   * marker that `nextMarker` returns.
   * @throws StoreFullError, StoreFailedError: nothing was written, unless the error's `isDoubtful` marks the
   * outcome as unknown
   */
  transact(keys: readonly RecordKey[], decide: TransactionDecision, latest: GetLatestTransaction): Promise<SharedState>;
  /** Reads the committed rows of these keys in one statement. */
  get(keys: readonly RecordKey[], seen: TransactionRef): Promise<SharedRows>;
  /** The latest committed state. */
  readState(seen: TransactionRef): Promise<StateReadResult>;
  /** Drops this process's row cache. A database that caches no rows omits it. */
  clearRowCache?(): void;
  /** Closes its connections. Requests in progress get some time to finish. */
  close(): Promise<void>;
}
