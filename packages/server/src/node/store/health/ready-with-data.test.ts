import { expect, it } from 'vitest';
import { crashOntoOlderDisk, onCluster, type TestCluster, THREE_REGIONS } from '../../cluster.testing.ts';

async function startWithoutStreams(cluster: TestCluster) {
  cluster.passes = (_from, to, message) => to !== 'us-1' || message.kind !== 'replicationBatch';
  await cluster.start('us-1');
  await cluster.settle();
  expect(cluster.node('us-1').isBootstrapped).toBe(false);
}

function readiness(cluster: TestCluster) {
  const { status } = cluster.node('us-1').service;
  return { plain: status.isReady(), data: status.isReadyWithData() };
}

it('an empty store is ready with data only after its copy, also if it restarts without peers', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    await cluster.put('eu-1', 'a', 'one');
    cluster.wipe('us-1');
    await startWithoutStreams(cluster);
    expect(readiness(cluster)).toEqual({ plain: true, data: false });
    cluster.crash('us-1');
    for (const other of ['eu-1', 'ap-1']) cluster.split('us-1', other);
    await startWithoutStreams(cluster);
    expect(readiness(cluster)).toEqual({ plain: false, data: false });
    cluster.passes = () => true;
    cluster.heal();
    await cluster.settle();
    expect(readiness(cluster)).toEqual({ plain: true, data: true });
  }));

it('a store that was rolled back is not ready with data during its bootstrap', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    await crashOntoOlderDisk(cluster);
    await startWithoutStreams(cluster);
    expect(readiness(cluster)).toEqual({ plain: true, data: false });
  }));

it('the first nodes of a new cluster are ready with data', () =>
  onCluster(THREE_REGIONS, async (cluster) => {
    for (const node of ['us-1', 'eu-1', 'ap-1']) cluster.wipe(node);
    await cluster.start('eu-1');
    await startWithoutStreams(cluster);
    expect(readiness(cluster)).toEqual({ plain: true, data: true });
  }));
