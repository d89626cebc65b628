// @module-tag release/models

import { onCluster } from '@meridian/server/node/cluster.testing';
import {
  changeTo,
  expectAll,
  heldAt,
  KEYS,
  putAll,
} from '@meridian/server/node/layout/rebalance/changing-cluster.testing';
import { expect, it } from 'vitest';

/** In each of five regions. The time grows with the square of the number, because all nodes ping each other. */
const STORES = 12;

it('a simulated cluster of 60 stores moves its data to a new one', () =>
  onCluster({ us: STORES, eu: STORES, ap: STORES, af: STORES, sa: STORES - 1 }, async (cluster) => {
    await putAll(cluster, 'us-1', '');
    await changeTo(cluster, { us: STORES, eu: STORES, ap: STORES, af: STORES, sa: STORES });
    await expectAll(cluster, ['us-1', `sa-${STORES}`], '');
    let session: string | undefined;
    for (const key of KEYS) ({ session } = (await cluster.put('eu-1', key, key, { session })).head);
    for (const key of KEYS) ({ session } = (await cluster.put('ap-1', key, key, { session })).head);
    expect(await cluster.get('us-2', 'key-99', { session, level: 'session' })).toContain('key-99');
    expect(heldAt(cluster, `sa-${STORES}`)).toBeGreaterThan(0);
  }));
