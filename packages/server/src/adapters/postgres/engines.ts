// Detects whether the server is CockroachDB or YugabyteDB instead of PostgreSQL, and checks its isolation level.

import type { ClientBase, QueryResult } from 'pg';
import { PostgresFailure } from './failures.ts';
import { ignoreUnsupported } from './session-settings.ts';
import { BEGIN } from './statements.ts';

/**
 * How a PostgreSQL-compatible distributed database (CockroachDB or YugabyteDB) differs from PostgreSQL.
 * test/support/postgres/imitated-engines.ts imitates each difference.
 */
export interface DistributedEngine {
  /** Matches what `version()` returns. */
  readonly banner: RegExp;
  /** Whether a primary key is hashed unless it is declared `ASC`, which PostgreSQL does not allow in a primary key. */
  readonly hashesKeys: boolean;
  /** An SQL expression for a transaction's effective isolation level. */
  readonly isolationLevelSql: string;
  /** The name of a server setting. Unless that setting is true, the engine silently replaces `READ COMMITTED` with another level. */
  readonly readCommittedSetting: string;
}

const ENGINES: readonly DistributedEngine[] = [
  {
    banner: /^CockroachDB/,
    hashesKeys: false,
    isolationLevelSql: "current_setting('transaction_isolation')",
    readCommittedSetting: 'sql.txn.read_committed_isolation.enabled',
  },
  {
    banner: /-YB-/,
    hashesKeys: true,
    isolationLevelSql: 'yb_get_effective_transaction_isolation_level()',
    readCommittedSetting: 'yb_enable_read_committed_isolation',
  },
];

/**
 * Returns `undefined` for PostgreSQL, and for every engine that is treated like it.
 * @throws PostgresFailure
 */
export async function detectDistributedEngine(client: ClientBase): Promise<DistributedEngine | undefined> {
  const result = await client
    .query<{ banner: string }>('SELECT pg_catalog.version() AS banner')
    .catch(ignoreUnsupported);
  return ENGINES.find(({ banner }) => banner.test(result?.rows[0]?.banner ?? ''));
}

/**
 * Checks that the engine really provides `READ COMMITTED`. With one snapshot for a whole transaction, a node
 * does not see what was committed while it waited for the row lock that serializes the store's writes. It could then
 * assume that a commit whose response was lost had been rolled back, and apply that commit's writes twice.
 * @throws PostgresFailure
 */
export async function ensureReadCommitted(client: ClientBase): Promise<void> {
  const engine = await detectDistributedEngine(client);
  if (!engine) return;
  // `BEGIN` asks for READ COMMITTED. The driver returns one result per statement, so the SELECT's is at index 1.
  const results: unknown = await client.query(`${BEGIN.text}; SELECT ${engine.isolationLevelSql} AS found; ROLLBACK`);
  const found = (results as QueryResult<{ found: string }>[])[1]?.rows[0]?.found;
  if (found === 'read committed') return;
  throw new PostgresFailure(
    'refused',
    `it runs READ COMMITTED transactions as ${found}: set ${engine.readCommittedSetting} to true`,
  );
}
