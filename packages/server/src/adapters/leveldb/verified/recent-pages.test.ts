import { expect, it } from 'vitest';
import { RecentPages } from './recent-pages.ts';

const PAGE = 4_096;
const MINUTE_MS = 60_000;

it('takes bytes for cached only if all their pages were read in the last five minutes', () => {
  const pages = new RecentPages(3 * PAGE + 1);
  pages.add(2 * PAGE - 1, PAGE + 1, 0);
  expect([0, 1, 2, 3].map((page) => pages.has(page * PAGE, PAGE, 0))).toEqual([false, true, true, false]);
  expect(pages.has(2 * PAGE, PAGE + 1, 0)).toBe(false);
  expect([4, 5].map((minutes) => pages.has(PAGE, 1, minutes * MINUTE_MS))).toEqual([true, false]);
});
