// Implements `meridian backup create`, `list`, `verify`, `prune`, `exclude` and `key`.

import { closeSync, fsyncSync, openSync, writeSync } from 'node:fs';
import { resolve } from 'node:path';
import { bytesText, countText, durationText, plural } from '@meridian/client/reports/figures';
import { parseDurationMs } from '@meridian/core/base/duration';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { SettingError } from '../../config/setting-error.ts';
import { excludeWriters } from '../../restore/manage/exclude-writers.ts';
import { listStores } from '../../restore/manage/list-stores.ts';
import { type PruneTotals, pruneBackup } from '../../restore/manage/prune-backup.ts';
import { type TakenBackup, takeBackup } from '../../restore/manage/take-backup.ts';
import { type CorruptCopy, verifyBackup } from '../../restore/manage/verify-backup.ts';
import { type ClientFlags, clientOf } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { type ConfirmFlags, confirm } from '../input/confirm.ts';
import { printNotice } from '../output/print.ts';
import { printOutcome, printTableOrJson } from '../output/results.ts';
import { REAL_TIME } from './backup-cluster.ts';
import { explainBackupErrors, printingObserver } from './backup-reports.ts';
import {
  type BackupReadFlags,
  formatUtcTime,
  normalizeTarget,
  openForReading,
  rethrowAsCommandFailure,
} from './backup-target.ts';

interface CreateFlags extends ClientFlags {
  readonly publicKey?: string;
  readonly takeOver?: boolean;
  readonly region?: string;
}

export async function create(targetArgument: string, flags: CreateFlags, dependencies: Dependencies): Promise<void> {
  const startedMs = performance.now();
  const target = normalizeTarget(targetArgument, dependencies);
  const { stores, missing, omitted, unprotected } = await backUp(target, flags, dependencies);
  const records = stores.reduce((sum, store) => sum + store.records, 0);
  const bytes = stores.reduce((sum, store) => sum + store.bytes, 0);
  const completionTimesMs = stores.map((store) => store.completeAtMs ?? 0);
  // Stores finish at different times. The backup has all writes up to the earliest, but `--at` needs the latest to include every store.
  const completeAtMs = Math.min(...completionTimesMs);
  const restoreAt = new Date(Math.max(...completionTimesMs)).toISOString();
  const what = `${plural(stores.length, 'store')} to ${target} as of ${formatUtcTime(completeAtMs)}`;
  const statistics = `${plural(records, 'record')} (${bytesText(bytes)}) had changed, and were copied in ${durationText(performance.now() - startedMs)}`;
  await printOutcome(
    `Backed up ${what}. ${statistics}. Use --at ${restoreAt} to restore this backup.${omitted.length > 0 ? ` Left out, because of where the target is: ${omitted.join(', ')}.` : ''}`,
    { target, completeAtMs, restoreAt, records, bytes, missing, omitted, stores },
    flags,
    dependencies,
  );
  if (unprotected.length > 0)
    throw new CommandFailure(
      EXIT.failed,
      `No known target holds ${unprotected.join(', ')}. Back up to a target in a region that may store that data, and say where it is: with --region, or as its "region" in the cluster file.`,
    );
}

/**
 * Backs up all stores, and warns about unreachable stores and a missing cut (a consistent snapshot across stores).
 * @throws CommandFailure if a store's backup fails, or no store is backed up
 */
async function backUp(
  target: string,
  { publicKey, takeOver, region, ...flags }: CreateFlags,
  dependencies: Dependencies,
): Promise<TakenBackup> {
  const client = clientOf(flags, dependencies);
  const cluster = {
    start: () =>
      client.startBackup(target, {
        ...(publicKey !== undefined && { publicKey }),
        ...(takeOver && { takeOver }),
        ...(region !== undefined && { region }),
      }),
    status: () => client.backups(),
  };
  const taken = await takeBackup(target, cluster, REAL_TIME, printingObserver(flags, dependencies));
  const { stores, missing } = taken;
  if (stores.length === 0)
    throw new CommandFailure(
      EXIT.unreachable,
      'No store was backed up, because none can be reached. Check the nodes with "meridian status", and try again.',
    );
  const failed = stores.find(({ state }) => state === 'failed');
  if (failed)
    throw new CommandFailure(EXIT.failed, `The store ${failed.store} could not be backed up: ${failed.problem}`);
  if (missing.length > 0)
    await printNotice(
      dependencies.stderr,
      `These stores were not backed up, because they cannot be reached: ${missing.join(', ')}. Data that only they hold may be missing from the backup. Run this again when they are back.`,
      flags,
    );
  // A store that did not fail, but reports a problem, could not take part in the consistent snapshot.
  const storeWithoutCut = stores.find(({ problem }) => problem !== null);
  if (storeWithoutCut)
    await printNotice(
      dependencies.stderr,
      `The backup was written, but has no consistent snapshot across stores. The store ${storeWithoutCut.store} reports that ${storeWithoutCut.problem}. Restoring a namespace with transactions could fall back to an earlier backup, or include a partial transaction. Run this again when all stores can be reached.`,
      flags,
    );
  return taken;
}

const COLUMNS = [
  { title: 'STORE' },
  { title: 'FROM' },
  { title: 'UNTIL' },
  { title: 'MOMENTS', align: 'right' },
  { title: 'SIZE', align: 'right' },
] as const;

export async function list(target: string, flags: BackupReadFlags, dependencies: Dependencies): Promise<void> {
  const backup = await openForReading(target, flags, dependencies);
  const stores = await listStores(backup).catch(rethrowAsCommandFailure);
  const timeOf = (timeMs: number | null): string => (timeMs === null ? 'not complete' : formatUtcTime(timeMs));
  // Clusters that have used this target one after another are numbered from 1. `moments` counts restore points.
  const hasSeveralClusters = stores.some(({ clusterNumber }) => clusterNumber > 1);
  const rows = stores.map(({ clusterNumber, store, fromMs, untilMs, moments, bytes }) => [
    ...(hasSeveralClusters ? [String(clusterNumber)] : []),
    store,
    timeOf(fromMs),
    timeOf(untilMs),
    countText(moments),
    bytesText(bytes),
  ]);
  await printTableOrJson(
    stores,
    hasSeveralClusters ? [{ title: 'CLUSTER' }, ...COLUMNS] : COLUMNS,
    rows,
    flags,
    dependencies,
  );
}

export async function verify(
  targetArgument: string,
  flags: BackupReadFlags,
  dependencies: Dependencies,
): Promise<void> {
  const backup = await openForReading(targetArgument, flags, dependencies);
  const observer = printingObserver(flags, dependencies);
  const { corruptCopies: corruption, ...totals } = await verifyBackup(backup, observer).catch(
    explainBackupErrors(targetArgument, flags),
  );
  if (corruption.length > 0) throw new CommandFailure(EXIT.failed, corruptionText(corruption));
  const text = `The backup is intact: ${plural(totals.objects, 'object')} with ${plural(totals.records, 'record')}, ${bytesText(totals.bytes)}.`;
  await printOutcome(text, totals, flags, dependencies);
}

function corruptionText(corruption: readonly CorruptCopy[]): string {
  const found = corruption.map(({ store, object, fromMs, untilMs }) => {
    const until = untilMs === undefined ? 'on' : `until ${formatUtcTime(untilMs)}`;
    const why = object === undefined ? 'a part is missing' : `${object} cannot be read`;
    return `the store ${store} from ${formatUtcTime(fromMs)} ${until} (${why})`;
  });
  return `The backup is damaged, which affects the restore points of ${found.join('; ')}. ${corruptionAdvice(corruption)}`;
}

function corruptionAdvice(corruption: readonly CorruptCopy[]): string {
  // A *copy* is one store's backup. `untilMs` is when an intact copy replaced the corrupt one, if any has.
  // `isReported`: a marker that asks the store's node for a new copy was written to the backup.
  const unrepairedCopies = corruption.filter(({ untilMs }) => untilMs === undefined);
  if (unrepairedCopies.length === 0)
    return 'Later restore points are intact. A new backup would not repair the corrupt restore points, so verification fails until "meridian backup prune" removes them.';
  return unrepairedCopies.every(({ isReported }) => isReported)
    ? 'A node that still appends to a corrupt backup will soon start a new full backup. To start it now, run "meridian backup create".'
    : 'Run this again with permission to write to the backup target, so that it can mark the corruption and the nodes start a new full backup.';
}

export async function prune(
  targetArgument: string,
  flags: BackupReadFlags & ConfirmFlags & { readonly keep: string },
  dependencies: Dependencies,
): Promise<void> {
  const keepMs = parseDurationMs(flags.keep);
  if (!keepMs) throw new SettingError('keep', `expected a time with its unit, such as 35d, found '${flags.keep}'`);
  const backup = await openForReading(targetArgument, flags, dependencies);
  const textOf = ({ objects, bytes }: PruneTotals): string => `${plural(objects, 'object')}, ${bytesText(bytes)}`;
  const pruned = await pruneBackup(
    backup,
    Date.now() - keepMs,
    (planned) => confirm(`Remove ${textOf(planned)}?`, flags, dependencies),
    printingObserver(flags, dependencies),
  ).catch(rethrowAsCommandFailure);
  await printOutcome(`Removed ${textOf(pruned)}.`, pruned, flags, dependencies);
}

/** A *writer* is a machine that backs up a store. If a clone has written as the same store, restores must omit one. */
export async function exclude(
  targetArgument: string,
  writers: readonly string[],
  flags: BackupReadFlags,
  dependencies: Dependencies,
): Promise<void> {
  const backup = await openForReading(targetArgument, flags, dependencies);
  for (const { excluded, kept } of await excludeWriters(backup, writers).catch(
    explainBackupErrors(targetArgument, flags),
  ))
    await printNotice(
      dependencies.stderr,
      `Warning: restores now omit ${excluded}, but it wrote to the backup more recently than ${kept}, so it may be the production store and not a clone. If so, run: meridian backup exclude ${targetArgument} ${kept}`,
      flags,
    );
  await printOutcome(
    `Restores from ${targetArgument} now omit the data written by ${writers.join(', ')}.`,
    { excluded: writers },
    flags,
    dependencies,
  );
}

export async function makeKey(
  file: string,
  flags: { readonly json?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const identity = await generateX25519Identity();
  const publicKey = await identityToRecipient(identity);
  try {
    const handle = openSync(resolve(dependencies.workingDirectory, file), 'wx', 0o600);
    writeSync(handle, `# public key: ${publicKey}\n${identity}\n`);
    fsyncSync(handle);
    closeSync(handle);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const reason =
      code === 'EEXIST'
        ? 'it exists, and may hold the secret key of other backups. Choose another file name'
        : `${code}`;
    throw new CommandFailure(EXIT.failed, `Cannot write ${file}: ${reason}.`);
  }
  const advice = `The secret key is in ${file}. Keep a copy outside the cluster: without it, nobody can read the backups.`;
  await printNotice(dependencies.stderr, advice, flags);
  await printOutcome(publicKey, { publicKey, file }, flags, dependencies);
}
