import { describe, expect, it } from 'vitest';
import { readOptions } from '../options.ts';
import { chartOf } from './chart.ts';
import type { Costs } from './costs.ts';
import { ROWS } from './rows.ts';
import { tableOf } from './table.ts';

const flat = Object.fromEntries(ROWS.map(({ of }) => [of, 10])) as Costs;
const CLUSTERS: readonly Costs[] = [
  { ...flat, stores: 3 },
  { ...flat, stores: 27, idleMessages: 130, joinStallMs: undefined },
];

describe('the published costs', () => {
  it('have a column for each cluster, with an empty cell for what was not measured', () => {
    const table = tableOf(CLUSTERS);
    expect(table).toMatch(/^\| simulated \| unit \| 3 stores \| 27 stores \|\n/);
    expect(table).toContain('| messages | 10 | 130 |\n');
    expect(table).toContain('| ms | 10.0 |  |\n');
  });

  it('have a chart that is marked as simulated, with labels that do not overlap', () => {
    const chart = chartOf(CLUSTERS);
    expect(chart).toContain('(simulated)');
    expect(chart).toContain('idle messages per node: 13×');
    expect(chart).not.toContain('NaN');
    const heights = [...chart.matchAll(/ y="(\d+)" fill=/g)].map(([, y]) => y);
    expect(new Set(heights).size).toBe(ROWS.filter(({ line }) => line).length);
  });

  it.each([
    [['--shape', '3x34'], 'up to 100 stores'],
    [['--shape', 'large'], 'expected REGIONSxSTORES'],
    [['--shape', '3x9', '--chart', 'costs.svg'], 'two or more sizes'],
    [['--only', 'put', '--table', 'costs.md'], 'need the part cluster-size'],
  ])('reject %j', (args, reason) => {
    expect(() => readOptions(args)).toThrow(reason);
  });
});
