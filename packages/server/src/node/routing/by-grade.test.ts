import { expect, it } from 'vitest';
import { type Grade, SLOW, UNAVAILABLE, VERY_SLOW, WELL } from '../cluster/grade.ts';
import { optionsOf } from '../cluster.testing.ts';
import type { RequestOptions } from '../service/request.ts';
import { compareByGradeAndDistance, worstToleratedGrade } from './by-grade.ts';

it.each<[Partial<RequestOptions>, Grade, string]>([
  [{ level: 'strong' }, WELL, 'stays'],
  [{ level: 'strong' }, SLOW, 'leaves'],
  [{ level: 'quorum' }, SLOW, 'leaves'],
  [{ level: 'eventual' }, SLOW, 'stays'],
  [{ level: 'eventual' }, VERY_SLOW, 'leaves'],
  [{ isOrderedWithUpdates: true }, VERY_SLOW, 'stays'],
  [{ rejectsOverlap: 'region' }, VERY_SLOW, 'stays'],
  [{ rejectsOverlap: 'region' }, UNAVAILABLE, 'leaves'],
])('a request with %j, in a region whose replica has grade %i, %s', (options, grade, choice) => {
  const order = compareByGradeAndDistance(
    { grade, distance: 0 },
    { grade: WELL, distance: 1 },
    worstToleratedGrade(optionsOf(options)),
  );
  expect(order < 0 ? 'stays' : 'leaves').toBe(choice);
});
