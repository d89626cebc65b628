// Implements `meridian namespace create`, `list`, `show`, `drop` and `restore`.

import { isDeepStrictEqual } from 'node:util';
import { MeridianRequestError } from '@meridian/client/api/errors';
import type { DroppedNamespace, NamespaceInfo, NamespaceSettings } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { bytesText, durationText, momentText } from '@meridian/client/reports/figures';
import type { ApiName } from '@meridian/core/cluster/placement/namespace-settings';
import { isBackedUpIn, residencyText } from '@meridian/core/cluster/placement/residency';
import { type ClientFlags, clientOf, endpointOf, findNamespace } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { confirm } from '../input/confirm.ts';
import { placementText } from '../input/placement.ts';
import { assessFaultTolerance } from '../layout/fault-tolerance.ts';
import { fetchLatency, latencyLines } from '../layout/latency.ts';
import { printLine, printNotice, styles } from '../output/print.ts';
import { quoteForShell } from '../output/printable.ts';
import { printOutcome, printTableOrJson } from '../output/results.ts';
import type { Column } from '../output/table.ts';
import { parseNamespaceSettings } from './setting-flags.ts';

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

export async function create(
  name: string,
  flags: ClientFlags & { update?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const client = clientOf(flags, dependencies);
  const settings = await parseNamespaceSettings(flags, client);
  const before = flags.update ? await findNamespace(client, name) : undefined;
  const after = await (flags.update ? client.putNamespace(name, settings) : createNew(client, name, settings));
  const isMoving = before && !isDeepStrictEqual(before.placement, after.placement);
  const moving = isMoving ? ' Its data moves while requests are served: see "meridian status".' : '';
  // The layout is needed only for advice. Errors are ignored, because a token that may create a namespace may lack the
  // permission to read the layout.
  const layout = flags.json && after.mode !== 'strong' ? undefined : await client.layout().catch(() => undefined);
  const newlyPlaced = before && !isMoving ? [] : [after];
  const latency = await fetchLatency(layout?.regions ?? [], newlyPlaced, client, flags, dependencies);
  const outcome = latency.length > 0 ? { ...after, latency } : after;
  await printOutcome(`${before ? 'Changed' : 'Created'} ${name}.${moving}`, outcome, flags, dependencies);
  if (before && settings.residency) await nameOlderCopies(client, before, after, flags, dependencies);
  if (flags.json || !layout) return;
  const notices = [
    ...assessFaultTolerance(layout.regions, [after]).map(({ line }) => `${line}.`),
    ...latency.flatMap((one) => latencyLines(one, styles(dependencies).err)),
  ];
  await printLine(dependencies.stderr, notices.join('\n'));
}

/** A residency takes nothing out of the backups that exist, and moves no dropped namespace. */
async function nameOlderCopies(
  client: MeridianClient,
  before: NamespaceInfo,
  after: NamespaceInfo,
  flags: ClientFlags,
  { stderr }: Dependencies,
): Promise<void> {
  // The token may lack the permission to see the targets.
  const { targets = [] } = (await client.backups().catch(() => undefined)) ?? {};
  const excluded = targets.filter(({ region }) => isBackedUpIn(region, before) && !isBackedUpIn(region, after));
  for (const { target } of excluded) {
    const name = quoteForShell(target);
    const note = `The backup ${target} no longer receives ${after.name}, but keeps its older data until that expires. To erase it now, with all earlier restore points of that target: meridian backup create ${name} && sleep 2 && meridian backup prune ${name} --keep 1s`;
    await printNotice(stderr, note, flags, { note, olderDataIn: target });
  }
  for (const { name, id, restorableUntil } of await client.droppedNamespaces().catch(() => [])) {
    if (name !== after.name) continue;
    const note = `The dropped namespace ${id} stays on its stores until ${momentText(restorableUntil)}, wherever they are. To remove it now: meridian namespace drop ${name} --purge --id ${id}`;
    await printNotice(stderr, note, flags, { note, olderDataIn: id });
  }
}

async function createNew(client: MeridianClient, name: string, settings: NamespaceSettings): Promise<NamespaceInfo> {
  try {
    return await client.createNamespace(name, settings);
  } catch (error) {
    if (!(error instanceof MeridianRequestError) || error.code !== 'CONDITION_FAILED') throw error;
    const found = await findNamespace(client, name);
    // Say whether the settings match, so that a user who got no response to an earlier attempt sees that it succeeded.
    const hasSameSettings = isDeepStrictEqual({ ...found, ...settings }, found);
    const messageEnd = hasSameSettings ? ' already, with these settings.' : '. Add --update to change its settings.';
    const detail = `The namespace ${JSON.stringify(name)} exists${messageEnd}`;
    throw new CommandFailure(EXIT.conflict, detail, { code: 'NAMESPACE_CONFLICT' });
  }
}

/** The columns that a list has only if some namespace has their field. */
const OPTIONAL_COLUMNS = [
  {
    title: 'RESIDENCY',
    field: 'residency',
    textOf: ({ residency }: NamespaceInfo): string => residencyText(residency),
  },
  { title: 'DATABASE OF', field: 'databaseOf', textOf: ({ databaseOf }: NamespaceInfo): string => databaseOf ?? '–' },
] as const;

export async function list(flags: ClientFlags & { dropped?: boolean }, dependencies: Dependencies): Promise<void> {
  const client = clientOf(flags, dependencies);
  if (!flags.dropped) {
    const found = await client.namespaces();
    const optional = OPTIONAL_COLUMNS.filter(({ field }) => found.some((one) => one[field]));
    const rows = found.map((one) => [...rowOf(one), ...optional.map(({ textOf }) => textOf(one))]);
    return printTableOrJson(found, [...COLUMNS, ...optional], rows, flags, dependencies);
  }
  const dropped = await client.droppedNamespaces();
  if (dropped.length > 0 || flags.json)
    return printTableOrJson(dropped, DROPPED_COLUMNS, dropped.map(droppedRow), flags, dependencies);
  await printLine(dependencies.stdout, 'There are no dropped namespaces to restore.');
}

export async function show(name: string, flags: ClientFlags, dependencies: Dependencies): Promise<void> {
  const found = await clientOf(flags, dependencies).namespace(name);
  const { out } = styles(dependencies);
  const row = rowOf(found);
  const lines = [
    ...COLUMNS.map(({ title }, at) => [title.toLowerCase(), row[at]] as const),
    ...Object.values(detailsOf(found)),
  ].flatMap(([title, text]) => (text ? `${out('dim', title.padEnd(12))}${text}` : []));
  await printOutcome(lines.join('\n'), found, flags, dependencies);
}

export async function drop(
  name: string,
  flags: ClientFlags & { purge?: boolean; id?: string; yes?: boolean },
  dependencies: Dependencies,
): Promise<void> {
  const { purge = false, id } = flags;
  if (id !== undefined && !purge)
    throw new CommandFailure(EXIT.usage, '--id selects the namespace to purge, so it needs --purge.');
  // `loss: 'named'` exempts scripts from the prompt, because the command line names what is deleted.
  if (purge)
    await confirm(
      `Permanently remove the namespace ${id ?? name} with all its keys, and any Redis databases that it owns? This cannot be undone.`,
      flags,
      dependencies,
      { loss: 'named' },
    );
  const { restorableUntil, databases } = await clientOf(flags, dependencies).dropNamespace(name, {
    purge,
    ...(id === undefined ? {} : { id }),
  });
  const endpointFlag = flags.endpoint === undefined ? '' : ` --endpoint ${endpointOf(flags, dependencies)}`;
  const dropped = `${id ?? name}${databases ? `, with its Redis databases ${databases.join(', ')}` : ''}`;
  const line =
    restorableUntil === null
      ? `Dropped ${dropped}. Its data is removed and cannot be restored.`
      : `Dropped ${dropped}. Until ${momentText(restorableUntil)} it can be restored with: meridian namespace restore ${name}${endpointFlag}`;
  await printOutcome(line, { name, restorableUntil, ...(databases && { databases }) }, flags, dependencies);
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

/** The title and text of each setting that has no column. */
function detailsOf({
  residency,
  ledger,
  partitionBy,
  localReads,
  atomicOnly,
  keepDeletedSeconds,
  databaseOf,
}: NamespaceInfo): Record<
  Exclude<ApiName | 'databaseOf', 'mode' | 'conflict' | 'placement' | 'defaultTtl' | 'quotaBytes'>,
  readonly [title: string, text: string | false | undefined]
> {
  return {
    databaseOf: ['database of', databaseOf ?? undefined],
    residency: ['residency', residency?.join(', ')],
    ledger: ['ledger', durationText((ledger?.keepSeconds ?? 0) * 1_000)],
    partitionBy: ['partitions', partitionBy && `by ${partitionBy}`],
    localReads: ['local reads', localReads && [localReads].flat().join(',')],
    atomicOnly: ['atomic only', atomicOnly !== undefined && (atomicOnly ? 'yes' : 'no')],
    keepDeletedSeconds: [
      'deleted keys',
      keepDeletedSeconds !== undefined && ` stay for ${durationText(keepDeletedSeconds * 1_000)}`,
    ],
  };
}

function droppedRow({ name, id, droppedAt, restorableUntil }: DroppedNamespace): string[] {
  return [name, id, momentText(droppedAt), momentText(restorableUntil)];
}
