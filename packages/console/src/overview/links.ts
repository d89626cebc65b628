import type { NodeStatus, RegionStatus, WanStatus } from '@meridian/client/types';

/** The link between two regions. */
export interface Link {
  readonly ends: readonly [RegionStatus, RegionStatus];
  /**
   * `cut`: both regions are known to run, or the demo has cut the link. `silent`: one of them answers nobody, so it may be down.
   * `unknown`: neither region can be asked.
   */
  readonly state: 'up' | 'cut' | 'silent' | 'unknown';
  readonly rttMs: number | null;
  /** Whether the demo has cut it, or partitioned its regions. */
  readonly isCutByDemo: boolean;
  /** Whether bulk data has to wait for it, in either direction. */
  readonly isFull: boolean;
  /** The region that carries its traffic while the direct link is down. */
  readonly via: string | undefined;
}

/** Whether a node can be reached: by the node that was asked, only by others, or by none that can be asked. */
export function reachOf(
  { reachable, store }: NodeStatus,
  regions: readonly RegionStatus[],
): 'up' | 'elsewhere' | 'down' {
  if (reachable) return 'up';
  const others = regions.flatMap(({ nodes }) => nodes).filter((node) => node.reachable);
  // Nodes report on stores. If another node serves this one, their reports say nothing about the node in question.
  if (others.some((node) => node.store === store)) return 'down';
  const isReached = others.some(({ unreachable }) => unreachable && !unreachable.includes(store));
  return isReached ? 'elsewhere' : 'down';
}

/** Whether no node that can be asked reaches the region. */
export function isSilent({ nodes }: RegionStatus, regions: readonly RegionStatus[]): boolean {
  return nodes.every((node) => reachOf(node, regions) === 'down');
}

/** All links between regions. `here` is the region of the node that was asked. */
export function linksOf(regions: readonly RegionStatus[], here: string, wan?: WanStatus): readonly Link[] {
  const silent = new Set(regions.filter((region) => isSilent(region, regions)));
  return regions.flatMap((one, at) =>
    regions.slice(at + 1).map((other) => {
      const away = one.name === here ? other : other.name === here ? one : undefined;
      const isPair = (pair: readonly string[]): boolean => pair.includes(one.name) && pair.includes(other.name);
      const emulatedMs = wan?.rtt[`${one.name}|${other.name}`] ?? wan?.rtt[`${other.name}|${one.name}`];
      const isCutByDemo = [...(wan?.split ?? []), ...(wan?.cut ?? [])].some(isPair);
      const seen = away ? (away.reachable ? 'up' : 'cut') : stateBetween(one, other);
      const mayBeDown = !isCutByDemo && (silent.has(one) || silent.has(other));
      const troubled = [...troubledLinks(one, other), ...troubledLinks(other, one)];
      return {
        ends: [one, other] as const,
        state: seen === 'cut' && mayBeDown ? 'silent' : seen,
        rttMs: away?.rttMs ?? emulatedMs ?? null,
        isCutByDemo,
        isFull: troubled.some(({ fullForSeconds }) => fullForSeconds > 0),
        via: regions.find(({ nodes }) => nodes.some(({ name }) => troubled.some(({ via }) => via === name)))?.name,
      };
    }),
  );
}

/** Whether the direct link is down, and a third region carries its traffic. */
export function isRelayed({ state, via, ends }: Link): boolean {
  return state === 'up' && via !== undefined && ends.every(({ name }) => name !== via);
}

/** Whether a link carries the traffic of another one. */
export function isRelaying({ ends, state }: Link, links: readonly Link[]): boolean {
  const isEnd = (region: string | undefined): boolean => ends.some(({ name }) => name === region);
  return (
    state === 'up' &&
    links.some((link) => isRelayed(link) && isEnd(link.via) && link.ends.some(({ name }) => isEnd(name)))
  );
}

/** Nodes of 0.4.0 report none. */
function troubledLinks(from: RegionStatus, to: RegionStatus): NonNullable<NodeStatus['troubledLinks']> {
  return from.nodes
    .flatMap((node) => node.troubledLinks ?? [])
    .filter((link) => to.nodes.some(({ name }) => name === link.to));
}

/** As the nodes of both regions report it. Those that cannot be reached may have reported it long ago. */
function stateBetween(one: RegionStatus, other: RegionStatus): Link['state'] {
  const views = [missingFrom(one, other), missingFrom(other, one)].filter((isMissing) => isMissing !== undefined);
  if (views.length === 0) return 'unknown';
  return views.includes(true) ? 'cut' : 'up';
}

/** Whether no node of `one` reaches a store of `other`. `undefined` if none of them can say. */
function missingFrom(one: RegionStatus, other: RegionStatus): boolean | undefined {
  const views = one.nodes.flatMap(({ reachable, unreachable }) => (reachable && unreachable ? [unreachable] : []));
  if (views.length === 0) return undefined;
  return views.every((unreachable) => other.nodes.every(({ store }) => unreachable.includes(store)));
}
