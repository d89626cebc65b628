import { fail } from 'node:assert';
import { explainBackupErrors, warningText } from '@meridian/server/cli/backup/backup-reports';
import type { RestoreCluster, Warning } from '@meridian/server/restore/contract/dependencies';
import { RestoreRejected } from '@meridian/server/restore/contract/restore-errors';
import { planOrSuggestAlternatives } from '@meridian/server/restore/plan/alternatives';
import type { RestorePlan, WantedRestore } from '@meridian/server/restore/plan/restore-plan';
import type { BackupSource } from '@meridian/server/restore/read/read-backup';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import { SILENT } from './simulated-restore.ts';

/* An operator who knows only what the command prints, and who does what it says. */

export interface Command {
  readonly source: BackupSource;
  readonly wanted: WantedRestore;
  readonly cluster?: RestoreCluster;
}

export type Result = { readonly warnings: readonly Warning['kind'][] } & (
  | { readonly plan: RestorePlan; readonly error?: undefined; readonly notes: string }
  | { readonly plan?: undefined; readonly error: string }
);

export type Planned = Result & { readonly plan: RestorePlan };

/** The caller closes the rows of the plan. */
export async function ask({ source, wanted, cluster }: Command): Promise<Result> {
  const warnings: Warning['kind'][] = [];
  let notes = '';
  const warn = async (warning: Warning): Promise<void> => {
    warnings.push(warning.kind);
    notes += `${warningText(warning)}\n`;
  };
  try {
    return {
      plan: await planOrSuggestAlternatives(source, wanted, { cluster, observer: { ...SILENT, warn } }),
      warnings,
      notes,
    };
  } catch (rejected) {
    if (!(rejected instanceof RestoreRejected)) throw rejected;
    if (warnings.includes('cut-behind') || warnings.includes('disks-lost'))
      throw new InvariantBroken(11, `the command says what it restores (${warnings.join()}), and then refuses`);
    const error = await Promise.reject(rejected)
      .catch(explainBackupErrors('main', {}))
      .catch((failure: Error) => failure.message);
    return { error, warnings };
  }
}

/** The commands that an error or a warning advises in place of this one. */
export function advisedBy(error: string, command: Command): readonly Command[] {
  return [...error.matchAll(/"(--(?:at|without-store) [^"]+)"/g)].map(([, flags = '']): Command => {
    const values = flags.split(' ').filter((word) => !word.startsWith('--'));
    const changed = flags.startsWith('--at')
      ? { atMs: Date.parse(values.join()), ...(flags.endsWith('--allow-missing') && { allowsMissing: true }) }
      : { withoutStores: values };
    return { ...command, source: { ...command.source, ...changed } };
  });
}

/** The law: an advised command works. The caller judges its keys, and closes its rows. */
export async function follow(advised: Command, error: string): Promise<Planned> {
  const response = await ask(advised);
  if (!response.plan) throw new InvariantBroken(11, `the advice of "${error}" leads to "${response.error}"`);
  return response;
}

/** The law: an error advises `--allow-missing`, or nothing, only if none of the times that the operator knows of would work. */
export async function checkNothingBetter(error: string, command: Command, timesMs: readonly number[]): Promise<void> {
  if (advisedBy(error, command).length > 0) {
    if (error.includes('--allow-missing')) throw new InvariantBroken(11, `a better way is known than in "${error}"`);
    return;
  }
  for (const atMs of timesMs) {
    const { plan } = await ask({ ...command, source: { ...command.source, atMs } });
    await plan?.rows.close();
    if (plan?.namespaces.some(({ keys }) => keys > 0))
      throw new InvariantBroken(11, `--at ${new Date(atMs).toISOString()} works, but the error is "${error}"`);
  }
}

/** The values that a command would restore into its first namespace, and its warnings. */
export async function restoredBy(command: Command): Promise<{ values: Record<string, string>; notes: string }> {
  const response = await ask(command);
  if (!response.plan) return fail(`a restore is refused: ${response.error}`);
  const { rows, namespaces } = response.plan;
  const texts: Record<string, string> = {};
  for await (const { key, values } of rows.keys(namespaces[0]!.from))
    texts[key] = values.map(({ body }) => Buffer.from(body ?? [])).join();
  await rows.close();
  return { values: texts, notes: response.notes };
}
