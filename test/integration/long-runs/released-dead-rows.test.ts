// @module-tag release/recovery

import type { StoreName } from '@meridian/core/base/ids';
import { openEmbeddedStore } from '@meridian/server/adapters/leveldb/open-store';
import { describe, expect, it } from 'vitest';
import { ALL, deadPagesOf, FIRST, LAST } from '../../conformance/store/moves.ts';
import { embeddedEngineOf, RELEASES } from '../../released/releases.ts';
import { embeddedStores } from '../../released/stores.ts';
import { deadPageOf } from '../../simulation/ports/dead-page.ts';
import type { Cluster } from '../../support/cluster.ts';
import { systemRandom } from '../../support/system-random.ts';

const LATER_MS = Date.now() + 3_600_000;

/** Opens a store, waits until it has found all of its dead rows, and returns how many there are. */
async function countDead(cluster: Cluster, node: string): Promise<number> {
  const path = cluster.storeDirectory(node);
  const store = await openEmbeddedStore({ path, storeName: node as StoreName, random: systemRandom });
  try {
    const { rows } = await store.scan(FIRST, LAST, ALL);
    const expected = deadPageOf(rows, LATER_MS, undefined, ALL).rows;
    await expect.poll(async () => (await deadPagesOf(store, LATER_MS)).flat()).toEqual(expected);
    return expected.length;
  } finally {
    await store.close();
  }
}

describe.each(RELEASES)('dead rows of stores that %s wrote', (release) => {
  const engine = embeddedEngineOf(release);

  it.each(['stopped', 'killed'])('are found: %s', async (end) => {
    const cluster = await embeddedStores(release, `${engine}-${end}.tar.gz`);
    const [node = ''] = cluster.nodes;
    try {
      expect(await countDead(cluster, node)).toBeGreaterThan(0);
    } finally {
      await cluster.remove();
    }
  });
});
