import { type FileHandle, open } from 'node:fs/promises';
import { MeridianUnreachableError } from '@meridian/client/api/errors';
import { durationText, plural } from '@meridian/client/reports/figures';
import { SettingError } from '../../config/setting-error.ts';
import type { RestoreCluster } from '../../restore/contract/dependencies.ts';
import { planOrSuggestAlternatives } from '../../restore/plan/alternatives.ts';
import { countKeyChanges } from '../../restore/plan/key-changes.ts';
import type { RestorePlan, WantedRestore } from '../../restore/plan/restore-plan.ts';
import { type RestoredNamespace, restore } from '../../restore/write/restore.ts';
import { findUnrepairedKeys } from '../../restore/write/unrepaired-keys.ts';
import { type ClientFlags, settingsFor } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { type ConfirmFlags, confirm } from '../input/confirm.ts';
import type { Placement } from '../input/placement.ts';
import { printLine, printNotice } from '../output/print.ts';
import { printOutcome } from '../output/results.ts';
import { createRestoreCluster, REAL_TIME } from './backup-cluster.ts';
import { explainBackupErrors, printingObserver } from './backup-reports.ts';
import { type BackupReadFlags, formatUtcTime, isAbsoluteTime, openBackupSource } from './backup-target.ts';
import {
  omittedLedgerText,
  type PlanWithKeyChanges,
  printPlan,
  rolesAndTokensText,
  settingChangesText,
  skippedNamespaceText,
} from './plan-report.ts';
import { inScratchDirectory } from './scratch-directory.ts';
import { RestoreInterruptionReporter } from './unfinished-restore.ts';
import { ensureRepaired } from './unrepaired-report.ts';

/**
 * Time limits for counting how the restore would change the cluster's current ("live") keys. The first is short,
 * because counting delays a real restore. The second applies with `--plan`, where the user wants the counts.
 */
const [COUNT_MS_MAX, PLAN_COUNT_MS_MAX] = [5_000, 30_000];

interface RestoreFlags extends ClientFlags, BackupReadFlags, ConfirmFlags {
  readonly as?: string;
  readonly prefix?: string;
  readonly replace?: boolean;
  readonly all?: boolean;
  readonly resume?: boolean;
  readonly access?: boolean;
  readonly plan?: boolean;
  readonly report?: string;
  readonly placement?: Placement;
  readonly residency?: readonly string[] | false;
}

/**
 * Implements `meridian backup restore`: parses the flags, shows the plan, asks for confirmation, and
 * prints each result. The restore itself is in `restore/write/restore.ts`.
 */
export function restoreBackup(targetArgument: string, flags: RestoreFlags, dependencies: Dependencies): Promise<void> {
  // If the restore is interrupted, this tells the user how to continue it.
  const interruptionReporter = new RestoreInterruptionReporter(flags, dependencies);
  const inDirectory = async (directory: string): Promise<void> => {
    const wanted = parseWantedRestore(flags, settingsFor(['namespace'], flags, dependencies).namespace);
    const source = await openBackupSource(targetArgument, directory, flags, dependencies);
    const cluster = createRestoreCluster(flags, dependencies);
    const observer = printingObserver(flags, dependencies);
    const clusterIfReachable = !flags.plan || (await isReachable(cluster, flags, dependencies)) ? cluster : undefined;
    const { placement, access: withAccess } = flags;
    const plan = await planOrSuggestAlternatives(source, wanted, {
      cluster: clusterIfReachable,
      observer,
      placement,
      residency: flags.residency === false ? null : flags.residency,
      withAccess,
    });
    try {
      await showPlan(await withLiveKeyCounts(plan, clusterIfReachable, flags), flags, dependencies);
      await showAssumedRestorePoint(plan, flags, dependencies);
      if (flags.plan) return;
      await using report = flags.report === undefined ? undefined : await createReport(flags.report);
      let keptKeys: readonly string[] = [];
      // Postponed keys cannot be restored while a store is unreachable (see `postponedFailure`).
      let [postponedKeys, precedingMs] = [0, 0];
      const addedAccess = await restore(plan, {
        cluster,
        observer,
        time: REAL_TIME,
        confirm: async () => {
          await confirm(confirmationQuestion(wanted), flags, dependencies);
          interruptionReporter.onStarted(
            targetArgument,
            source.atMs ?? Math.max(source.nowMs, plan.rows.atMs),
            plan.namespaces,
          );
        },
        onRestored: async (restored) => {
          interruptionReporter.onRestored(restored.namespace);
          postponedKeys += restored.counts.postponed ?? 0;
          keptKeys = restored.counts.keptKeys ?? [];
          await showRestored(restored, precedingMs, flags, dependencies);
          precedingMs = restored.tookMs;
        },
      });
      if (withAccess)
        await printOutcome(
          `Restored ${rolesAndTokensText(addedAccess.roles, addedAccess.tokens)}.`,
          addedAccess,
          flags,
          dependencies,
        );
      await showLeftOut(plan, flags, dependencies);
      const unrepaired = findUnrepairedKeys(plan, keptKeys, { cluster, observer });
      // A postponed key is the more urgent failure, because the command must be run again.
      await ensureRepaired(unrepaired, plan.uncertainty?.gap, report, flags, dependencies).finally(() => {
        if (postponedKeys > 0) throw postponedFailure(postponedKeys);
      });
      if (wanted.kind === 'keys' && wanted.prefix !== '' && plan.namespaces.every(({ keys }) => keys === 0))
        throw new CommandFailure(EXIT.notFound, 'No key was restored.');
    } finally {
      await plan.rows.close();
    }
  };
  return interruptionReporter
    .run(() => inScratchDirectory(dependencies.signals, inDirectory))
    .catch(explainBackupErrors(targetArgument, flags));
}

/** Only its owner can read the report, because its values may be secrets. */
function createReport(path: string): Promise<FileHandle> {
  return open(path, 'wx', 0o600).catch(({ code }: NodeJS.ErrnoException) => {
    const problem = code === 'EEXIST' ? 'exists already' : `cannot be written (${code})`;
    throw new SettingError(path, `${problem}, so nothing was restored; name another file with --report`);
  });
}

async function withLiveKeyCounts(
  plan: RestorePlan,
  cluster: RestoreCluster | undefined,
  flags: RestoreFlags,
): Promise<PlanWithKeyChanges> {
  const isShown = flags.plan || !flags.json;
  if (!cluster || !isShown) return plan;
  const signal = AbortSignal.timeout(flags.plan ? PLAN_COUNT_MS_MAX : COUNT_MS_MAX);
  return { ...plan, liveKeys: await countKeyChanges(plan, { cluster, nowMs: Date.now(), signal }) };
}

/**
 * With `--resume` but no absolute `--at`, tells the user which restore point is assumed. The keys that are already
 * restored cannot confirm it, because they may be identical at two restore points.
 */
async function showAssumedRestorePoint(
  plan: RestorePlan,
  flags: RestoreFlags,
  { stderr }: Dependencies,
): Promise<void> {
  if (!flags.resume || isAbsoluteTime(flags.at)) return;
  const note = `Resuming with the restore point ${formatUtcTime(plan.rows.atMs)}. If the interrupted restore used another restore point, give that time with --at.`;
  await printNotice(stderr, note, flags);
}

/**
 * Say a counter's backup includes an increment that only an unreachable store has. Restored now, the increment would
 * count twice when that store is back. Such a key is *postponed*: it is left out of this restore.
 */
function postponedFailure(keys: number): CommandFailure {
  return new CommandFailure(
    EXIT.failed,
    `The restore left out ${plural(keys, 'key')}. Their backup includes changes, such as increments, from a store that cannot be reached, which would count twice when that store is back. Run the command again once the store is back or retired, or use --as to inspect the keys in a new namespace.`,
  );
}

/** The number of roles and tokens in the backup that a full restore does not bring back, if there are any. */
function missingAccess({ wanted, access, withAccess }: RestorePlan) {
  const [roles, tokens] = [access.roles.length, access.tokens.length];
  return wanted.kind === 'all' && !withAccess && roles + tokens > 0 ? { roles, tokens } : undefined;
}

/** Repeats what the plan omitted, because hours may have passed since the plan was printed, and `--json` prints no plan. */
async function showLeftOut(plan: RestorePlan, flags: RestoreFlags, { stderr }: Dependencies): Promise<void> {
  for (const skipped of plan.skipped)
    await printNotice(stderr, skippedNamespaceText(skipped), flags, { note: skippedNamespaceText(skipped), skipped });
  const missing = missingAccess(plan);
  if (!missing) return;
  const keyFlags = (['all', 'resume', 'replace', 'placement'] as const).flatMap((flag) =>
    flags[flag] ? `--${flag}` : [],
  );
  const note = `Not restored: ${rolesAndTokensText(missing.roles, missing.tokens)}. To restore them, run this command with --access in place of ${keyFlags.join(' ')}.`;
  await printNotice(stderr, note, flags, { note, missingAccess: missing });
}

/** A plan can also be made without a running cluster, for example after a total loss. */
async function isReachable(cluster: RestoreCluster, flags: RestoreFlags, { stderr }: Dependencies): Promise<boolean> {
  try {
    await cluster.regions();
    return true;
  } catch (error) {
    if (!(error instanceof MeridianUnreachableError)) throw error;
    await printNotice(stderr, 'No cluster responds, so the restore plan is based on the backup alone.', flags);
    return false;
  }
}

/** Validates the flags, and returns what to restore. The kind `none` restores no keys, only roles and tokens. `name` is the namespace of the flag or the settings. Only the flag selects a whole namespace. */
function parseWantedRestore(
  { all, at, resume = false, access, namespace, prefix, as, placement, replace = false, report }: RestoreFlags,
  name: string,
): WantedRestore {
  const usage = (text: string): CommandFailure => new CommandFailure(EXIT.usage, text);
  if (all && (namespace !== undefined || prefix !== undefined || as !== undefined))
    throw usage('--all restores everything. To restore only a part, use --namespace, --prefix and --as without it.');
  if (report !== undefined && (prefix === undefined || as !== undefined))
    throw usage('--report is for --prefix without --as. Any other restore writes a whole namespace.');
  if (resume && !all) throw usage('--resume is for --all. Any other restore can simply be run again.');
  if (!all && namespace === undefined && prefix === undefined) {
    if (access && as === undefined && !placement && !replace) return { kind: 'none' };
    if (access)
      throw usage('--as, --placement and --replace are for keys. Add --namespace or --prefix, or leave them out.');
    throw usage('Say what to restore: --namespace NAME, --prefix TEXT, --all or --access.');
  }
  if (replace && prefix === undefined && !all)
    throw usage('--replace is for --prefix and --all. Leave it out: restoring a single namespace always replaces it.');
  if (placement && prefix !== undefined && as === undefined)
    throw usage(
      '--placement is for a whole namespace, or for a new one with --as. With --prefix, add --as or leave out --placement.',
    );
  if (all) return { kind: 'all', resumes: resume, replaces: replace, isRestoreTimeAbsolute: isAbsoluteTime(at) };
  if (as !== undefined) return { kind: 'copy', namespace: name, prefix: prefix ?? '', as };
  if (prefix !== undefined) return { kind: 'keys', namespace: name, prefix, replace };
  return { kind: 'namespace', namespace: name };
}

/** With `--plan`, the plan is the command's result and goes to stdout. Otherwise it goes to stderr, before the confirmation prompt. */
async function showPlan(
  plan: PlanWithKeyChanges,
  flags: RestoreFlags,
  { stdout, stderr }: Dependencies,
): Promise<void> {
  const missing = missingAccess(plan);
  if (!flags.json) {
    const output = flags.plan ? stdout : stderr;
    await printPlan(output, plan);
    if (missing)
      await printLine(
        output,
        `  ${rolesAndTokensText(missing.roles, missing.tokens)}: left out, unless you add --access.`,
      );
    return;
  }
  if (!flags.plan) return;
  const namespaces = plan.namespaces.map(({ from, isIntoEmpty: _isIntoEmpty, ...planned }) => ({
    namespace: from.name,
    ...planned,
    liveKeys: plan.liveKeys?.get(planned.into),
  }));
  const { roles, tokens } = plan.access;
  const access = plan.withAccess && { roles: roles.map(({ name }) => name), tokens: tokens.map(({ name }) => name) };
  await printLine(
    stdout,
    JSON.stringify({
      atMs: plan.atMs,
      latestAtMs: plan.rows.atMs,
      parts: namespaces,
      skipped: plan.skipped,
      uncertain: plan.uncertainty && { keys: plan.uncertainty.keys.length, gap: plan.uncertainty.gap },
      ...(access && { access }),
      missingAccess: missing,
    }),
  );
}

function confirmationQuestion(wanted: WantedRestore): string {
  if (wanted.kind === 'keys')
    return `Write these keys to ${wanted.namespace}? ${wanted.replace ? 'Existing values are replaced.' : 'Keys that have a value keep it.'}`;
  if (wanted.kind === 'namespace')
    return `Replace the namespace ${wanted.namespace} with its backup? Its current data is dropped, and can be restored like any dropped namespace.`;
  return wanted.kind === 'all' && wanted.replaces
    ? 'Restore this? The current data of these namespaces is dropped, and can be restored like any dropped namespace.'
    : 'Restore this?';
}

/**
 * `tookMs` is the time since the restore began, of which the preceding namespaces took `precedingMs`. `former` is the
 * namespace that was replaced, and `withLedger` counts the keys whose ledger is not restored.
 */
function showRestored(
  { namespace, counts: { keptKeys: _keptKeys, ...counts }, changes, withLedger, former, tookMs }: RestoredNamespace,
  precedingMs: number,
  flags: RestoreFlags,
  dependencies: Dependencies,
): Promise<void> {
  const kept = counts.kept > 0 ? ` ${plural(counts.kept, 'key')} had a value and kept it.` : '';
  const expired = counts.expired > 0 ? ` ${plural(counts.expired, 'key')} had expired.` : '';
  const lines = [
    `Restored ${plural(counts.written, 'key')} of ${namespace} in ${durationText(tookMs - precedingMs)}.${kept}${expired}`,
    ...(withLedger > 0 ? [omittedLedgerText(withLedger)] : []),
    ...(changes.length > 0
      ? [
          `Its settings have changed: ${settingChangesText(changes)}. To change them again, run "meridian namespace create ${namespace} --update".`,
        ]
      : []),
    ...(former
      ? [
          `To undo this until ${formatUtcTime(Date.parse(former.restorableUntil))}: meridian namespace restore ${namespace} --id ${former.id} --replace`,
        ]
      : []),
  ];
  const outcome = { namespace, ...counts, changes, withLedger, former: former?.id, tookMs };
  return printOutcome(lines.join('\n  '), outcome, flags, dependencies);
}
