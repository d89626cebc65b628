import { expect, it } from 'vitest';
import { buildComparisonReport } from './comparison-report.ts';

it('advises a restore only if a namespace that differs has lost writes', () => {
  const counts = { equal: 1, changed: 0, missing: 0, extra: 0, different: 0, perhapsDeleted: 0, undecided: 0 };
  const namespaces = [
    { namespace: 'carts', counts, examples: {} },
    { namespace: 'orders', counts: { ...counts, extra: 10 }, examples: {} },
  ];
  const advice = (recovered: string) =>
    buildComparisonReport({ namespaces, notCompared: [] }, [recovered]).failure?.message;
  expect(advice('orders')).toMatch(/writes to orders that the cluster lost.*backup restore/);
  expect(advice('carts')).toContain('an empty location');
});

it('passes beside a dropped namespace, and does not vouch for the restore of a former cluster', () => {
  const counts = { equal: 1, changed: 0, missing: 0, extra: 0, different: 0, perhapsDeleted: 0, undecided: 0 };
  const compared = { namespaces: [{ namespace: 'carts', counts, examples: {} }], notCompared: ['orders'] };
  const { lines, failure } = buildComparisonReport(compared, [], 2);
  expect([lines.at(-1), failure]).toEqual([
    expect.stringContaining('whether all of cluster 1 was restored'),
    undefined,
  ]);
});
