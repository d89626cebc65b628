import { expect, it } from 'vitest';
import type { StoreName } from '../../base/ids.ts';
import type { PlacedRegion } from './layout.ts';
import { type Voting, voterNamesOf, votersOf, withVoters } from './voters.ts';

/** Each text has one character per store, which is its zone. The stores of the first region are a-1, a-2 and so on. */
function regionsOf(...zonesByRegion: readonly string[]): readonly PlacedRegion[] {
  return zonesByRegion.map((zones, at) => {
    const name = 'abcde'[at];
    return { name, stores: zones.split('').map((zone, number) => ({ name: `${name}-${number + 1}`, zone })) };
  }) as unknown as PlacedRegion[];
}

const sized = (sizes: string) => regionsOf(...sizes.split('+').map((size) => '-'.repeat(Number(size))));
const balanced = (regions: readonly PlacedRegion[]) => withVoters(regions, regions, [], 'balanced');
const votesOf = (regions: readonly PlacedRegion[]) => regions.map((region) => votersOf([region]).length).join('+');

it.each<[string, string, Voting | undefined, string]>([
  ['1+1+1', '2+1+1', undefined, '1+1+1'],
  ['1+1+1', '4+1+1', undefined, '1+1+1'],
  ['3+1+1', '1+2+1', undefined, '1+1+1'],
  ['3+2+2', '5+2+2', undefined, '3+2+2'],
  ['2+2+2', '3+2+2', 'balanced', '3+2+2'],
  ['2+1+1', '2+1+1', undefined, '2+1+1'],
  ['4+1+1', '5+1+1', undefined, '5+1+1'],
  ['4+1+1', '4+1+1', 'balanced', '1+1+1'],
  ['1+1+1', '2+1+1', 'all', '2+1+1'],
  ['1+1', '3+1', 'balanced', '3+1'],
])('a change from %s to %s stores with the voting %s has %s voters', (before, after, voting, votes) => {
  expect(votesOf(withVoters(sized(before), sized(after), [], voting))).toBe(votes);
});

it('a balanced layout stays balanced, until all stores are asked to vote', () => {
  const before = balanced(sized('5+2+2'));
  expect(votesOf(withVoters(before, sized('5+1+1'), [], undefined))).toBe('1+1+1');
  expect(votesOf(withVoters(before, before, [], 'all'))).toBe('5+2+2');
});

it('leaves no region half of the votes, whatever the sizes', () => {
  for (let code = 0; code < 6 ** 3 * 4; code++) {
    const sizes = [
      1 + (code % 6),
      1 + (Math.floor(code / 6) % 6),
      1 + (Math.floor(code / 36) % 6),
      Math.floor(code / 216),
    ];
    const regions = balanced(sized(sizes.filter((size) => size > 0).join('+')));
    const largest = Math.max(...regions.map((region) => votersOf([region]).length));
    expect(2 * largest, sizes.join('+')).toBeLessThan(votersOf(regions).length);
  }
});

it('spreads the voters over the zones, keeps former ones, and avoids retired stores', () => {
  const regions = regionsOf('xxyyz', '--', '--');
  const first = (all: readonly PlacedRegion[]) => voterNamesOf(all.slice(0, 1));
  expect(first(balanced(regions))).toEqual(['a-1', 'a-3', 'a-5']);
  const moved = withVoters(balanced(regions), regions, ['a-1' as StoreName], undefined);
  expect(first(moved)).toEqual(['a-2', 'a-3', 'a-5']);
  expect(first(withVoters(moved, regions, [], undefined))).toEqual(['a-2', 'a-3', 'a-5']);
});
