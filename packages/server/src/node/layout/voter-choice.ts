// Decides which stores vote on the metadata after a layout change. The plan and the change itself both use this.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import type { PlacedRegion } from '@meridian/core/cluster/placement/layout';
import { type Voting, voterNamesOf, withVoters } from '@meridian/core/cluster/placement/voters';
import { VOTERS_SINCE } from '@meridian/core/protocol/protocol';
import type { PlannedVoters } from '../service/layout.ts';
import type { RequestOptions } from '../service/request.ts';
import type { NodeContext } from '../store/context.ts';

export type VoterContext = Pick<NodeContext, 'catalog' | 'upgrade'>;

/**
 * Returns the regions `after` with their voters.
 * @throws UPGRADE_NOT_READY; LAYOUT_CONFLICT if the voters could not form a quorum
 */
export async function chooseVoters<Region extends PlacedRegion>(
  { catalog, upgrade }: VoterContext,
  [before, after]: readonly [readonly PlacedRegion[], readonly Region[]],
  voting: Voting | undefined,
  options: RequestOptions,
): Promise<readonly Region[]> {
  if (voting === 'balanced') await upgrade.ensureEnabled(VOTERS_SINCE, 'Voters can be balanced', options);
  const retired = catalog.layout.absentRetiredStores().map(({ store }) => store);
  const regions = withVoters(before, after, retired, upgrade.isEnabled(VOTERS_SINCE) ? voting : 'all');
  const voters = voterNamesOf(regions);
  const absent = voters.filter((name) => retired.includes(name));
  // A change does not wait for retired stores, so it would reach a phase that can be neither finished nor cancelled.
  if (voters.length - absent.length < majoritySize(voters.length))
    throw new MeridianError(
      'LAYOUT_CONFLICT',
      `The new layout would have no majority for its metadata, because ${absent.length} of its ${voters.length} voters are retired: ${absent.join(', ')}. Remove them in the same change.`,
      { stores: absent },
    );
  return regions;
}

/** Otherwise the edit would be dropped without a word. @throws INVALID_BODY */
export function rejectEditedVoters(regions: readonly PlacedRegion[], echoed: readonly string[] | undefined): void {
  if (echoed && echoed.toSorted().join() !== voterNamesOf(regions).toSorted().join())
    throw invalidBody(
      '"voters" cannot be edited. Omit it, and send "voting": "all" or "balanced" to change the voters.',
    );
}

/** `after` is a result of `chooseVoters`. */
export function describeVoters(
  { catalog }: VoterContext,
  before: readonly PlacedRegion[],
  after: readonly PlacedRegion[],
): PlannedVoters {
  const retired = catalog.layout.absentRetiredStores().map(({ store }) => store);
  return {
    before: voterNamesOf(before),
    after: voterNamesOf(after),
    balanced: voterNamesOf(withVoters(before, after, retired, 'balanced')),
  };
}
