// Classifies errors from PostgreSQL and its driver, so that callers know whether to retry, reconnect or give up.

import { DatabaseError } from 'pg';
import { StoreFailedError, StoreFullError } from '../../ports/store.ts';

/**
 * What a failure means for the statement that failed.
 * - `undone`: the server rolled it back, and the session is still usable
 * - `lost`: the session is not usable any more, and its last statement may or may not have taken effect
 * - `full`: rolled back because the disk is full
 * - `refused`: the same statement would fail again
 */
export type FailureKind = 'undone' | 'lost' | 'full' | 'refused';

/** A classified database failure. Its message contains no key, value or password, whereas the driver's own errors may quote them. */
export class PostgresFailure extends Error {
  override readonly name = 'PostgresFailure';
  readonly kind: FailureKind;
  /** SQLSTATE, or the error code of the operating system. */
  readonly code: string | undefined;
  /** Whether the database server itself reported it. */
  readonly isFromServer: boolean;

  constructor(kind: FailureKind, message: string, code?: string, isFromServer = false) {
    super(message);
    this.kind = kind;
    this.code = code;
    this.isFromServer = isFromServer;
  }
}

/** A standby is read-only, and may lag behind what was committed. */
export function standbyFailure(): PostgresFailure {
  return new PostgresFailure('lost', 'the server is a standby, but the store needs the primary');
}

export function toPostgresFailure(error: unknown): PostgresFailure {
  if (error instanceof PostgresFailure) return error;
  if (error instanceof DatabaseError) return serverFailure(error);
  const { code, message } = error as NodeJS.ErrnoException;
  const reason = code === undefined ? oneLine(String(message)) : (SYSTEM_REASONS.get(code) ?? code);
  return new PostgresFailure(isProgrammingError(error) ? 'refused' : 'lost', reason, code);
}

/** Whether the error is a bug in Meridian, which a new connection does not fix. */
function isProgrammingError(error: unknown): boolean {
  return error instanceof TypeError || error instanceof RangeError || error instanceof SyntaxError;
}

/** An upsert's error if its table lacks the unique index. `pg_restore --table` does not restore indexes. */
const NO_MATCHING_CONSTRAINT = '42P10';
const MISSING_KEY_REASON =
  'a table has lost its primary key, as after "pg_restore --clean --table"; restore its indexes as the runbook "A table was emptied or restored alone" says';

function serverFailure({ code = '', message }: DatabaseError): PostgresFailure {
  const isRedacted = REDACTED_CLASSES.has(code.slice(0, 2));
  const cause = code === NO_MATCHING_CONSTRAINT ? MISSING_KEY_REASON : oneLine(message);
  const text = isRedacted ? `SQLSTATE ${code}` : `${cause} (SQLSTATE ${code})`;
  return new PostgresFailure(classifySqlState(code), text, code, true);
}

function classifySqlState(code: string): FailureKind {
  if (code === '53100') return 'full';
  if (ROLLED_BACK_CODES.has(code)) return 'undone';
  if (SESSION_LOST_CODES.has(code) || SESSION_LOST_CLASSES.has(code.slice(0, 2))) return 'lost';
  return 'refused';
}

/** Serialization failure, deadlock, lock timeout, cancelled statement. */
const ROLLED_BACK_CODES: ReadonlySet<string> = new Set(['40001', '40P01', '55P03', '57014']);

/** Whether it is a lock timeout (55P03), or a cancelled statement (57014), as after a statement timeout. */
export function isTimeout({ code }: PostgresFailure): boolean {
  return code === '55P03' || code === '57014';
}

/**
 * - 25006: the server is read-only, as a former primary or by an operator's choice
 * - 25P01 to 25P04: the transaction does not exist, has failed, or has timed out
 * - 26000: a prepared statement is gone
 * - 0A000: "feature not supported", which is also reported if the tables of a prepared statement have changed
 * - 40003: the statement's outcome is unknown
 */
const SESSION_LOST_CODES: ReadonlySet<string> = new Set([
  '25006',
  '25P01',
  '25P02',
  '25P03',
  '25P04',
  '26000',
  '0A000',
  '40003',
]);

/**
 * A *class* is the first two characters of an SQLSTATE. In order: connection errors, lack of resources, operator
 * intervention, system errors, internal errors.
 */
const SESSION_LOST_CLASSES: ReadonlySet<string> = new Set(['08', '53', '57', '58', 'XX']);

/** Error classes whose messages are withheld: messages about invalid data and violated constraints quote values. */
const REDACTED_CLASSES: ReadonlySet<string> = new Set(['21', '22', '23']);

/**
 * When a store is opened, these errors are reported immediately, because waiting does not help: wrong credentials (28),
 * an unknown database (3D), and a missing privilege or an invalid statement (42).
 */
const PERMANENT_CLASSES: ReadonlySet<string> = new Set(['28', '3D', '42']);

export function isPermanent({ kind, code = '' }: PostgresFailure): boolean {
  return kind === 'refused' && PERMANENT_CLASSES.has(code.slice(0, 2));
}

const UNTRUSTED =
  "the server's certificate is not signed by a trusted authority; add sslrootcert=CA-FILE to the URL, or sslmode=require to accept any server";
const OTHER_HOST =
  "the server's certificate is for another host; use a host that it names, or sslmode=verify-ca with sslrootcert, or sslmode=require to accept any server";

const SYSTEM_REASONS: ReadonlyMap<string, string> = new Map([
  ['ECONNREFUSED', 'connection refused'],
  ['ECONNRESET', 'connection reset'],
  ['EPIPE', 'connection closed'],
  ['ETIMEDOUT', 'connection timed out'],
  ['ENOTFOUND', 'unknown host'],
  ['EAI_AGAIN', 'the host name cannot be resolved'],
  ['ERR_TLS_CERT_ALTNAME_INVALID', OTHER_HOST],
  ['CERT_HAS_EXPIRED', "the server's certificate has expired"],
  ['UNABLE_TO_VERIFY_LEAF_SIGNATURE', UNTRUSTED],
  ['UNABLE_TO_GET_ISSUER_CERT', UNTRUSTED],
  ['UNABLE_TO_GET_ISSUER_CERT_LOCALLY', UNTRUSTED],
  ['SELF_SIGNED_CERT_IN_CHAIN', UNTRUSTED],
  ['DEPTH_ZERO_SELF_SIGNED_CERT', UNTRUSTED],
]);

/** Converts a failure to the errors of the `Store` port. */
export function toStoreError(error: unknown): Error {
  if (error instanceof StoreFailedError || error instanceof StoreFullError) return error;
  const failure = toPostgresFailure(error);
  if (failure.kind === 'full')
    return new StoreFullError('the disk of the database is full; free some space on the database server', {
      cause: failure,
    });
  return new StoreFailedError(`the database failed: ${failure.message}`, { cause: failure });
}

function oneLine(text: string): string {
  return text.replaceAll(/\s+/g, ' ').trim();
}
