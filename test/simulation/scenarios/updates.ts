// Writes with the context of a read that ask to be rejected after another write in their region. The client's `update`
// sends such merges once other regions no longer hold it up.

import { deepStrictEqual, ok } from 'node:assert';
import {
  codeOf,
  onCluster,
  optionsOf,
  THREE_REGIONS,
  valuesOf,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { unwrapOutcome } from '../../../packages/server/src/node/service/outcome.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { createNamespace } from './staging.testing.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];
const ROUNDS = 60;
const RESTART_ROUNDS = 12;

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

/**
 * One client counts with a put, another with a merge. Both read before either writes, and nodes of their region may
 * restart between the two writes. Every acknowledged increment must count.
 */
function countsAcrossRestarts(us: number | { readonly sharing: number }, replicas: number): Promise<void> {
  return onCluster({ us, eu: 1 }, async (cluster) => {
    await createNamespace(cluster, 'profiles', { placement: { us: replicas, eu: 1 } });
    const nodes = cluster.simulated.members.map(({ name }) => name).filter((name) => name.startsWith('us'));
    const random = new SeededRandom(1);
    const keyValues = () => cluster.node(random.pick(nodes)).service.keyValues;
    const prepareIncrement = async (kind: 'put' | 'merge') => {
      const read = await keyValues().get('profiles', 'key', optionsOf());
      const body = Buffer.from(JSON.stringify({ visits: JSON.parse(valuesOf(read)[0] as string).visits + 1 }));
      const action =
        kind === 'put'
          ? ({ kind, value: { body, contentType: 'application/json' } } as const)
          : ({ kind: 'edit', edit: { kind, patch: body } } as const);
      const mutation = { key: 'key', action, context: read.head.context };
      return async () =>
        (await keyValues().writeEach('profiles', [mutation], optionsOf({ rejectsOverlap: 'region' }))).map(
          unwrapOutcome,
        );
    };
    await cluster.put('us-1', 'key', '{"visits":0}', { in: 'profiles' });
    await cluster.settle();
    for (let visits = 1; visits <= RESTART_ROUNDS; visits++) {
      const first = await prepareIncrement(random.pick(['put', 'merge', 'merge']));
      const second = await prepareIncrement(random.pick(['put', 'put', 'merge']));
      await first();
      for (const node of nodes.filter(() => random.chance(0.6))) {
        if (random.chance(0.5)) await cluster.node(node).stop();
        cluster.crash(node);
        await cluster.start(node);
      }
      await cluster.settle();
      deepStrictEqual(await codeOf(second()), 'CONDITION_FAILED', `increment ${visits} was overwritten`);
      deepStrictEqual(await cluster.get('eu-1', 'key', { in: 'profiles' }), [`{"visits":${visits}}`]);
    }
  });
}

export function updateSurvivesRestartOfItsNode(): Promise<void> {
  return countsAcrossRestarts(1, 1);
}

export function updateSurvivesRestartsAmongReplicas(): Promise<void> {
  return countsAcrossRestarts(3, 3);
}

export function updateSurvivesRestartsOnOneDatabase(): Promise<void> {
  return countsAcrossRestarts({ sharing: 2 }, 1);
}
