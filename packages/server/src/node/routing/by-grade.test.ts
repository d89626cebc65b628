import { expect, it } from 'vitest';
import { AWAY, type Grade, SLOW, VERY_SLOW, WELL } from '../cluster/grade.ts';
import { optionsOf } from '../cluster.testing.ts';
import type { RequestOptions } from '../service/request.ts';
import { compareRegions, gradeToleratedBy } from './by-grade.ts';

it.each<[Partial<RequestOptions>, Grade, string]>([
  [{ level: 'strong' }, WELL, 'stays'],
  [{ level: 'strong' }, SLOW, 'leaves'],
  [{ level: 'quorum' }, SLOW, 'leaves'],
  [{ level: 'eventual' }, SLOW, 'stays'],
  [{ level: 'eventual' }, VERY_SLOW, 'leaves'],
  [{ isOrderedWithUpdates: true }, VERY_SLOW, 'stays'],
  [{ rejectsOverlap: true }, VERY_SLOW, 'stays'],
  [{ rejectsOverlap: true }, AWAY, 'leaves'],
])('a request with %j, in a region whose replica has grade %i, %s', (options, grade, choice) => {
  const order = compareRegions(
    { grade, distance: 0 },
    { grade: WELL, distance: 1 },
    gradeToleratedBy(optionsOf(options)),
  );
  expect(order < 0 ? 'stays' : 'leaves').toBe(choice);
});
