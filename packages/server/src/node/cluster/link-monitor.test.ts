import type { NodeName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import { type Grade, SLOW, VERY_SLOW, WELL } from './grade.ts';
import { LinkMonitor } from './link-monitor.ts';

function monitorAfter(isFar: boolean, roundTripsMs: readonly number[]): LinkMonitor {
  const monitor = new LinkMonitor(isFar);
  for (const ms of roundTripsMs) {
    monitor.onRoundTrip(ms);
    monitor.onTick(true, false);
  }
  return monitor;
}

const times = (count: number, ms: number) => Array<number>(count).fill(ms);

it.each([
  ['a round trip just under 100 ms is not late', false, times(5, 99), WELL],
  ['a long round trip within a region is late', false, times(5, 200), SLOW],
  ['the same between regions is their distance', true, times(5, 200), WELL],
  ['a route that has just become longer is late', true, [100, ...times(5, 200)], SLOW],
  ['after a while that is its distance', true, [100, ...times(30, 200)], WELL],
])('%s', (_title, isFar, roundTripsMs, grade) => {
  expect(monitorAfter(isFar, roundTripsMs).grading.grade).toBe(grade);
});

it.each<[string, (monitor: LinkMonitor) => void, Grade]>([
  ['outages', (monitor) => monitor.onTick(false, false), VERY_SLOW],
  ['new connections', (monitor) => monitor.onUp(), VERY_SLOW],
  ['stalls of bulk data', (monitor) => monitor.onTick(true, true), VERY_SLOW],
  [
    'announced restarts',
    (monitor) => {
      monitor.discardCurrentTick();
      monitor.onUp();
    },
    WELL,
  ],
])('grades a link after repeated %s', (_what, happen, grade) => {
  const monitor = monitorAfter(true, [100]);
  for (let count = 0; count < 4; count++) {
    happen(monitor);
    monitor.onTick(true, false);
  }
  expect(monitor.grading.grade).toBe(grade);
});

it('does not blame a new way for the former one', () => {
  const monitor = monitorAfter(false, times(5, 200));
  monitor.onRoute(null);
  expect(monitor.grading.grade).toBe(SLOW);
  monitor.onRoute('ap-1' as NodeName);
  expect(monitor.grading.grade).toBe(WELL);
});
