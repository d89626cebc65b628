// Implements `meridian layout apply`: shows which data a layout change would move (the plan), asks for confirmation,
// starts the change and follows its progress.

import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { MeridianClient } from '@meridian/client/client';
import type { LayoutChange, LayoutInfo, LayoutPlan, WantedLayout } from '@meridian/client/types';
import { readClusterFile } from '../../config/cluster-file.ts';
import { layoutFromClusterFile } from '../../config/cluster-layout.ts';
import { type ClientFlags, clientOf } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import type { ConfirmFlags } from '../input/confirm.ts';
import { confirm } from '../input/confirm.ts';
import { beforeSignalExit } from '../input/stop-signals.ts';
import { printLine, printNotice, styles } from '../output/print.ts';
import { printOutcome } from '../output/results.ts';
import { assessCluster, missingZoneWarnings } from './fault-tolerance.ts';
import { fetchLatency, type LatencyEstimate, latencyLines } from './latency.ts';
import { planLines } from './layout-plan.ts';
import { startLayoutProgress } from './layout-progress.ts';

/** A region of a cluster file. */
type LayoutRegion = ReturnType<typeof layoutFromClusterFile>['regions'][number];

type ApplyFlags = ClientFlags & ConfirmFlags;

const POLL_MS = 500;
/** How long the node may be unresponsive, because it may restart during the change. */
const SILENCE_MS_MAX = 60_000;

/**
 * Applies the layout of an edited cluster file to the running cluster. Without a file, rebalances the
 * stores of each region. Returns when every store has the new layout.
 */
export async function apply(file: string | undefined, flags: ApplyFlags, dependencies: Dependencies): Promise<void> {
  const regions = file === undefined ? undefined : readRegionsFromFile(file, dependencies);
  const client = clientOf(flags, dependencies);
  const currentLayout = await client.layout();
  if (regions && currentLayout.phase === 'stable' && isSameLayout(regions, currentLayout))
    return printOutcome(
      `The cluster has this layout already, version ${currentLayout.version}.`,
      currentLayout,
      flags,
      dependencies,
    );
  const plan = await showPlan(client, regions, flags, dependencies);
  if (!regions && plan.moves.length === 0)
    return printOutcome('Nothing was changed.', currentLayout, flags, dependencies);
  await confirm('Change the layout? Requests are served meanwhile.', flags, dependencies, { fields: { plan } });
  const started = await client.changeLayout(regions && toChangeRequest(regions), plan.version);
  const { reason } = await followChange(client, started, flags, dependencies);
  const layout = await client.layout();
  const isDone = regions ? isSameLayout(regions, layout) : !isDeepStrictEqual(layout.regions, currentLayout.regions);
  if (!isDone)
    throw new CommandFailure(
      EXIT.failed,
      `The layout change was cancelled. ${reason ? `${reason} ` : ''}The cluster has its previous layout, version ${layout.version}.`,
    );
  await printOutcome(`The cluster has the new layout, version ${layout.version}.`, layout, flags, dependencies);
}

/** Fetches and prints the plan, which without `regions` is that of a rebalance. Prints nothing with `--json`. */
export async function showPlan(
  client: MeridianClient,
  regions: readonly LayoutRegion[] | undefined,
  flags: ClientFlags,
  dependencies: Dependencies,
): Promise<LayoutPlan & { readonly latency?: readonly LatencyEstimate[] }> {
  const plan = await client.planLayout(regions && toPlanRequest(regions));
  const regionsAndNamespaces = Promise.all([
    regions ?? client.layout().then((layout) => layout.regions),
    client.namespaces(),
  ]);
  // A script gets its plan even if the namespaces cannot be read.
  const [plannedRegions, namespaces] = await (flags.json
    ? regionsAndNamespaces.catch(() => [[], []] as const)
    : regionsAndNamespaces);
  const latency = await fetchLatency(plannedRegions, namespaces, client, flags, dependencies);
  if (flags.json) return latency.length > 0 ? { ...plan, latency } : plan;
  const { out } = styles(dependencies);
  const lines = [
    ...planLines(plan, assessCluster(plannedRegions, namespaces), out),
    ...missingZoneWarnings(regions ?? []).map((line) => `Note that ${line}.`),
    ...(await oldCopyWarnings(client)).map((line) => out('yellow', line)),
    ...latency.flatMap((one) => latencyLines(one, out)),
  ];
  await printLine(dependencies.stdout, lines.join('\n'));
  return plan;
}

/** A store of 0.10.0 or earlier takes its old copies for current when a change gives it those keys back. */
async function oldCopyWarnings(client: MeridianClient): Promise<readonly string[]> {
  const stores = (await client.health().catch(() => undefined))?.layout?.oldCopies ?? [];
  if (stores.length === 0) return [];
  return [
    `Old copies of moved keys may remain on ${stores.join(', ')}. If one of these runs 0.10.0 or earlier, upgrade it first: this change could bring deleted keys back.`,
  ];
}

/** Shows progress until the layout change has ended. Returns its last status. */
async function followChange(
  client: MeridianClient,
  started: LayoutChange,
  flags: ApplyFlags,
  dependencies: Dependencies,
): Promise<LayoutChange> {
  const progress = flags.json ? undefined : startLayoutProgress(dependencies);
  const release = beforeSignalExit(
    dependencies.signals,
    () =>
      void printNotice(
        dependencies.stderr,
        'The layout change continues. "meridian status" shows its progress, and "meridian layout cancel" reverts it.',
        flags,
      ),
  );
  let lastResponseMs = performance.now();
  let change = started;
  try {
    while (change.phase !== 'stable') {
      progress?.update(change);
      await sleep(POLL_MS);
      try {
        change = await client.layoutChange();
        lastResponseMs = performance.now();
      } catch (error) {
        if (performance.now() - lastResponseMs < SILENCE_MS_MAX) continue;
        throw new CommandFailure(
          EXIT.failed,
          `The node has stopped responding, but the layout change continues. Follow it with "meridian status --endpoint URL" at another node. ${(error as Error).message}`,
        );
      }
    }
    return change;
  } finally {
    progress?.stop();
    release();
  }
}

export function readRegionsFromFile(
  file: string,
  { workingDirectory: directory }: Dependencies,
): readonly LayoutRegion[] {
  return layoutFromClusterFile(readClusterFile(resolve(directory, file))).regions;
}

/**
 * The stores of a layout, in the form that planning requires. This includes their history: the revisions of the cluster
 * file in which they `joined` and, for former stores, `left`.
 */
function toPlanRequest(regions: readonly LayoutRegion[]): WantedLayout {
  const historyOf = ({ name, capacity, joined = 1 }: LayoutRegion['stores'][number]) => ({ name, capacity, joined });
  return {
    regions: regions.map(({ name, stores, formerStores = [] }) => ({
      name,
      stores: stores.map((store) => ({
        ...historyOf(store),
        ...(store.zone === undefined ? {} : { zone: store.zone }),
      })),
      formerStores: formerStores.map((store) => ({ ...historyOf(store), left: store.left })),
    })),
  };
}

/** The full layout to request: the stores, plus each region's coordinates and nodes. */
function toChangeRequest(regions: readonly LayoutRegion[]): WantedLayout {
  return {
    regions: toPlanRequest(regions).regions.map((region, at) => {
      const { latitude, longitude, nodes } = regions[at] as LayoutRegion;
      return { ...region, latitude, longitude, nodes: nodesOf(nodes) };
    }),
  };
}

function nodesOf(nodes: NonNullable<LayoutInfo['regions'][number]['nodes']>) {
  return nodes.map(({ name, store, http, peer }) => ({ name, store, http, peer }));
}

/**
 * Whether the cluster has these regions, stores and nodes, in any order. Their history is not
 * compared, because the cluster fills it in itself.
 */
export function isSameLayout(regions: readonly LayoutRegion[], layout: LayoutInfo): boolean {
  const sorted = (values: readonly unknown[]): readonly string[] => values.map((value) => JSON.stringify(value)).sort();
  const textOf = (all: WantedLayout['regions']): string =>
    sorted(
      all.map(({ name, stores, nodes = [] }) => [
        name,
        sorted(stores.map((store) => [store.name, store.capacity, store.zone])),
        sorted(nodes.map((node) => [node.name, node.store, node.http, node.peer])),
      ]),
    ).join();
  return textOf(toChangeRequest(regions).regions) === textOf(layout.regions);
}
