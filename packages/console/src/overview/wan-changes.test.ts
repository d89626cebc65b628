import { expect, it } from 'vitest';
import { changeToToggleLink, changeToToggleRegion } from './wan-changes.ts';

const pairs = (text: string) => (text.match(/\w\w/g) ?? []).map((pair) => pair.split('') as [string, string]);
const faults = (regions: string, split = '', cut = '') => ({
  regions: regions.split(''),
  split: pairs(split),
  cut: pairs(cut),
});
const HEAL = { heal: true, everywhere: true };

it('cuts a link without partitioning its regions, and heals only that link', () => {
  expect(changeToToggleLink(['a', 'b'], faults('abc'))).toEqual({ cut: pairs('ab'), everywhere: true });
  expect(changeToToggleLink(['a', 'b'], faults('abc', 'ac', 'ba bc'))).toEqual({
    ...HEAL,
    split: pairs('ac'),
    cut: pairs('bc'),
  });
  expect(changeToToggleLink(['a', 'b'], faults('abc', 'ba'))).toEqual(HEAL);
});

it('isolates a region that still has a link', () => {
  expect(changeToToggleRegion('a', faults('abc', 'ab'))).toEqual({ split: pairs('ab ac'), everywhere: true });
});

it('reconnects a region, and keeps the faults of the others', () => {
  expect(changeToToggleRegion('a', faults('abc', 'ab ca', 'ab bc'))).toEqual({ ...HEAL, cut: pairs('bc') });
  expect(changeToToggleRegion('a', faults('abcd', 'ab ac ad bc bd'))).toEqual({ ...HEAL, split: pairs('ab bc bd') });
});

it('reconnects a region when all are isolated', () => {
  expect(changeToToggleRegion('a', faults('abc', 'ab ac bc'))).toEqual({ ...HEAL, split: pairs('bc') });
});
