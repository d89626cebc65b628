// A namespace moves to other stores while the cluster runs.

import { deepStrictEqual } from 'node:assert';
import type { Placement } from '@meridian/core/cluster/placement/layout';
import {
  onCluster,
  optionsOf,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace, KEYS, until, withoutStream } from './staging.testing.ts';

const MOVING = { in: 'moving' } as const;

function phaseOf(cluster: TestCluster, node = 'us-1'): string {
  return cluster.node(node).metrics().layout.phase;
}

function untilPhase(cluster: TestCluster, phase: string): Promise<void> {
  return until(cluster, `the phase is ${phase}`, () => phaseOf(cluster) === phase);
}

async function beginMove(cluster: TestCluster, placement: Placement): Promise<void> {
  await cluster.node('us-1').service.namespaces.put(MOVING.in, { placement }, optionsOf({ timeoutMs: 5_000 }));
  await until(cluster, 'the move has begun', () => phaseOf(cluster) !== 'stable');
}

async function createInUs(cluster: TestCluster): Promise<void> {
  await createNamespace(cluster, MOVING.in, { placement: { us: 1 } });
  for (const key of KEYS) await cluster.put('us-1', key, 'value', MOVING);
  await cluster.settle();
}

async function assertAllInEu(cluster: TestCluster): Promise<void> {
  await untilPhase(cluster, 'stable');
  await cluster.settle();
  for (const key of KEYS)
    deepStrictEqual(await cluster.get('eu-1', key, MOVING), ['value'], `${key} is lost in the move`);
}

/**
 * A namespace gets a replica in a second region, whose store has long followed the first. It must show the keys that were written before.
 */
export function namespaceGainsRegion(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createInUs(cluster);
    await beginMove(cluster, { us: 1, eu: 1 });
    await assertAllInEu(cluster);
  });
}

/** The only new replica of a namespace loses its disk just as the old one is to delete its copy. No key may be lost. */
export function newReplicaLosesDiskBeforeCleaning(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createInUs(cluster);
    await beginMove(cluster, { eu: 1 });
    await untilPhase(cluster, 'cleaning');
    cluster.wipe('eu-1');
    await cluster.settle();
    await cluster.start('eu-1');
    await assertAllInEu(cluster);
  });
}

/**
 * A client writes new keys while a strong namespace moves, until the new replica begins to vote. It must have them all once it decides
 * alone.
 */
export function strongNamespaceMovesUnderWrites(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createNamespace(cluster, MOVING.in, { mode: 'strong', placement: { us: 1 } });
    await beginMove(cluster, { eu: 1 });
    const strong = { ...MOVING, level: 'strong' } as const;
    const written: string[] = [];
    while (['announced', 'copying'].includes(phaseOf(cluster))) {
      const key = `key-${written.length}`;
      await cluster.put('us-1', key, 'value', strong);
      written.push(key);
      await cluster.time.sleep(100);
    }
    await until(cluster, 'eu-1 decides alone', () => phaseOf(cluster, 'eu-1') === 'switched');
    cluster.passes = withoutStream('us-1', 'eu-1');
    for (const key of written.toReversed())
      deepStrictEqual(await cluster.get('eu-1', key, strong), ['value'], `${key} is lost in the move`);
  });
}
