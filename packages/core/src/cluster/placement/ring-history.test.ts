import { describe, expect, it } from 'vitest';
import { runToCompletion } from '../../base/coroutine.ts';
import type { RegionName } from '../../base/ids.ts';
import { testHash } from './hash.testing.ts';
import type { LayoutRegion } from './layout.ts';
import { buildRing, changeRing, expectBalance, movedBetween, storeOf, tokensOf } from './ring.testing.ts';
import type { Ring } from './ring.ts';
import { replayRing } from './ring-history.ts';

const [a, b, c, d] = [storeOf('a', 1), storeOf('b', 2), storeOf('c', 1), storeOf('d', 1)];

function replay(stores: LayoutRegion['stores'], formerStores?: LayoutRegion['formerStores']): Ring {
  const region = { name: 'us-east' as RegionName, latitude: 0, longitude: 0, stores, nodes: [] };
  return runToCompletion(replayRing(formerStores ? { ...region, formerStores } : region, testHash));
}

describe('replayRing', () => {
  it('builds a new ring for stores that were added together, in any version', () => {
    const built = buildRing([a, b, c], testHash);
    expect(replay([a, b, c])).toEqual(built);
    expect(replay([a, b, c].map((store) => ({ ...store, joined: 7 })))).toEqual(built);
    expect(replay([])).toEqual(buildRing([], testHash));
  });

  it('changes the ring for each version that added or removed stores, in order', () => {
    const first = buildRing([a, b], testHash);
    const second = changeRing(first, [a, b, c], testHash);
    const ninth = changeRing(second, [b, c, d], testHash);
    const late = { ...c, joined: 2 };
    const later = { ...d, joined: 9 };
    expect(replay([late, a, b])).toEqual(second);
    expect(replay([later, b, late], [{ ...a, left: 9 }])).toEqual(ninth);
    expect(replay([b, late, later], [{ ...a, joined: 1, left: 9 }])).toEqual(ninth);
  });

  it('never changes for a given history, because a change would move the data of every cluster that has one', () => {
    const ring = replay(
      [a, b, { ...d, joined: 3 }],
      [
        { ...c, left: 3 },
        { ...c, joined: 4, left: 6 },
      ],
    );
    expect(testHash(ring.tokens.join()).toString(16)).toBe('f96c5acde7fecce9');
  });

  it('keeps the tokens of a store whose capacity changed, as far as its new capacity allows', () => {
    const grown = { ...c, capacity: 2, joined: 2 };
    const before = replay([a, b, c]);
    const after = replay([a, b, grown], [{ ...c, left: 2 }]);
    expectBalance(after, [a, b, grown]);
    expect(movedBetween(before, after)).toBe(tokensOf(after, c) - tokensOf(before, c));
  });
});
