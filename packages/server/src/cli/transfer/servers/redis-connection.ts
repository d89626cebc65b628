import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { createClient, RESP_TYPES } from '@redis/client';
import { parseRedisUrl, type RedisSettings } from '../../../config/redis-url.ts';
import type { Dependencies } from '../../dependencies.ts';
import { CommandFailure, EXIT } from '../../exit-codes.ts';

const WAIT_MS = 30_000;
const AS_BYTES = { typeMapping: { [RESP_TYPES.BLOB_STRING]: Buffer } };

export interface RedisConnection {
  /** Without the login. */
  readonly name: string;
  readonly database: number;
  /** Strings come back as buffers. Commands that are sent together share a round trip. @throws CommandFailure */
  send<Reply>(...words: readonly (string | Buffer)[]): Promise<Reply>;
  close(): void;
}

/** @throws CommandFailure */
export async function connectToRedis(
  server: string,
  { env, folder }: Pick<Dependencies, 'env' | 'folder'>,
): Promise<RedisConnection> {
  const settings = settingsOf(server);
  const { servers, isTls, user, passwordFile, rootCertificate, certificate, key, database } = settings;
  const read = (file: string | undefined) =>
    file === undefined ? undefined : readFileSync(resolve(folder, file), 'utf8');
  const { host, port } = servers[0] as RedisSettings['servers'][number];
  const password = settings.password ?? read(passwordFile)?.trim() ?? env.REDISCLI_AUTH;
  const tls = isTls ? ({ tls: true, ca: read(rootCertificate), cert: read(certificate), key: read(key) } as const) : {};
  const client = createClient({
    // Old servers know neither HELLO nor CLIENT SETINFO.
    RESP: 2,
    disableClientInfo: true,
    socket: { host, port, reconnectStrategy: false, connectTimeout: WAIT_MS, ...tls },
    ...(user === undefined ? {} : { username: user }),
    ...(password === undefined ? {} : { password }),
    ...(database === 0 ? {} : { database }),
  }).on('error', () => {});
  const close = (): void => {
    clearInterval(watchdog);
    if (client.isOpen) client.destroy();
  };
  // The socket's own timeout would also end a connection that is idle while Meridian is slow.
  let [waiting, answers, answersBefore] = [0, 0, -1];
  const watchdog = setInterval(() => {
    if (waiting > 0 && answers === answersBefore) close();
    answersBefore = waiting > 0 ? answers : -1;
  }, WAIT_MS / 2).unref();
  const awaited = async <Reply>(what: string, reply: Promise<unknown>): Promise<Reply> => {
    waiting += 1;
    try {
      return (await reply) as Reply;
    } catch (error) {
      throw failureOf(error as NodeJS.ErrnoException, `Cannot read ${what} from ${host}:${port}`, client.isReady);
    } finally {
      [waiting, answers] = [waiting - 1, answers + 1];
    }
  };
  await awaited('anything', client.connect()).catch((error: unknown) => {
    close();
    throw error;
  });
  return {
    name: `${host}:${port}${database === 0 ? '' : `/${database}`}`,
    database,
    close,
    send: (...words) => awaited(String(words[0]), client.sendCommand(words, AS_BYTES)),
  };
}

function settingsOf(server: string): RedisSettings {
  try {
    return parseRedisUrl(/^rediss?:\/|:\/\//.test(server) ? server : `redis://${server}`);
  } catch (error) {
    const advice = server.includes('@')
      ? '. Percent-encode special characters of a password, or put it into REDISCLI_AUTH'
      : '';
    throw new CommandFailure(EXIT.usage, `SERVER is HOST:PORT or a URL: ${(error as Error).message}${advice}`);
  }
}

function failureOf({ message, code }: NodeJS.ErrnoException, problem: string, isConnected: boolean): CommandFailure {
  const isLogin = /^(?:NOAUTH|WRONGPASS)/.test(message);
  const ofProtocol = /closed|timeout/i.test(message)
    ? ' Check that a Redis runs there, and use rediss:// only if it has TLS.'
    : '';
  const advice = isLogin
    ? ' Put the password into REDISCLI_AUTH, or into a URL: redis://user:password@HOST:PORT.'
    : ofProtocol;
  const isRefusal = isLogin || isConnected || /^[A-Z]+ /.test(message);
  return new CommandFailure(
    isRefusal ? EXIT.failed : EXIT.unreachable,
    `${problem}: ${(message || code)?.replace(/\.?$/, '.')}${advice}`,
  );
}
