import type { NodeName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { type Grade, SLOW, VERY_SLOW, WELL } from './grade.ts';
import { LinkWatch } from './link-watch.ts';

function watchAfter(isFar: boolean, roundTripsMs: readonly number[]): LinkWatch {
  const watch = new LinkWatch(isFar);
  for (const ms of roundTripsMs) {
    watch.onRoundTrip(ms);
    watch.onTick(true, false);
  }
  return watch;
}

const times = (count: number, ms: number) => Array<number>(count).fill(ms);

it.each([
  ['a round trip just under 100 ms is not late', false, times(5, 99), WELL],
  ['a long round trip within a region is late', false, times(5, 200), SLOW],
  ['the same between regions is their distance', true, times(5, 200), WELL],
  ['a route that has just become longer is late', true, [100, ...times(5, 200)], SLOW],
  ['after a while that is its distance', true, [100, ...times(30, 200)], WELL],
])('%s', (_title, isFar, roundTripsMs, grade) => {
  expect(watchAfter(isFar, roundTripsMs).grading.grade).toBe(grade);
});

it.each<[string, (watch: LinkWatch) => void, Grade]>([
  ['outages', (watch) => watch.onTick(false, false), VERY_SLOW],
  ['new connections', (watch) => watch.onUp(), VERY_SLOW],
  ['stalls of bulk data', (watch) => watch.onTick(true, true), VERY_SLOW],
  [
    'announced restarts',
    (watch) => {
      watch.excuse();
      watch.onUp();
    },
    WELL,
  ],
])('grades a link after repeated %s', (_what, happen, grade) => {
  const watch = watchAfter(true, [100]);
  for (let count = 0; count < 4; count++) {
    happen(watch);
    watch.onTick(true, false);
  }
  expect(watch.grading.grade).toBe(grade);
});

it('does not blame a new way for the former one', () => {
  const watch = watchAfter(false, times(5, 200));
  watch.onWay(null);
  expect(watch.grading.grade).toBe(SLOW);
  watch.onWay('ap-1' as NodeName);
  expect(watch.grading.grade).toBe(WELL);
});
