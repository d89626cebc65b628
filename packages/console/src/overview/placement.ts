import type { NamespaceInfo } from '@meridian/client/types';
import { listText } from './summary.ts';

/** Names the regions of a namespace, with the number of replicas where there are several. */
export function placementText({ placement = 'all' }: NamespaceInfo): string {
  if (placement === 'all') return 'all regions';
  return listText(holdersOf(placement).map(([region, count]) => (count > 1 ? `${region} (${count})` : region)));
}

/**
 * Whether a namespace lives only in other regions, so that a count of 0 would make it look empty. One that is moving away still has keys
 * here.
 */
export function isElsewhere({ placement = 'all' }: NamespaceInfo, here: string, keysHere: number): boolean {
  return placement !== 'all' && keysHere === 0 && holdersOf(placement).every(([region]) => region !== here);
}

function holdersOf(placement: Readonly<Record<string, number>>): readonly [region: string, replicas: number][] {
  return Object.entries(placement).filter(([, replicas]) => replicas > 0);
}
