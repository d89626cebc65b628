// A cluster with two stores in each region, of which one holds each key.

import { plainKeyOf } from '@meridian/core/base/ids';
import { onCluster, type TestCluster } from '@meridian/server/node/cluster.testing';
import type { NamespaceChange } from '@meridian/server/node/service/namespaces';
import { createNamespace } from './staging.testing.ts';

export const SHOP = { in: 'shop' } as const;
export const SECOND_STORES = ['us-2', 'eu-2', 'ap-2'];

/** The one key of a customer, whose prefix is a hash tag. */
export interface Order {
  readonly prefix: string;
  readonly key: string;
  /** The nodes whose disks have it. */
  readonly holders: readonly string[];
}

interface Shop {
  readonly settings?: NamespaceChange;
  readonly customers?: number;
  readonly prepare?: (cluster: TestCluster) => void;
}

export function inShop(
  { settings, customers = 40, prepare }: Shop,
  play: (cluster: TestCluster, orders: readonly Order[]) => Promise<void>,
): Promise<void> {
  const filled = async (cluster: TestCluster): Promise<void> => {
    await createNamespace(cluster, SHOP.in, { placement: 'all', partitionBy: 'tag', ...settings });
    const prefixes = Array.from({ length: customers }, (_none, at) => `{customer-${at}}:`);
    await Promise.all(prefixes.map((prefix) => cluster.put('us-1', `${prefix}order`, 'open', SHOP)));
    await cluster.settle();
    const disks = cluster.simulated.members.map(({ name, disk }) => ({
      name,
      keys: new Set([...disk.durableKeys()].map(plainKeyOf)),
    }));
    const orders = prefixes.map((prefix) => {
      const key = `${prefix}order`;
      return { prefix, key, holders: disks.filter(({ keys }) => keys.has(key)).map(({ name }) => name) };
    });
    await play(cluster, orders);
  };
  return onCluster({ us: 2, eu: 2, ap: 2 }, filled, prepare);
}

/** @throws if no order is held by all of these nodes */
export function orderAt(orders: readonly Order[], ...nodes: string[]): Order {
  const order = orders.find(({ holders }) => nodes.every((node) => holders.includes(node)));
  if (!order) throw new Error(`no order is held by ${nodes.join(' and ')}`);
  return order;
}

/** Makes the second store of each region so small that no partition is on all three of them. */
export function withSmallSecondStores(cluster: TestCluster): void {
  cluster.changeClusterFile((region) => ({
    ...region,
    stores: region.stores.map((store, at) => ({ ...store, capacity: at === 0 ? 15 : 1 })),
  }));
}
