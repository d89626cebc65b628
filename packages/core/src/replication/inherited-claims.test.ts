import { describe, expect, it } from 'vitest';
import { xxh3Hashes } from '../../../server/src/adapters/system/xxh3-hashes.ts';
import { CurrentPlacement } from '../../../server/src/node/cluster/current-placement.ts';
import { layoutOf } from '../../../server/src/node/cluster.testing.ts';
import type { Sequence, StoreId, StoreName } from '../base/ids.ts';
import type { Placement } from '../cluster/placement/layout.ts';
import { PlacementTable } from '../cluster/placement/placement-table.ts';
import { inheritedClaims } from './inherited-claims.ts';

const LOST = 'af-1.lost';
const table = new PlacementTable(layoutOf({ us: 2, eu: 1, ap: 1, af: 1 }), xxh3Hashes.text);

/** What a store claims of `id`, once it has taken in origins that had claimed so much of it. */
function claimOf(
  id: string,
  claimed: Readonly<Record<string, number>>,
  placements: readonly object[] = [],
  self = 'us-1',
  placedBy = table,
): number {
  const origins = Object.entries(claimed).map(([store, sequence]) => ({
    store: store as StoreName,
    claims: new Map([[id as StoreId, sequence as Sequence]]),
  }));
  const claims = inheritedClaims(self as StoreName, origins, ['all', ...(placements as Placement[])], placedBy);
  return claims.get(id as StoreId) ?? 0;
}

describe('the claim to what a store that is gone has written', () => {
  it('is the highest of those that hold all that is held here', () => {
    expect(claimOf(LOST, { 'eu-1': 5, 'ap-1': 9 })).toBe(9);
  });

  it('is no higher than that of one who holds some of it', () => {
    // Of what us-1 holds us-2 holds nothing.
    expect(claimOf(LOST, { 'eu-1': 5, 'us-2': 9 })).toBe(5);
  });

  it('counts for each namespace those that hold it', () => {
    expect(claimOf(LOST, { 'eu-1': 5, 'ap-1': 9 }, [{ us: 1, eu: 1, af: 1 }])).toBe(5);
    expect(claimOf(LOST, { 'ap-1': 9, 'eu-1': 5 }, [{ us: 1, ap: 1, af: 1 }])).toBe(9);
  });

  it('asks nothing of a namespace whose keys it cannot have written, or that none of the others holds', () => {
    expect(claimOf(LOST, { 'eu-1': 5, 'ap-1': 9 }, [{ us: 1, eu: 1 }])).toBe(9);
    expect(claimOf(LOST, { 'eu-1': 5, 'ap-1': 9 }, [{ us: 1, af: 1 }])).toBe(9);
    expect(claimOf('xx-1.lost', { 'eu-1': 5, 'ap-1': 9 }, [{ us: 1, eu: 1 }])).toBe(5);
  });

  it('is for its own former writes what its peers have seen of them', () => {
    expect(claimOf('us-1.former', { 'eu-1': 5, 'ap-1': 9 }, [{ us: 1, eu: 1 }])).toBe(9);
  });

  it('is no higher for a store that joins, before it serves anything', () => {
    const before = layoutOf({ us: 1, eu: 1, ap: 1, af: 1 });
    const changing = new CurrentPlacement(new PlacementTable(before, xxh3Hashes.text), xxh3Hashes.text);
    changing.adoptLayout({
      epoch: 1,
      since: 1,
      phase: 'announced',
      before: before.regions,
      after: table.layout.regions,
    });
    const placements = [{ us: 1, eu: 1, af: 1 }];
    expect(claimOf(LOST, { 'eu-1': 5, 'ap-1': 9 }, placements, 'us-2', changing)).toBe(5);
  });
});
