import { onCluster } from '@meridian/server/node/cluster.testing';
import { changeTo, expectAll, heldAt, putAll } from '@meridian/server/node/layout/rebalance/changing-cluster.testing';
import { expect, it } from 'vitest';

/** In each of five regions. With 40, a run takes half an hour, and needs higher limits for events and time. */
const STORES = 8;

it('a simulated cluster of 40 stores moves its data to a new one', () =>
  onCluster({ us: STORES, eu: STORES, ap: STORES, af: STORES, sa: STORES - 1 }, async (cluster) => {
    await putAll(cluster, 'us-1', '');
    await changeTo(cluster, { us: STORES, eu: STORES, ap: STORES, af: STORES, sa: STORES });
    await expectAll(cluster, ['us-1', `sa-${STORES}`], '');
    expect(heldAt(cluster, `sa-${STORES}`)).toBeGreaterThan(0);
  }));
