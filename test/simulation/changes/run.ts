// The kind `cluster-changes`. Back-to-back changes would find little, because they keep tombstones from being removed. Some runs end by
// rolling back most stores together, which must be reported as a loss. Only scenarios have shared stores.

import type { Placement } from '@meridian/core/cluster/placement/layout';
import type { Regions } from '@meridian/server/node/cluster.testing';
import { endRun } from '../ending/end-run.ts';
import type { Outcome } from '../kinds.ts';
import { Operator } from './operator.ts';
import { Steps } from './steps.ts';

const STEPS = 5;

/** The clusters that runs begin with, each with the placements that its namespaces can have. They begin with the first. */
const SHAPES: readonly (readonly [Regions, readonly Placement[]])[] = [
  [
    { us: 1, eu: 1, ap: 1 },
    [
      { us: 1, eu: 1, ap: 1 },
      { us: 2, eu: 1, ap: 1 },
      { us: 1, eu: 2 },
    ],
  ],
  [{ us: 4 }, [{ us: 3 }, { us: 4 }]],
  [{ us: 3, eu: 1 }, [{ us: 2, eu: 1 }, { us: 3 }, { us: 3, eu: 1 }]],
  [
    { us: 2, eu: 2, ap: 1 },
    [
      { us: 1, eu: 1, ap: 1 },
      { us: 2, eu: 1 },
      { us: 2, eu: 2, ap: 1 },
    ],
  ],
  [{ us: 2, eu: 1 }, [{ us: 1 }, { eu: 1 }]],
];

/**
 * An operator changes the cluster in random steps, with deletes and time for garbage collection between them. Whenever all stores have
 * their data, no get, listing, export or watch may show a deleted key or miss a live one, and no store may be accused of having lost rows.
 * In the end, no store may have a dead row.
 */
export async function runSeed(seed: number): Promise<Outcome> {
  const [regions, placements] = SHAPES[seed % SHAPES.length]!;
  const operator = new Operator(regions, seed);
  operator.isTroubled = seed % 3 === 0;
  const counts: Record<string, number> = {};
  const failure = await operator.failureOf(placements[0]!, () =>
    takeSteps(operator, new Steps(operator, placements), counts),
  );
  const { acknowledged, reads } = operator.application;
  return { failure, counts: { ...counts, acknowledged, reads } };
}

async function takeSteps(operator: Operator, steps: Steps, counts: Record<string, number>): Promise<void> {
  await steps.work(1);
  for (let left = STEPS; left > 0; left--) {
    const { name, take } = steps.draw();
    counts[name] = (counts[name] ?? 0) + 1;
    await take();
    await steps.settle();
    // A check can repair what a step has broken, and so hide it from the next step.
    if (operator.random.chance(0.25)) await operator.check();
    await steps.work();
  }
  await steps.bringBack();
  await operator.check();
  if (operator.random.chance(0.15)) await steps.rollBackMajority();
  await endRun(operator.cluster.simulated, operator.random);
  await operator.untilNoDeadRows();
}
