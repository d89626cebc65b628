// Decides which stores vote on the metadata after a layout change. The plan and the change itself both use this.

import { invalidBody, MeridianError } from '@meridian/core/base/errors';
import { majoritySize } from '@meridian/core/cluster/placement/by-distance';
import type { PlacedRegion } from '@meridian/core/cluster/placement/layout';
import { type Voting, voterNamesOf, withVoters } from '@meridian/core/cluster/placement/voters';
import type { PlannedVoters } from '../service/layout.ts';
import type { NodeContext } from '../store/context.ts';

export type VoterContext = Pick<NodeContext, 'catalog'>;

/**
 * Returns the regions `after` with their voters.
 * @throws LAYOUT_CONFLICT if the voters could not form a quorum
 */
export function chooseVoters<Region extends PlacedRegion>(
  { catalog }: VoterContext,
  [before, after]: readonly [readonly PlacedRegion[], readonly Region[]],
  voting: Voting | undefined,
): readonly Region[] {
  const retired = catalog.layout.absentRetiredStores().map(({ store }) => store);
  const regions = withVoters(before, after, retired, voting);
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
