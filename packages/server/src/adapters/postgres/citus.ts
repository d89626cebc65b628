// Support for Citus, the extension that distributes PostgreSQL across a coordinator and workers.
// With schema-based sharding, Citus keeps each table of a store as one shard, and all of them on one worker. The tables on the coordinator
// are empty, and the coordinator's settings say nothing about the worker's.

import type { Client } from 'pg';
import { PostgresFailure } from './failures.ts';
import type { StatementResult } from './pipeline.ts';
import type { PostgresReads } from './reads.ts';
import { namedStatement } from './statement.ts';

/** The column of `citus.version` in the result of `SAFEGUARDS`. */
const CITUS_VERSION_CELL = 5;

/**
 * Whether the server has loaded Citus. `safeguards` is the result of `SAFEGUARDS`, the statement that reads the
 * server's durability settings and Citus version. Citus must be loaded at server startup, so the answer cannot change
 * during a session.
 */
export function isCitus(safeguards: StatementResult | undefined): boolean {
  return Boolean(safeguards?.rows[0]?.[CITUS_VERSION_CELL]);
}

const IS_DISTRIBUTED = namedStatement(
  'is_distributed',
  'SELECT 1 FROM pg_catalog.pg_dist_schema JOIN pg_catalog.pg_namespace ON oid = schemaid WHERE nspname = $1',
);
const ON_WORKER = namedStatement(
  'on_worker',
  'SELECT result FROM pg_catalog.run_command_on_shards($1::regclass, $2) WHERE success',
);

/** Whether the schema is distributed. Call it only for a database with the Citus extension. */
export async function isDistributed(reads: PostgresReads, schema: string): Promise<boolean> {
  return (await reads.run(IS_DISTRIBUTED, schema)).length > 0;
}

/**
 * Runs a single-value query on the worker that holds a distributed schema. `%L` in the query stands for
 * the name of the shard of the store's table `records`. Returns `undefined` if the worker fails.
 */
export async function queryCitusWorker(
  reads: PostgresReads,
  schema: string,
  query: string,
): Promise<string | undefined> {
  const rows = await reads.run(ON_WORKER, `"${schema}".records`, query);
  return rows[0]?.[0] as string | undefined;
}

/** Whether the database has the extension, whether or not the store's schema is distributed. */
export async function hasCitus(client: Client): Promise<boolean> {
  return (await client.query("SELECT 1 FROM pg_catalog.pg_extension WHERE extname = 'citus'")).rows.length > 0;
}

const INSUFFICIENT_PRIVILEGE = '42501';
const ROLE_ADVICE =
  'Citus does not copy a role to its workers if the role is older than the extension, or was created in another database. ' +
  'As a superuser, connect to this database and run: ALTER DATABASE <database> OWNER TO <role>';

/**
 * Adds `ROLE_ADVICE` to the failure of a schema migration, if the server runs Citus and the database role is missing or
 * lacks a privilege. Checking for Citus rolls back the client's transaction.
 */
export async function withCitusRoleAdvice(client: Client, failure: PostgresFailure): Promise<PostgresFailure> {
  if (failure.code !== INSUFFICIENT_PRIVILEGE && !/role ".*" does not exist/.test(failure.message)) return failure;
  const isOnCitus = await client
    .query('ROLLBACK')
    .then(() => hasCitus(client))
    .catch(() => false);
  return isOnCitus
    ? new PostgresFailure('refused', `${failure.message}. ${ROLE_ADVICE}`, INSUFFICIENT_PRIVILEGE)
    : failure;
}
