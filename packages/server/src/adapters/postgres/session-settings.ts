// Applies Meridian's session settings. A direct connection gets them once. A pooler may give each
// transaction a different session, which other programs use too. Behind a pooler, the settings
// therefore apply only within each transaction (they are *local*), and no statement stays prepared.
// An *engine* is PostgreSQL or a compatible database, such as CockroachDB.

import type { ClientBase, QueryResult } from 'pg';
import { PostgresFailure, standbyFailure, toPostgresFailure } from './failures.ts';
import { type BoundStatement, bind, disablePreparedStatements, type StatementResult } from './pipeline.ts';
import { IDLE_IN_TRANSACTION_MS, LOCK_TIMEOUT_MS, type PostgresSettings, TCP_USER_TIMEOUT_MS } from './settings.ts';

type Setting = readonly [name: string, value: string | number];

/** Some engines report an unknown setting this way. */
const FEATURE_NOT_SUPPORTED = '0A000';
const IS_STANDBY = 'pg_catalog.pg_is_in_recovery()';
/** Compresses large records with lz4. The default, pglz, takes several times as long, while the store is locked. */
const LZ4: Setting = ['default_toast_compression', 'lz4'];

/**
 * Applies the settings that every session needs. Behind a pooler it changes nothing, and returns the statement that
 * must apply them in each transaction. That statement's first cell says whether the server is a standby, or is always
 * false if the engine cannot tell.
 * An engine that does not support a setting is used without it (docs/operations/postgres.md).
 * @throws PostgresFailure if the connection is lost, or the server is a standby
 */
export async function setUpSession(
  client: ClientBase,
  settings: PostgresSettings,
): Promise<BoundStatement | undefined> {
  const isPooled = settings.isPooled || (await isBehindPooler(client, settings));
  const wantedSettings = sessionSettings(settings);
  const queryIfSupported = (text: string) =>
    client.query({ text, rowMode: 'array' }).then(({ rows }) => rows, ignoreUnsupported);
  // Outside a transaction, a local setting expires immediately. So behind a pooler this only tests
  // whether the engine supports the setting.
  const [recovery, lz4, ...results] = await Promise.all([
    queryIfSupported(`SELECT ${IS_STANDBY}`),
    queryIfSupported(lz4IfAvailable(isPooled)),
    ...wantedSettings.map((one) =>
      queryIfSupported(isPooled ? `SELECT ${localSettingSql(one)}` : `SET ${one[0]} = ${one[1]}`),
    ),
  ]);
  rejectStandby({ rows: recovery ?? [] });
  if (!isPooled) return undefined;
  disablePreparedStatements(client);
  const supportedSettings = wantedSettings.filter((_setting, at) => results[at] !== undefined);
  if (lz4?.length) supportedSettings.push(LZ4);
  return bind({
    name: 'local_settings',
    text: `SELECT ${[recovery ? IS_STANDBY : 'false', ...supportedSettings.map(localSettingSql)].join()}`,
  });
}

/**
 * Throws if the result's first cell, the value of `IS_STANDBY`, is true. Behind a pooler, call it with the result of
 * the statement from `setUpSession`, because a pooler can switch servers at any time.
 * @throws PostgresFailure
 */
export function rejectStandby({ rows }: Pick<StatementResult, 'rows'>): void {
  if (rows[0]?.[0] === 't' || rows[0]?.[0] === true) throw standbyFailure();
}

/** @throws PostgresFailure if the server is a standby */
export async function ensurePrimary(client: ClientBase): Promise<void> {
  const result = await client.query({ text: `SELECT ${IS_STANDBY}`, rowMode: 'array' }).catch(ignoreUnsupported);
  if (result) rejectStandby(result);
}

/**
 * The same check as libpq's `target_session_attrs=read-write`. The failure kind `lost` marks the session as unusable.
 * @throws PostgresFailure
 */
export async function rejectReadOnly(client: ClientBase): Promise<void> {
  const { rows } = await client.query({ text: 'SHOW transaction_read_only', rowMode: 'array' });
  if (rows[0]?.[0] === 'on')
    throw new PostgresFailure('lost', 'the server is read-only, but the store needs a writable primary');
}

/**
 * Compares the server's process id with the one that was announced when the connection opened (`processID`). A pooler
 * announces a fake id, because no single server process belongs to the connection.
 */
async function isBehindPooler(client: ClientBase, { statementTimeoutMs }: PostgresSettings): Promise<boolean> {
  // The timeout of the database role may be too short even for this.
  const text = `SET LOCAL statement_timeout = ${statementTimeoutMs}; SELECT pg_catalog.pg_backend_pid() AS pid`;
  const results = (await client.query(text).catch(ignoreUnsupported)) as QueryResult<{ pid: unknown }>[] | undefined;
  return Number(results?.[1]?.rows[0]?.pid) !== (client as ClientBase & { processID?: number }).processID;
}

/**
 * Builds a query that returns a row if it has applied `LZ4`. An operator's explicit setting is kept,
 * because a standby may be built without lz4, and could not read the data.
 */
function lz4IfAvailable(isLocal: boolean): string {
  const [name, value] = LZ4;
  return `SELECT pg_catalog.set_config(name, '${value}', ${isLocal}) FROM pg_catalog.pg_settings
    WHERE name = '${name}' AND source = 'default' AND '${value}' = ANY(enumvals)`;
}

/** The SQL argument `true` limits the setting to the current transaction. */
function localSettingSql([name, value]: Setting): string {
  return `pg_catalog.set_config('${name}', '${value}', true)`;
}

function sessionSettings({ statementTimeoutMs }: PostgresSettings): readonly Setting[] {
  return [
    ['statement_timeout', statementTimeoutMs],
    ['lock_timeout', LOCK_TIMEOUT_MS],
    ['idle_in_transaction_session_timeout', IDLE_IN_TRANSACTION_MS],
    ['tcp_user_timeout', TCP_USER_TIMEOUT_MS],
    // A role may have these timeouts to end forgotten sessions and transactions. Meridian ends its own.
    ['idle_session_timeout', 0],
    ['transaction_timeout', 0],
    // Keeps a function in another schema from shadowing a built-in one. All statements name the schema of their tables.
    ['search_path', 'pg_catalog'],
    ['bytea_output', 'hex'],
    // Every statement here can use an index. Without these settings, a plan made while the tables were small would scan whole
    // tables until they are next analysed, and a bitmap scan would read a whole range before returning its first row.
    ['enable_seqscan', 'off'],
    ['enable_bitmapscan', 'off'],
    ['jit', 'off'],
  ];
}

/**
 * Ignores the error from an engine that does not support the statement.
 * @throws PostgresFailure for every other error
 */
export function ignoreUnsupported(error: unknown): undefined {
  const failure = toPostgresFailure(error);
  // `refused` means that the same statement would fail again.
  if (failure.kind !== 'refused' && failure.code !== FEATURE_NOT_SUPPORTED) throw failure;
  return undefined;
}
