import type { NodeName } from '@meridian/core/base/ids';
import { describe, expect, it } from 'vitest';
import type { ConnectionRejection } from '../../ports/transport.ts';
import { codeOf, onCluster, type TestCluster, THREE_REGIONS } from '../cluster.testing.ts';

const UNKNOWN: ConnectionRejection = { reason: 'no such node', isNotInPeerLayout: true };
const SECRET: ConnectionRejection = { reason: 'wrong secret', isNotInPeerLayout: false, isSettingsMismatch: true };
const SILENT: ConnectionRejection = { reason: 'it sends nothing', isNotInPeerLayout: false };

/** Partitions `node` from the `peers`, and tells it why, as its transport would. */
function reject(
  cluster: TestCluster,
  node: string,
  peers: readonly string[],
  rejection: ConnectionRejection | undefined,
): void {
  for (const peer of peers) {
    cluster.split(node, peer);
    cluster.member(node).process?.transport.handler?.onRejected?.(peer as NodeName, rejection);
  }
}

async function restart(cluster: TestCluster, nodes: readonly string[], without: readonly string[]): Promise<void> {
  for (const node of nodes) {
    if (cluster.member(node).process) cluster.crash(node);
    for (const peer of without) cluster.split(node, peer);
  }
  for (const node of nodes) await cluster.start(node);
}

async function isReady(cluster: TestCluster, node: string): Promise<boolean> {
  await cluster.settle();
  return cluster.node(node).service.status.isReady();
}

describe('a node that never had the data', () => {
  it.each([UNKNOWN, SECRET])(
    'serves nothing while it is rejected ($reason), whichever empty nodes it meets',
    (rejection) =>
      onCluster(THREE_REGIONS, async (cluster) => {
        await cluster.put('us-1', 'k', 'exists');
        for (const node of ['eu-1', 'ap-1']) cluster.wipe(node);
        await restart(cluster, ['eu-1', 'ap-1'], ['us-1']);
        const seen = async () => [await isReady(cluster, 'eu-1'), await codeOf(cluster.get('eu-1', 'k'))];
        reject(cluster, 'eu-1', ['us-1'], rejection);
        expect(await seen()).toEqual([false, 'REPLICA_UNAVAILABLE']);
        // The node that has rejected it is away for a while.
        reject(cluster, 'eu-1', ['us-1'], undefined);
        expect(await seen()).toEqual([false, 'REPLICA_UNAVAILABLE']);
        cluster.heal();
        expect([await isReady(cluster, 'eu-1'), await cluster.get('eu-1', 'k')]).toEqual([true, ['exists']]);
      }),
  );

  it('is ready in a new cluster, although one node is silent', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      for (const node of ['us-1', 'eu-1', 'ap-1']) cluster.wipe(node);
      await restart(cluster, ['eu-1', 'ap-1'], ['us-1']);
      reject(cluster, 'eu-1', ['us-1'], SILENT);
      expect(await isReady(cluster, 'eu-1')).toBe(true);
    }));

  it('is ready if a node with the data accepts it', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.wipe('eu-1');
      await restart(cluster, ['eu-1'], ['ap-1']);
      reject(cluster, 'eu-1', ['ap-1'], SECRET);
      expect(await isReady(cluster, 'eu-1')).toBe(true);
    }));
});

describe('a node with data', () => {
  it('is not ready while most nodes reject it', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      reject(cluster, 'us-1', ['eu-1', 'ap-1'], SECRET);
      expect(await isReady(cluster, 'us-1')).toBe(false);
      cluster.heal();
      expect(await isReady(cluster, 'us-1')).toBe(true);
    }));

  it('is not ready if it was restarted with wrong settings, while the node that rejects it stays ready', () =>
    onCluster({ us: 1, eu: 1 }, async (cluster) => {
      await restart(cluster, ['eu-1'], ['us-1']);
      reject(cluster, 'eu-1', ['us-1'], SECRET);
      reject(cluster, 'us-1', ['eu-1'], SECRET);
      expect([await isReady(cluster, 'us-1'), await isReady(cluster, 'eu-1')]).toEqual([true, false]);
    }));

  it('serves nothing if it was removed together with another node, which it still meets', () =>
    onCluster({ us: 2, eu: 2 }, async (cluster) => {
      reject(cluster, 'eu-1', ['us-1', 'us-2'], UNKNOWN);
      expect([await isReady(cluster, 'eu-1'), await codeOf(cluster.get('eu-1', 'k'))]).toEqual([
        false,
        'REPLICA_UNAVAILABLE',
      ]);
      // The peers have added it again, or had an old layout.
      cluster.heal();
      expect([await isReady(cluster, 'eu-1'), await cluster.get('eu-1', 'k')]).toEqual([true, []]);
    }));

  it('keeps serving in a later partition if only one peer did not know it', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      reject(cluster, 'eu-1', ['us-1'], UNKNOWN);
      await cluster.settle();
      cluster.split('eu-1', 'ap-1');
      await cluster.settle();
      expect(await cluster.get('eu-1', 'k')).toEqual([]);
    }));

  it('stays ready while it is cut off, also after a restart', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      reject(cluster, 'us-1', ['eu-1', 'ap-1'], SILENT);
      expect(await isReady(cluster, 'us-1')).toBe(true);
      await restart(cluster, ['us-1'], []);
      reject(cluster, 'us-1', ['eu-1', 'ap-1'], SILENT);
      expect(await isReady(cluster, 'us-1')).toBe(true);
    }));

  it('stays ready if one node has wrong settings and the other is down', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      cluster.crash('eu-1');
      reject(cluster, 'us-1', ['ap-1'], SECRET);
      expect(await isReady(cluster, 'us-1')).toBe(true);
    }));
});
