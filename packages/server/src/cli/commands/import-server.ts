import { setTimeout as sleep } from 'node:timers/promises';
import { countText, durationText, plural } from '@meridian/client/reports/figures';
import { SettingError } from '../../config/setting-error.ts';
import { type ClientFlags, settingsFor, withClient } from '../client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { printLine, printNote } from '../output/print.ts';
import { startProgress } from '../transfer/progress.ts';
import { Bookmark } from '../transfer/servers/bookmark.ts';
import { type Comparison, type Copying, compare, copy, keysHere } from '../transfer/servers/copy.ts';
import { EtcdSource } from '../transfer/servers/etcd-source.ts';
import { connectToRedis } from '../transfer/servers/redis-connection.ts';
import { RedisSource } from '../transfer/servers/redis-source.ts';
import type { Rules, ServerSource } from '../transfer/servers/server-source.ts';
import { type Survey, surveyOf } from '../transfer/servers/survey.ts';

export interface ServerImportFlags extends ClientFlags {
  readonly prefix?: string;
  readonly skipUnmovable?: boolean;
  readonly dryRun?: boolean;
  readonly replace?: boolean;
}

const FLAGS_OF_FILES = {
  key: '--key',
  value: '--value',
  separator: '--separator',
  encoding: '--encoding',
  detectTypes: '--detect-types',
  errors: '--errors',
};

/** Copies a running server of Redis or etcd in three passes: it looks at all keys, copies them, and compares both sides. */
export async function importServer(
  url: string,
  inFlightMax: number,
  flags: ServerImportFlags,
  dependencies: Dependencies,
): Promise<void> {
  const [, misplaced] = Object.entries(FLAGS_OF_FILES).find(([name]) => name in flags) ?? [];
  if (misplaced) throw new SettingError(misplaced, 'is for files, and not for a server');
  const { valueBytesMax, namespace } = settingsFor(['valueBytesMax', 'namespace'], flags, dependencies);
  const rules = { prefix: flags.prefix ?? '', valueBytesMax };
  await withClient({ consistency: 'session', ...flags }, dependencies, async (client) => {
    // A wrong namespace or token should not show only after a long look at the source.
    if (!flags.dryRun) await client.namespace(namespace);
    const source = await open(url, rules, dependencies);
    try {
      const survey = await report(source, flags, dependencies);
      if (flags.dryRun) return flags.json ? await printLine(dependencies.stdout, JSON.stringify(survey)) : undefined;
      const sending = { written: 0, replaced: 0, expired: 0, inFlightMax, pause: sleep, onLimit: () => {} };
      const bookmark = new Bookmark(dependencies.folder, [source.identity, client.endpoint, namespace, rules.prefix]);
      await move({ source, client, prefix: rules.prefix, sending }, survey, bookmark, flags, dependencies);
    } finally {
      source.close();
    }
  });
}

async function open(url: string, rules: Rules, dependencies: Dependencies): Promise<ServerSource> {
  if (url.startsWith('etcd')) return new EtcdSource(url, rules, dependencies);
  return RedisSource.open(await connectToRedis(url, dependencies), rules);
}

/** @throws CommandFailure if some keys cannot move, and the user has not accepted that */
async function report(source: ServerSource, flags: ServerImportFlags, dependencies: Dependencies): Promise<Survey> {
  const progress = startProgress(dependencies, 'look', undefined, flags);
  const survey = await surveyOf(source, (keys) => progress.update(0, keys)).finally(() => progress.stop());
  const { keys, unmovable, obstacles } = survey;
  const head = `${source.name} has ${plural(keys, 'key')}${unmovable > 0 ? `, of which ${countText(unmovable)} cannot move:` : '.'}`;
  for (const line of [head, ...obstacles, ...source.notes()]) await printNote(dependencies.stderr, line, flags);
  if (unmovable > 0 && !flags.skipUnmovable)
    throw new CommandFailure(EXIT.failed, 'Nothing was written. To copy all other keys, add --skip-unmovable.');
  return survey;
}

/** After a cut-over, Meridian has the newer values. */
async function refuseToReplace(copying: Copying): Promise<void> {
  const shared = await keysHere(copying, true);
  if (shared.count === 0) return;
  const advice = 'Nothing was written. To overwrite them, add --replace. Or use another --namespace, or a --prefix.';
  throw new CommandFailure(EXIT.failed, `${shared.line('Meridian has already')}. ${advice}`);
}

async function move(
  copying: Copying,
  survey: Survey,
  bookmark: Bookmark,
  flags: ServerImportFlags,
  dependencies: Dependencies,
): Promise<void> {
  const { sending } = copying;
  const say = (line: string) => printNote(dependencies.stderr, line, flags);
  const [startedMs, total, reached] = [performance.now(), survey.keys - survey.unmovable, bookmark.read()];
  if (reached) await say(`Going on after ${plural(reached.written, 'key')}. To begin again, delete ${bookmark.name}.`);
  else if (!flags.replace) await refuseToReplace(copying);
  const before = reached?.written ?? 0;
  let progress = startProgress(dependencies, 'import', total, flags);
  let canResume = reached !== undefined;
  const onPage = (place: string | undefined): void => {
    if (place !== undefined) canResume = bookmark.write({ place, written: before + sending.written });
    progress.update(before + sending.written, before + sending.written);
  };
  const refused = await copy(copying, reached?.place, onPage)
    .finally(() => progress.stop())
    .catch(async (error: unknown) => {
      if (canResume) await say('The import stops here. The same command in this folder goes on from there.');
      throw error;
    });
  bookmark.remove();
  const tookMs = Math.round(performance.now() - startedMs);
  for (const [code, keys] of refused) await say(keys.line(`were refused with ${code}`));
  progress = startProgress(dependencies, 'compare', total, flags);
  const comparison = await compare(copying, (compared) => progress.update(compared, compared)).finally(() =>
    progress.stop(),
  );
  const { written, expired } = sending;
  const perSecond = Math.round((written * 1_000) / Math.max(1, tookMs));
  const failed = [...refused.values()].reduce((sum, { count }) => sum + count, 0);
  const { compared, differing, onlyHere } = comparison;
  if (flags.json) {
    const summary = {
      written,
      expired,
      skipped: survey.unmovable,
      failed,
      compared,
      differing: differing.count,
      onlyInMeridian: onlyHere.count,
      tookMs,
      perSecond,
    };
    await printLine(dependencies.stdout, JSON.stringify(summary));
  } else await say(`imported ${plural(written, 'key')} in ${durationText(tookMs)}, ${countText(perSecond)}/s`);
  for (const line of comparisonLines(comparison)) await say(line);
  if (failed + differing.count > 0) throw new CommandFailure(EXIT.failed);
}

function comparisonLines({ compared, differing, onlyHere }: Comparison): readonly string[] {
  const same = `Compared ${plural(compared, 'key')}: both sides have the same values and times of expiry.`;
  const advice = 'If the source is still being written, stop its writers, and run the command again with --replace.';
  return [
    ...(differing.count === 0 ? [same] : [differing.line('differ now'), advice]),
    ...(onlyHere.count === 0 ? [] : [onlyHere.line('only Meridian has, and that were left alone')]),
  ];
}
