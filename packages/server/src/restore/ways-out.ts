import { BackupTargetError } from '../ports/backup-target.ts';
import type { MergedRows, NamespaceSize } from './merged-rows.ts';
import { type PlanContext, planRestore, type RestorePlan, type Wanted } from './plan-restore.ts';
import type { BackupSource } from './read-backup.ts';
import { type Leads, RestoreRefused, type WayOut } from './restore-errors.ts';
import type { Observer, Warning } from './surroundings.ts';

/* A refusal advises only what was tried: the backup is read again with the flags that the operator would add. */

/** Each try reads the backup once more. */
const [TIMES_MAX, LOSSES_MAX] = [6, 3];
/** These describe the restored data, so they wait until it is clear that there is any. */
const ABOUT_RESULT = new Set<Warning['kind']>([
  'cut-behind',
  'no-cut',
  'disks-lost',
  'went-on',
  'may-split',
  'store-behind',
]);

type Attempt<Result> = (source: BackupSource, observer: Observer) => Promise<Result>;
type Read = { readonly rows: MergedRows; readonly namespaces?: readonly Pick<NamespaceSize, 'keys'>[] };
/** Returns the refusal, or `undefined` if this source works. */
type Try = (source: BackupSource) => Promise<{ readonly leads?: Leads | undefined } | undefined>;

/** Like `planRestore`, but a refusal has its `waysOut`. */
export async function planOrAdvise(source: BackupSource, wanted: Wanted, context: PlanContext): Promise<RestorePlan> {
  const planning =
    (one: Wanted): Attempt<RestorePlan> =>
    (from, observer) =>
      planRestore(from, one, { ...context, observer });
  try {
    return await readOrAdvise(source, context.observer, planning(wanted));
  } catch (error) {
    if (!(error instanceof RestoreRefused && error.refusal.kind === 'would-split')) throw error;
    const tried = trying(planning({ kind: 'namespace', namespace: error.refusal.namespace }), context.observer);
    const refused = await tried(source);
    error.waysOut = refused ? await waysOut(source, refused.leads, tried) : [{ kind: 'same-moment' }];
    throw error;
  }
}

/** Runs `attempt`. If the backup is not sure of that moment, the refusal has its `waysOut`. */
export async function readOrAdvise<Result extends Read>(
  source: BackupSource,
  observer: Observer,
  attempt: Attempt<Result>,
): Promise<Result> {
  const held: Warning[] = [];
  const warn = async (warning: Warning): Promise<void> => {
    if (ABOUT_RESULT.has(warning.kind)) held.push(warning);
    else await observer.warn(warning);
  };
  const result = await attempt(source, { ...observer, warn }).catch(async (error: unknown) => {
    if (!(error instanceof RestoreRefused && error.leads)) throw error;
    await observer.warn({ kind: 'searching' });
    error.waysOut = await waysOut(source, error.leads, trying(attempt, observer));
    throw error;
  });
  for (const warning of held) await observer.warn(warning);
  return result;
}

function trying(attempt: Attempt<Read>, observer: Observer): Try {
  return async (source) => {
    try {
      const { rows, namespaces = [] } = await attempt(source, { ...observer, warn: async () => {} });
      await rows.close();
      // A moment before the first key is in no doubt, and of no use.
      return namespaces.length > 0 && namespaces.every(({ keys }) => keys === 0) ? {} : undefined;
    } catch (error) {
      if (error instanceof RestoreRefused) return error;
      // Another time may need another key, and that must not hide why this one was refused.
      if (error instanceof BackupTargetError) return {};
      throw error;
    }
  };
}

async function waysOut(source: BackupSource, leads: Leads | undefined, tried: Try): Promise<readonly WayOut[]> {
  const ways = [await otherTime(source, leads, tried), await withoutLostDisks(source, leads, tried)];
  return ways.filter((way) => way !== undefined);
}

/** A later time comes last, because it may have the mistake that the operator wants to undo. */
async function otherTime(source: BackupSource, leads: Leads | undefined, tried: Try): Promise<WayOut | undefined> {
  const [waiting, seen] = [[...(leads?.earlierMs ?? [])], new Set<number>()];
  for (let atMs = waiting.shift(); atMs !== undefined && seen.size < TIMES_MAX; atMs = waiting.shift()) {
    if (seen.has(atMs)) continue;
    seen.add(atMs);
    const refused = await tried({ ...source, atMs });
    if (!refused) return { kind: 'earlier', atMs };
    waiting.unshift(...(refused.leads?.earlierMs ?? []));
  }
  if (source.atMs === undefined || (await tried({ ...source, atMs: source.nowMs }))) return undefined;
  return { kind: 'later', atMs: source.nowMs };
}

async function withoutLostDisks(
  source: BackupSource,
  first: Leads | undefined,
  tried: Try,
): Promise<WayOut | undefined> {
  let [leads, stores] = [first, source.withoutStores ?? []];
  for (let left = LOSSES_MAX; left > 0 && leads?.lostDisks.length; left--) {
    stores = [...new Set([...stores, ...leads.lostDisks])];
    const refused = await tried({ ...source, withoutStores: stores });
    if (!refused) return { kind: 'without-lost-disks', stores };
    leads = refused.leads;
  }
  return undefined;
}
