import { setTimeout as sleep } from 'node:timers/promises';
import type { NamespaceInfo } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { isWell } from '@meridian/client/reports/attention';
import { countText, durationText, plural } from '@meridian/client/reports/figures';
import { SettingError } from '../../config/setting-error.ts';
import { type ClientFlags, clientAt, settingsFor, withClient } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { type ConfirmFlags, confirm } from '../input/confirm.ts';
import { printLine, printNotice } from '../output/print.ts';
import { startProgress } from './progress.ts';
import { CheckpointFile } from './servers/checkpoint-file.ts';
import {
  type CopyContext,
  compareWithSource,
  copyFromSource,
  listKeysInMeridian,
  type SourceComparison,
} from './servers/copy.ts';
import { EtcdSource } from './servers/etcd-source.ts';
import { OtherRegion } from './servers/other-regions.ts';
import { prune } from './servers/prune.ts';
import { connectToRedis } from './servers/redis-connection.ts';
import { RedisSource } from './servers/redis-source.ts';
import type { ImportRules, ServerSource } from './servers/server-source.ts';
import { KeyExamples, type SourceSurvey, surveySource } from './servers/survey.ts';

export interface ServerImportFlags extends ClientFlags, ConfirmFlags {
  readonly prefix?: string;
  readonly skipUnmovable?: boolean;
  readonly dryRun?: boolean;
  readonly replace?: boolean;
  readonly prune?: boolean;
}

const FILE_ONLY_FLAGS = {
  key: '--key',
  value: '--value',
  format: '--format',
  lastWins: '--last-wins',
  ttlAttribute: '--ttl-attribute',
  separator: '--separator',
  encoding: '--encoding',
  detectTypes: '--detect-types',
  errors: '--errors',
};

/**
 * Implements `meridian import` from a running Redis or etcd server, in three passes:
 * 1. The survey counts the source's keys and finds the "unmovable" ones, which Meridian cannot store.
 * 2. The copy writes the others, and saves its position in a "bookmark" file, from which an interrupted import resumes.
 * 3. The comparison checks that both sides have the same data.
 */
export async function importServer(
  url: string,
  inFlightMax: number,
  flags: ServerImportFlags,
  dependencies: Dependencies,
): Promise<void> {
  const [, fileOnlyFlag] = Object.entries(FILE_ONLY_FLAGS).find(([name]) => name in flags) ?? [];
  if (fileOnlyFlag) throw new SettingError(fileOnlyFlag, 'applies only to an import from a file, not from a server');
  const { valueBytesMax, namespace } = settingsFor(['valueBytesMax', 'namespace'], flags, dependencies);
  const rules = { prefix: flags.prefix ?? '', valueBytesMax };
  await withClient({ consistency: 'session', ...flags }, dependencies, async (client) => {
    // Fail on a wrong namespace or token before the long survey of the source.
    const target = flags.dryRun ? undefined : await client.namespace(namespace);
    const source = await openSource(url, rules, dependencies);
    try {
      const survey = await surveyAndReport(source, flags, dependencies);
      // The counters and settings shared by all batches.
      const sendState = { written: 0, replaced: 0, expired: 0, inFlightMax, pause: sleep, onRateLimited: () => {} };
      const bookmark = new CheckpointFile(dependencies.workingDirectory, [
        source.identity,
        client.endpoint,
        namespace,
        rules.prefix,
      ]);
      // All regions read the same data from a strong namespace, so only eventual namespaces are compared per region.
      const regions = target?.mode === 'eventual' ? await otherRegions(client, target, flags, dependencies) : [];
      const copyContext = { source, client, otherRegions: regions ?? [], prefix: rules.prefix, sendState };
      // `extra` are Meridian's keys that the source lacks, and `present` counts all its keys in the imported range.
      const { keys: extra, of: present } = flags.prune
        ? await listKeysInMeridian(copyContext, false)
        : { keys: [], of: 0 };
      if (extra.length > 0)
        await printNotice(
          dependencies.stderr,
          keyListText(extra, 'are in Meridian but not in the source, and that --prune deletes', bookmark),
          flags,
        );
      if (flags.dryRun) return flags.json ? await printLine(dependencies.stdout, JSON.stringify(survey)) : undefined;
      await migrate(copyContext, { survey, extra, present, bookmark }, flags, dependencies);
      if (!regions)
        await printNotice(
          dependencies.stderr,
          'Any other regions were not compared, because that needs the permission "monitor". They may still be behind.',
          flags,
        );
    } finally {
      source.close();
    }
  });
}

async function openSource(url: string, rules: ImportRules, dependencies: Dependencies): Promise<ServerSource> {
  if (url.startsWith('etcd')) return new EtcdSource(url, rules, dependencies);
  return RedisSource.open(await connectToRedis(url, dependencies), rules);
}

/** The other regions that replicate the namespace, or `undefined` if the client lacks permission to list regions. */
async function otherRegions(
  client: MeridianClient,
  { name: namespace, placement = 'all' }: NamespaceInfo,
  flags: ServerImportFlags,
  dependencies: Dependencies,
): Promise<readonly OtherRegion[] | undefined> {
  const [regions, health] = await Promise.all([client.regions().catch(() => undefined), client.health()]);
  const { protocol } = new URL(client.endpoint);
  return regions
    ?.filter(({ name }) => name !== health.region && (placement === 'all' || placement[name]))
    .map(({ name, nodes }) => {
      const { http } = nodes.find(isWell) ?? nodes[0] ?? {};
      return new OtherRegion(name, clientAt(`${protocol}//${http}`, flags, dependencies, namespace), sleep);
    });
}

/** A message that names a few of the keys, and a file that lists all of them. */
function keyListText(keys: readonly string[], what: string, bookmark: CheckpointFile): string {
  const examples = KeyExamples.of(keys);
  const file = keys.length > examples.names.length ? bookmark.writeKeyList(keys) : undefined;
  return `${examples.formatLine(what)}.${file ? ` All are in ${file}.` : ''}`;
}

/** @throws CommandFailure if some keys cannot be migrated, and the user has not accepted that */
async function surveyAndReport(
  source: ServerSource,
  flags: ServerImportFlags,
  dependencies: Dependencies,
): Promise<SourceSurvey> {
  const progress = startProgress(dependencies, 'look', undefined, flags);
  const survey = await surveySource(source, (keys) => progress.update(0, keys)).finally(() => progress.stop());
  const { keys, unmovable, obstacles } = survey;
  const head = `${source.name} has ${plural(keys, 'key')}${unmovable > 0 ? `, of which ${countText(unmovable)} cannot move to Meridian:` : '.'}`;
  for (const line of [head, ...obstacles, ...source.notices()]) await printNotice(dependencies.stderr, line, flags);
  if (unmovable > 0 && !flags.skipUnmovable)
    throw new CommandFailure(
      EXIT.failed,
      'Nothing was written, because Meridian cannot store some of the keys. To copy all other keys, add --skip-unmovable.',
    );
  return survey;
}

/** Fails if Meridian already has a key of the source. Once clients use Meridian, its values are the newer ones. */
async function ensureNoExistingKeys(copyContext: CopyContext): Promise<void> {
  const existingKeys = KeyExamples.of((await listKeysInMeridian(copyContext, true)).keys);
  if (existingKeys.count === 0) return;
  const advice =
    'Nothing was written. Use another --namespace, or a --prefix. To overwrite these keys, add --replace, but only if their values in Meridian are not newer.';
  throw new CommandFailure(EXIT.failed, `${existingKeys.formatLine('already exist in Meridian')}. ${advice}`);
}

interface Plan {
  readonly survey: SourceSurvey;
  /** The keys that Meridian has and the source lacks, which `--prune` deletes. Empty without that flag. */
  readonly extra: readonly string[];
  /** The number of keys that Meridian has under the import's prefix. Counted only with `--prune`. */
  readonly present: number;
  readonly bookmark: CheckpointFile;
}

/** Deletes the keys that `--prune` selected, copies the source's keys, compares both sides, and prints the result. */
async function migrate(
  copyContext: CopyContext,
  { survey, extra, present, bookmark }: Plan,
  flags: ServerImportFlags,
  dependencies: Dependencies,
): Promise<void> {
  const { sendState } = copyContext;
  const notify = (line: string) => printNotice(dependencies.stderr, line, flags);
  const [startedMs, total, checkpoint] = [performance.now(), survey.keys - survey.unmovable, bookmark.read()];
  if (checkpoint)
    await notify(`Resuming after ${plural(checkpoint.written, 'key')}. To begin again, delete ${bookmark.name}.`);
  else if (!flags.replace) await ensureNoExistingKeys(copyContext);
  if (extra.length > 0) {
    const question = `Delete ${countText(extra.length)} of ${plural(present, 'key')}?`;
    await confirm(question, flags, dependencies, { loss: { keys: extra.length, of: present } });
    const deleteProgress = startProgress(dependencies, 'deleted', extra.length, flags);
    await prune(copyContext, extra, (done) => deleteProgress.update(done, done)).finally(() => deleteProgress.stop());
    await notify(`deleted ${plural(extra.length, 'key')}`);
  }
  const writtenBeforeResume = checkpoint?.written ?? 0;
  let progress = startProgress(dependencies, 'import', total, flags);
  let canResume = checkpoint !== undefined;
  // Checkpoints the source's scan cursor (`place`) after each page of keys.
  const onPage = (sourceCursor: string | undefined): void => {
    if (sourceCursor !== undefined)
      canResume = bookmark.write({ place: sourceCursor, written: writtenBeforeResume + sendState.written });
    progress.update(writtenBeforeResume + sendState.written, writtenBeforeResume + sendState.written);
  };
  const rejected = await copyFromSource(copyContext, checkpoint?.place, onPage)
    .finally(() => progress.stop())
    .catch(async (error: unknown) => {
      if (canResume) await notify('The import stops here. To resume, run the same command in this directory.');
      throw error;
    });
  bookmark.remove();
  const tookMs = Math.round(performance.now() - startedMs);
  for (const [code, keys] of rejected) await notify(keys.formatLine(`were rejected with ${code}`));
  progress = startProgress(dependencies, 'compare', total, flags);
  const comparison = await compareWithSource(copyContext, (compared) => progress.update(compared, compared)).finally(
    () => progress.stop(),
  );
  const { written, expired } = sendState;
  const perSecond = Math.round((written * 1_000) / Math.max(1, tookMs));
  const failed = [...rejected.values()].reduce((sum, { count }) => sum + count, 0);
  const { compared, differing, keysOnlyInMeridian } = comparison;
  const laggingRegions = copyContext.otherRegions.filter(({ problem }) => problem !== undefined);
  if (flags.json) {
    const summary = {
      written,
      expired,
      skipped: survey.unmovable,
      failed,
      compared,
      differing: differing.count,
      onlyInMeridian: keysOnlyInMeridian.length,
      pruned: extra.length,
      regionsBehind: laggingRegions.map(({ name }) => name),
      tookMs,
      perSecond,
    };
    await printLine(dependencies.stdout, JSON.stringify(summary));
  } else await notify(`imported ${plural(written, 'key')} in ${durationText(tookMs)}, ${countText(perSecond)}/s`);
  for (const line of comparisonLines(comparison, copyContext.otherRegions, bookmark)) await notify(line);
  if (failed + differing.count + laggingRegions.length + (flags.prune ? keysOnlyInMeridian.length : 0) > 0)
    throw new CommandFailure(EXIT.failed);
}

function comparisonLines(
  { compared, differing, keysOnlyInMeridian }: SourceComparison,
  regions: readonly OtherRegion[],
  bookmark: CheckpointFile,
): readonly string[] {
  const laggingRegions = regions.flatMap(({ name, problem }) =>
    problem === undefined
      ? []
      : `The import is unconfirmed in the region ${name}, which ${problem}. Send no clients there yet.`,
  );
  const where = laggingRegions.length > 0 ? ' in this region' : regions.length > 0 ? ', in every region' : '';
  const allEqualLine = `Compared ${plural(compared, 'key')}: both sides have the same values and expiry times${where}.`;
  const advice =
    'If the source is still being written, stop its writers, and run the command again with --replace, unless clients already write these keys to Meridian.';
  return [
    ...(differing.count === 0
      ? [allEqualLine]
      : [differing.formatLine('differ between the source and Meridian'), advice]),
    ...laggingRegions,
    ...(keysOnlyInMeridian.length === 0
      ? []
      : [
          `${keyListText(keysOnlyInMeridian, 'are in Meridian but not in the source, and were kept', bookmark)} --prune deletes them.`,
        ]),
  ];
}
