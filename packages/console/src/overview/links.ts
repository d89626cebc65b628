// Derives the state of the links between regions from the nodes' status reports. The *queried node* is the one
// that the console is connected to. In *the demo*, a cluster with an emulated WAN, the user can cut links.
// In a node's status, `reachable` says whether the queried node reaches it, and `unreachable` lists the stores that the
// node itself cannot reach.

import type { NodeStatus, RegionStatus, WanStatus } from '@meridian/client/api/types';

/** The link between two regions. */
export interface Link {
  readonly ends: readonly [RegionStatus, RegionStatus];
  /**
   * - `cut`: no traffic passes, although both regions are known to be running, or because the demo has cut the link.
   * - `silent`: no traffic passes, and one region responds to no node, so that region may be down.
   * - `unknown`: neither region can be queried.
   */
  readonly state: 'up' | 'cut' | 'silent' | 'unknown';
  readonly rttMs: number | null;
  /** Whether the demo has cut the link, or partitioned its regions. */
  readonly isCutByDemo: boolean;
  /** Whether the link is saturated, so that bulk data is queued in either direction. */
  readonly isSaturated: boolean;
  /** The region that relays the traffic while the direct link is down. */
  readonly via: string | undefined;
}

/** Who can reach a node: the queried node (`up`), only other nodes (`elsewhere`), or none of the reachable nodes (`down`). */
export function nodeReachability(
  { reachable, store }: NodeStatus,
  regions: readonly RegionStatus[],
): 'up' | 'elsewhere' | 'down' {
  if (reachable) return 'up';
  const reachableNodes = regions.flatMap(({ nodes }) => nodes).filter((node) => node.reachable);
  // Nodes report reachability per store. If another node serves the same store, their reports say nothing about this node.
  if (reachableNodes.some((node) => node.store === store)) return 'down';
  const isReached = reachableNodes.some(({ unreachable }) => unreachable && !unreachable.includes(store));
  return isReached ? 'elsewhere' : 'down';
}

/** Whether none of the reachable nodes can reach the region. */
export function isRegionUnresponsive({ nodes }: RegionStatus, regions: readonly RegionStatus[]): boolean {
  return nodes.every((node) => nodeReachability(node, regions) === 'down');
}

/** All links between regions. `here` is the region of the queried node. */
export function deriveRegionLinks(regions: readonly RegionStatus[], here: string, wan?: WanStatus): readonly Link[] {
  const silent = new Set(regions.filter((region) => isRegionUnresponsive(region, regions)));
  return regions.flatMap((one, at) =>
    regions.slice(at + 1).map((other) => {
      const remoteEnd = one.name === here ? other : other.name === here ? one : undefined;
      const isPair = (pair: readonly string[]): boolean => pair.includes(one.name) && pair.includes(other.name);
      const emulatedMs = wan?.rtt[`${one.name}|${other.name}`] ?? wan?.rtt[`${other.name}|${one.name}`];
      const isCutByDemo = [...(wan?.split ?? []), ...(wan?.cut ?? [])].some(isPair);
      const reportedState = remoteEnd ? (remoteEnd.reachable ? 'up' : 'cut') : stateBetween(one, other);
      const mayBeDown = !isCutByDemo && (silent.has(one) || silent.has(other));
      const saturatedOrRelayedLinks = [...troubledLinks(one, other), ...troubledLinks(other, one)];
      return {
        ends: [one, other] as const,
        state: reportedState === 'cut' && mayBeDown ? 'silent' : reportedState,
        rttMs: remoteEnd?.rttMs ?? emulatedMs ?? null,
        isCutByDemo,
        isSaturated: saturatedOrRelayedLinks.some(({ fullForSeconds }) => fullForSeconds > 0),
        via: regions.find(({ nodes }) =>
          nodes.some(({ name }) => saturatedOrRelayedLinks.some(({ via }) => via === name)),
        )?.name,
      };
    }),
  );
}

/** Whether the direct link is down, and a third region relays its traffic. */
export function isRelayed({ state, via, ends }: Link): boolean {
  return state === 'up' && via !== undefined && ends.every(({ name }) => name !== via);
}

/** Whether a link relays the traffic of another link. */
export function isRelaying({ ends, state }: Link, links: readonly Link[]): boolean {
  const isEnd = (region: string | undefined): boolean => ends.some(({ name }) => name === region);
  return (
    state === 'up' &&
    links.some((link) => isRelayed(link) && isEnd(link.via) && link.ends.some(({ name }) => isEnd(name)))
  );
}

/** The saturated or relayed links from one region to another. */
function troubledLinks(from: RegionStatus, to: RegionStatus): NodeStatus['troubledLinks'] {
  return from.nodes
    .flatMap((node) => node.troubledLinks)
    .filter((link) => to.nodes.some(({ name }) => name === link.to));
}

/** The link's state as the nodes of both regions report it. Unreachable nodes are ignored, because their reports may be stale. */
function stateBetween(one: RegionStatus, other: RegionStatus): Link['state'] {
  const cutReports = [cannotReach(one, other), cannotReach(other, one)].filter((isCut) => isCut !== undefined);
  if (cutReports.length === 0) return 'unknown';
  return cutReports.includes(true) ? 'cut' : 'up';
}

/** Whether no node of `one` reaches a store of `other`. `undefined` if no node of `one` has a current report. */
function cannotReach(one: RegionStatus, other: RegionStatus): boolean | undefined {
  const unreachableLists = one.nodes.flatMap(({ reachable, unreachable }) =>
    reachable && unreachable ? [unreachable] : [],
  );
  if (unreachableLists.length === 0) return undefined;
  return unreachableLists.every((unreachable) => other.nodes.every(({ store }) => unreachable.includes(store)));
}
