// Describes the voters for the metadata in a layout plan: who votes, and at what price.

import { namesText, plural } from '@meridian/client/reports/figures';
import type { LayoutPlan } from '@meridian/client/types';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';

const NAMES_MAX = 7;

/** Says nothing if all stores vote, and nothing else is on offer. `storeCount` is that of the new layout. */
export function voterLines({ voters }: LayoutPlan, storeCount: number): readonly string[] {
  if (!voters) return [];
  const { after, balanced } = voters;
  if (after.length < storeCount)
    return [
      `Only ${namesText(after, NAMES_MAX)} will vote on the metadata. ${priceOf(after, storeCount)} To let all stores vote, add --voters all.`,
    ];
  if (balanced.length < storeCount)
    return [
      `With --voters balanced, only ${namesText(balanced, NAMES_MAX)} would vote. ${priceOf(balanced, storeCount)}`,
    ];
  return [];
}

function priceOf(voters: readonly string[], storeCount: number): string {
  const [fatal, fatalIfAllVote] = [voters.length, storeCount].map((count) => count - majoritySize(count) + 1) as [
    number,
    number,
  ];
  const outage =
    fatal < fatalIfAllVote
      ? ` Its changes fail while ${fatal} voters are down, instead of ${fatalIfAllVote} stores.`
      : '';
  return `It then survives the loss of any region.${outage} Losing the disks of ${plural(majoritySize(voters.length), 'voter')} together can undo a token's revocation, instead of ${majoritySize(storeCount)} stores.`;
}
