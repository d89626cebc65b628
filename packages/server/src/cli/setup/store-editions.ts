// A cluster file keeps the history of its stores, in revisions called editions. A node's `joined` is the edition in
// which its store was added with its current capacity. A region's `formerStores` lists the stores that were removed
// or resized, each with the edition in which it `left`. This file fills in both after an operator has edited the nodes.

import { type Document, isMap, type YAMLSeq } from 'yaml';
import type { ClusterFile, ClusterNode } from '../../config/cluster-file.ts';
import { layoutOf } from '../../config/cluster-layout.ts';

/** The edition (revision number) of a cluster file. The first file is edition 1, and each change to its stores adds one. */
export function editionOf(file: ClusterFile): number {
  return layoutOf(file).version;
}

/**
 * Writes `joined` and `formerStores` into `document`, which is the YAML of the current file `now`, for the stores that
 * were added, removed or resized since `before`. Values written by the operator are preserved. Returns whether
 * anything was written.
 */
export function recordChanges(document: Document, now: ClusterFile, before: ClusterFile): boolean {
  const edition = editionOf(before);
  const textBefore = document.toString();
  for (const [at, { name, nodes, formerStores }] of now.regions.entries()) {
    const [stores, earlier] = [storesOf(nodes), storesOf(before.regions.find((one) => one.name === name)?.nodes ?? [])];
    // The stores whose last change the operator has reverted, by deleting the change's entry in `formerStores`.
    const reverted = (before.regions.find((one) => one.name === name)?.formerStores ?? [])
      .filter(
        (former) =>
          former.left === edition && !formerStores.some((one) => one.name === former.name && one.left === edition),
      )
      .map((former) => former.name);
    for (const [store, { capacity, joined }] of earlier) {
      if (reverted.includes(store)) continue;
      const isRecorded = formerStores.some((former) => former.name === store && former.joined === joined);
      // A store that was added in the latest edition may never have joined the cluster, so its removal is not recorded.
      const isUndone = !stores.has(store) && joined === edition && edition > 1;
      if (stores.get(store)?.capacity === capacity || isRecorded || isUndone) continue;
      const path = ['regions', at, 'formerStores'];
      if (!document.hasIn(path)) document.setIn(path, document.createNode([]));
      document.addIn(path, document.createNode({ name: store, capacity, joined, left: edition + 1 }, { flow: true }));
    }
    // A new or resized store joins in the next edition, unless the operator has set `joined` already.
    const yamlNodes = (document.getIn(['regions', at, 'nodes']) as YAMLSeq).items;
    for (const [index, { storeName, capacity, joined }] of nodes.entries()) {
      const [earlierNode, item] = [earlier.get(storeName), yamlNodes[index]];
      if (reverted.includes(storeName)) continue;
      if (earlierNode?.capacity !== capacity && joined === (earlierNode?.joined ?? 1) && isMap(item))
        item.set('joined', edition + 1);
    }
  }
  return document.toString() !== textBefore;
}

function storesOf(nodes: readonly ClusterNode[]): ReadonlyMap<string, ClusterNode> {
  return new Map(nodes.map((node) => [node.storeName, node]));
}
