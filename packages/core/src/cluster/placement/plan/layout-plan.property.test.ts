import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { runs } from '../../../../../../test/support/runs.ts';
import { runToCompletion } from '../../../base/coroutine.ts';
import type { StoreName } from '../../../base/ids.ts';
import { testHash } from '../hash.testing.ts';
import type { Placement } from '../layout.ts';
import { PARTITIONS, type Partition } from '../partition.ts';
import { regionOf, tableOf } from './layout.testing.ts';
import { planLayout } from './layout-plan.ts';

const names = (region: string, count: number, version = 1) =>
  Array.from({ length: count }, (_none, at) => `${region}-${version}${at}@${version}`);

/** Two regions in which some stores come and others leave with version 2. `us-10` always stays. */
const change = fc.record({
  us: fc.record({ stay: fc.integer({ min: 2, max: 5 }), leave: fc.nat(2), come: fc.nat(3) }),
  eu: fc.record({ stay: fc.integer({ min: 1, max: 4 }), leave: fc.nat(2), come: fc.nat(3) }),
  placement: fc.constantFrom<Placement>('all', { us: 2 }, { us: 2, eu: 1 }),
});

describe('the plan of any layout', () => {
  it('moves to each store exactly the partitions that it must get, from stores that have them', async () => {
    await fc.assert(
      fc.property(change, ({ placement, ...regions }) => {
        const all = Object.entries(regions);
        const before = tableOf(...all.map(([name, { stay, leave }]) => regionOf(name, names(name, stay + leave))));
        const after = tableOf(
          ...all.map(([name, { stay, leave, come }]) => {
            const first = names(name, stay + leave);
            const left = first.slice(stay).map((store) => `${store}-2`);
            return regionOf(name, [...first.slice(0, stay), ...names(name, come, 2)], left);
          }),
        );
        const continued = runToCompletion(before.deriveTableFor(after.layout, testHash));
        for (let partition = 0; partition < PARTITIONS; partition++)
          expect(continued.replicas(placement, partition as Partition)).toEqual(
            after.replicas(placement, partition as Partition),
          );
        const namespaces = [{ name: 'default', placement, usage: { keys: 1e6, bytes: 1e8 } }];
        const measuredStore = 'us-10' as StoreName;
        const outcome = runToCompletion(planLayout({ before, after, namespaces, measuredStore, isLost: () => false }));
        const partitions = Array.from({ length: PARTITIONS }, (_none, at) => at as Partition);
        if ('problem' in outcome) throw new Error(outcome.problem);
        const { moves, regions: balance } = outcome.plan;
        for (const { name } of after.allStores()) {
          const gained = partitions.filter(
            (partition) => after.hosts(name, placement, partition) && !before.hosts(name, placement, partition),
          );
          const received = moves.filter(({ to }) => to.store === name);
          expect(received.reduce((sum, move) => sum + move.partitions, 0)).toBe(gained.length);
          for (const { from } of received) {
            expect(before.regionOfStore(from.store)).toBe(from.region);
            expect(gained.some((partition) => before.hosts(from.store, placement, partition))).toBe(true);
          }
        }
        // Every region holds as many keys as before.
        for (const region of balance) {
          const [held, next] = [region.before, region.after].map((one) =>
            one!.stores.reduce((sum, { keys }) => sum + keys, 0),
          );
          expect(Math.abs(held! - next!)).toBeLessThan(10);
        }
      }),
      { numRuns: runs(30) },
    );
  });
});
