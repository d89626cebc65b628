// Collects the round-trip times between regions from the nodes' health reports, to estimate a placement's latency.

import type { Health } from '@meridian/client/api/types';
import type { MeridianClient } from '@meridian/client/client';
import type { RoundTrips } from '@meridian/core/cluster/placement/placement-cost';
import { linkName } from '../../config/measured-regions.ts';
import { type ClientFlags, clientAt } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';

/** An unreachable node must not delay the command for long. */
const SHORT_TIMEOUT: ClientFlags = { timeoutMs: '1000' };

/**
 * For each region pair, takes the shortest round-trip time that any of these nodes reports, because a busy node
 * overestimates it. Ignores links that are down or relayed (`via`), because their times do not reflect the direct link.
 */
export function extractRoundTrips(healths: readonly (Health | undefined)[]): RoundTrips {
  const shortest = new Map<string, number>();
  for (const health of healths.filter((one) => one !== undefined))
    for (const { region, reachable, rttMs, link } of health.peers) {
      if (!reachable || typeof rttMs !== 'number' || link.via) continue;
      const name = linkName(health.region, region);
      shortest.set(name, Math.min(rttMs, shortest.get(name) ?? Infinity));
    }
  return (one, other) => shortest.get(linkName(one, other));
}

/**
 * Fetches round-trip times from the client's node, and from one node in each other region. Times that none of them
 * reports stay unknown.
 */
export async function fetchRoundTrips(
  client: MeridianClient,
  flags: ClientFlags,
  dependencies: Dependencies,
): Promise<RoundTrips> {
  const [ownHealth, layout] = await Promise.all([client.health(), client.layout()]).catch(() => []);
  const { protocol } = new URL(client.endpoint);
  const isUp = ({ name }: { readonly name: string }) =>
    ownHealth?.peers.some((peer) => peer.node === name && peer.reachable);
  const others = (layout?.regions ?? []).flatMap(
    ({ name, nodes }) => (name !== ownHealth?.region && nodes.find(isUp)) || [],
  );
  const healthRequests = others.map(async ({ http }) => {
    const other = clientAt(`${protocol}//${http}`, { ...flags, ...SHORT_TIMEOUT }, dependencies);
    const health = await other.health().catch(() => undefined);
    // Ignore a response from an unexpected node: behind a tunnel, the address can lead to another cluster.
    return others.some(({ name }) => name === health?.node) ? health : undefined;
  });
  return extractRoundTrips([ownHealth, ...(await Promise.all(healthRequests))]);
}
