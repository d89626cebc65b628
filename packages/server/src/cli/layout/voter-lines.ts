// Describes the voters for the metadata: who votes after a layout change and at what price, and which are missing.

import type { LayoutInfo, LayoutPlan } from '@meridian/client/api/types';
import { namesText, plural } from '@meridian/client/reports/figures';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';

const NAMES_MAX = 7;
export const BALANCE_COMMAND = 'meridian layout apply --voters balanced';

/** Says nothing if all stores vote, and nothing else is on offer. `storeCount` is that of the new layout. */
export function voterLines({ voters }: LayoutPlan, storeCount: number): readonly string[] {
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

/** A retired store keeps its vote until the next layout change, so the metadata survives one failure fewer. */
export function retiredVoterAdvice({
  regions,
  voters,
  retired,
}: LayoutInfo): readonly [line: string, remedy: string] | undefined {
  const isRetired = (name: string): boolean =>
    retired.some(({ store, returnedAs }) => store === name && returnedAs === null);
  const absent = voters.filter(isRetired);
  if (absent.length === 0) return undefined;
  const hasSuccessor = regions.some(
    ({ stores }) =>
      stores.some(({ name }) => absent.includes(name)) &&
      stores.some(({ name }) => !voters.includes(name) && !isRetired(name)),
  );
  return [
    `the retired ${namesText(absent, NAMES_MAX)} still ${absent.length === 1 ? 'counts' : 'count'} among the ${voters.length} voters for the metadata`,
    hasSuccessor
      ? `Move the vote to another store now: ${BALANCE_COMMAND}`
      : 'Replace the store, or remove it from the layout.',
  ];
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
