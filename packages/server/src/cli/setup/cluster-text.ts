import { type Document, isMap, type YAMLSeq } from 'yaml';
import { wanPlace } from '../../config/wan-places.ts';
import { addressOf, type NewNode, PEER_PORT_OFFSET } from './hosts.ts';

/** Adds nodes to a cluster file, and their regions if it lacks them. The file keeps its comments. */
export function addNodes(document: Document, nodes: readonly NewNode[], joined?: number): void {
  const regions = document.get('regions') as YAMLSeq;
  for (const { name, region, zone, host, port } of nodes) {
    let at = regions.items.findIndex((item) => isMap(item) && item.get('name') === region);
    if (at < 0) {
      // Regions of unknown places stand side by side on the console's map.
      const { latitude = 0, longitude = ((regions.items.length * 100) % 340) - 170 } = wanPlace(region) ?? {};
      at = regions.items.push(document.createNode({ name: region, latitude, longitude, nodes: [] })) - 1;
    }
    const [http, peer] = [addressOf(host, port), addressOf(host, port + PEER_PORT_OFFSET)];
    document.addIn(
      ['regions', at, 'nodes'],
      document.createNode({ name, zone, http, peer, store: `./data/${name}`, joined }, { flow: true }),
    );
  }
}

export function textOf(document: Document): string {
  return document.toString({ lineWidth: 0 });
}
