import { deepStrictEqual } from 'node:assert';
import { carries } from '@meridian/core/protocol/messages.testing';
import { codeOf, onCluster, optionsOf, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { withoutStream } from './staging.testing.ts';

const [LOST, WITNESS, RIVAL] = ['us-1', 'eu-1', 'ap-1'];
const LOCKS = { in: 'locks', level: 'strong' } as const;

/**
 * A value is chosen by a disk that is then lost, and by a witness that never learns so. The third
 * replica has promised a higher ballot, and bootstraps the new disk first. The witness does so a little later.
 */
export async function witnessFillsNewDiskLast(): Promise<void> {
  for (const laterMs of [1_000, 2_000, 3_000]) await fillFromRivalFirst(laterMs);
}

function fillFromRivalFirst(laterMs: number): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await cluster.node(LOST).service.namespaces.put(LOCKS.in, { mode: 'strong' }, optionsOf({ level: 'quorum' }));
    await cluster.settle();

    let hasResponded = false;
    let mayWitnessFill = false;
    cluster.passes = (from, to, message) => {
      if (message.kind === 'replicationBatch') return hasResponded && to === LOST && (from === RIVAL || mayWitnessFill);
      const isConsensus = carries(message, 'register');
      return !isConsensus || (!hasResponded && from === LOST && to === WITNESS);
    };
    await cluster.put(LOST, 'key', 'chosen', LOCKS);
    hasResponded = true;
    cluster.wipe(LOST);
    await codeOf(cluster.put(RIVAL, 'key', 'never accepted', LOCKS));

    await cluster.start(LOST);
    await cluster.time.sleep(laterMs);
    mayWitnessFill = true;
    while (!cluster.node(LOST).isBootstrapped) await cluster.time.sleep(50);
    cluster.crash(WITNESS);
    cluster.passes = () => true;
    await cluster.settle();
    deepStrictEqual(await cluster.get(RIVAL, 'key', LOCKS), ['chosen']);
  });
}

/** A new disk restarts after it has read the only peer with the last write of the lost disk. One bootstrap must be enough. */
export function newDiskRestartsInBootstrap(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    cluster.passes = withoutStream(LOST, RIVAL);
    await cluster.put(LOST, 'last', 'one', { level: 'quorum' });
    cluster.wipe(LOST);
    cluster.passes = withoutStream(RIVAL, LOST);
    await cluster.start(LOST);
    await cluster.time.sleep(2_000);
    cluster.crash(LOST);
    cluster.passes = () => true;
    await cluster.start(LOST);
    await cluster.settle();
    deepStrictEqual(await cluster.get(LOST, 'last'), ['one']);
    deepStrictEqual(
      cluster.simulated.log.filter((line) => line.includes('bootstrap.restarted')),
      [],
    );
  });
}
