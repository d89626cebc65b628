import { resolve } from 'node:path';
import { createClient } from '@redis/client';
import { standaloneOptions } from '../../../adapters/redis/redis-connection.ts';
import { readTlsFiles } from '../../../adapters/system/tls-files.ts';
import { readConfiguredFile } from '../../../config/read-file.ts';
import { parseRedisUrl, type RedisSettings } from '../../../config/redis-url.ts';
import type { Dependencies } from '../../dependencies.ts';
import { CommandFailure, EXIT } from '../../exit-codes.ts';

const TIMEOUT_MS = 30_000;

/** A connection to a Redis server that a command, such as `import`, reads from. */
export interface RedisSourceConnection {
  /** The server's address, without credentials. */
  readonly name: string;
  readonly database: number;
  /**
   * Strings are returned as buffers. Commands that are sent together share a round trip.
   * @throws CommandFailure
   */
  send<Reply>(...words: readonly (string | Buffer)[]): Promise<Reply>;
  close(): void;
}

/**
 * Connects to `server`, which is `HOST:PORT` or a Redis URL from the command line.
 * @throws CommandFailure
 */
export async function connectToRedis(
  server: string,
  { env, workingDirectory: directory }: Pick<Dependencies, 'env' | 'workingDirectory'>,
): Promise<RedisSourceConnection> {
  const settings = parseServerArgument(server, env.REDISCLI_AUTH);
  const { servers, isCluster, passwordFile, rootCertificate, certificate, key, database } = settings;
  if (isCluster)
    throw new CommandFailure(
      EXIT.usage,
      'This command does not accept a Redis Cluster URL. Name one primary of the cluster at a time, as redis://HOST:PORT.',
    );
  // `system` is not a path: it selects the system's CA certificates.
  const resolvePath = (file: string | undefined) =>
    file === undefined || file === 'system' ? file : resolve(directory, file);
  const { host, port } = servers[0] as RedisSettings['servers'][number];
  const passwordFileContent =
    passwordFile && readConfiguredFile(resolve(directory, passwordFile), 'there is no such password file');
  const password = settings.password ?? passwordFileContent?.toString().trim();
  const tls = readTlsFiles({
    rootCertificate: resolvePath(rootCertificate),
    certificate: resolvePath(certificate),
    key: resolvePath(key),
  });
  const options = standaloneOptions({ ...settings, password, tls });
  const client = createClient({
    ...options,
    // Old servers do not support CLIENT SETINFO.
    disableClientInfo: true,
    commandsQueueMaxLength: 0,
    // The timeout counts only while no data arrives, and pings keep an idle connection active.
    socket: { ...options.socket, reconnectStrategy: false, connectTimeout: TIMEOUT_MS, socketTimeout: TIMEOUT_MS },
  }).on('error', () => {});
  const close = (): void => {
    if (client.isOpen) client.destroy();
  };
  const awaitReply = async <Reply>(what: string, reply: Promise<unknown>): Promise<Reply> => {
    try {
      return (await reply) as Reply;
    } catch (error) {
      throw toCommandFailure(
        error as NodeJS.ErrnoException,
        `Cannot read ${what} from ${host}:${port}`,
        client.isReady,
      );
    }
  };
  await awaitReply('anything', client.connect()).catch((error: unknown) => {
    close();
    throw error;
  });
  return {
    name: `${host}:${port}${database === 0 ? '' : `/${database}`}`,
    database,
    close,
    send: (...words) => awaitReply(String(words[0]), client.sendCommand(words)),
  };
}

function parseServerArgument(server: string, password: string | undefined): RedisSettings {
  try {
    return parseRedisUrl(/^rediss?:\/|:\/\//.test(server) ? server : `redis://${server}`, password);
  } catch (error) {
    const advice = server.includes('@')
      ? '. Percent-encode special characters of a password, or put it into REDISCLI_AUTH'
      : '';
    throw new CommandFailure(
      EXIT.usage,
      `The Redis address must be HOST:PORT or a valid URL: ${(error as Error).message}${advice}`,
    );
  }
}

function toCommandFailure(
  { message, code }: NodeJS.ErrnoException,
  problem: string,
  isConnected: boolean,
): CommandFailure {
  const isLoginFailure = /^(?:NOAUTH|WRONGPASS)/.test(message);
  const protocolAdvice = /closed|timeout/i.test(message)
    ? ' Check that a Redis runs there, and use rediss:// only if it has TLS.'
    : '';
  const advice = isLoginFailure
    ? ' Put the password into REDISCLI_AUTH, and a user, if there is one, into the URL: redis://user@HOST:PORT.'
    : protocolAdvice;
  // An error reply from Redis starts with a code in capitals, such as `ERR`. It shows that the server was reached.
  const isRejection = isLoginFailure || isConnected || /^[A-Z]+ /.test(message);
  return new CommandFailure(
    isRejection ? EXIT.failed : EXIT.unreachable,
    `${problem}: ${(message || code)?.replace(/\.?$/, '.')}${advice}`,
  );
}
