import { DELETE } from '@meridian/core/record/mutation';
import { expect, it } from 'vitest';
import { codeOf, onCluster, optionsOf } from '../cluster.testing.ts';

const BATCH_KEYS = 600;
const VALUE = { body: Uint8Array.of(0x31), contentType: 'application/json', ttlSeconds: 1 };

it('slows only the new keys of a strong namespace whose expired keys pile up, at every node, until they are gone', () =>
  onCluster({ us: 1, eu: 1 }, async (cluster) => {
    const settings = { mode: 'strong', keepDeletedSeconds: 0, placement: { us: 1 } } as const;
    for (const name of ['flooded', 'calm'])
      await cluster.node('us-1').service.namespaces.put(name, settings, optionsOf());
    // Under load, each step of the removal waits behind requests.
    const { store } = cluster.member('us-1').process!;
    const deadRows = store.deadRows.bind(store);
    store.deadRows = async (...asked) => {
      await cluster.time.sleep(asked[1] ? 1_000 : 0);
      return deadRows(asked[0], asked[1], { ...asked[2], rowsMax: 256 });
    };
    let count = 0;
    const write = async (node: string, namespace: string, action?: typeof DELETE) => {
      const writes = Array.from({ length: BATCH_KEYS }, () => ({
        key: `key-${count++}`,
        action: action ?? ({ kind: 'put', value: VALUE } as const),
        context: undefined,
      }));
      const [first] = await cluster.node(node).service.keyValues.writeEach(namespace, writes, optionsOf());
      if (first instanceof Error) throw first;
    };

    for (let batch = 0; batch < 18; batch++) await write('us-1', 'flooded');
    for (let waits = 0; cluster.node('us-1').metrics().removal.lagMs < 26_000; waits++) {
      expect(waits).toBeLessThan(600);
      await cluster.time.sleep(100);
    }
    // The second node has no replica, and so removes nothing.
    for (const node of ['us-1', 'eu-1']) {
      const codes: string[] = [];
      while (codes.length < 6 && !codes.includes('RATE_LIMITED')) codes.push(await codeOf(write(node, 'flooded')));
      expect([codes[0], codes.at(-1)], node).toEqual(['no error', 'RATE_LIMITED']);
      expect(await cluster.get(node, `key-${count - 1}`, { in: 'flooded' })).toEqual([]);
    }
    const beforeMs = cluster.time.nowMs;
    await Promise.all([write('us-1', 'calm'), write('us-1', 'default'), write('us-1', 'flooded', DELETE)]);
    expect(cluster.time.nowMs - beforeMs).toBeLessThan(200);

    store.deadRows = deadRows;
    await cluster.time.sleep(5_000);
    for (const node of ['us-1', 'eu-1']) for (let batch = 0; batch < 3; batch++) await write(node, 'flooded');
  }));
