import type { TlsFiles } from '../system/tls-files.ts';

/** How connections are encrypted, in the terms of libpq. */
export interface PostgresTls extends TlsFiles {
  readonly mode: 'disable' | 'require' | 'verify-ca' | 'verify-full';
}

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Which database to use, and how. */
export interface PostgresSettings extends Address {
  /** More servers, any of which may be the primary. */
  readonly otherHosts?: readonly Address[] | undefined;
  /** Whether a primary that is set to read-only is rejected, instead of being used for reads. */
  readonly needsWritable?: boolean | undefined;
  readonly database: string;
  readonly user: string;
  readonly password?: string | undefined;
  /** Read for each connection, so that the password can change without a restart. */
  readonly passwordFile?: string | undefined;
  readonly tls: PostgresTls;
  /** Whether the login is tied to the server's certificate. Needs TLS. */
  readonly channelBinding?: 'prefer' | 'require' | undefined;
  /** Sent to the server with the login. Some hosts choose the cluster by it. */
  readonly options?: string | undefined;
  readonly applicationName?: string | undefined;
  readonly connectTimeoutMs?: number | undefined;
  /** True if the host is known to be a pooler. Otherwise each connection finds that out. */
  readonly isPooled?: boolean | undefined;
  /** The PostgreSQL schema of the tables. */
  readonly schema: string;
  /** Connections for reads. Transactions use one more. */
  readonly poolSize: number;
  readonly statementTimeoutMs: number;
}

/** The database for messages: without user and password. */
export function placeOf(settings: PostgresSettings): string {
  return `${addressesOf(settings).map(addressText).join()}/${settings.database}`;
}

export function addressesOf({ host, port, otherHosts = [] }: PostgresSettings): readonly Address[] {
  return [{ host, port }, ...otherHosts];
}

export function addressText({ host, port }: Address): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/**
 * If a node freezes during a transaction (SIGSTOP, a machine that hangs), the server ends its session after this time,
 * so that other nodes can write. Far longer than a transaction takes, and what an application still accepts for a write. A node that was
 * only paused repeats its transaction.
 */
export const IDLE_IN_TRANSACTION_MS = 2_000;
/** How long a transaction waits for the store's lock: longer than a frozen node can hold it. */
export const LOCK_TIMEOUT_MS = 4_000;
/** Also ends a session whose client stops reading: the server does not check its other timeouts while it sends. */
export const UNSENT_BYTES_MS = 4_000;
export const CONNECT_TIMEOUT_MS = 3_000;
/** A distributed engine needs seconds to create even an empty table or index, because all its servers must learn of it. */
export const DEFINITION_TIMEOUT_MS = 120_000;
/** How much longer than the server's own statement timeout a client waits before it drops the connection. */
export const RESPONSE_GRACE_MS = 1_000;
/** How long to wait for the server when a connection is closed. */
export const CLOSE_TIMEOUT_MS = 2_000;
export const KEEP_ALIVE_MS = 10_000;
export const POOL_IDLE_MS = 60_000;
/** No new attempt of a transaction or a read begins after this time. */
export const RETRY_MS = 5_000;
export const OPEN_MS = 10_000;
/** Pauses between attempts: the first, and the longest. */
export const PAUSE_MS_MIN = 10;
export const PAUSE_MS_MAX = 500;
/**
 * How many transactions the database remembers, to look up one whose answer was lost. At 2,000 transactions a second
 * this is 10 seconds: twice as long as a lookup is tried.
 */
export const TRANSACTIONS_KEPT = 20_000;
