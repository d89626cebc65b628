import { type Document, isMap, type YAMLSeq } from 'yaml';
import type { ClusterFile, ClusterNode } from '../../config/cluster-file.ts';
import { layoutOf } from '../../config/cluster-layout.ts';

/** The first cluster file is edition 1, and each one with other stores adds one. */
export function editionOf(file: ClusterFile): number {
  return layoutOf(file).version;
}

/**
 * Writes `joined` and `formerStores` into the document of `now`, for the stores that have come, gone or changed their capacity since
 * `before`. What the operator has written stays. Returns whether it has written anything.
 */
export function recordChanges(document: Document, now: ClusterFile, before: ClusterFile): boolean {
  const edition = editionOf(before);
  const textBefore = document.toString();
  for (const [at, { name, nodes, formerStores }] of now.regions.entries()) {
    const [stores, earlier] = [storesOf(nodes), storesOf(before.regions.find((one) => one.name === name)?.nodes ?? [])];
    // The operator has taken back the last change of these stores, by deleting its entry.
    const reverted = (before.regions.find((one) => one.name === name)?.formerStores ?? [])
      .filter(
        (former) =>
          former.left === edition && !formerStores.some((one) => one.name === former.name && one.left === edition),
      )
      .map((former) => former.name);
    for (const [store, { capacity, joined }] of earlier) {
      if (reverted.includes(store)) continue;
      const isRecorded = formerStores.some((former) => former.name === store && former.joined === joined);
      // The cluster may never have had a store that came with the last edition, so that one leaves no trace.
      const isUndone = !stores.has(store) && joined === edition && edition > 1;
      if (stores.get(store)?.capacity === capacity || isRecorded || isUndone) continue;
      const path = ['regions', at, 'formerStores'];
      if (!document.hasIn(path)) document.setIn(path, document.createNode([]));
      document.addIn(path, document.createNode({ name: store, capacity, joined, left: edition + 1 }, { flow: true }));
    }
    const written = (document.getIn(['regions', at, 'nodes']) as YAMLSeq).items;
    for (const [index, { storeName, capacity, joined }] of nodes.entries()) {
      const [was, item] = [earlier.get(storeName), written[index]];
      if (reverted.includes(storeName)) continue;
      if (was?.capacity !== capacity && joined === (was?.joined ?? 1) && isMap(item)) item.set('joined', edition + 1);
    }
  }
  return document.toString() !== textBefore;
}

function storesOf(nodes: readonly ClusterNode[]): ReadonlyMap<string, ClusterNode> {
  return new Map(nodes.map((node) => [node.storeName, node]));
}
