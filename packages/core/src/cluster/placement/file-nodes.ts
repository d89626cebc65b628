// The cluster agrees on its regions and stores. The nodes of each store and their addresses come from the cluster file,
// because no layout change can run while a replaced machine is unreachable.

import type { NodeName, StoreName } from '../../base/ids.ts';
import type { RunningLayout } from '../definitions/layout-definition.ts';
import type { LayoutNode, LayoutRegion, PlacedRegion } from './layout.ts';

/** The address of a node that no cluster file has listed. */
export const NO_ADDRESS = '';

export function nodesIn(regions: readonly LayoutRegion[]): readonly LayoutNode[] {
  return regions.flatMap(({ nodes }) => nodes);
}

/**
 * Completes a layout that has no nodes. Each store gets its nodes from the first of the `files` that has any. A store
 * that none lists gets one node without an address, so that it counts as down, and not as gone.
 */
export function completeFromFiles(
  regions: readonly PlacedRegion[],
  files: readonly (readonly LayoutRegion[])[],
): readonly LayoutRegion[] {
  const stores = regions.flatMap((region) => region.stores);
  const nodes = new Map<NodeName, LayoutNode>();
  const storesWithNodes = new Set<StoreName>();
  for (const file of files) {
    const listed = Map.groupBy(nodesIn(file), ({ store }) => store);
    for (const { name: store, region } of stores.filter(({ name }) => !storesWithNodes.has(name)))
      for (const node of listed.get(store)?.filter(({ name }) => !nodes.has(name)) ?? []) {
        nodes.set(node.name, { ...node, region });
        storesWithNodes.add(store);
      }
  }
  for (const { name: store, region } of stores.filter(({ name }) => !storesWithNodes.has(name))) {
    // A store is named after its first node by default. No node's name has a colon.
    const name = (nodes.has(store as string as NodeName) ? `store:${store}` : store) as NodeName;
    nodes.set(name, { name, region, store, http: NO_ADDRESS, peer: NO_ADDRESS });
  }
  return regions.map((region) => {
    const { latitude = 0, longitude = 0 } = files.flat().find(({ name }) => name === region.name) ?? {};
    return { ...region, latitude, longitude, nodes: [...nodes.values()].filter((node) => node.region === region.name) };
  });
}

/** A layout change with the nodes of a cluster file. */
export interface ChangeWithNodes extends Pick<RunningLayout, 'before' | 'after'> {
  /** The file's nodes, updated by the change. A running node does not read its file again. */
  readonly fileNodes: readonly LayoutNode[];
}

/**
 * Gives the stores of both layouts the nodes that the file lists for them. The file may be older than the change, so
 * the nodes that the change adds, removes or is moving to another address are taken from the change.
 */
export function withFileNodes(
  { before, after, phase }: Pick<RunningLayout, 'before' | 'after' | 'phase'>,
  fileNodes: readonly LayoutNode[],
): ChangeWithNodes {
  const [oldNodes, newNodes] = [byName(nodesIn(before)), byName(nodesIn(after))];
  const isMoving = ({ name }: LayoutNode): boolean => {
    const [was, is] = [oldNodes.get(name), newNodes.get(name)];
    return phase !== 'stable' && (was?.peer !== is?.peer || was?.http !== is?.http);
  };
  const isAddedOrRemoved = ({ name }: LayoutNode): boolean => oldNodes.has(name) !== newNodes.has(name);
  // A node cannot change its store.
  const hasOtherStore = ({ name, store }: LayoutNode): boolean =>
    ((newNodes.get(name) ?? oldNodes.get(name))?.store ?? store) !== store;
  const listed = Map.groupBy(
    fileNodes.filter((node) => !hasOtherStore(node)),
    ({ store }) => store,
  );
  const complete = (region: LayoutRegion): LayoutRegion => {
    const nodesOf = (store: StoreName): readonly LayoutNode[] => {
      const agreed = region.nodes.filter((node) => node.store === store);
      const agreedByName = byName(agreed);
      const inFile = (listed.get(store) ?? [])
        .filter((node) => agreedByName.has(node.name) || !isAddedOrRemoved(node))
        .map((node) => (isMoving(node) && !isAddedOrRemoved(node) && agreedByName.get(node.name)) || node);
      const omitted = agreed.filter(({ name }) => inFile.every((node) => node.name !== name));
      return inFile.length === 0 ? agreed : [...inFile, ...omitted.filter(isAddedOrRemoved)];
    };
    const nodes = region.stores.flatMap(({ name }) => nodesOf(name));
    return { ...region, nodes: nodes.map((node) => ({ ...node, region: region.name })) };
  };
  const completed = { before: before.map(complete), after: after.map(complete) };
  const agreedStores = new Set([...before, ...after].flatMap(({ stores }) => stores.map(({ name }) => name)));
  return {
    ...completed,
    fileNodes: [...nodesIn(completed.after), ...fileNodes.filter(({ store }) => !agreedStores.has(store))],
  };
}

function byName(nodes: readonly LayoutNode[]): ReadonlyMap<NodeName, LayoutNode> {
  return new Map(nodes.map((node) => [node.name, node]));
}
