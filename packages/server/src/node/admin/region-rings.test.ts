// @module-tag ci

import { ALL_PARTITIONS } from '@meridian/core/cluster/placement/partition';
import { expect, it } from 'vitest';
import { layoutOf, onCluster, optionsOf, type TestCluster } from '../cluster.testing.ts';
import { beginChange, untilPhase, untilStable, withoutStore } from '../layout/rebalance/changing-cluster.testing.ts';

const REGIONS = { us: 4, eu: 1 };
const ringsIn = async (cluster: TestCluster) =>
  (await cluster.node('us-1').service.status.rings('default', optionsOf())).regions;
const storesIn = async (cluster: TestCluster) => (await ringsIn(cluster)).flatMap(({ stores }) => stores);

it('gives each partition one owner per region, and the replicas that requests use', () =>
  onCluster(REGIONS, async (cluster) => {
    for (const { stores } of await ringsIn(cluster))
      expect(stores.flatMap(({ owned }) => owned).sort((one, other) => one - other)).toEqual(ALL_PARTITIONS);
    const { partition, preferenceList } = await cluster.node('us-1').service.status.ring('default', 'cart');
    const holders = (await storesIn(cluster)).filter(({ held }) => held.includes(partition));
    expect(new Set(holders.map(({ name }) => name))).toEqual(new Set(preferenceList.map(({ store }) => store)));
  }));

it('lists the moving partitions while a store is replaced', () =>
  onCluster(REGIONS, async (cluster) => {
    const store = async (wanted: string) => (await storesIn(cluster)).find(({ name }) => name === wanted);
    const old = await store('us-4');
    await beginChange(cluster, withoutStore('us-4', layoutOf({ ...REGIONS, us: 5 }).regions));
    await untilPhase(cluster, 'copying');
    expect(await store('us-4')).toMatchObject({ held: [], leaving: old?.held });
    expect(await store('eu-1')).toMatchObject({ arriving: [], leaving: [] });
    const added = await store('us-5');
    await untilStable(cluster);
    expect(await store('us-5')).toMatchObject({ held: added?.arriving, arriving: [] });
    expect(await store('us-4')).toBeUndefined();
  }));
