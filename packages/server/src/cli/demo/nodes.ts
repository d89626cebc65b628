// Assigns names and ports to the nodes of `meridian demo`. The first node's HTTP port is the demo's base port.

import type { ClusterFile, ClusterNode, ClusterRegion } from '../../config/cluster-file.ts';
import type { MeasuredRegion } from '../../config/measured-regions.ts';

type Regions = Pick<ClusterFile, 'regions'>;

/** A node of the demo, independent of the engine and the base port. */
export interface PlannedNode {
  readonly region: string;
  readonly name: string;
  /** The offset of this node's ports from those of the first node. */
  readonly portOffset: number;
  /** The revision of the cluster file that added this node, counted from 1. */
  readonly joined: number;
}

/**
 * Plans the nodes of the `old` regions, and of the regions in `places` that are new. Existing nodes keep their order
 * and ports, because a layout that was changed online stores their addresses. New nodes get the next ports, alternating
 * between regions: a-1, b-1, a-2, b-2.
 */
export function planNodes(
  old: readonly ClusterRegion[],
  { places, nodesPerRegion }: { readonly places: readonly MeasuredRegion[]; readonly nodesPerRegion: number },
): readonly PlannedNode[] {
  const kept = existingNodes({ regions: old });
  const added = places.filter(({ name }) => !old.some((region) => region.name === name));
  const { portOffset: firstOffset, joined } = nextOffsetAndRevision(kept);
  const nodes = added.flatMap(({ name: region }, regionIndex) =>
    Array.from({ length: nodesPerRegion }, (_none, nodeIndex) => ({
      region,
      name: `${region}-${nodeIndex + 1}`,
      portOffset: firstOffset + nodeIndex * added.length + regionIndex,
      joined,
    })),
  );
  return [...kept, ...nodes];
}

/** The nodes of a cluster file, followed by one additional node in the given region. */
export function withAddedNode(file: Regions, { name: region, nodes }: ClusterRegion): readonly PlannedNode[] {
  const present = existingNodes(file);
  return [...present, { region, name: `${region}-${nodes.length + 1}`, ...nextOffsetAndRevision(present) }];
}

function existingNodes(file: Regions): readonly PlannedNode[] {
  const basePort = basePortOf(file);
  return file.regions.flatMap(({ name: region, nodes }) =>
    nodes.map(({ name, http, joined }) => ({ region, name, portOffset: portOf(http) - basePort, joined })),
  );
}

function nextOffsetAndRevision(nodes: readonly PlannedNode[]): Pick<PlannedNode, 'portOffset' | 'joined'> {
  return {
    portOffset: Math.max(-1, ...nodes.map(({ portOffset }) => portOffset)) + 1,
    joined: Math.max(0, ...nodes.map(({ joined }) => joined)) + 1,
  };
}

/** A region's initial nodes, excluding those added by `demo add-node`. */
export function initialNodesOf<Node extends { readonly joined: number }>({
  nodes,
}: {
  readonly nodes: readonly Node[];
}): readonly Node[] {
  return nodes.filter(({ joined }) => joined === nodes[0]?.joined);
}

/** All nodes, sorted by port. */
export function nodesOf({ regions }: Regions): readonly ClusterNode[] {
  return regions.flatMap(({ nodes }) => nodes).sort((one, other) => portOf(one.http) - portOf(other.http));
}

export function basePortOf(file: Regions): number {
  return Math.min(...nodesOf(file).map(({ http }) => portOf(http)));
}

export function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}
