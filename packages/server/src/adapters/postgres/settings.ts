// Connection settings and timeouts for PostgreSQL stores.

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
  /** Sent to the server at login. Some hosting providers use it to select the cluster. */
  readonly options?: string | undefined;
  readonly applicationName?: string | undefined;
  readonly connectTimeoutMs?: number | undefined;
  /** True if the host is known to be a pooler. Otherwise each connection detects whether it is. */
  readonly isPooled?: boolean | undefined;
  /** The PostgreSQL schema of the tables. */
  readonly schema: string;
  /** The number of connections for reads. Write transactions use one additional connection. */
  readonly poolSize: number;
  readonly statementTimeoutMs: number;
}

/** Describes the database for messages, without user and password. */
export function describeDatabase(settings: PostgresSettings): string {
  return `${addressesOf(settings).map(addressText).join()}/${settings.database}`;
}

export function addressesOf({ host, port, otherHosts = [] }: PostgresSettings): readonly Address[] {
  return [{ host, port }, ...otherHosts];
}

export function addressText({ host, port }: Address): string {
  return `${host.includes(':') ? `[${host}]` : host}:${port}`;
}

/**
 * If a node freezes during a transaction (SIGSTOP, a hung machine), the server ends its session after this time,
 * so that other nodes can write. This is far longer than a transaction takes, yet still an acceptable write
 * latency for an application. A node that was only paused retries its transaction.
 */
export const IDLE_IN_TRANSACTION_MS = 2_000;
/** How long a transaction waits for the store's lock: longer than a frozen node can hold it. */
export const LOCK_TIMEOUT_MS = 4_000;
/**
 * The server's `tcp_user_timeout`. It ends a session whose client has stopped reading, which the other timeouts cannot
 * do, because the server does not check them while it sends.
 */
export const TCP_USER_TIMEOUT_MS = 4_000;
export const CONNECT_TIMEOUT_MS = 3_000;
/**
 * The timeout for DDL statements. A distributed engine needs seconds to create even an empty table or
 * index, because the change must reach all its servers.
 */
export const DDL_TIMEOUT_MS = 120_000;
/** How much longer than the server's own statement timeout a client waits before it drops the connection. */
export const RESPONSE_GRACE_MS = 1_000;
/** How long to wait for the server when a connection is closed. */
export const CLOSE_TIMEOUT_MS = 2_000;
/** How long a connection may be quiet before TCP keepalive probes start. */
export const KEEP_ALIVE_MS = 10_000;
/** A connection that has been unused for this long is closed. */
export const POOL_IDLE_MS = 60_000;
/** A transaction or a read is retried for at most this long after its first attempt. */
export const RETRY_MS = 5_000;
/** Opening the store is retried for at most this long. */
export const OPEN_MS = 10_000;
/** The initial and the maximum backoff between attempts. */
export const PAUSE_MS_MIN = 10;
export const PAUSE_MS_MAX = 500;
/**
 * How many transactions the database retains, to look up the outcome of a commit whose response was lost. At
 * 2,000 transactions per second this is 10 seconds: twice as long as a lookup is retried.
 */
export const TRANSACTIONS_KEPT = 20_000;
