// Implements the `meridian layout` commands, except `apply`.

import type { LayoutInfo } from '@meridian/client/api/types';
import { momentText } from '@meridian/client/reports/figures';
import { healthChangeText } from '@meridian/client/reports/layout-change';
import { type ClientFlags, clientOf } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import type { ConfirmFlags } from '../input/confirm.ts';
import { confirm } from '../input/confirm.ts';
import { printLine, styles } from '../output/print.ts';
import { printOutcome } from '../output/results.ts';
import { type Column, table } from '../output/table.ts';
import { type PlanFlags, readRegionsFromFile, showPlan, wantedLayout } from './apply-layout.ts';
import { retiredVoterAdvice } from './voter-lines.ts';

type ConfirmedFlags = ClientFlags & ConfirmFlags;

const COLUMNS: readonly Column[] = [
  { title: 'REGION' },
  { title: 'STORE' },
  { title: 'CAPACITY', align: 'right' },
  { title: 'SINCE', align: 'right' },
  { title: 'ZONE' },
  { title: 'STATE' },
];

export async function show(flags: ClientFlags, dependencies: Dependencies): Promise<void> {
  const client = clientOf(flags, dependencies);
  const layout = await client.layout();
  const { stdout } = dependencies;
  if (flags.json) return printLine(stdout, JSON.stringify(layout));
  const { out } = styles(dependencies);
  await printLine(stdout, `${out('bold', `Layout ${layout.version}`)} ${out('dim', layout.phase)}`);
  const change = layout.phase === 'stable' ? '' : healthChangeText(await client.health());
  if (change) await printLine(stdout, out('yellow', change));
  await printLine(stdout);
  const columns = COLUMNS.filter(({ title }) => title !== 'ZONE' || hasZones(layout.regions));
  for (const line of table(columns, storeRows(layout), out)) await printLine(stdout, line);
  // These nodes have a cluster file whose stores differ from the agreed layout.
  if (layout.differingNodes.length > 0)
    await printLine(
      stdout,
      `\n${out('red', `the stores in the cluster file of ${layout.differingNodes.join(', ')} differ from this layout`)}`,
    );
}

function hasZones(regions: LayoutInfo['regions']): boolean {
  return regions.some(({ stores }) => stores.some(({ zone }) => zone));
}

/** `joined` is the layout version that added the store. `returnedAs` is null unless a retired store has come back. */
function storeRows({ regions, voters, retired }: LayoutInfo): string[][] {
  return regions.flatMap((region) =>
    region.stores.map(({ name, capacity, joined, zone }) => {
      const retirement = retired.find(({ store, returnedAs }) => store === name && returnedAs === null);
      const state = [
        ...(retirement ? [`retired ${momentText(retirement.retiredAt)}`] : []),
        ...(voters.includes(name) ? [] : ['no vote on metadata']),
      ].join(', ');
      return [region.name, name, String(capacity), String(joined), ...(hasZones(regions) ? [zone ?? ''] : []), state];
    }),
  );
}

/** Plans the change to the layout of an edited cluster file. Without a file, plans a rebalance within each region. */
export async function plan(file: string | undefined, flags: PlanFlags, dependencies: Dependencies): Promise<void> {
  const regions = file === undefined ? undefined : readRegionsFromFile(file, dependencies);
  const client = clientOf(flags, dependencies);
  const result = await showPlan(client, await wantedLayout(client, regions, flags), flags, dependencies);
  if (flags.json) await printLine(dependencies.stdout, JSON.stringify(result));
}

const ACTION_MESSAGES: Readonly<Record<LayoutAction, string>> = {
  pause: 'The layout change is paused. Requests are still served.',
  resume: 'The layout change has resumed.',
  cancel: 'The cluster is reverting to its previous layout.',
};

export type LayoutAction = 'pause' | 'resume' | 'cancel';

/** Pauses, resumes or cancels the running layout change. */
export async function controlLayoutChange(
  action: LayoutAction,
  flags: ClientFlags,
  dependencies: Dependencies,
): Promise<void> {
  const change = await clientOf(flags, dependencies).steerLayoutChange(action);
  const line = change.phase === 'stable' ? 'The layout is not changing.' : ACTION_MESSAGES[action];
  await printOutcome(line, change, flags, dependencies);
}

export async function retire(store: string, flags: ConfirmedFlags, dependencies: Dependencies): Promise<void> {
  const question = `Retire the store ${store}? Writes that it has not replicated will be missing until the store comes back.`;
  await confirm(question, flags, dependencies);
  const layout = await clientOf(flags, dependencies).retireStore(store);
  const advice = retiredVoterAdvice(layout);
  const line = `Retired the store ${store}. The other stores no longer wait for it before they remove tombstones.${advice ? ` But ${advice.join('. ')}` : ''}`;
  await printOutcome(line, layout, flags, dependencies);
}

/** Makes a store bootstrap again: it copies its keys from the other replicas, without deleting its data first. */
export async function refill(store: string, flags: ConfirmedFlags, dependencies: Dependencies): Promise<void> {
  const question = `Refill the store ${store} by copying its keys from the other replicas? Until the copy is complete, quorum and strong requests fail for those of its keys that have fewer than three replicas. Keys without another replica can only be restored from a backup.`;
  const client = clientOf(flags, dependencies);
  // With `--yes`, the node validates the name, so the command needs no permission to read the layout.
  if (!flags.yes) ensureStoreIn(await client.layout(), store);
  await confirm(question, flags, dependencies);
  const started = await client.refillStore(store);
  const line = `The store ${store} is copying its keys from the other replicas. "meridian status" shows it as bootstrapping until it has finished.`;
  await printOutcome(line, started, flags, dependencies);
}

export async function keepRows(store: string, flags: ConfirmedFlags, dependencies: Dependencies): Promise<void> {
  const question = `Go on with the rows that ${store} has? Deleted keys may come back, and keys without another replica may be missing or outdated.`;
  const client = clientOf(flags, dependencies);
  if (!flags.yes) ensureStoreIn(await client.layout(), store);
  await confirm(question, flags, dependencies);
  const started = await client.keepRows(store);
  const line = `The store ${store} uses its rows again. Restart its nodes now, so that they reread the namespaces. Then check "meridian status".`;
  await printOutcome(line, started, flags, dependencies);
}

function ensureStoreIn({ regions }: LayoutInfo, store: string): void {
  if (regions.some(({ stores }) => stores.some(({ name }) => name === store))) return;
  throw new CommandFailure(EXIT.usage, `The cluster has no store "${store}". See "meridian layout show".`);
}

/**
 * Makes the cluster serve strong keys again after most of their replicas lost data. `raised` lists the namespaces whose
 * future versions were raised above any that may have been lost.
 */
export async function acceptLoss(flags: ConfirmedFlags, dependencies: Dependencies): Promise<void> {
  const question =
    'Continue without the lost writes? Keys may have older values, held locks may be free, transactions may be partial, and revoked tokens may be valid again.';
  await confirm(question, flags, dependencies);
  const accepted = await clientOf(flags, dependencies).acceptLoss();
  const { stores, namespaces, raised = [] } = accepted;
  const line = [
    stores.length === 0
      ? 'This node knows of no data loss that needs to be accepted.'
      : `Accepted the data loss of ${stores.join(', ')}.`,
    ...(namespaces.length === 0
      ? []
      : [
          `Writes may be missing in ${namespaces.join(', ')}.`,
          'A backup may have them. Check with "meridian backup drill --compare", and restore them before clients write again.',
        ]),
    ...(raised.length === 0
      ? []
      : [
          `In case disks were rolled back, new version numbers of keys in ${raised.join(', ')} will be higher than all earlier ones.`,
        ]),
    'After disks are lost or rolled back, revoked tokens may work again, so check "meridian token list".',
  ].join(' ');
  await printOutcome(line, accepted, flags, dependencies);
}

/** Lets the first node of a new cluster serve before it has reached a peer. */
export async function startAlone(flags: ConfirmedFlags, dependencies: Dependencies): Promise<void> {
  await confirm(
    'Let this node serve requests before it has reached any other node? Keys that only other nodes have will appear to be missing.',
    flags,
    dependencies,
  );
  const started = await clientOf(flags, dependencies).startAlone();
  const line = started.wasWaiting
    ? `${started.node} no longer waits for its peers before it serves requests.`
    : `${started.node} is serving already.`;
  await printOutcome(line, started, flags, dependencies);
}
