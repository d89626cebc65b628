import { describe, expect, it } from 'vitest';
import { FAULTS } from '../faults/table.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { drawPlan, PARTS, rejectionOf } from './plan.ts';

const plans = (...names: readonly string[]) =>
  Array.from({ length: 500 }, (_none, seed) => [...drawPlan(names, new SeededRandom(seed))]);

describe('the plan of a run', () => {
  it('has each part in some seed, and never two that exclude each other', () => {
    const kinds = [
      [],
      ['large-cluster', 'outages'],
      ['promotions'],
      ['lost-rows'],
      ['client-availability'],
      ['own-writes'],
      ['one-server'],
      ['availability'],
    ];
    const drawn = kinds.flatMap((names) => plans(...names));
    expect(new Set(drawn.flat())).toEqual(new Set(Object.keys(PARTS)));
    expect(drawn.flatMap((plan) => rejectionOf(plan) ?? [])).toEqual([]);
  });

  it('has the named workloads and faults with what they need, and no others', () => {
    const drawn = plans('transactions', 'cache-faults', 'plain').map((plan) => plan.join('+'));
    expect(new Set(drawn)).toEqual(new Set(['transactions+cache-faults+shared-store+wide-windows']));
    expect(plans('calm').flatMap((plan) => plan.filter((name) => name in FAULTS))).toEqual([]);
  });

  it('has a large cluster only by name, and then draws from all workloads', () => {
    expect(plans().flat()).not.toContain('large-cluster');
    expect(plans('large-cluster', 'outages').flat()).toEqual(expect.arrayContaining(['bounded-reads', 'client']));
  });

  it('is rejected with the reason', () => {
    expect(rejectionOf(['mixed', 'upgrade'])).toBe('"mixed" and "upgrade" cannot be in one run.');
    expect(rejectionOf(['calm', 'crashes'])).toBe('"calm" and "crashes" cannot be in one run.');
    expect(rejectionOf(['split'])).toBe('There is no workload, fault or setting called "split".');
  });

  it('has rules that name only parts', () => {
    const named = Object.values(PARTS).flatMap(({ needs = [], excludes = [], onlyWith = [] }) => [
      ...needs,
      ...excludes,
      ...onlyWith,
    ]);
    expect(named.filter((name) => !(name in PARTS))).toEqual([]);
  });
});
