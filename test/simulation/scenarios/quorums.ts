// The levels `quorum` and `strong` in an eventual namespace.

import { deepStrictEqual } from 'node:assert';
import { onCluster, optionsOf, THREE_REGIONS } from '../../../packages/server/src/node/cluster.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { createLocks, LOCKS, unlessRejected } from './staging.testing.ts';

const QUORUM = { level: 'quorum' } as const;
const STRONG = { level: 'strong' } as const;

/** A write at level `quorum` reaches only two of five regions, which then fail. If it was acknowledged, the other three must show it. */
export function quorumWriteReachesTwoOfFive(): Promise<void> {
  return onCluster({ us: 1, eu: 1, ap: 1, sa: 1, af: 1 }, async (cluster) => {
    cluster.passes = (from, to, { kind }) =>
      from !== 'us-1' || to === 'eu-1' || (kind !== 'replicationBatch' && kind !== 'request');
    const response = await unlessRejected(cluster.put('us-1', 'key', 'value', QUORUM));
    for (const node of ['us-1', 'eu-1']) cluster.crash(node);
    const found = await cluster.get('ap-1', 'key', QUORUM);
    if (response) deepStrictEqual(found, ['value'], 'an acknowledged write is lost with a minority of its replicas');
  });
}

/** A replica has missed an increment at level `quorum`, and takes the next one. */
export function quorumEditAtAReplicaThatLags(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    cluster.passes = (_from, to, { kind }) => to !== 'ap-1' || (kind !== 'replicationBatch' && kind !== 'request');
    for (const node of ['us-1', 'ap-1'])
      await cluster
        .node(node)
        .service.keyValues.edit('default', 'key', { kind: 'increment', by: 1 }, optionsOf(QUORUM));
    deepStrictEqual(await cluster.get('ap-1', 'key'), ['2'], 'an edit has missed what a majority had');
  });
}

/** A strong read shows a value that only its own replica had, and that node crashes at once. The next strong read must not go back. */
export function readerCrashesAfterStrongRead(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await cluster.put('us-1', 'key', 'old');
    await cluster.settle();
    cluster.passes = (_from, _to, { kind }) => kind !== 'replicationBatch';
    await cluster.put('us-1', 'key', 'new');
    const first = await cluster.get('us-1', 'key', STRONG);
    cluster.crash('us-1');
    deepStrictEqual([first, await cluster.get('ap-1', 'key', STRONG)], [['new'], ['new']], 'a strong read went back');
  });
}

/** A batch may run hundreds of small reads at once. As many large ones would fill the memory. */
export function onlySmallReadsSayThatTheyAre(): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createLocks(cluster);
    const values = { small: 'x', large: Buffer.from(new SeededRandom(1).bytes(100_000)).toString('base64') };
    for (const where of [LOCKS, { level: 'quorum' } as const]) {
      const told: string[] = [];
      for (const [key, value] of Object.entries(values)) await cluster.put('us-1', key, value, where);
      for (const key of ['small', 'large', 'absent'])
        await cluster.get('us-1', key, { ...where, onSmallRead: () => told.push(key) });
      deepStrictEqual(told, ['small', 'absent']);
    }
  });
}
