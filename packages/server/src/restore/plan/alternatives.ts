import { HOLD_MS_MAX } from '@meridian/core/protocol/backup-names';
import { BackupTargetError } from '../../ports/backup-target.ts';
import type { DataLossCaveat, Observer, Warning } from '../contract/dependencies.ts';
import {
  type CandidateRestorePoints,
  type RestoreAlternative,
  RestoreRejected,
  type RestoreRejection,
} from '../contract/restore-errors.ts';
import type { RestoreRisk } from '../contract/restore-risk.ts';
import type { MergedRows, NamespaceSize } from '../merge/merged-rows.ts';
import type { BackupSource } from '../read/read-backup.ts';
import { planRestore } from './plan-restore.ts';
import type { PlanContext, RestorePlan, WantedRestore } from './restore-plan.ts';

/*
 * When a restore is rejected, or would omit some writes that the backup has, the operator needs to know which restore
 * would work instead. An *alternative* restores another time, or ignores the backups of some disks.
 *
 * The rejection, or the warning about omitted writes (`left-out`), comes with *candidates*: times and disks that look
 * promising (`leads` in the code). Each candidate gets a *trial*, which silently reads the backup again with the flags
 * that the operator would add. A failed trial can yield further candidates. Only an alternative whose trial has
 * succeeded (a `way`) is suggested.
 *
 * Stores are backed up at different times, so their backups may hold half of a transaction. A *cut* is a restore point
 * that is consistent across stores. contract/restore-risk.ts explains cuts, and lost and replaced disks.
 */

/** The most candidates to try: earlier times, later times, and sets of lost disks. */
const [TIMES_MAX, LATER_TIMES_MAX, LOSSES_MAX] = [6, 4, 3];
/** The warnings that describe the restored data. They are held back, and shown only if the restore is not rejected. */
const WARNINGS_ABOUT_RESULT = new Set<Warning['kind']>([
  'cut-behind',
  'no-cut',
  'disks-lost',
  'went-on',
  'left-out',
  'may-split',
  'store-behind',
]);
/** The rejections that say that the wanted data is absent at this restore point. Another point may have it. */
const ABSENT_DATA_REJECTIONS = new Set<RestoreRejection['kind']>(['no-complete-copy', 'not-in-backup']);

/** Reads the backup with the options in `source`. It throws `RestoreRejected` if that restore is not possible. */
type Attempt<Result> = (source: BackupSource, observer: Observer) => Promise<Result>;
type Read = { readonly rows: MergedRows; readonly namespaces?: readonly Pick<NamespaceSize, 'keys'>[] };
type Rejected = Partial<Pick<RestoreRejected, 'candidatePoints' | 'rejection'>>;
/** Returns `undefined` if the restore works, and otherwise why not. `{}` is a failure without further candidates. */
type Trial = (source: BackupSource) => Promise<Rejected | undefined>;

/** Like `planRestore`, but a rejection includes its `alternatives`. */
export async function planOrSuggestAlternatives(
  source: BackupSource,
  wanted: WantedRestore,
  context: PlanContext,
): Promise<RestorePlan> {
  // A cloned disk can make two machines back up as one store. Have the stores record that now, so the plan sees it.
  await context.cluster?.checkForSecondWriters?.();
  // A full restore is rejected if the cluster has keys, whatever the restore point. That would fail every trial, so
  // trials plan to replace the keys. The operator still gets that rejection when running the alternative.
  const wantedAtOtherTime = wanted.kind === 'all' && !wanted.resumes ? { ...wanted, replaces: true } : wanted;
  return readOrSuggestAlternatives(source, context.observer, (from, observer) =>
    planRestore(from, from === source ? wanted : wantedAtOtherTime, { ...context, observer }),
  );
}

/** Runs `attempt`, and adds `alternatives` to its rejection or to its `left-out` warnings. */
export async function readOrSuggestAlternatives<Result extends Read>(
  source: BackupSource,
  observer: Observer,
  attempt: Attempt<Result>,
): Promise<Result> {
  const deferredWarnings: Warning[] = [];
  const warn = async (warning: Warning): Promise<void> => {
    if (WARNINGS_ABOUT_RESULT.has(warning.kind)) deferredWarnings.push(warning);
    else await observer.warn(warning);
  };
  const result = await attempt(source, { ...observer, warn }).catch(async (error: unknown) => {
    if (!(error instanceof RestoreRejected)) throw error;
    if (!ABSENT_DATA_REJECTIONS.has(error.rejection.kind)) {
      if (!error.candidatePoints) throw error;
      await observer.warn({ kind: 'searching' });
    }
    error.alternatives = await findAlternatives(source, error.candidatePoints, createTrial(attempt, observer));
    throw error;
  });
  try {
    for (const warning of deferredWarnings) {
      if (warning.kind === 'left-out')
        warning.alternatives = await findRestoresWithOmittedWrites(source, warning, attempt, observer);
      await observer.warn(warning);
    }
  } catch (error) {
    await result.rows.close();
    throw error;
  }
  return result;
}

/**
 * Finds alternatives for a `left-out` warning. The search depends on why writes are omitted (the `risks`):
 * - `replaced-disk`: a disk was replaced before it had replicated them. See `findRestoresWithReplacedDisk`.
 * - `lost-since-cut`: they came after the last cut before disks were lost. Tries the surviving disks alone.
 * - Any other reason: only lost disks have them. Tries earlier times.
 */
async function findRestoresWithOmittedWrites(
  source: BackupSource,
  { namespace, risks, candidatePoints: leads }: Extract<DataLossCaveat, { kind: 'left-out' }>,
  attempt: Attempt<Read>,
  observer: Observer,
): Promise<readonly RestoreAlternative[]> {
  const replacedDiskRisk = risks.find(({ reason }) => reason === 'replaced-disk');
  const waysWithReplacedDisk = replacedDiskRisk
    ? await findRestoresWithReplacedDisk(source, replacedDiskRisk, leads, attempt, observer)
    : [];
  if (replacedDiskRisk && risks.length === 1) return waysWithReplacedDisk;
  const isAfterCut = risks.some(({ reason }) => reason === 'lost-since-cut');
  const trySource = createTrial(attempt, observer, (warning) =>
    warning.kind === 'left-out' && warning.namespace === namespace ? warning.candidatePoints : undefined,
  );
  const way = await (isAfterCut
    ? tryWithoutLostDisks(source, leads, trySource)
    : tryEarlierTimes(source, leads, trySource, true));
  return way ? [way, ...waysWithReplacedDisk] : waysWithReplacedDisk;
}

/**
 * Finds restores that include the unreplicated writes of a replaced disk. The new disk's backup hides the old disk's,
 * so this tries ignoring the new disks, and going back to the old disk's last backup (`copiedAtMs`). A trial counts
 * only if it really reads that backup. Of several replaced `disks`, only the one backed up last is required. The
 * alternative's own plan warns about the others.
 */
async function findRestoresWithReplacedDisk(
  source: BackupSource,
  { stores: disks, copiedAtMs }: RestoreRisk,
  { newDisks = [] }: CandidateRestorePoints,
  attempt: Attempt<Read>,
  observer: Observer,
): Promise<readonly RestoreAlternative[]> {
  const works = async (flags: Partial<BackupSource>): Promise<boolean> => {
    let readsReplacedDisk = false;
    const checkedAttempt: Attempt<Read> = async (...args) => {
      const { rows } = await attempt(...args);
      readsReplacedDisk = rows.storePoints.some(({ id, atMs }) => disks.has(id) && atMs === copiedAtMs);
      return { rows };
    };
    return !(await createTrial(checkedAttempt, observer)({ ...source, ...flags })) && readsReplacedDisk;
  };
  const stores = [...new Set([...(source.withoutStores ?? []), ...newDisks])];
  const ways: RestoreAlternative[] = (await works({ withoutStores: stores }))
    ? [{ kind: 'without-new-disks', stores }]
    : [];
  // The stores finish their backups for one cut up to `HOLD_MS_MAX` apart, so also try the end of that interval.
  for (const atMs of [copiedAtMs, copiedAtMs + HOLD_MS_MAX])
    if (await works({ atMs })) return [...ways, { kind: 'earlier', atMs }];
  return ways;
}

/** Wraps `attempt` as a trial. The trial also fails on a warning for which `candidatesOf` returns candidates. */
function createTrial(
  attempt: Attempt<Read>,
  observer: Observer,
  candidatesOf?: (warning: Warning) => CandidateRestorePoints | undefined,
): Trial {
  return async (source) => {
    let candidatePoints: CandidateRestorePoints | undefined;
    const warn = async (warning: Warning): Promise<void> => {
      candidatePoints ??= candidatesOf?.(warning);
    };
    try {
      const { rows, namespaces = [] } = await attempt(source, { ...observer, warn });
      await rows.close();
      if (candidatePoints) return { candidatePoints };
      // A restore point before the first key has no risks, but is useless.
      return namespaces.length > 0 && namespaces.every(({ keys }) => keys === 0) ? {} : undefined;
    } catch (error) {
      if (error instanceof RestoreRejected) return error;
      // Another restore point may need a different decryption key. That error must not hide why the requested point was
      // rejected.
      if (error instanceof BackupTargetError) return {};
      throw error;
    }
  };
}

async function findAlternatives(
  source: BackupSource,
  leads: CandidateRestorePoints | undefined,
  trySource: Trial,
): Promise<readonly RestoreAlternative[]> {
  // A later time is tried last, because it may include the mistake that the operator wants to undo.
  const time = (await tryEarlierTimes(source, leads, trySource)) ?? (await tryLaterTimes(source, leads, trySource));
  const ways = [time, await tryWithoutLostDisks(source, leads, trySource)];
  if (!ways.some(Boolean)) ways.push(await trySampledTimes(source, leads, trySource));
  return ways.filter((way) => way !== undefined);
}

/**
 * Tries times from across the whole backup. The other searches stay near the requested time and the latest one, but the
 * wanted keys may exist at neither.
 */
async function trySampledTimes(
  source: BackupSource,
  leads: CandidateRestorePoints | undefined,
  trySource: Trial,
): Promise<RestoreAlternative | undefined> {
  const { nowMs, atMs: wantedMs = nowMs } = source;
  const times = (leads?.sampledMs ?? []).filter((atMs) => atMs < nowMs);
  for (const atMs of [...times.filter((one) => one < wantedMs), ...times.filter((one) => one > wantedMs).reverse()])
    if (!(await trySource({ ...source, atMs }))) return { kind: atMs < wantedMs ? 'earlier' : 'later', atMs };
  return undefined;
}

/**
 * Searches backwards for a restore point that works. Set `seeksLostWrites` if the aim is to recover omitted writes. A
 * point that fails for lack of a cut is then tried again with `allowsMissing`, which accepts partial transactions
 * (`earlier-in-part`). Going further back would recover no part of those transactions.
 */
async function tryEarlierTimes(
  source: BackupSource,
  leads: CandidateRestorePoints | undefined,
  trySource: Trial,
  seeksLostWrites = false,
): Promise<RestoreAlternative | undefined> {
  const [candidateTimes, seen] = [[...(leads?.earlierMs ?? [])], new Set<number>()];
  for (let atMs = candidateTimes.shift(); atMs !== undefined && seen.size < TIMES_MAX; atMs = candidateTimes.shift()) {
    if (seen.has(atMs)) continue;
    seen.add(atMs);
    const rejected = await trySource({ ...source, atMs });
    if (!rejected) return { kind: 'earlier', atMs };
    if (seeksLostWrites && lacksCut(rejected) && !(await trySource({ ...source, atMs, allowsMissing: true })))
      return { kind: 'earlier-in-part', atMs };
    candidateTimes.unshift(...(rejected.candidatePoints?.earlierMs ?? []));
  }
  return undefined;
}

function lacksCut({ rejection }: Rejected): boolean {
  return rejection?.kind === 'in-doubt' && rejection.doubts.some(({ reason }) => reason === 'no-cut');
}

async function tryLaterTimes(
  source: BackupSource,
  leads: CandidateRestorePoints | undefined,
  trySource: Trial,
): Promise<RestoreAlternative | undefined> {
  if (source.atMs === undefined) return undefined;
  const candidateTimes = [...(leads?.laterMs ?? [])];
  for (let [lastMs, attemptsLeft] = [source.atMs, LATER_TIMES_MAX]; attemptsLeft > 0; attemptsLeft--) {
    const atMs = Math.min(...candidateTimes.filter((one) => one > lastMs));
    if (atMs >= source.nowMs) break;
    const rejected = await trySource({ ...source, atMs });
    if (!rejected) return { kind: 'later', atMs };
    candidateTimes.push(...(rejected.candidatePoints?.laterMs ?? []));
    lastMs = atMs;
  }
  return (await trySource({ ...source, atMs: source.nowMs })) ? undefined : { kind: 'latest', atMs: source.nowMs };
}

async function tryWithoutLostDisks(
  source: BackupSource,
  first: CandidateRestorePoints | undefined,
  trySource: Trial,
): Promise<RestoreAlternative | undefined> {
  let [leads, stores] = [first, source.withoutStores ?? []];
  for (let attemptsLeft = LOSSES_MAX; attemptsLeft > 0 && leads?.lostDisks.length; attemptsLeft--) {
    stores = [...new Set([...stores, ...leads.lostDisks])];
    const rejected = await trySource({ ...source, withoutStores: stores });
    if (!rejected) return { kind: 'without-lost-disks', stores };
    leads = rejected.candidatePoints;
  }
  return undefined;
}
