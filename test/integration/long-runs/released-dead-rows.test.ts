// @module-tag release/recovery

import { readdir } from 'node:fs/promises';
import type { StoreName } from '@meridian/core/base/ids';
import { openEmbeddedStore } from '@meridian/server/adapters/leveldb/open-store';
import { describe, expect, it } from 'vitest';
import { ALL, deadPagesOf, FIRST, LAST } from '../../conformance/store/moves.ts';
import { releasedProgram } from '../../released/program.ts';
import { embeddedEngineOf, FIRST as FIRST_RELEASE, RELEASES } from '../../released/releases.ts';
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

  it.each(['stopped', 'killed'])('are found, also after going back: %s', async (end) => {
    const cluster = await embeddedStores(release, `${engine}-${end}.tar.gz`);
    const [node = ''] = cluster.nodes;
    try {
      const found = await countDead(cluster, node);
      expect(found).toBeGreaterThan(0);

      // No node goes back as far as the first release.
      if (release === FIRST_RELEASE) return;
      const old = await cluster.start(node, { executable: await releasedProgram(release) });
      const client = cluster.client(node);
      for (const key of ['back-1', 'back-2', 'back-3'])
        await client.put(key, 'written by the release', { ttlSeconds: 60 });
      await client.delete('back-3');
      await old.stop();

      expect(await countDead(cluster, node)).toBe(found + 3);
      // The store is copied again, and what this version had written before stays beside it.
      if (engine === 'lmdb')
        expect(await readdir(cluster.storeDirectory(node))).toContainEqual(
          expect.stringMatching(/^leveldb-until-\d+$/),
        );
    } finally {
      await cluster.remove();
    }
  });
});
