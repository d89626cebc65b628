// Updates the history of stores in a cluster file, after an operator has edited its nodes. The file's revisions are
// called editions. If the operator replaces store us-1 with us-2 in edition 3, then us-2 gets `joined: 4`, and us-1 is
// listed in its region's `formerStores` with `left: 4`. A resized store counts as leaving and joining again.

import { type Document, isMap, type YAMLSeq } from 'yaml';
import type { ClusterFile, ClusterNode } from '../../config/cluster-file.ts';
import { layoutFromClusterFile } from '../../config/cluster-layout.ts';

/** The edition (revision number) of a cluster file. It starts at 1, and each change to the stores adds one. */
export function editionOf(file: ClusterFile): number {
  return layoutFromClusterFile(file).version;
}

/**
 * Writes `joined` and `formerStores` into `document`, which is the YAML of `currentFile`, for the stores that
 * were added, removed or resized since `previousFile`. Values written by the operator are preserved. Returns whether
 * anything was written.
 */
export function recordStoreChanges(document: Document, currentFile: ClusterFile, previousFile: ClusterFile): boolean {
  const edition = editionOf(previousFile);
  const textBefore = document.toString();
  for (const [regionIndex, { name, nodes, formerStores }] of currentFile.regions.entries()) {
    const [stores, previousStores] = [
      nodeByStoreName(nodes),
      nodeByStoreName(previousFile.regions.find((one) => one.name === name)?.nodes ?? []),
    ];
    // The stores whose removal or resizing the operator has just reverted, by deleting their entry in `formerStores`.
    const revertedStores = (previousFile.regions.find((one) => one.name === name)?.formerStores ?? [])
      .filter(
        (former) =>
          former.left === edition && !formerStores.some((one) => one.name === former.name && one.left === edition),
      )
      .map((former) => former.name);
    for (const [store, { capacity, joined }] of previousStores) {
      if (revertedStores.includes(store)) continue;
      const isRecorded = formerStores.some((former) => former.name === store && former.joined === joined);
      // A store that was added in the latest edition may never have joined the cluster, so its removal is not recorded.
      const isCancelledAddition = !stores.has(store) && joined === edition && edition > 1;
      if (stores.get(store)?.capacity === capacity || isRecorded || isCancelledAddition) continue;
      const path = ['regions', regionIndex, 'formerStores'];
      if (!document.hasIn(path)) document.setIn(path, document.createNode([]));
      document.addIn(path, document.createNode({ name: store, capacity, joined, left: edition + 1 }, { flow: true }));
    }
    // A new or resized store joins in the next edition, unless the operator has set `joined` (by default 1).
    const yamlNodes = (document.getIn(['regions', regionIndex, 'nodes']) as YAMLSeq).items;
    for (const [index, { storeName, capacity, joined }] of nodes.entries()) {
      const [earlierNode, item] = [previousStores.get(storeName), yamlNodes[index]];
      if (revertedStores.includes(storeName)) continue;
      if (earlierNode?.capacity !== capacity && joined === (earlierNode?.joined ?? 1) && isMap(item))
        item.set('joined', edition + 1);
    }
  }
  return document.toString() !== textBefore;
}

function nodeByStoreName(nodes: readonly ClusterNode[]): ReadonlyMap<string, ClusterNode> {
  return new Map(nodes.map((node) => [node.storeName, node]));
}
