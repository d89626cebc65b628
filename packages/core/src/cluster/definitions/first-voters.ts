// A node with an empty store knows only its cluster file, in which all stores vote. If the file implied other voters,
// nodes of different releases could form disjoint majorities. So a new cluster agrees on a layout in which all stores
// vote, and then balances its voters by an ordinary online change.

import type { PlacedRegion } from '../placement/layout.ts';
import { withVoters } from '../placement/voters.ts';
import type { LayoutDefinition } from './layout-definition.ts';

function needsBalance(regions: readonly PlacedRegion[]): boolean {
  return withVoters(regions, regions, [], 'balanced').some(({ nonVoters }) => nonVoters);
}

/** Marks a cluster's first layout if one region has too many of its votes. */
export function withWishForBalance(first: LayoutDefinition): LayoutDefinition {
  return needsBalance(first.regions) ? { ...first, wantsBalancedVoters: true } : first;
}

/** Whether that change is still to come, or running. `inFile` counts until a layout is agreed. */
export function awaitsFirstVoters(agreed: LayoutDefinition | undefined, inFile: readonly PlacedRegion[]): boolean {
  if (!agreed) return needsBalance(inFile);
  const { wantsBalancedVoters = false, running } = agreed;
  return wantsBalancedVoters && (!running || (running.since === 1 && running.phase !== 'stable'));
}
