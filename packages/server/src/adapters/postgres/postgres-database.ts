// Opens a PostgreSQL database as a `SharedDatabase`: the database behind a store that several nodes share. This file
// only assembles the parts, such as connections, transactions and reads. See docs/internals/storage.md.

import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { StoreFailedError } from '../../ports/store.ts';
import type { SharedDatabase } from '../shared-store/shared-database.ts';
import { Connections } from './connections.ts';
import { CrashSafety } from './crash-safety.ts';
import { DeadRowIndex } from './dead-rows.ts';
import { toStoreError } from './failures.ts';
import { findOrCreateStore, type OpeningOptions } from './find-or-create-store.ts';
import { LargeRowCache } from './large-rows.ts';
import { newCounters, type PostgresCounters } from './metrics.ts';
import { migrate } from './migrations.ts';
import { type DatabaseUser, Presence } from './presence.ts';
import { PostgresReads } from './reads.ts';
import { Retries } from './retries.ts';
import { POSTGRES_KEY_BYTES_MAX } from './rows.ts';
import { ServerSetupMonitor } from './server-setup-monitor.ts';
import { OPEN_MS, type PostgresSettings, RETRY_MS, TRANSACTIONS_KEPT } from './settings.ts';
import { statementsFor } from './statements.ts';
import { measureStore } from './store-size.ts';
import { PostgresTransactions } from './transactions.ts';
import { installWriteGuard } from './write-guard.ts';

export interface PostgresDatabaseOptions extends Omit<OpeningOptions, 'crashSafety' | 'connections'> {
  readonly settings: PostgresSettings;
  readonly clock: Clock;
  /** The node that opens the database. Used to lock out nodes of other clusters. */
  readonly databaseUser?: DatabaseUser;
  /** Gets a warning if the primary changes, or the server's settings let a crash destroy committed data. */
  readonly log?: Pick<Log, 'warn'>;
  /** How long a transaction or a read is retried after a temporary failure. */
  readonly retryMs?: number;
  /** How long to wait for a database that cannot be reached when it is opened. */
  readonly openMs?: number;
  /**
   * Each transaction leaves a row, from which a node learns the outcome of a commit whose response was lost. This is
   * how many of those rows are kept. It must be the same for all nodes of a store.
   */
  readonly transactionsKept?: number;
}

export interface PostgresDatabase extends SharedDatabase {
  readonly counters: Readonly<PostgresCounters>;
}

/** A name that needs no quotes. This also prevents SQL injection through the schema. */
const SCHEMA = /^[a-z_][a-z0-9_]{0,62}$/;

/**
 * Opens the store in this database, or creates it.
 * @throws StoreOpenError with a one-line description of the problem that names host, port and database
 */
export async function openPostgresDatabase(options: PostgresDatabaseOptions): Promise<PostgresDatabase> {
  const { settings, clock, random, log, databaseUser: user } = options;
  const { openMs = OPEN_MS, retryMs = RETRY_MS, transactionsKept = TRANSACTIONS_KEPT } = options;
  if (!SCHEMA.test(settings.schema))
    throw new RangeError(
      'the PostgreSQL schema name is invalid: use 1 to 63 characters a-z, 0-9 and _, not beginning with a digit',
    );
  const statements = statementsFor(settings.schema);
  const crashSafety = new CrashSafety(log);
  const openingRetries = new Retries({ clock, random, withinMs: openMs });
  const counters = newCounters();
  const connections = new Connections({ settings, clock, counters, log });
  const abort = async (error: unknown): Promise<never> => {
    await connections.close();
    throw error;
  };
  const opening = await findOrCreateStore({ ...options, connections, crashSafety }, statements, openingRetries).catch(
    abort,
  );
  const retries = new Retries({ clock, random, withinMs: retryMs });
  const largeRows = new LargeRowCache();
  const dependencies = {
    connections,
    statements,
    largeRows,
    random,
    clock,
    retries,
    counters,
    transactionsKept,
    crashSafety,
  };
  const transactions = new PostgresTransactions(dependencies);
  const reads = new PostgresReads(dependencies);
  // Finds the deleted and expired rows for garbage collection.
  const deadRows = new DeadRowIndex(reads, statements.deadIndex);
  // `Presence` registers this node in the database, so that nodes of other clusters can see that the store is in use.
  const presence = user && new Presence({ connections, reads, clock }, user);
  // A store that another cluster is using must not be taken over.
  if (user?.takesOver(opening.state.notes)) await presence?.rejectOtherClusters().catch(abort);
  await presence?.renewIfDue();
  const inspection = new ServerSetupMonitor(reads, settings.schema, clock, await installWriteGuard(connections));
  await inspection.runIfDue();
  let closing: Promise<void> | undefined;

  const whileOpen = <Result>(operation: () => Promise<Result>): Promise<Result> =>
    closing
      ? Promise.reject(new StoreFailedError('the store is closed, because the node is stopping; retry at another node'))
      : operation();
  const migrateTo = (version: number): Promise<void> =>
    retries
      .run(() => migrate(connections, version))
      .catch((error) => {
        throw toStoreError(error);
      });
  const closeAll = async (): Promise<void> => {
    retries.stop();
    await deadRows.stop();
    await Promise.all([transactions.close(), presence?.leave()]);
    await connections.close();
  };
  return {
    ...opening,
    counters,
    // Each promotion of a standby starts a new PostgreSQL *timeline*. The store's nodes tell each other the newest one
    // that they know, so that none keeps using a former primary.
    get timeline() {
      return connections.timeline;
    },
    followTimeline: (timeline) => connections.followTimeline(timeline),
    // Set if a standby was promoted and then vanished, while the former primary still has every transaction that this
    // node knows. If all nodes of the store agree on that, they return to the former primary.
    get unusedTimeline() {
      return connections.timelines.unusedTimeline;
    },
    // The next three are messages for operators: why a server that responds is not used, that another host is a primary
    // too, and what is unsafe in the server's setup.
    get rejection() {
      return connections.rejectionMessage ?? reads.missingStateMessage;
    },
    get otherPrimary() {
      return connections.otherPrimaryWarning;
    },
    get warnings() {
      return inspection.warnings;
    },
    keyBytesMax: POSTGRES_KEY_BYTES_MAX,
    transact: (keys, decide, latest) => whileOpen(() => transactions.run(keys, decide, latest)),
    get: (keys, seen) => whileOpen(() => reads.get(keys, seen)),
    scan: (from, to, limits) => whileOpen(() => reads.scan(from, to, limits)),
    changes: (after, limits) => whileOpen(() => reads.changes(after, limits)),
    deadRows: (atMs, after, limits) => whileOpen(() => deadRows.page(atMs, after, limits)),
    readState: (seen) =>
      whileOpen(() => {
        // `seen` is the latest transaction that this node knows. Checks of a failover look for it on each server.
        connections.timelines.recordLatestTransaction(seen);
        // The store polls its state only while it is in use, so the periodic checks run from here. A timer would keep
        // an idle database awake.
        void inspection.runIfDue();
        void presence?.renewIfDue();
        connections.checkForPromotionIfDue();
        return reads.readState(seen);
      }),
    clearRowCache: () => largeRows.clear(),
    requireVersion: (version) => whileOpen(() => migrateTo(version)),
    metrics: () => whileOpen(() => measureStore(reads, settings.schema, inspection.isDistributed)),
    close: () => {
      closing ??= closeAll();
      return closing;
    },
  };
}
