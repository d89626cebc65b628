import { expect, it } from 'vitest';
import type { StoreId } from '../base/ids.ts';
import { vector } from '../record/entries/record.testing.ts';
import { addReport, NO_REPORTS, type Report } from './gc.ts';

const report = (sequence: number, id = 'eu.a'): Report => ({
  id: id as StoreId,
  claims: vector({ [id]: sequence }),
  pastMs: 0,
});

it('a store that always lags still comes to rely on earlier reports', () => {
  let reports = NO_REPORTS;
  for (const sequence of [3, 4, 5, 6]) reports = addReport(reports, report(sequence), vector({ 'eu.a': sequence - 2 }));
  expect(reports.counted).toEqual(report(3));
});

it('no report of a former disk counts for a new one', () => {
  expect(addReport({ counted: report(1), next: report(2) }, report(1, 'eu.b'), vector({ 'eu.a': 2 }))).toEqual({
    counted: undefined,
    next: report(1, 'eu.b'),
  });
});
