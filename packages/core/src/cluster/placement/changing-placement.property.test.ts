import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { xxh3Hashes } from '../../../../server/src/adapters/system/xxh3-hashes.ts';
import type { RegionName, StoreName } from '../../base/ids.ts';
import type { Replica } from './by-distance.ts';
import { ChangingPlacement } from './changing-placement.ts';
import type { Layout, LayoutRegion, Placement } from './layout.ts';
import { type LayoutPhase, PHASE_RULES, phaseAfter, phaseAfterCancel } from './layout-phases.ts';
import type { NamespacePlacement } from './namespace.ts';
import { PARTITIONS, type Partition } from './partition.ts';
import { PlacementTable } from './placement-table.ts';
import { subsetsOf } from './quorum.testing.ts';
import { satisfiesQuorum } from './quorum.ts';

const EVERYWHERE: NamespacePlacement = { placement: 'all' };
const PHASES = Object.keys(PHASE_RULES) as readonly LayoutPhase[];
const SAMPLED = [0, 17, 333, 500, 801, 1023].map((partition) => partition as Partition);

/** Regions with the numbers of their stores. */
function regionsOf(sizes: readonly (readonly number[])[]): readonly LayoutRegion[] {
  return sizes.flatMap((stores, at) => {
    const name = `r${at}` as RegionName;
    const placed = stores.map((store) => ({ name: `${name}-${store}` as StoreName, region: name, capacity: 1 }));
    return placed.length === 0 ? [] : [{ name, latitude: 0, longitude: 0, nodes: [], stores: placed }];
  });
}

function tableOf(sizes: readonly (readonly number[])[]): PlacementTable {
  const layout: Layout = { version: 1, cluster: 'test', regions: regionsOf(sizes) };
  return new PlacementTable(layout, xxh3Hashes.text);
}

const region = fc.subarray([1, 2, 3, 4], { minLength: 0 });
const layout = fc.tuple(fc.subarray([1, 2, 3, 4], { minLength: 1 }), region, region);
const placement = fc.constantFrom<Placement>('all', { r0: 3 }, { r0: 1, r1: 2 }, { r0: 2, r1: 2, r2: 1 });
/** Some namespaces move at the same time. */
const placed = fc.record<NamespacePlacement>({ placement, movingFrom: fc.option(placement, { nil: undefined }) });

function goingBack({ placement: to, movingFrom = to }: NamespacePlacement): NamespacePlacement {
  return { placement: movingFrom, movingFrom: to };
}

/** Whether a quorum of each list can be chosen without a store in common. */
function canBeApart(
  now: ChangingPlacement,
  one: readonly Replica[],
  then: ChangingPlacement,
  other: readonly Replica[],
): boolean {
  const [first, second] = [now.quorum(one), then.quorum(other)];
  return subsetsOf(one.map(({ store }) => store)).some((stores) => {
    const rest = new Set(other.map(({ store }) => store).filter((store) => !stores.has(store)));
    return satisfiesQuorum(first, stores) && satisfiesQuorum(second, rest);
  });
}

describe('two layouts in force', () => {
  it('any two quorums of neighbouring phases have a store in common', async () => {
    await fc.assert(
      fc.property(layout, layout, placed, (first, second, wanted) => {
        const [before, after] = [tableOf(first), tableOf(second)];
        for (const phase of PHASES) {
          const next = phaseAfter(phase);
          // After the last phase, the new layout is the only one.
          const now = new ChangingPlacement(before, phase === 'stable' ? before : after, phase);
          const then = new ChangingPlacement(before, after, next);
          const wantedNow = phase === 'stable' ? { placement: goingBack(wanted).placement } : wanted;
          for (const partition of SAMPLED) {
            const [one, other] = [now.replicas(wantedNow, partition), then.replicas(wanted, partition)];
            if (one.length === 0 || other.length === 0) continue;
            expect(canBeApart(now, one, then, other)).toBe(false);
          }
          const [all, allThen] = [now.voters(), then.voters()];
          expect(canBeApart(now, all, then, allThen)).toBe(false);
        }
      }),
      { numRuns: 60 },
    );
  });

  it('so have those of a phase and of the one in which the way back begins', { tags: 'ci' }, async () => {
    await fc.assert(
      fc.property(layout, layout, placed, (first, second, wanted) => {
        const [before, after] = [tableOf(first), tableOf(second)];
        for (const phase of PHASES) {
          const back = phaseAfterCancel(phase);
          if (!back) continue;
          const now = new ChangingPlacement(before, after, phase);
          const then = new ChangingPlacement(after, before, back);
          for (const partition of SAMPLED) {
            const [one, other] = [now.replicas(wanted, partition), then.replicas(goingBack(wanted), partition)];
            if (one.length === 0 || other.length === 0) continue;
            expect(canBeApart(now, one, then, other)).toBe(false);
            for (const { store } of other) expect(now.hosts(store, wanted, partition)).toBe(true);
          }
        }
      }),
      { numRuns: 60 },
    );
  });

  it('quorums of phases further apart may have none, so a node two phases behind must not get a response', () => {
    const [before, after] = [tableOf([[1], [1], [1]]), tableOf([[2], [2], [2]])];
    const [now, then] = (['copying', 'switched'] as const).map((phase) => new ChangingPlacement(before, after, phase));
    const [one, other] = [now!.replicas(EVERYWHERE, SAMPLED[0]!), then!.replicas(EVERYWHERE, SAMPLED[0]!)];
    expect(canBeApart(now!, one, then!, other)).toBe(true);
  });

  it('whoever serves a key in a phase has got all writes since the phase before', async () => {
    await fc.assert(
      fc.property(layout, layout, placed, (first, second, wanted) => {
        const [before, after] = [tableOf(first), tableOf(second)];
        for (const phase of PHASES.slice(1)) {
          const now = new ChangingPlacement(before, after, phase);
          const next = new ChangingPlacement(before, after, phaseAfter(phase));
          for (const partition of SAMPLED)
            for (const { store } of next.replicas(wanted, partition))
              expect(now.hosts(store, wanted, partition)).toBe(true);
        }
      }),
      { numRuns: 60 },
    );
  });
});

describe('what moves', () => {
  it('is what the new store gets, where one is added to a region', () => {
    const [before, after] = [tableOf([[1, 2], [1]]), tableOf([[1, 2, 3], [1]])];
    const change = new ChangingPlacement(before, after, 'announced');
    const gained = (store: string) =>
      Array.from({ length: PARTITIONS }, (_, at) => at as Partition).filter((partition) =>
        change.gainsPartition(store as StoreName, EVERYWHERE, partition),
      );
    const moved = Array.from({ length: PARTITIONS }, (_, at) => at as Partition).filter((at) =>
      change.isPartitionMoved(EVERYWHERE, at),
    );
    expect(gained('r0-3').length).toBeGreaterThan(300);
    expect(gained('r1-1')).toEqual([]);
    expect(moved.length).toBeGreaterThanOrEqual(gained('r0-3').length);
    expect(change.isCatalogMoved).toBe(true);
  });

  it('is the same on the way back, for stores that came and for those that were there', () => {
    const [before, after] = [tableOf([[1, 2], [1]]), tableOf([[1, 3], [1]])];
    const change = new ChangingPlacement(before, after, 'announced');
    const back = new ChangingPlacement(after, before, 'switched', true);
    for (const store of ['r0-1', 'r0-2', 'r0-3'] as StoreName[]) {
      expect([store, back.isAddedStore(store)]).toEqual([store, store === 'r0-3']);
      for (let at = 0 as Partition; at < PARTITIONS; at++)
        expect(back.gainsPartition(store, EVERYWHERE, at)).toBe(change.gainsPartition(store, EVERYWHERE, at));
    }
    expect(back.originalStores()).toEqual(change.originalStores());
  });

  it('keeps lists of unmoved partitions without a union, so that nothing changes for their keys', () => {
    const table = tableOf([[1], [1], [1]]);
    const same = new ChangingPlacement(table, tableOf([[1], [1], [1]]), 'both');
    const replicas = same.replicas(EVERYWHERE, SAMPLED[1]!);
    expect(replicas).toHaveLength(3);
    expect(same.quorum(replicas)).toEqual({ required: 2 });
    expect(same.isCatalogMoved).toBe(false);
  });
});
