import type { RestoreCounts, RestoredRecord } from '@meridian/client/api/types';
import { parseDatabaseName } from '@meridian/core/base/database-names';
import { isLinked } from '@meridian/core/cluster/definitions/databases';
import { withRetries } from '../../bulk/retry-policy.ts';
import type { DataLossCaveat, Observer, RestoreCluster, Time } from '../contract/dependencies.ts';
import { RestoreInterrupted, RestoreRejected } from '../contract/restore-errors.ts';
import { unreachableWarnings } from '../plan/consequences.ts';
import type { PlannedNamespace, RestorePlan } from '../plan/restore-plan.ts';
import { restoredSettings } from '../plan/restored-settings.ts';
import { withOwnOverflowRecords } from './overflowed-records.ts';
import { sendKeys } from './send-keys.ts';

/*
 * A restore fills a new, hidden namespace from the backup, and then swaps it with the live namespace. So clients never
 * see a partly filled namespace, and a restore that fails before the swap can simply be run again.
 *
 * `plan/plan-restore.ts` runs the first three stages, which change nothing:
 * 1. **Check** that the cluster can accept the requested restore.
 * 2. **Read** the backup, and merge what the stores held at the restore point, as replicas would.
 * 3. **Plan** which namespace goes where, with how many keys, which settings change, and what is omitted.
 * This file runs the rest, and repeats stages 5 to 7 for each namespace:
 * 4. **Confirm**: the store must have enough free space, and the caller must agree.
 * 5. **Prepare** the hidden namespace, with the settings from the backup.
 * 6. **Fill** it in chunks. A node stores each chunk durably, as new writes (`node/admin/restore.ts`).
 * 7. **Swap** it in. The previous live namespace is dropped, but retained for a while, so the drop can be undone.
 * A full restore then links the numbered Redis databases to their owners. Any other restore keeps the live links.
 * Roles and tokens come last, so that clients find their data. After a full restore, the cluster resumes its backups.
 *
 * A restore of only some keys writes directly into the live namespace. It skips stages 5 and 7, and if it fails, the
 * keys written so far remain.
 */

/** The backoff between this many attempts adds up to about a minute, which is enough for a node to restart. */
const ATTEMPTS_MAX = 16;

/**
 * The result for one namespace. `changes` lists the settings that changed. `withLedger` counts the keys whose ledger
 * had values, which are not restored.
 */
export interface RestoredNamespace extends Pick<PlannedNamespace, 'changes' | 'withLedger'> {
  readonly namespace: string;
  readonly counts: RestoreCounts;
  /** The live namespace that was replaced, if its drop can still be undone. */
  readonly former: { readonly id: string; readonly restorableUntil: string } | undefined;
  /** The time since the restore was confirmed, which includes the namespaces before this one. */
  readonly tookMs: number;
}

export interface RestoreContext {
  readonly cluster: RestoreCluster;
  readonly observer: Observer;
  readonly time: Time;
  /** Called once, before the first change. It can abort the restore by throwing. */
  readonly confirm: () => Promise<void>;
  /** Called for each namespace as soon as clients see its keys. */
  readonly onRestored: (restored: RestoredNamespace) => Promise<void>;
}

/**
 * Executes a plan, one namespace at a time. Returns how many roles and tokens were added.
 * @throws RestoreRejected if there is not enough free space; RestoreInterrupted; and the errors of `confirm` and of the
 * cluster
 */
export async function restore(plan: RestorePlan, context: RestoreContext): ReturnType<RestoreCluster['addAccess']> {
  const { wanted } = plan;
  const { cluster, time } = context;
  await ensureRoom(plan, cluster);
  await context.confirm();
  const startedMs = time.monotonicMs();
  const regions = await cluster.regions();
  for (const planned of plan.namespaces) {
    const { into, changes, withLedger } = planned;
    let counts: RestoreCounts;
    let former: RestoredNamespace['former'];
    if (wanted.kind === 'keys') {
      counts = await fill(into, planned, plan, { replace: wanted.replace }, context);
    } else {
      const settings = restoredSettings(planned, regions);
      const id = await retrying(time, () => cluster.prepareNamespace(into, settings));
      counts = await fill(id, planned, plan, { replace: true }, context).catch((error: unknown) => {
        throw new RestoreInterrupted(into, error);
      });
      former = await swap(into, id, context);
    }
    const tookMs = Math.round(time.monotonicMs() - startedMs);
    await context.onRestored({ namespace: into, counts, changes, withLedger, former, tookMs });
    for (const caveat of plan.rows.caveats)
      if (caveat.namespace === planned.from.name) await context.observer.warn(caveatAfterRestore(caveat));
  }
  if (wanted.kind === 'all') await linkDatabases(plan, context);
  if (wanted.kind !== 'keys') await warnOfUnadoptedDatabases(plan, context);
  // A region may have become unreachable while the keys were written. The restore is done, even if this query fails.
  const unreachable = await cluster.unreachable().catch(() => []);
  const newlyUnreachable = unreachable.filter((regionOrNode) => !plan.unreachable.includes(regionOrNode));
  for (const warning of unreachableWarnings(wanted, plan.namespaces, newlyUnreachable))
    await context.observer.warn(warning);
  const added = plan.withAccess ? await retrying(time, () => cluster.addAccess(plan.access)) : { roles: 0, tokens: 0 };
  if (wanted.kind === 'all')
    for (const problem of await cluster.resumeBackups())
      await context.observer.warn({ kind: 'not-continued', problem });
  return added;
}

/** Includes the namespaces that an interrupted attempt has restored. */
async function linkDatabases(
  { namespaces, skipped, rows }: RestorePlan,
  { cluster, time }: RestoreContext,
): Promise<void> {
  const restored = new Set([
    ...namespaces.map(({ into }) => into),
    ...skipped.flatMap(({ namespace, reason }) => (reason === 'restored' ? namespace : [])),
  ]);
  const definitions = new Map(
    (await rows.namespaces()).flatMap(({ name, definition }) => (restored.has(name) ? [[name, definition]] : [])),
  );
  for (const [name, definition] of definitions) {
    const { owner = '', number = 0 } = parseDatabaseName(name) ?? {};
    if (definition.databaseOf === null) await retrying(time, () => cluster.setDatabaseOf(name, null));
    else if (isLinked(definition, definitions.get(owner) ?? {}, number))
      await retrying(time, () => cluster.setDatabaseOf(name, owner));
  }
}

async function warnOfUnadoptedDatabases({ namespaces }: RestorePlan, context: RestoreContext): Promise<void> {
  const settingsOf = (name: string) => retrying(context.time, () => context.cluster.settingsOf(name));
  for (const { into } of namespaces) {
    const owner = parseDatabaseName(into)?.owner;
    if (owner !== undefined && (await settingsOf(into))?.databaseOf === undefined && (await settingsOf(owner)))
      await context.observer.warn({ kind: 'not-adopted', namespace: into });
  }
}

/**
 * Adapts a warning about lost writes, so that it can be repeated after the restore. A `left-out` warning suggests other
 * restores that would include the omitted writes. Only those of an earlier time remain valid, because the cluster will
 * now back up the restored namespace as its latest state.
 */
function caveatAfterRestore(caveat: DataLossCaveat): DataLossCaveat {
  if (caveat.kind !== 'left-out') return caveat;
  return { ...caveat, alternatives: (caveat.alternatives ?? []).filter(({ kind }) => kind === 'earlier') };
}

/** Only the store of the queried node is checked. The others are assumed to have as much free space. */
async function ensureRoom({ namespaces }: RestorePlan, cluster: RestoreCluster): Promise<void> {
  const bytesNeeded = namespaces.reduce((sum, { bytes }) => sum + bytes, 0);
  const { name, bytesFree } = await cluster.store();
  if (bytesFree !== undefined && bytesFree < bytesNeeded)
    throw new RestoreRejected({ kind: 'no-room', store: name, bytesFree, bytesNeeded });
}

async function fill(
  nameOrId: string,
  { from, keys }: PlannedNamespace,
  { rows, wanted }: RestorePlan,
  { replace }: { readonly replace: boolean },
  { cluster, time, observer }: RestoreContext,
): Promise<RestoreCounts> {
  const write = (records: readonly RestoredRecord[]): Promise<RestoreCounts> => {
    let attempts = 0;
    // `replace` overwrites keys that have a value. `repeated` says that an earlier attempt may have written some keys.
    return retrying(time, () => cluster.write(nameOrId, records, { replace, repeated: attempts++ > 0 }));
  };
  const read = () => rows.records(from);
  // A strong key's idempotency data can overflow into separate records. With a prefix, write only the overflow records
  // that belong to the restored keys.
  const records = 'prefix' in wanted && wanted.prefix !== '' ? withOwnOverflowRecords(read) : read();
  const progress = observer.progress('restored', keys);
  try {
    return await sendKeys(records, write, (done) => progress.update(done, done));
  } finally {
    progress.stop();
  }
}

/** Returns the namespace that was live before, if there was one and the cluster keeps it. */
async function swap(name: string, id: string, { cluster, time }: RestoreContext): Promise<RestoredNamespace['former']> {
  const listDropped = async () =>
    (await retrying(time, () => cluster.droppedNamespaces())).filter((one) => one.name === name);
  const previouslyDroppedIds = new Set((await listDropped()).map((one) => one.id));
  await retrying(time, () => cluster.swapInNamespace(name, id));
  // The swap does not return the namespace that it replaced.
  return (await listDropped()).findLast((one) => !previouslyDroppedIds.has(one.id));
}

/** Retries a call after transient failures. Without this, a node restart would waste hours of writing. */
function retrying<Result>(time: Time, call: () => Promise<Result>): Promise<Result> {
  return withRetries(call, time.pause, ATTEMPTS_MAX);
}
