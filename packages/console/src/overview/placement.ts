// Describes where a namespace is stored, for the overview's table of namespaces.

import type { NamespaceInfo } from '@meridian/client/api/types';
import { listText } from './summary.ts';

/** Lists the regions of a namespace, with the replica count where it is more than one. */
export function placementText({ placement = 'all' }: NamespaceInfo): string {
  if (placement === 'all') return 'all regions';
  return listText(
    regionsWithReplicas(placement).map(([region, count]) => (count > 1 ? `${region} (${count})` : region)),
  );
}

/**
 * Whether a namespace is stored only in other regions, so that a key count of 0 would make it appear
 * empty. A namespace that is moving away still has keys here.
 */
export function isStoredOnlyElsewhere({ placement = 'all' }: NamespaceInfo, here: string, keysHere: number): boolean {
  return placement !== 'all' && keysHere === 0 && regionsWithReplicas(placement).every(([region]) => region !== here);
}

function regionsWithReplicas(
  placement: Readonly<Record<string, number>>,
): readonly [region: string, replicas: number][] {
  return Object.entries(placement).filter(([, replicas]) => replicas > 0);
}
