// Estimates the latency of strong namespaces with replicas in more than three regions, and suggests a faster
// three-region placement: with three, a replica and its nearest neighbour already form a majority.
// A "cost" is the estimated network wait of a request, as seen from one region.

import type { NamespaceInfo } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import { countText, namesText } from '@meridian/client/reports/figures';
import {
  estimatePlacementCost,
  fastestThreeRegionPlacement,
  type NetworkLatency,
  type PlacementCost,
  type Region,
  type RegionCost,
  type RoundTrips,
  spansOverThreeRegions,
} from '@meridian/core/cluster/placement/placement-cost';
import type { ClientFlags } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { placementText } from '../input/placement.ts';
import type { Style } from '../output/style.ts';
import { type Column, table } from '../output/table.ts';
import { fetchRoundTrips } from './round-trips.ts';

/** The estimated latency of the strong namespaces that share one placement, as `--json` prints it. */
export interface LatencyEstimate extends PlacementCost {
  readonly namespaces: readonly string[];
  /** The fastest placement in three regions, or `null` if there is none to suggest. */
  readonly quickest: PlacementCost | null;
}

const NAMES_MAX = 5;
const COLUMNS: readonly Column[] = [
  { title: 'FROM' },
  { title: 'READ', align: 'right' },
  { title: 'FIRST WRITE', align: 'right' },
];
const THREE_REGION_COLUMNS: readonly Column[] = [
  { title: 'READ WITH THREE', align: 'right' },
  { title: 'FIRST WRITE WITH THREE', align: 'right' },
];

/**
 * The strong namespaces that would be faster with fewer regions. Namespaces with local reads are
 * excluded, because they need replicas wherever they are read.
 */
function widelyPlacedNamespaces(
  regions: readonly Region[],
  namespaces: readonly NamespaceInfo[],
): readonly NamespaceInfo[] {
  return namespaces.filter(
    ({ mode, placement = 'all', localReads = 'none' }) =>
      mode === 'strong' && localReads === 'none' && spansOverThreeRegions(placement, regions),
  );
}

/** Returns one entry per placement among the namespaces that `widelyPlacedNamespaces` selects. */
export function estimateLatency(
  regions: readonly Region[],
  namespaces: readonly NamespaceInfo[],
  rttMs: RoundTrips,
): readonly LatencyEstimate[] {
  const byPlacement = Map.groupBy(widelyPlacedNamespaces(regions, namespaces), ({ placement = 'all' }) =>
    placementText(placement),
  );
  return [...byPlacement.values()].map((members) => {
    const { placement = 'all' } = members[0] as NamespaceInfo;
    return {
      namespaces: members.map(({ name }) => name),
      ...estimatePlacementCost(placement, regions, rttMs),
      quickest: fastestThreeRegionPlacement(placement, regions, rttMs) ?? null,
    };
  });
}

/**
 * Like `estimateLatency`, but fetches the round-trip times from the nodes, and only if there is something to report.
 */
export async function fetchLatency(
  regions: readonly Region[],
  namespaces: readonly NamespaceInfo[],
  client: MeridianClient,
  flags: ClientFlags,
  dependencies: Dependencies,
): Promise<readonly LatencyEstimate[]> {
  if (widelyPlacedNamespaces(regions, namespaces).length === 0) return [];
  return estimateLatency(regions, namespaces, await fetchRoundTrips(client, flags, dependencies));
}

/** The estimates as a table, followed by the advice. */
export function latencyLines(latency: LatencyEstimate, style: Style): readonly string[] {
  const { namespaces, costs, quickest } = latency;
  const cells = (cost: RegionCost | undefined) =>
    cost ? [waitText(cost, 'readMs'), waitText(cost, 'firstWriteMs')] : [];
  const rows = costs.map((cost, at) => [cost.region, ...cells(cost), ...cells(quickest?.costs[at])]);
  return [
    '',
    `${namesText(namespaces, NAMES_MAX)}: with replicas in more than three regions, requests wait this long for the network.`,
    ...table(quickest ? [...COLUMNS, ...THREE_REGION_COLUMNS] : COLUMNS, rows, style),
    'A first write is a write to a new key, or to a key that another region wrote last.',
    ...placementAdviceLines(latency),
  ];
}

/** The estimates in one sentence. */
export function latencyText({ namespaces, costs, quickest }: LatencyEstimate): string {
  const currentWaits = costs.map((cost) => `${waitText(cost, 'firstWriteMs')} in ${cost.region}`);
  const threeRegionWaits = quickest?.costs.map((cost) => waitText(cost, 'firstWriteMs'));
  const instead = threeRegionWaits
    ? `; with replicas in only three regions, it would take ${threeRegionWaits.join(', ')}`
    : '';
  return `${namesText(namespaces, NAMES_MAX)}: the first write of a key takes ${currentWaits.join(', ')}${instead}`;
}

/** The advice as sentences, ending with a command to copy if three regions would be faster. */
export function placementAdviceLines({
  namespaces,
  lossesSurvived,
  costs,
  quickest,
}: LatencyEstimate): readonly string[] {
  const isComplete = [...costs, ...(quickest?.costs ?? [])].every(({ wait }) => wait);
  const unknown = isComplete
    ? []
    : [
        'Some round trips between regions have not been measured, so the latency estimates are incomplete. Run "meridian doctor" when all regions have joined and respond.',
      ];
  if (!quickest) return unknown;
  const losses =
    lossesSurvived > quickest.lossesSurvived
      ? `This placement survives the loss of ${lossesSurvived} regions, while a three-region placement survives the loss of only one.`
      : 'This placement tolerates no more region failures than a three-region placement.';
  const name = namespaces.length === 1 ? namespaces[0] : 'NAME';
  return [
    ...unknown,
    `${losses} However, a region that loses its replica can no longer serve eventual reads locally.`,
    `To use the three fastest regions${isComplete ? '' : ' with known round trips'}: meridian namespace create ${name} --update --placement ${placementText(quickest.placement)}`,
  ];
}

/** Formats an estimated network wait. If some round trips are unknown, only the lower bound `waitMin` is available. */
function waitText({ wait, waitMin }: RegionCost, metric: keyof NetworkLatency): string {
  if (wait) return `${countText(wait[metric])} ms`;
  return waitMin[metric] > 0 ? `at least ${countText(waitMin[metric])} ms` : 'unknown';
}
