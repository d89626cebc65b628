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
 * Finds alternatives to a rejected or incomplete restore. A rejection or warning suggests only what was
 * tried: the backup is read again with the flags that the operator would add.
 * A *copy* is one store's backup, and a *cut* is a transaction-consistent snapshot across stores.
 * `leads` and `candidatePoints` are the same thing: untried times and disks, which a rejection or warning proposes.
 * A `way` is an alternative that was tried and works. A *risk* is a reason why the restored data may be wrong.
 */

/** The most attempts at earlier times, at later times, and without lost disks. Each attempt reads the backup again. */
const [TIMES_MAX, LATER_TIMES_MAX, LOSSES_MAX] = [6, 4, 3];
/**
 * These warnings describe the restored data, so they are shown only if the attempt succeeds. `Warning` explains each
 * kind. This file looks into only `left-out`, which says that the restore omits some writes that the backup has.
 */
const WARNINGS_ABOUT_RESULT = new Set<Warning['kind']>([
  'cut-behind',
  'no-cut',
  'disks-lost',
  'went-on',
  'left-out',
  'may-split',
  'store-behind',
]);
/** The backup is conclusive about these rejections, but another restore point may have the wanted data. */
const ABSENT_DATA_REJECTIONS = new Set<RestoreRejection['kind']>(['no-complete-copy', 'not-in-backup']);

/** Reads the backup with the options in `source`. It throws `RestoreRejected` if that restore is not possible. */
type Attempt<Result> = (source: BackupSource, observer: Observer) => Promise<Result>;
type Read = { readonly rows: MergedRows; readonly namespaces?: readonly Pick<NamespaceSize, 'keys'>[] };
type Rejected = Partial<Pick<RestoreRejected, 'candidatePoints' | 'rejection'>>;
/** Returns the rejection, or `undefined` if this source works. `{}` is a rejection without further candidates. */
type Trial = (source: BackupSource) => Promise<Rejected | undefined>;

/** Like `planRestore`, but a rejection includes its `alternatives`. */
export async function planOrSuggestAlternatives(
  source: BackupSource,
  wanted: WantedRestore,
  context: PlanContext,
): Promise<RestorePlan> {
  // Has each store record in the backup whether a clone backs up under its name, so that the plan can detect that.
  await context.cluster?.checkForSecondWriters?.();
  // A full restore is rejected if the cluster has keys. That says nothing about another restore point, so the trials
  // plan to replace those keys. If the operator then runs the alternative, that run reports the keys.
  const wantedAtOtherTime = wanted.kind === 'all' && !wanted.resumes ? { ...wanted, replaces: true } : wanted;
  return readOrSuggestAlternatives(source, context.observer, (from, observer) =>
    planRestore(from, from === source ? wanted : wantedAtOtherTime, { ...context, observer }),
  );
}

/**
 * Runs `attempt`. If the backup is inconclusive for that restore point, the rejection includes its
 * `alternatives`. A warning about omitted writes (`left-out`) gets `alternatives` too.
 */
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
 * Finds restores that include the writes that this restore omits after a disk loss. What is tried depends on the risk:
 * - `replaced-disk` (one disk's unreplicated writes are omitted): see `findRestoresWithReplacedDisk`.
 * - `lost-since-cut` (the writes since the last cut are omitted): the surviving state, without the lost disks.
 * - Otherwise (the lost disks' writes are omitted): an earlier time, with `seeksLostWrites` set to `true`.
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
 * Finds restores that include the unreplicated writes of a replaced disk: without the new disks, or at the time of the
 * old disk's last copy. If several disks were replaced, an alternative must read the last copy of the most recent one.
 * The alternative's own plan warns about the others.
 */
async function findRestoresWithReplacedDisk(
  source: BackupSource,
  { stores: disks, copiedAtMs }: RestoreRisk,
  { newDisks = [] }: CandidateRestorePoints,
  attempt: Attempt<Read>,
  observer: Observer,
): Promise<readonly RestoreAlternative[]> {
  // `disks` are the replaced disks, and `copiedAtMs` is the time of the latest copy among them.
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
  // The other stores may have finished their part of the same cut up to `HOLD_MS_MAX` later.
  for (const atMs of [copiedAtMs, copiedAtMs + HOLD_MS_MAX])
    if (await works({ atMs })) return [...ways, { kind: 'earlier', atMs }];
  return ways;
}

/** Wraps `attempt` as a silent trial. A warning for which `candidatesOf` returns candidates counts as a rejection. */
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
 * Searches backwards for a restore point that works. With `seeksLostWrites`, a point that was rejected for lack of a
 * cut is tried again with `allowsMissing`, which accepts that risk. Such a restore (`earlier-in-part`) may have parts
 * of some transactions, but an even earlier restore would have nothing of them.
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
