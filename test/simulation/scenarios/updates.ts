// Merges with the context of a read, as the client's `update` sends them once other regions no longer hold it up.

import { deepStrictEqual, ok } from 'node:assert';
import { onCluster, optionsOf, THREE_REGIONS, valuesOf } from '../../../packages/server/src/node/cluster.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { createNamespace } from './staging.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];
const ROUNDS = 60;

/** All regions keep setting and removing the same few fields, and each counts in one of its own. */
function staysSmall(conflict: 'siblings' | 'lww'): Promise<void> {
  return onCluster(THREE_REGIONS, async (cluster) => {
    await createNamespace(cluster, 'profiles', { conflict });
    const random = new SeededRandom(1);
    const fieldOf = (depth: number): unknown =>
      depth > 0 && random.chance(0.5)
        ? { [random.pick(['a', 'b'])]: fieldOf(depth - 1) }
        : random.pick([null, 1, 2, [3]]);
    const keepUpdating = async (node: string): Promise<void> => {
      const { keyValues } = cluster.node(node).service;
      for (let round = 0; round < ROUNDS; round++) {
        const read = await keyValues.get('profiles', 'key', optionsOf());
        ok(read.values.length <= 2 * NODES.length, `the key has ${read.values.length} values`);
        deepStrictEqual(JSON.parse(valuesOf(read)[0] ?? '{}')[node] ?? 0, round, 'an update is lost');
        await cluster.time.sleep(random.between(0, 100));
        const patch = Buffer.from(JSON.stringify({ [node]: round + 1, shared: fieldOf(2) }));
        const action = { kind: 'edit', edit: { kind: 'merge', patch, create: round === 0 } } as const;
        const mutation = { key: 'key', action, context: read.head.context };
        const [outcome] = await keyValues.writeEach('profiles', [mutation], optionsOf({ rejectsOverlap: 'region' }));
        ok(!(outcome instanceof Error), 'another region has held up an update');
      }
    };
    await Promise.all(NODES.map(keepUpdating));
    await cluster.settle();
    const shown = await Promise.all(NODES.map((node) => cluster.get(node, 'key', { in: 'profiles' })));
    deepStrictEqual(new Set(shown.map(String)).size, 1, 'the regions differ');
  });
}

export function updatedKeyStaysSmall(): Promise<void> {
  return staysSmall('siblings');
}

export function updatedKeyStaysSmallWhereLastWriterWins(): Promise<void> {
  return staysSmall('lww');
}
