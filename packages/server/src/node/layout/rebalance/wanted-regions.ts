import { invalidBody } from '@meridian/core/base/errors';
import type { LayoutNode, LayoutRegion } from '@meridian/core/cluster/placement/layout';
import type { RequestedRegion } from '../../service/layout.ts';

/**
 * Completes the requested regions with the coordinates and nodes of the current layout, where the request omits them.
 * @throws INVALID_BODY if a store would have no node, or a node would change its store
 */
export function completeRegions(
  wanted: readonly RequestedRegion[],
  present: readonly LayoutRegion[],
): readonly LayoutRegion[] {
  const regions = wanted.map((region): LayoutRegion => {
    const known = present.find(({ name }) => name === region.name);
    const stays = ({ store }: LayoutNode): boolean => region.stores.some(({ name }) => name === store);
    return {
      ...region,
      latitude: region.latitude ?? known?.latitude ?? 0,
      longitude: region.longitude ?? known?.longitude ?? 0,
      nodes: region.nodes ?? known?.nodes.filter(stays) ?? [],
    };
  });
  const problem = problemOfNodes(regions, present);
  if (problem !== undefined) throw invalidBody(problem);
  return regions;
}

function problemOfNodes(regions: readonly LayoutRegion[], present: readonly LayoutRegion[]): string | undefined {
  const nodes = regions.flatMap((region) => region.nodes);
  const before = new Map(present.flatMap((region) => region.nodes).map((node) => [node.name, node]));
  for (const { name, stores, nodes: regionNodes } of regions) {
    const storeWithoutNode = stores.find((store) => regionNodes.every((node) => node.store !== store.name));
    if (storeWithoutNode)
      return `The store ${storeWithoutNode.name} has no node. Add one with its addresses to the nodes of ${name}.`;
    const strayNode = regionNodes.find((node) => stores.every((store) => store.name !== node.store));
    if (strayNode)
      return `The node ${strayNode.name} has the store ${strayNode.store}, which is not among the stores of ${name}.`;
  }
  for (const [at, node] of nodes.entries()) {
    const others = nodes.slice(0, at);
    if (others.some(({ name }) => name === node.name)) return `Two nodes have the name ${node.name}.`;
    const former = before.get(node.name);
    // Two nodes may not share an address, unless both keep the addresses that they have in the current layout.
    const isKept = ({ name, peer, http }: LayoutNode): boolean =>
      before.get(name)?.peer === peer && before.get(name)?.http === http;
    const sharing = others.find(
      (other) => !(isKept(node) && isKept(other)) && (other.peer === node.peer || other.http === node.http),
    );
    if (sharing) return `The nodes ${sharing.name} and ${node.name} have the same address.`;
    if (former && (former.store !== node.store || former.region !== node.region))
      return `The node ${node.name} has the store ${former.store} in ${former.region}. A node cannot change its store or region. Use another name for the new node.`;
  }
  return undefined;
}
