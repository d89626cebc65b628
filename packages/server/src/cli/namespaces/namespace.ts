import { isDeepStrictEqual } from 'node:util';
import type { MeridianClient } from '@meridian/client/client';
import { MeridianRequestError } from '@meridian/client/errors';
import { bytesText, durationText, momentText } from '@meridian/client/reports/figures';
import type { DroppedNamespace, NamespaceInfo, NamespaceSettings } from '@meridian/client/types';
import { type ClientFlags, clientOf, endpointOf, findNamespace } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { confirm } from '../input/confirm.ts';
import { localReadsOf, placementText } from '../input/placement.ts';
import { askLatency, latencyLines } from '../layout/latency.ts';
import { survivalOf } from '../layout/survival.ts';
import { printAll, printOutcome } from '../output/answers.ts';
import { printLine, styles } from '../output/print.ts';
import type { Column } from '../output/table.ts';

interface CreateFlags extends ClientFlags, Pick<NamespaceSettings, 'mode' | 'conflict' | 'placement' | 'atomicOnly'> {
  readonly defaultTtl?: number | 'null';
  readonly partitionBy?: NamespaceSettings['partitionBy'];
  readonly ledgerKeep?: number;
  readonly keepDeleted?: number;
  readonly quota?: number | 'null';
  readonly localReads?: string;
  readonly update?: boolean;
}

const COLUMNS: readonly Column[] = [
  { title: 'NAME' },
  { title: 'MODE' },
  { title: 'CONFLICT' },
  { title: 'PLACEMENT' },
  { title: 'DEFAULT TTL', align: 'right' },
  { title: 'QUOTA', align: 'right' },
];
const DROPPED_COLUMNS: readonly Column[] = [
  { title: 'NAME' },
  { title: 'ID' },
  { title: 'DROPPED' },
  { title: 'RESTORABLE UNTIL' },
];

export async function create(name: string, flags: CreateFlags, dependencies: Dependencies): Promise<void> {
  const client = clientOf(flags, dependencies);
  const { mode, conflict, placement, partitionBy, defaultTtl, ledgerKeep, keepDeleted, quota, localReads } = flags;
  const settings: NamespaceSettings = {
    ...(mode === undefined ? {} : { mode }),
    ...(conflict === undefined ? {} : { conflict }),
    ...(placement === undefined ? {} : { placement }),
    ...(partitionBy === undefined ? {} : { partitionBy }),
    ...(defaultTtl === undefined ? {} : { defaultTtl: defaultTtl === 'null' ? null : defaultTtl }),
    ...(ledgerKeep === undefined ? {} : { ledger: { keepSeconds: ledgerKeep } }),
    ...(keepDeleted === undefined ? {} : { keepDeletedSeconds: keepDeleted }),
    ...(quota === undefined ? {} : { quotaBytes: quota === 'null' ? null : quota }),
    ...(localReads === undefined ? {} : { localReads: await localReadsIn(client, localReads) }),
    ...(flags.atomicOnly === undefined ? {} : { atomicOnly: flags.atomicOnly }),
  };
  const before = flags.update ? await findNamespace(client, name) : undefined;
  const after = await (flags.update ? client.putNamespace(name, settings) : createNew(client, name, settings));
  const isMoving = before && !isDeepStrictEqual(before.placement, after.placement);
  const moving = isMoving ? ' Its data moves while requests are served: see "meridian status".' : '';
  // The right to create a namespace does not include that to see the layout.
  const layout = flags.json && after.mode !== 'strong' ? undefined : await client.layout().catch(() => undefined);
  const placed = before && !isMoving ? [] : [after];
  const latency = await askLatency(layout?.regions ?? [], placed, client, flags, dependencies);
  const outcome = latency.length > 0 ? { ...after, latency } : after;
  await printOutcome(`${before ? 'Changed' : 'Created'} ${name}.${moving}`, outcome, flags, dependencies);
  if (flags.json || !layout) return;
  const notes = [
    ...survivalOf(layout.regions, [after]).map(({ line }) => `${line}.`),
    ...latency.flatMap((one) => latencyLines(one, styles(dependencies).err)),
  ];
  await printLine(dependencies.stderr, notes.join('\n'));
}

/** In a cluster with a region of that name, `home` means this region, as it did in release 0.7.0. */
async function localReadsIn(client: MeridianClient, text: string): Promise<ReturnType<typeof localReadsOf>> {
  const layout = text === 'home' ? await client.layout().catch(() => undefined) : undefined;
  return layout?.regions.some(({ name }) => name === text) ? [text] : localReadsOf(text);
}

async function createNew(client: MeridianClient, name: string, settings: NamespaceSettings): Promise<NamespaceInfo> {
  try {
    return await client.createNamespace(name, settings);
  } catch (error) {
    if (!(error instanceof MeridianRequestError) || error.code !== 'CONDITION_FAILED') throw error;
    const found = await findNamespace(client, name);
    // Whoever got no answer to the first command learns from this that it was done.
    const isDone = isDeepStrictEqual({ ...found, ...settings }, found);
    const more = isDone ? ' already, as you want it.' : '. Add --update to change its settings.';
    const detail = `The namespace ${JSON.stringify(name)} exists${more}`;
    throw new CommandFailure(EXIT.conflict, detail, { code: 'NAMESPACE_CONFLICT' });
  }
}

export async function list(flags: ClientFlags & { dropped?: boolean }, dependencies: Dependencies): Promise<void> {
  const client = clientOf(flags, dependencies);
  if (!flags.dropped) {
    const found = await client.namespaces();
    return printAll(found, COLUMNS, found.map(rowOf), flags, dependencies);
  }
  const dropped = await client.droppedNamespaces();
  if (dropped.length > 0 || flags.json)
    return printAll(dropped, DROPPED_COLUMNS, dropped.map(droppedRow), flags, dependencies);
  await printLine(dependencies.stdout, 'No dropped namespace can be restored.');
}

export async function show(name: string, flags: ClientFlags, dependencies: Dependencies): Promise<void> {
  const found = await clientOf(flags, dependencies).namespace(name);
  const { out } = styles(dependencies);
  const values = [...rowOf(found), durationText((found.ledger?.keepSeconds ?? 0) * 1_000)];
  const titles = [...COLUMNS.map(({ title }) => title.toLowerCase()), 'ledger'];
  const lines = titles.map((title, at) => `${out('dim', title.padEnd(12))}${values[at]}`);
  if (found.partitionBy) lines.push(`${out('dim', 'partitions  ')}by ${found.partitionBy}`);
  if (found.localReads) lines.push(`${out('dim', 'local reads ')}${[found.localReads].flat().join(',')}`);
  if (found.atomicOnly) lines.push(`${out('dim', 'atomic only ')}yes`);
  if (found.keepDeletedSeconds !== undefined)
    lines.push(`${out('dim', 'deleted keys')} stay for ${durationText(found.keepDeletedSeconds * 1_000)}`);
  await printOutcome(lines.join('\n'), found, flags, dependencies);
}

export async function drop(
  name: string,
  flags: ClientFlags & { purge?: boolean; yes?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  if (flags.purge)
    await confirm(
      `Remove ${name} with all its keys? Nobody can restore them. If the name is in use, this is the live namespace.`,
      flags,
      dependencies,
      { loss: 'named' },
    );
  const { restorableUntil } = await clientOf(flags, dependencies).dropNamespace(name, { purge: flags.purge ?? false });
  const at = flags.endpoint === undefined ? '' : ` --endpoint ${endpointOf(flags, dependencies)}`;
  const line =
    restorableUntil === null
      ? `Dropped ${name}. Its data is removed and cannot be restored.`
      : `Dropped ${name}. Until ${momentText(restorableUntil)} it can be restored with: meridian namespace restore ${name}${at}`;
  await printOutcome(line, { name, restorableUntil }, flags, dependencies);
}

export async function restore(
  name: string,
  flags: ClientFlags & { id?: string; replace?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const restored = await clientOf(flags, dependencies).restoreNamespace(name, flags.id, {
    replace: flags.replace ?? false,
  });
  await printOutcome(`Restored ${name}.`, restored, flags, dependencies);
}

function rowOf({
  name,
  mode = 'eventual',
  conflict = 'siblings',
  placement = 'all',
  defaultTtl = null,
  quotaBytes = null,
}: NamespaceInfo): string[] {
  const ttl = defaultTtl === null ? 'none' : durationText(defaultTtl * 1_000);
  const quota = quotaBytes === null ? 'none' : bytesText(quotaBytes);
  return [name, mode, mode === 'strong' ? '–' : conflict, placementText(placement), ttl, quota];
}

function droppedRow({ name, id, droppedAt, restorableUntil }: DroppedNamespace): string[] {
  return [name, id, momentText(droppedAt), momentText(restorableUntil)];
}
