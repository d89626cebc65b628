import type { Placement } from '@meridian/core/cluster/placement/layout';
import { optionsOf, type TestCluster } from '@meridian/server/node/cluster.testing';
import type { Level } from '@meridian/server/node/service/request';
import { compareAt, loseRows } from './lost-rows.testing.ts';
import { createNamespace, until } from './staging.testing.ts';

export const SHOP = { in: 'shop' };
export const ALL_KEYS = ['kept', 'lost'];

/** Creates the namespace `shop` with `ALL_KEYS`. */
export async function fillShop(cluster: TestCluster, placement: object | 'all' = 'all'): Promise<void> {
  await createNamespace(cluster, SHOP.in, { placement: placement as Placement });
  for (const key of ALL_KEYS) await cluster.put('us-1', key, 'one', SHOP);
  await cluster.settle();
}

/** These stores lose the key `lost`, and `witness` finds that out. */
export async function loseKeyAt(cluster: TestCluster, witness: string, ...nodes: string[]): Promise<void> {
  for (const node of nodes) await loseRows(cluster, node, (key) => key.endsWith('\0lost'));
  await compareAt(cluster, witness);
  await until(cluster, 'the loss is known', () => nodes.every((node) => cluster.node(node).metrics().isIncomplete));
}

export async function listedAt(
  cluster: TestCluster,
  node: string,
  level: Level = 'eventual',
): Promise<readonly string[]> {
  const { items } = await cluster
    .node(node)
    .service.listing.list(SHOP.in, { prefix: '', limit: 100 }, optionsOf({ level }));
  return items.map(({ key }) => key);
}
