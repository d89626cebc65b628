// The first step of opening a PostgreSQL store at startup: migrates the schema, and reads or creates the store's state.

import { type StoreId, type StoreName, storeIdFor } from '@meridian/core/base/ids';
import type { Log } from '../../ports/log.ts';
import type { Random } from '../../ports/random.ts';
import { StoreOpenError } from '../../ports/store.ts';
import type { SharedState } from '../shared-store/shared-database.ts';
import type { Connections } from './connections.ts';
import type { CrashSafety } from './crash-safety.ts';
import { isPermanent, PostgresFailure, toPostgresFailure } from './failures.ts';
import { migrate } from './migrations.ts';
import { bind, type StatementResult } from './pipeline.ts';
import type { Retries } from './retries.ts';
import { Session } from './session.ts';
import { describeDatabase, type PostgresSettings } from './settings.ts';
import { StateRowParser } from './state-row.ts';
import type { Statements } from './statements.ts';

const ID_LENGTH = 16;

export interface OpeningOptions {
  readonly log?: Pick<Log, 'warn'>;
  readonly connections: Connections;
  readonly storeName: StoreName;
  readonly random: Random;
  readonly crashSafety: CrashSafety;
}

export interface OpenedStoreState {
  readonly state: SharedState;
  readonly isNew: boolean;
}

/**
 * Waits a while for the database, migrates its schema, and creates the store if there is none. If
 * several nodes open the store concurrently, `isNew` is true for one of them.
 * @throws StoreOpenError with a one-line message that names the database
 */
export async function findOrCreateStore(
  options: OpeningOptions,
  statements: Statements,
  retries: Retries,
): Promise<OpenedStoreState> {
  const { connections, storeName, random } = options;
  // The same id for all attempts: if the response to the creation was lost, the id shows that this node created the store.
  const id = storeIdFor(storeName, random.id(ID_LENGTH));
  let hasWarned = false;
  try {
    return await retries.run(async () => {
      try {
        await migrate(connections);
        return await findOrCreate(options, id, statements);
      } catch (error) {
        if (error instanceof StoreOpenError) throw error;
        const failure = toPostgresFailure(error);
        if (!hasWarned && !isPermanent(failure))
          options.log?.warn(
            { event: 'store.waiting_for_database', reason: failure.message },
            'the database is not available; retrying before the node gives up its start',
          );
        hasWarned = true;
        // A statement that the server has rejected (`refused`) is normally not retried. At startup it is, unless
        // waiting cannot help, as with a wrong password.
        throw failure.kind === 'refused' && !isPermanent(failure) ? retriable(failure) : failure;
      }
    });
  } catch (error) {
    if (error instanceof StoreOpenError) throw error;
    throw unusableDatabaseError(connections.settings, toPostgresFailure(error));
  }
}

/** Reclassifies a failure as a lost session, which is retried. */
function retriable({ message, code }: PostgresFailure): PostgresFailure {
  return new PostgresFailure('lost', message, code);
}

function unusableDatabaseError(settings: PostgresSettings, failure: PostgresFailure): StoreOpenError {
  return new StoreOpenError(
    failure.kind === 'full' ? 'NO_SPACE' : 'UNREADABLE',
    `the database ${describeDatabase(settings)} cannot be used: ${failure.message}`,
    failure,
  );
}

async function findOrCreate(
  { connections, storeName, crashSafety }: OpeningOptions,
  id: StoreId,
  statements: Statements,
): Promise<OpenedStoreState> {
  const session = await Session.open(connections);
  try {
    // Warn about unsafe server settings such as `fsync = off`, unless the engine's storage makes them irrelevant.
    if (session.durabilitySettings && !session.hasExternalStorage) crashSafety.check(session.durabilitySettings);
    // This insert need not wait for the disk. The server writes its log in order, so the row is durable before any of
    // the store's later transactions.
    await session.run(bind(statements.createStore, storeName));
    const storedName = (await session.run(bind(statements.readName)))[0]?.rows[0]?.[0] as StoreName | undefined;
    if (storedName !== storeName)
      throw otherStoreError(connections.settings, storedName ?? ('' as StoreName), storeName);
    // Each write transaction leaves a row with the store's state after it: id, sequence, replication positions and
    // metadata entries. Read the latest such row. A new store has none, so create the first one.
    // `readState` takes what the caller already knows, which is nothing here: the `tag` (version) of its cached
    // metadata entries, and the number of the latest transaction that it has seen, 0.
    const row = new StateRowParser();
    const read = async () =>
      (await session.run(bind(statements.readState, row.cachedMetadata.tag, 0)))[0] as StatementResult;
    let result = await read();
    if (result.rows.length === 0) {
      await session.run(bind(statements.createTransaction, id));
      result = await read();
    }
    // The last argument is again the latest transaction seen: a placeholder, with the number 0 and no name.
    const { state } = row.parse(result, row.cachedMetadata, { id, version: 0, transaction: '' });
    return { state, isNew: state.id === id };
  } finally {
    session.end();
  }
}

function otherStoreError(settings: PostgresSettings, storedName: StoreName, wanted: StoreName): StoreOpenError {
  return new StoreOpenError(
    'OTHER_STORE',
    `the schema ${settings.schema} of ${describeDatabase(settings)} belongs to the store ${storedName}, not to ${wanted}: give each store its own database or schema`,
  );
}
