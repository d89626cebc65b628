import { describe, expect, it } from 'vitest';
import { runToCompletion } from '../../../base/coroutine.ts';
import type { StoreName } from '../../../base/ids.ts';
import { ALL_PARTITIONS, PARTITIONS } from '../partition.ts';
import type { PlacementTable } from '../placement-table.ts';
import { regionOf, tableOf } from './layout.testing.ts';
import { BOOTSTRAP_KEYS_PER_SECOND, type LayoutPlan, planLayout } from './layout-plan.ts';
import type { MeasuredNamespace } from './placement-groups.ts';

const KEYS = PARTITIONS * 1_000;
const usage = { keys: KEYS, bytes: KEYS * 100 };
const everywhere: MeasuredNamespace = { name: 'default', placement: 'all', usage };
const us1 = regionOf('us', ['us-1']);
const eu = regionOf('eu', ['eu-1']);
const US_1 = 'us-1' as StoreName;

function outcome(
  before: PlacementTable,
  after: PlacementTable,
  namespaces: readonly MeasuredNamespace[] = [everywhere],
  lost?: string,
) {
  return runToCompletion(
    planLayout({ before, after, namespaces, measuredStore: US_1, isLost: (store) => store === lost }),
  );
}

function planned(...args: Parameters<typeof outcome>): LayoutPlan {
  const result = outcome(...args);
  if ('problem' in result) throw new Error(result.problem);
  return result.plan;
}

describe('the plan of a layout', () => {
  it('moves half of the keys to a second store, from the first one', () => {
    const plan = planned(tableOf(us1, eu), tableOf(regionOf('us', ['us-1', 'us-2@2']), eu));
    const half = { partitions: PARTITIONS / 2, keys: KEYS / 2, bytes: (KEYS / 2) * 100 };
    expect(plan.moves).toEqual([
      { from: { store: 'us-1', region: 'us' }, to: { store: 'us-2', region: 'us' }, ...half },
    ]);
    expect(plan.thinner).toEqual([]);
    expect(plan.regions[0]).toMatchObject({
      name: 'us',
      before: { stores: [{ name: 'us-1', ...usage }], aboveShare: 0 },
      after: { stores: [{ keys: KEYS / 2 }, { keys: KEYS / 2 }], aboveShare: 0 },
    });
  });

  it('counts what is sent: a new store reads what it gains from every old replica', () => {
    const { refill } = planned(tableOf(us1, eu), tableOf(regionOf('us', ['us-1', 'us-2@2']), eu));
    expect(refill).toMatchObject({
      keys: KEYS,
      bytes: KEYS * 100,
      seconds: Math.ceil(KEYS / BOOTSTRAP_KEYS_PER_SECOND),
    });
  });

  it('moves nothing if the layout stays the same', () => {
    const plan = planned(tableOf(us1, eu), tableOf(us1, eu));
    expect(plan).toMatchObject({ moves: [], thinner: [], refill: { keys: 0, bytes: 0, seconds: 0 } });
  });

  it('bootstraps a new region from another one', () => {
    const plan = planned(tableOf(us1), tableOf(us1, eu));
    expect(plan.moves).toMatchObject([{ from: { store: 'us-1' }, to: { store: 'eu-1' }, partitions: PARTITIONS }]);
    expect(plan.regions).toMatchObject([{ name: 'us' }, { name: 'eu', before: undefined }]);
    expect(plan.thinner).toEqual([]);
  });

  it('shows a region that is left out as fewer replicas for good', () => {
    const plan = planned(tableOf(us1, eu), tableOf(us1));
    expect(plan.thinner).toMatchObject([{ replicasBefore: 2, replicasAfter: 1 }]);
    expect(plan.regions[1]).toMatchObject({ name: 'eu', after: undefined });
  });

  it('names every namespace that loses replicas, also if one keeps its keys in a single partition', () => {
    const single: MeasuredNamespace = { name: 'single', placement: 'all', onlyPartition: ALL_PARTITIONS[7], usage };
    expect(planned(tableOf(us1, eu), tableOf(us1), [single, everywhere]).thinner).toEqual([
      { namespaces: ['single', 'default'], partitions: PARTITIONS, replicasBefore: 2, replicasAfter: 1 },
    ]);
  });

  it('names namespaces whose size the measured store does not know', () => {
    const elsewhere: MeasuredNamespace = { name: 'far', placement: { eu: 1 }, usage: { keys: 0, bytes: 0 } };
    const starting: MeasuredNamespace = { name: 'starting', placement: 'all', usage: undefined };
    const plan = planned(tableOf(us1, eu), tableOf(us1, regionOf('eu', ['eu-1', 'eu-2@2'])), [
      everywhere,
      elsewhere,
      starting,
    ]);
    expect(plan.uncounted).toEqual(['starting', 'far']);
    expect(plan.moves).toMatchObject([{ partitions: PARTITIONS / 2, keys: KEYS / 2 }]);
  });

  it('rejects a change that leaves out the only copy', () => {
    const local: MeasuredNamespace = { name: 'carts', placement: { eu: 1 }, usage };
    const problem =
      'The only copy of keys in carts is on stores that the new layout leaves out: eu-1 in eu. Keep those stores, or first move the data to a namespace with replicas elsewhere.';
    expect(outcome(tableOf(us1, eu), tableOf(us1), [everywhere, local])).toEqual({ problem });
  });

  it('rejects a change that leaves a placement without enough stores', () => {
    const two: MeasuredNamespace = { name: 'carts', placement: { us: 2 }, usage };
    const before = tableOf(regionOf('us', ['us-1', 'us-2']));
    expect(outcome(before, tableOf(regionOf('us', ['us-1'], ['us-2@1-2'])), [two])).toEqual({
      problem:
        "The placement of carts needs 2 replicas in us, but the new layout leaves only 1 of that region's stores. Keep more stores there.",
    });
    // It had too few before.
    expect(outcome(tableOf(us1), tableOf(us1, eu), [two])).toHaveProperty('plan');
  });
});
