import type { ClusterFile, ClusterNode, ClusterRegion } from '../../config/cluster-file.ts';
import type { WanPlace } from '../../config/wan-places.ts';

type Regions = Pick<ClusterFile, 'regions'>;

/** A node of the demo, independent of the engine and the base port. */
export interface PlannedNode {
  readonly region: string;
  readonly name: string;
  /** How far its ports are above those of the first node. */
  readonly offset: number;
  /** The revision of the cluster file that added it. */
  readonly joined: number;
}

/**
 * The nodes of the `old` regions, and those of the other `places`. Old nodes keep their order and ports, because a layout that
 * was changed online holds their addresses. Among the new ones, the first nodes of all regions get the first ports.
 */
export function plannedNodes(
  old: readonly ClusterRegion[],
  { places, nodesPerRegion }: { readonly places: readonly WanPlace[]; readonly nodesPerRegion: number },
): readonly PlannedNode[] {
  const kept = presentNodes({ regions: old });
  const added = places.filter(({ name }) => !old.some((region) => region.name === name));
  const { offset, joined } = nextAfter(kept);
  const nodes = added.flatMap(({ name: region }, at) =>
    Array.from({ length: nodesPerRegion }, (_none, place) => ({
      region,
      name: `${region}-${place + 1}`,
      offset: offset + place * added.length + at,
      joined,
    })),
  );
  return [...kept, ...nodes];
}

/** The nodes of a file, and last a further one in this region. */
export function withAddedNode(file: Regions, { name: region, nodes }: ClusterRegion): readonly PlannedNode[] {
  const present = presentNodes(file);
  return [...present, { region, name: `${region}-${nodes.length + 1}`, ...nextAfter(present) }];
}

function presentNodes(file: Regions): readonly PlannedNode[] {
  const basePort = basePortOf(file);
  return file.regions.flatMap(({ name: region, nodes }) =>
    nodes.map(({ name, http, joined }) => ({ region, name, offset: portOf(http) - basePort, joined })),
  );
}

function nextAfter(nodes: readonly PlannedNode[]): Pick<PlannedNode, 'offset' | 'joined'> {
  return {
    offset: Math.max(-1, ...nodes.map(({ offset }) => offset)) + 1,
    joined: Math.max(0, ...nodes.map(({ joined }) => joined)) + 1,
  };
}

/** The nodes with which a region began, without those of `demo add-node`. */
export function firstNodesOf<Node extends { readonly joined: number }>({
  nodes,
}: {
  readonly nodes: readonly Node[];
}): readonly Node[] {
  return nodes.filter(({ joined }) => joined === nodes[0]?.joined);
}

/** All nodes, in the order of their ports. */
export function nodesOf({ regions }: Regions): readonly ClusterNode[] {
  return regions.flatMap(({ nodes }) => nodes).sort((one, other) => portOf(one.http) - portOf(other.http));
}

export function basePortOf(file: Regions): number {
  return Math.min(...nodesOf(file).map(({ http }) => portOf(http)));
}

export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}
