import type { AnnouncedLinks } from '@meridian/core/protocol/ping';
import type { Links } from '../links/links.ts';
import type { Peers } from './peers.ts';

/**
 * This node's links that are saturated or relayed through a third node. Pings carry them, so that
 * every node can report on the whole cluster.
 */
export function troubledLinks({ links, peers }: { readonly links: Links; readonly peers: Peers }): AnnouncedLinks {
  const troubled: AnnouncedLinks[number][] = [];
  for (const { node, isUp } of peers.all()) {
    const { fullForMs, via } = links.healthOf(node);
    if (isUp && (fullForMs > 0 || via)) troubled.push({ to: node, fullForSeconds: Math.round(fullForMs / 1_000), via });
  }
  return troubled;
}
