import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { countText } from '@meridian/client/reports/figures';
import { createClient } from '@redis/client';
import { parseRedisUrl, type RedisSettings } from '../../config/redis-url.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { printAll } from '../output/answers.ts';
import { printLine } from '../output/print.ts';
import { isOfApplication, type Use, usesIn } from '../redis-verdicts.ts';

const WAIT_MS = 10_000;

/** Says which of the commands that a Redis server has counted would work on Meridian. Fails if some would not, or if it cannot tell. */
export async function redisCheck(
  server: string,
  flags: { readonly json?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const statistics = await statisticsOf(settingsOf(server), dependencies);
  if (!/^# Commandstats/im.test(statistics))
    throw new CommandFailure(
      EXIT.failed,
      'This server does not count its commands, so nothing can be said. Name a server of Redis or Valkey.',
    );
  const uses = usesIn(statistics);
  const columns = [{ title: 'COMMAND' }, { title: 'CALLS', align: 'right' }, { title: 'ON MERIDIAN' }] as const;
  const rows = uses.map(({ command, calls, verdict, note }) => [
    command.replace('|', ' ').toUpperCase(),
    countText(calls),
    note === '' ? verdict : `${verdict}: ${note}`,
  ]);
  await printAll(uses, columns, rows, flags, dependencies);
  const obstacle = obstacleIn(uses);
  const limits = uses.some(({ verdict }) => verdict === 'depends') ? ', some with limits' : '';
  const summary =
    obstacle ?? `Meridian has all commands that applications have sent since the server began to count${limits}.`;
  if (!flags.json) await printLine(dependencies.stdout, `\n${summary}`);
  if (obstacle) throw new CommandFailure(EXIT.failed);
}

/** Why the check does not pass, if it does not. */
function obstacleIn(uses: readonly Use[]): string | undefined {
  const count = (wanted: Use['verdict']): number => uses.filter(({ verdict }) => verdict === wanted).length;
  if (count('refused') > 0) return `Meridian would refuse ${count('refused')} of these commands.`;
  if (count('unknown') > 0)
    return `The counts do not say whether ${count('unknown')} of these commands would work. Look at what your application sends.`;
  if (uses.some(isOfApplication)) return undefined;
  return 'This server has counted no command of an application, so nothing can be said. Ask again when it has been in use for a while.';
}

function settingsOf(server: string): RedisSettings {
  try {
    return parseRedisUrl(server.includes('://') ? server : `redis://${server}`);
  } catch (error) {
    throw new CommandFailure(EXIT.usage, `SERVER is HOST:PORT or a URL: ${(error as Error).message}`);
  }
}

async function statisticsOf(settings: RedisSettings, { env, folder }: Dependencies): Promise<string> {
  const { servers, isTls, user, passwordFile, rootCertificate, certificate, key } = settings;
  const read = (file: string | undefined) =>
    file === undefined ? undefined : readFileSync(resolve(folder, file), 'utf8');
  const { host, port } = servers[0] as RedisSettings['servers'][number];
  const password = settings.password ?? read(passwordFile)?.trim() ?? env.REDISCLI_AUTH;
  const tls = isTls ? ({ tls: true, ca: read(rootCertificate), cert: read(certificate), key: read(key) } as const) : {};
  const client = createClient({
    // Old servers know neither HELLO nor CLIENT SETINFO, and the command should add little to what it counts.
    RESP: 2,
    disableClientInfo: true,
    socket: { host, port, reconnectStrategy: false, connectTimeout: WAIT_MS, socketTimeout: WAIT_MS, ...tls },
    ...(user === undefined ? {} : { username: user }),
    ...(password === undefined ? {} : { password }),
  }).on('error', () => {});
  try {
    await client.connect();
    return String(await client.info('commandstats'));
  } catch (error) {
    const { message, code } = error as NodeJS.ErrnoException;
    const isLogin = /^(?:NOAUTH|WRONGPASS)/.test(message);
    const advice = isLogin
      ? ' Put the password into REDISCLI_AUTH, or into a URL: redis://user:password@HOST:PORT.'
      : '';
    const problem = `Cannot read INFO commandstats from ${host}:${port}: ${(message || code)?.replace(/\.?$/, '.')}`;
    throw new CommandFailure(code === undefined ? EXIT.failed : EXIT.unreachable, problem + advice);
  } finally {
    if (client.isOpen) client.destroy();
  }
}
