import { describe, expect, it } from 'vitest';
import { THREE_REGIONS } from '../../../cluster.testing.ts';
import { NODES, onStrongCluster, type StrongClients } from '../strong-cluster.testing.ts';

const HOME = { localReads: 'home' } as const;

/** The nodes that answer a read of the key alone. All must show `value`. */
async function readingAlone(clients: StrongClients, value: string | undefined, nodes: readonly string[] = NODES) {
  const alone: string[] = [];
  for (const node of nodes) {
    if ((await clients.read(node, 'key')).head.receipt.isByLease) alone.push(node);
    expect(await clients.get(node, 'key')).toBe(value);
  }
  return alone;
}

describe('with local reads at home', () => {
  it('a key is read alone in the region that wrote it last, from the first read on', () =>
    onStrongCluster(THREE_REGIONS, HOME, async (clients) => {
      for (const node of NODES) {
        await clients.put(node, 'key', node);
        expect((await clients.read(node, 'key')).head.receipt).toMatchObject({ rounds: 0, tookMs: 0 });
        expect(await readingAlone(clients, node)).toEqual([node]);
      }
    }));
});
