import type { MeridianClient } from '@meridian/client/client';
import { DEFAULT_NAMESPACE } from '@meridian/client/paths';
import { type BackupNamespace, MergedRows } from '../../backup/merged-rows.ts';
import type { StorePoint } from '../../backup/restore-point.ts';
import type { BackupTarget } from '../../ports/backup-target.ts';
import { noteDamaged, pointOf } from '../backup-rows.ts';
import { asFailure, openForReading, type ReadingFlags, secondText } from '../backup-target.ts';
import { type ClientFlags, clientOf, findNamespace } from '../client.ts';
import { type ConfirmFlags, confirm } from '../confirm.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT, exitCodeOf } from '../exit-codes.ts';
import { errorLine } from '../failure-text.ts';
import { printOutcome } from '../output/answers.ts';
import { bytesText, durationText, plural } from '../output/figures.ts';
import { printLine, printNote } from '../output/print.ts';
import { outlasting, putInPlace, sendKeys, settingsOf } from '../restore-namespace.ts';
import { inScratchFolder } from '../scratch-folder.ts';
import { startProgress } from '../transfer/progress.ts';

interface RestoreFlags extends ClientFlags, ReadingFlags, ConfirmFlags {
  readonly as?: string;
  readonly prefix?: string;
  readonly replace?: boolean;
  readonly all?: boolean;
  readonly plan?: boolean;
}

/** What of a namespace is restored, and where to. */
interface Part {
  readonly from: BackupNamespace;
  readonly into: string;
  readonly keys: number;
  readonly bytes: number;
}

export function restore(given: string, flags: RestoreFlags, dependencies: Dependencies): Promise<void> {
  return inScratchFolder(dependencies.signals, (folder) => restoreIn(folder, given, flags, dependencies));
}

/** `onRestored` gets the rows that were restored. By then, nodes may have copied more to the backup. */
export async function restoreIn(
  folder: string,
  given: string,
  flags: RestoreFlags,
  dependencies: Dependencies,
  onRestored: (merged: MergedRows) => Promise<void> = async () => {},
): Promise<void> {
  const wanted = wantedOf(flags);
  const target = await openForReading(given, flags, dependencies);
  const client = clientOf(flags, dependencies);
  await ensurePlace(client, wanted, flags, dependencies);
  const point = await pointOf(given, target, flags, dependencies);
  const merged = await readRows(folder, target, point, wanted, flags, dependencies);
  try {
    await noteDamaged(merged.damaged, flags, dependencies);
    const parts = await partsOf(merged, wanted, flags);
    const atMs = Math.min(...point.map((store) => store.atMs));
    await showPlan(parts, atMs, flags, dependencies);
    if (flags.plan) return;
    await ensureRoom(client, parts);
    await confirm(questionOf(wanted, flags), flags, dependencies);
    await restoreParts(client, merged, parts, wanted, flags, dependencies);
    await onRestored(merged);
  } finally {
    await merged.close();
  }
}

interface Wanted {
  /** `undefined`: all. */
  readonly namespace: string | undefined;
  readonly prefix: string | undefined;
}

function wantedOf({ all, namespace, prefix, as, replace }: RestoreFlags): Wanted {
  const usage = (text: string): CommandFailure => new CommandFailure(EXIT.usage, text);
  if (all && (namespace !== undefined || prefix !== undefined || as !== undefined))
    throw usage('--all restores everything, so leave out --namespace, --prefix and --as.');
  if (!all && namespace === undefined && prefix === undefined)
    throw usage('Say what to restore: --namespace NAME, --prefix TEXT or --all.');
  if (replace && prefix === undefined) throw usage('--replace is for --prefix: a whole namespace is always replaced.');
  return { namespace: all ? undefined : (namespace ?? DEFAULT_NAMESPACE), prefix };
}

/** Checks the cluster before anything is read, because a large backup takes long to read. */
async function ensurePlace(
  client: MeridianClient,
  { namespace, prefix }: Wanted,
  flags: RestoreFlags,
  dependencies: Dependencies,
): Promise<void> {
  const { as } = flags;
  if (as !== undefined && (await findNamespace(client, as)))
    throw new CommandFailure(EXIT.conflict, `The namespace "${as}" exists. Choose another name for --as.`);
  if (prefix !== undefined && as === undefined && !(await findNamespace(client, namespace as string)))
    throw new CommandFailure(
      EXIT.notFound,
      `There is no namespace "${namespace}" to restore keys into. Leave out --prefix to restore it whole.`,
    );
  if (namespace !== undefined) return;
  for (const { name } of await client.namespaces()) {
    const itsClient = clientOf(flags, dependencies, name);
    for await (const _key of itsClient.list({ pageSize: 1 }))
      throw new CommandFailure(
        EXIT.conflict,
        `The cluster is not empty: the namespace "${name}" has keys. Restore one namespace after the other with --namespace.`,
      );
  }
}

async function readRows(
  folder: string,
  target: BackupTarget,
  point: readonly StorePoint[],
  { namespace, prefix = '' }: Wanted,
  flags: ReadingFlags,
  dependencies: Dependencies,
): Promise<MergedRows> {
  const total = point.flatMap(({ segments }) => segments).reduce((sum, { object }) => sum + object.bytes, 0);
  const progress = startProgress(dependencies, 'read', total, flags);
  let [bytes, rows] = [0, 0];
  const wants = (name: string, key: string): boolean => {
    rows += 1;
    return (namespace === undefined || name === namespace) && key.startsWith(prefix);
  };
  const onRead = (read: number): void => {
    bytes += read;
    progress.update(bytes, rows);
  };
  try {
    return await MergedRows.read(target, point, wants, folder, onRead);
  } catch (error) {
    return asFailure(error);
  } finally {
    progress.stop();
  }
}

async function partsOf(merged: MergedRows, { namespace }: Wanted, { as }: RestoreFlags): Promise<readonly Part[]> {
  const namespaces = await merged.namespaces();
  const found = namespace === undefined ? namespaces : namespaces.filter(({ name }) => name === namespace);
  if (found.length === 0)
    throw new CommandFailure(
      EXIT.notFound,
      `The backup has no namespace "${namespace}" at that time. It has ${namespaces.map(({ name }) => name).join(', ')}.`,
    );
  const parts: Part[] = [];
  for (const from of found) parts.push({ from, into: as ?? from.name, ...(await merged.sizeOf(from)) });
  return parts;
}

async function showPlan(
  parts: readonly Part[],
  atMs: number,
  flags: RestoreFlags,
  { stdout, stderr }: Dependencies,
): Promise<void> {
  const plan = parts.map(({ from, into, keys, bytes }) => ({ namespace: from.name, into, keys, bytes }));
  if (flags.json) {
    if (flags.plan) await printLine(stdout, JSON.stringify({ atMs, parts: plan }));
    return;
  }
  const output = flags.plan ? stdout : stderr;
  await printLine(output, `As of ${secondText(atMs)}:`);
  for (const { namespace, into, keys, bytes } of plan) {
    const place = into === namespace ? '' : ` into ${into}`;
    await printLine(output, `  ${namespace}${place}: ${plural(keys, 'key')}, ${bytesText(bytes)}`);
  }
}

function questionOf({ namespace, prefix }: Wanted, { as, replace }: RestoreFlags): string {
  if (prefix !== undefined && as === undefined)
    return `Write these keys to ${namespace}? ${replace ? 'Present values are replaced.' : 'Keys that have a value keep it.'}`;
  if (namespace === undefined || as !== undefined) return 'Restore this?';
  return `Put this in the place of ${namespace}? What it has now can be put back for a day.`;
}

/** The node that is asked stands for the others. It has no figure if its store is a database. */
async function ensureRoom(client: MeridianClient, parts: readonly Part[]): Promise<void> {
  const bytes = parts.reduce((sum, part) => sum + part.bytes, 0);
  const { store } = await client.health();
  const { bytesFree } = store;
  if (typeof bytesFree === 'number' && bytesFree < bytes)
    throw new CommandFailure(
      EXIT.failed,
      `The store ${store.name} has ${bytesText(bytesFree)} left, and this needs ${bytesText(bytes)}. Nothing was changed.`,
    );
}

async function restoreParts(
  client: MeridianClient,
  merged: MergedRows,
  parts: readonly Part[],
  { prefix }: Wanted,
  flags: RestoreFlags,
  dependencies: Dependencies,
): Promise<void> {
  const startedMs = performance.now();
  const isLive = prefix !== undefined && flags.as === undefined;
  const regions = new Set((await client.regions()).map(({ name }) => name));
  for (const part of parts) {
    const { from, into, keys } = part;
    const id = isLive ? into : await prepare(client, part, regions, flags, dependencies);
    const progress = startProgress(dependencies, 'restored', keys, flags);
    const counts = await sendKeys(client, id, merged.keys(from), !isLive || (flags.replace ?? false), (done) =>
      progress.update(done, done),
    )
      .catch((error: unknown) => {
        if (isLive) throw error;
        const next = flags.all ? 'Restore what is missing with --namespace.' : 'Run the command again.';
        const advice = `Clients see no change of ${into} yet. ${next}`;
        throw new CommandFailure(exitCodeOf(error), `${errorLine(error).replace(/\.?$/, '.')} ${advice}`);
      })
      .finally(() => progress.stop());
    const former = isLive ? undefined : await putInPlace(client, into, id);
    const tookMs = Math.round(performance.now() - startedMs);
    const kept = counts.kept > 0 ? ` ${plural(counts.kept, 'key')} had a value and kept it.` : '';
    const expired = counts.expired > 0 ? ` ${plural(counts.expired, 'key')} had expired.` : '';
    const undo = former
      ? ` To undo this within a day: meridian namespace restore ${into} --id ${former} --replace`
      : '';
    const line = `Restored ${plural(counts.written, 'key')} of ${into} in ${durationText(tookMs)}.${kept}${expired}${undo}`;
    await printOutcome(line, { namespace: into, ...counts, former, tookMs }, flags, dependencies);
  }
}

/** Returns the id of a new namespace that nobody sees yet. */
async function prepare(
  client: MeridianClient,
  { from, into }: Part,
  regions: ReadonlySet<string>,
  flags: RestoreFlags,
  { stderr }: Dependencies,
): Promise<string> {
  const settings = settingsOf(from, regions);
  if (settings.placement !== from.definition.placement)
    await printNote(stderr, `This cluster lacks a region of ${from.name}, so it gets a replica in each region.`, flags);
  return outlasting(() => client.prepareRestore(into, settings));
}
