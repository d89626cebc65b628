import { expect, it } from 'vitest';
import { GradeTracker } from './grade.ts';

const DELAYS_MS: Record<string, number> = { s: 100, S: 300 };

/** Each character is a tick: `s` a small delay, `S` a large one, `x` an outage. The result has the grade after each. */
function gradesOf(ticks: string): string {
  const grading = new GradeTracker(100);
  const grades = ticks.split('').map((tick) => {
    grading.onTick(DELAYS_MS[tick] ?? 0, tick === 'x' ? 1 : 0);
    return grading.grade;
  });
  return grades.join('');
}

it.each([
  ['a hiccup raises no doubt', 'SSS...', '000000'],
  ['nor does one outage', 'x..S..', '000000'],
  ['trust comes back after a stable period', 'sssss......', '00011111100'],
  ['a stray strike does not prolong that', 's.......sss......', '00000000001111100'],
  ['a link that flaps gets no trust in between', 'x....x....x....', '000002222222222'],
])('%s', (_title, ticks, grades) => {
  expect(gradesOf(ticks)).toBe(grades);
});

it.each([
  ['a short problem is not reported', 'x..x', false],
  ['one that lasts is', 'x..x..x..x..x..x', true],
  ['so is one that returns at once, as when a flapping link fails to reconnect for a while', 'x..x...........x', true],
  ['but not one that returns much later', `x..x${'.'.repeat(40)}x..x`, false],
])('%s', (_title, ticks, isReported) => {
  const grading = new GradeTracker(100);
  for (const tick of ticks) grading.onTick(0, tick === 'x' ? 1 : 0);
  expect(grading.hasLastingProblem).toBe(isReported);
});
