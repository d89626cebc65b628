import { countText } from '@meridian/client/reports/figures';
import { settingsFor } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { printLine, printNotice } from '../output/print.ts';
import { printTableOrJson } from '../output/results.ts';
import { connectToRedis, type RedisSourceConnection } from '../transfer/servers/redis-connection.ts';
import { RedisSource } from '../transfer/servers/redis-source.ts';
import { surveySource } from '../transfer/servers/survey.ts';
import { type CommandUsage, classifyCommandStats, isApplicationCommand } from './redis-verdicts.ts';

/** The number of keys to check, which takes a few seconds. `import --dry-run` checks all keys. */
const KEYS_MAX = 100_000;

/** The result of checking the server's keys and its eviction. */
interface DataCheck {
  readonly lines: readonly string[];
  /** Why the data prevents a migration to Meridian, if it does. */
  readonly obstacle: string | undefined;
}

/**
 * Implements `meridian redis-check`: reports which commands in a Redis server's statistics, and which of its
 * keys, would work on Meridian. Fails if some would not, or if the result is inconclusive.
 */
export async function redisCheck(
  server: string,
  flags: { readonly json?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const { statistics, data } = await inspectServer(server, dependencies);
  if (!/^# Commandstats/im.test(statistics))
    throw new CommandFailure(
      EXIT.failed,
      'This server does not count its commands (INFO commandstats), so compatibility cannot be checked. Give the address of a Redis or Valkey server.',
    );
  const usages = classifyCommandStats(statistics);
  const columns = [{ title: 'COMMAND' }, { title: 'CALLS', align: 'right' }, { title: 'ON MERIDIAN' }] as const;
  const rows = usages.map(({ command, calls, verdict, note }) => [
    command.replace('|', ' ').toUpperCase(),
    countText(calls),
    note === '' ? verdict : `${verdict}: ${note}`,
  ]);
  await printTableOrJson(usages, columns, rows, flags, dependencies);
  const obstacle = findCommandObstacle(usages);
  const limits = usages.some(({ verdict }) => verdict === 'depends') ? ', some with limits' : '';
  const summary =
    obstacle ??
    `Meridian supports all commands that applications have sent since the Redis server started or reset its statistics${limits}.`;
  if (!flags.json) await printLine(dependencies.stdout, `\n${summary}`);
  for (const line of [...data.lines, ...(data.obstacle ? [data.obstacle] : [])])
    await printNotice(flags.json ? dependencies.stderr : dependencies.stdout, line, flags);
  if (obstacle ?? data.obstacle) throw new CommandFailure(EXIT.failed);
}

/** The reason why the check fails, or `undefined` if it passes. */
function findCommandObstacle(usages: readonly CommandUsage[]): string | undefined {
  const count = (wanted: CommandUsage['verdict']): number => usages.filter(({ verdict }) => verdict === wanted).length;
  if (count('refused') > 0) return `Meridian would reject ${count('refused')} of these commands.`;
  if (count('unknown') > 0)
    return `The statistics do not show whether ${count('unknown')} of these commands would work. Check which subcommands and arguments your application sends with the commands marked "unknown".`;
  if (usages.some(isApplicationCommand)) return undefined;
  return 'This server has counted no application commands, so compatibility cannot be checked. Try again when it has been in use for a while.';
}

async function inspectServer(
  server: string,
  dependencies: Dependencies,
): Promise<{ readonly statistics: string; readonly data: DataCheck }> {
  const redis = await connectToRedis(server, dependencies);
  try {
    return { statistics: String(await redis.send('INFO', 'commandstats')), data: await checkData(redis, dependencies) };
  } finally {
    redis.close();
  }
}

async function checkData(redis: RedisSourceConnection, dependencies: Dependencies): Promise<DataCheck> {
  const source = await RedisSource.open(redis, { prefix: '', ...settingsFor(['valueBytesMax'], {}, dependencies) });
  const survey = await surveySource(source, () => undefined, KEYS_MAX).catch((error: unknown) => error as Error);
  if (survey instanceof Error)
    return { lines: [`The data was not checked. ${survey.message}`, ...source.notices()], obstacle: undefined };
  // `unmovable` counts the keys that could not be imported, and `obstacles` says why.
  const { keys, unmovable, obstacles, isComplete } = survey;
  const sample = isComplete
    ? []
    : [`Only ${countText(keys)} keys were checked. "meridian import --dry-run" checks all.`];
  const evictionObstacle = source.hasEvicted
    ? 'This Redis server depends on eviction to free memory, but Meridian never evicts keys. Give the keys a TTL before you migrate.'
    : undefined;
  return {
    lines: [...obstacles, ...sample, ...source.notices()],
    obstacle:
      unmovable > 0
        ? `${countText(unmovable)} of the Redis server's keys cannot be imported into Meridian, for the reasons above.`
        : evictionObstacle,
  };
}
