import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { createClient } from '@redis/client';
import { parseRedisUrl, type RedisSettings } from '../../config/redis-url.ts';
import { COMMANDS } from '../../resp/commands/table.ts';
import { whyUnsupported } from '../../resp/commands/unsupported.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { printAll } from '../output/answers.ts';
import { countText } from '../output/figures.ts';
import { printLine } from '../output/print.ts';

const WAIT_MS = 10_000;

interface Use {
  readonly command: string;
  readonly calls: number;
  /** `depends`: see the note. `ignored`: what operators and tools send, not applications. */
  readonly verdict: 'refused' | 'depends' | 'works' | 'ignored';
  readonly note: string;
}

const ORDER: readonly Use['verdict'][] = ['refused', 'depends', 'works', 'ignored'];
const SCRIPTS = 'only the scripts of some libraries for locks and rate limits';
const DEPENDS: Readonly<Record<string, string>> = {
  eval: SCRIPTS,
  evalsha: SCRIPTS,
  'script|load': SCRIPTS,
  multi: 'not isolated in eventual namespaces, and on one key in strong ones',
  watch: 'one key, in strong namespaces',
};
const OF_OPERATORS =
  /^(?:acl|bg\w+|client|cluster|command|config|debug|lastsave|latency|memory|monitor|p?sync|replconf|replicaof|save|slaveof|slowlog)(?:\||$)/;

/** Says which of the commands that a Redis server has counted would work on Meridian. Fails if some would not. */
export async function redisCheck(
  server: string,
  flags: { readonly json?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const uses = usesIn(await statisticsOf(settingsOf(server), dependencies));
  const columns = [{ title: 'COMMAND' }, { title: 'CALLS', align: 'right' }, { title: 'ON MERIDIAN' }] as const;
  const rows = uses.map(({ command, calls, verdict, note }) => [
    command.replace('|', ' ').toUpperCase(),
    countText(calls),
    note === '' ? verdict : `${verdict}: ${note}`,
  ]);
  await printAll(uses, columns, rows, flags, dependencies);
  const [refused = 0, depends = 0] = ORDER.map((verdict) => uses.filter((use) => use.verdict === verdict).length);
  const summary =
    refused > 0
      ? `Meridian would refuse ${refused} of these commands.`
      : `Meridian has all commands that applications have sent since the server began to count${depends > 0 ? ', some with limits' : ''}.`;
  if (!flags.json) await printLine(dependencies.stdout, `\n${summary}`);
  if (refused > 0) throw new CommandFailure(EXIT.failed);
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

function usesIn(statistics: string): readonly Use[] {
  if (!/^# Commandstats/im.test(statistics))
    throw new CommandFailure(
      EXIT.failed,
      'This server does not count its commands, so nothing can be said. Name a server of Redis or Valkey.',
    );
  return Array.from(statistics.matchAll(/^cmdstat_([\w.|-]+):calls=(\d+)/gm), ([, command = '', calls]) => ({
    command,
    calls: Number(calls),
    ...verdictOn(command.toLowerCase()),
  })).sort((one, other) => ORDER.indexOf(one.verdict) - ORDER.indexOf(other.verdict) || other.calls - one.calls);
}

function verdictOn(command: string): Pick<Use, 'verdict' | 'note'> {
  const [name = '', subcommand] = command.split('|');
  const known = COMMANDS.get(name);
  if (known && (subcommand === undefined || known.subcommands?.includes(subcommand)))
    return { verdict: DEPENDS[command] ? 'depends' : 'works', note: DEPENDS[command] ?? '' };
  if (OF_OPERATORS.test(command) && command !== 'client|tracking')
    return { verdict: 'ignored', note: 'refused, but sent by tools, not by applications' };
  return { verdict: 'refused', note: whyUnsupported(name) ?? 'Meridian does not know it' };
}
