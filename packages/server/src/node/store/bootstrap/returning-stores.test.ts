// @module-tag ci

import { expect, it } from 'vitest';
import { onCluster, type TestCluster, withOldDefaults } from '../../cluster.testing.ts';

const KEYS = Array.from({ length: 20 }, (_, at) => `key-${at}`);

/** Only `witness` receives the last writes of us-1. It is down while the new disk is bootstrapped, and then returns. */
async function replaceDiskWithout(cluster: TestCluster, witness: string) {
  cluster.passes = (from, to) => from !== 'us-1' || to === witness;
  for (const key of KEYS) await cluster.put('us-1', key, 'last');
  await cluster.settle();
  cluster.crash(witness);
  cluster.wipe('us-1');
  cluster.passes = () => true;
  await cluster.start('us-1');
  await cluster.settle();
  expect(cluster.node('us-1').isBootstrapped).toBe(true);
  await cluster.start(witness);
  let hasLeftQuorums = false;
  for (let waitedMs = 0; waitedMs < 5_000; waitedMs += 10) {
    await cluster.time.sleep(10);
    hasLeftQuorums ||= !cluster.node('us-1').isBootstrapped;
  }
  return { hasLeftQuorums };
}

it('keeps a new disk in its quorums when a store that shares no key with it returns', () =>
  onCluster(
    { us: 2, eu: 1, ap: 1 },
    async (cluster) => {
      expect(await replaceDiskWithout(cluster, 'us-2')).toEqual({ hasLeftQuorums: false });
    },
    withOldDefaults,
  ));

it('bootstraps a new disk again when a replica returns that alone has writes of the lost disk', () =>
  onCluster({ us: 1, eu: 1, ap: 1, sa: 1, af: 1 }, async (cluster) => {
    expect(await replaceDiskWithout(cluster, 'eu-1')).toEqual({ hasLeftQuorums: true });
    for (const key of KEYS) expect(await cluster.get('us-1', key)).toEqual(['last']);
  }));
