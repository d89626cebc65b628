// Edits and serializes the YAML of a cluster file, for `meridian init`, `add-node` and `render`.

import { type Document, isMap, type YAMLSeq } from 'yaml';
import { formatAddress, type NewNode, PEER_PORT_OFFSET } from './hosts.ts';
import { estimateRegionCoordinates } from './region-places.ts';

/**
 * Adds nodes to a cluster file, along with any regions that it lacks. Comments in the file are preserved.
 * `joined` is the revision number of the cluster file in which the nodes first appear. A new cluster omits it.
 */
export function addNodes(document: Document, nodes: readonly NewNode[], joined?: number): void {
  const regions = document.get('regions') as YAMLSeq;
  for (const { name, region, zone, host, port } of nodes) {
    let regionIndex = regions.items.findIndex((item) => isMap(item) && item.get('name') === region);
    if (regionIndex < 0)
      regionIndex =
        regions.items.push(document.createNode({ name: region, ...estimateRegionCoordinates(region), nodes: [] })) - 1;
    const [http, peer] = [formatAddress(host, port), formatAddress(host, port + PEER_PORT_OFFSET)];
    document.addIn(
      ['regions', regionIndex, 'nodes'],
      document.createNode({ name, zone, http, peer, store: `./data/${name}`, joined }, { flow: true }),
    );
  }
}

export function formatClusterYaml(document: Document): string {
  return document.toString({ lineWidth: 0 });
}
