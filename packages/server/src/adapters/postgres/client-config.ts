// Translates a store's PostgreSQL settings into the options of the `pg` driver, including its password and TLS files.

import { readFile } from 'node:fs/promises';
import type { ConnectionOptions } from 'node:tls';
import type { ClientConfig } from 'pg';
import { readTlsFiles, UnreadableFile } from '../system/tls-files.ts';
import { PostgresFailure } from './failures.ts';
import {
  CONNECT_TIMEOUT_MS,
  KEEP_ALIVE_MS,
  type PostgresSettings,
  type PostgresTls,
  RESPONSE_GRACE_MS,
} from './settings.ts';

/**
 * The driver's settings for every connection.
 * @throws PostgresFailure if a certificate cannot be read
 */
export function clientConfig(settings: PostgresSettings): ClientConfig {
  const { host, port, database, user, tls, statementTimeoutMs } = settings;
  return {
    host,
    port,
    database,
    user,
    // Always a function: without one, the driver looks for a password in files of its own choice.
    password: () => loadPassword(settings),
    // A list of hosts may include a Unix socket, on which PostgreSQL has no TLS.
    ssl: !host.startsWith('/') && tlsOptions(tls),
    enableChannelBinding: settings.channelBinding !== undefined,
    options: settings.options,
    pipeline: true,
    keepAlive: true,
    keepAliveInitialDelayMillis: KEEP_ALIVE_MS,
    // In a pool, this also limits the wait for a free connection.
    connectionTimeoutMillis: settings.connectTimeoutMs ?? CONNECT_TIMEOUT_MS,
    query_timeout: statementTimeoutMs + RESPONSE_GRACE_MS,
    application_name: settings.applicationName ?? 'meridian',
  };
}

async function loadPassword({ password, passwordFile }: PostgresSettings): Promise<string> {
  if (passwordFile === undefined) return password ?? '';
  try {
    return (await readFile(passwordFile, 'utf8')).replace(/\r?\n$/, '');
  } catch (error) {
    throw failureForUnreadableFile(
      new UnreadableFile('the password file', passwordFile, error as NodeJS.ErrnoException),
    );
  }
}

function tlsOptions(tls: PostgresTls): false | ConnectionOptions {
  if (tls.mode === 'disable') return false;
  const files = loadTlsFiles(tls);
  if (tls.mode === 'verify-full') return files;
  // As in libpq, specifying a root certificate implies that the server's certificate is verified against it.
  if (tls.mode === 'verify-ca' || tls.rootCertificate !== undefined) {
    return { ...files, checkServerIdentity: () => undefined };
  }
  return { ...files, rejectUnauthorized: false };
}

function loadTlsFiles(tls: PostgresTls): ConnectionOptions {
  try {
    return readTlsFiles(tls);
  } catch (error) {
    throw error instanceof UnreadableFile ? failureForUnreadableFile(error) : error;
  }
}

function failureForUnreadableFile({ message, code }: UnreadableFile): PostgresFailure {
  return new PostgresFailure('refused', message, code);
}
