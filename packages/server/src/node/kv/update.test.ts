import { describe, expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf, type TestCluster, THREE_REGIONS, valuesOf } from '../cluster.testing.ts';
import type { Updater } from '../service/key-values.ts';

const NODES = ['us-1', 'eu-1', 'ap-1'];
const textValue = (text: string) => ({ body: new TextEncoder().encode(text), contentType: 'text/plain' });

const appending = (letter: string): Updater<number> => ({
  decide: (found) => {
    const text = (valuesOf(found)[0] ?? '') + letter;
    return { result: text.length, mutation: { kind: 'put', value: textValue(text) } };
  },
});

function update<Result>(
  cluster: TestCluster,
  node: string,
  namespace: string,
  updater: Updater<Result>,
  timeoutMs = 20_000,
) {
  return cluster
    .node(node)
    .service.keyValues.update(namespace, 'k', updater, optionsOf({ isDefaultLevel: true, timeoutMs }));
}

const createStrong = (cluster: TestCluster) =>
  cluster.node('us-1').service.namespaces.put('exact', { mode: 'strong' }, optionsOf());

describe('updates of one key', () => {
  it('run one after another at one node, so that an eventual namespace gets no conflict', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const lengths = await Promise.all(
        ['a', 'b', 'c', 'd'].map((letter) => update(cluster, 'us-1', 'default', appending(letter))),
      );
      expect(lengths).toEqual([1, 2, 3, 4]);
      expect(await cluster.get('us-1', 'k')).toEqual(['abcd']);
    }));

  it('keep their order with writes that ask for it', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await Promise.all([
        cluster.put('us-1', 'k', 'first', { isOrderedWithUpdates: true }),
        update(cluster, 'us-1', 'default', appending('!')),
      ]);
      expect(await cluster.get('us-1', 'k')).toEqual(['first!']);
      await Promise.all([
        update(cluster, 'us-1', 'default', appending('?')),
        cluster.put('us-1', 'k', 'last', { isOrderedWithUpdates: true }),
      ]);
      expect(await cluster.get('us-1', 'k')).toEqual(['last']);
    }));

  it('are repeated in a strong namespace until no other region has come between', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await createStrong(cluster);
      const lengths = await Promise.all(
        NODES.map((node) => update(cluster, node, 'exact', appending(node[0] as string))),
      );
      expect(new Set(lengths)).toEqual(new Set([1, 2, 3]));
      const [text = ''] = await cluster.get('us-1', 'k', { in: 'exact', level: 'strong' });
      expect(text.split('').sort()).toEqual(['a', 'e', 'u']);
    }));

  it('are repeated if their edits no longer fit after a write of another region', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await cluster.put('us-1', 'k', '1');
      await cluster.settle();
      const counting: Updater<string> = {
        decide: async (found) => {
          const [text = ''] = valuesOf(found);
          if (text !== '1') return { result: text };
          await cluster.put('eu-1', 'k', 'no number');
          await cluster.time.sleep(500);
          return { result: text, edits: [{ kind: 'increment', by: 1 }] };
        },
      };
      expect(await update(cluster, 'us-1', 'default', counting)).toBe('no number');
    }));

  it('are repeated if their edits no longer fit because the value has expired, and another shows', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const brief = { body: Buffer.from('1'), contentType: 'text/plain', ttlSeconds: 1 };
      await cluster.put('eu-1', 'k', 'no number');
      await cluster.time.sleep(5);
      await cluster.node('us-1').service.keyValues.put('default', 'k', brief, undefined, optionsOf());
      await cluster.time.sleep(800);
      const counting: Updater<string> = {
        decide: async (found) => {
          const [text = ''] = valuesOf(found);
          if (text !== '1') return { result: `then ${text}` };
          await cluster.time.sleep(300);
          return { result: text, edits: [{ kind: 'increment', by: 1 }] };
        },
      };
      expect(await cluster.get('us-1', 'k')).toEqual(['1', 'no number']);
      expect(await update(cluster, 'us-1', 'default', counting)).toBe('then no number');
    }));

  it('give up at their deadline if another write always comes between', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      await createStrong(cluster);
      const overtaken: Updater<number> = {
        decide: async (found, namespace) => {
          await cluster.put('eu-1', 'k', 'theirs', { in: 'exact' });
          return appending('mine').decide(found, namespace);
        },
      };
      expect(await codeOf(update(cluster, 'us-1', 'exact', overtaken, 2_000))).toBe('RATE_LIMITED');
      expect(await cluster.get('us-1', 'k', { in: 'exact', level: 'strong' })).toEqual(['theirs']);
    }));

  it('are rejected if they have waited for the key longer than their time', () =>
    onCluster(THREE_REGIONS, async (cluster) => {
      const slow = update(cluster, 'us-1', 'default', {
        decide: () => cluster.time.sleep(500).then(() => ({ result: 0 })),
      });
      expect(await codeOf(update(cluster, 'us-1', 'default', appending('a'), 400))).toBe('RATE_LIMITED');
      await slow;
      expect(await cluster.get('us-1', 'k')).toEqual([]);
    }));
});
