import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { CheapestMoves, type TokenMove } from './cheapest-moves.ts';
import { PARTITIONS } from './partition.ts';

type Affinity = readonly Float64Array[];
type IsOne = (store: number) => boolean;

/** What all releases find: Bellman-Ford from the beginning for each token, over the cheapest token between any two stores. */
function searchedMoves(affinity: Affinity, owner: Uint16Array, isSource: IsOne, isEnd: IsOne): readonly TokenMove[] {
  const stores = affinity.map((_row, store) => store);
  const links = stores.map((from) =>
    stores.map((to) => {
      const link = { token: -1, cost: Infinity };
      owner.forEach((store, token) => {
        const cost = affinity[from]![token]! - affinity[to]![token]!;
        if (store === from && to !== from && cost < link.cost) Object.assign(link, { token, cost });
      });
      return link;
    }),
  );
  const distance = stores.map((store) => (isSource(store) ? 0 : Infinity));
  const via = stores.map(() => -1);
  for (let hasChanged = true; hasChanged;) {
    hasChanged = false;
    for (const from of stores)
      for (const to of stores) {
        const reached = distance[from]! + links[from]![to]!.cost;
        if (reached >= distance[to]!) continue;
        [distance[to], via[to], hasChanged] = [reached, from, true];
      }
  }
  const nearest = Math.min(...distance.filter((_distance, store) => isEnd(store)));
  const moves: TokenMove[] = [];
  let to = distance.findIndex((each, store) => isEnd(store) && each === nearest && each < Infinity);
  for (; to >= 0 && via[to]! >= 0; to = via[to]!) moves.unshift({ token: links[via[to]!]![to]!.token, to });
  return moves;
}

/** Few different affinities, so that many ways are equally cheap. */
const affinities = fc
  .record({ stores: fc.integer({ min: 2, max: 7 }), most: fc.constantFrom(1, 3, 20, 1e6), seed: fc.nat() })
  .map(({ stores, most, seed }): Affinity => {
    let state = seed;
    const next = () => {
      state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
      return Math.floor(((state >>> 8) / 2 ** 24) * (most + 1));
    };
    return Array.from({ length: stores }, () => Float64Array.from({ length: PARTITIONS }, next));
  });

it('the cheapest moves are those of a search from the beginning, also where others are as cheap', {
  tags: 'ci',
}, async () => {
  await fc.assert(
    fc.property(affinities, fc.array(fc.nat(20), { minLength: 7, maxLength: 7 }), (affinity, shifts) => {
      const stores = affinity.map((_row, store) => store);
      const best = (token: number) =>
        stores.reduce((one, other) => (affinity[other]![token]! > affinity[one]![token]! ? other : one));
      const owner = Uint16Array.from({ length: PARTITIONS }, (_none, token) => best(token));
      const held = stores.map((store) => owner.filter((each) => each === store).length);
      // The second time, other stores have too many, and tokens that moved may go back.
      for (const sign of [1, -1]) {
        const wanted = stores.map(
          (store) => held[store]! + sign * (shifts[store]! - shifts[(store + 1) % stores.length]!),
        );
        const isSource = (store: number) => held[store]! > wanted[store]!;
        const isEnd = (store: number) => held[store]! < wanted[store]!;
        const cheapest = new CheapestMoves(affinity, owner, isSource);
        for (;;) {
          const moves = cheapest.next(isEnd);
          expect(moves).toEqual(searchedMoves(affinity, owner, isSource, isEnd));
          if (moves.length === 0) break;
          for (const { token, to } of moves) {
            held[owner[token]!]! -= 1;
            held[to]! += 1;
            owner[token] = to;
          }
        }
      }
    }),
    { numRuns: 40 },
  );
});
