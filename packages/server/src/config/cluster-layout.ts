// Derives the layout from a parsed cluster file, and checks that nodes that share a store agree on its Redis cache.

import type { NodeName, RegionName, StoreName } from '@meridian/core/base/ids';
import type { Layout, LayoutRegion, LayoutStore } from '@meridian/core/cluster/placement/layout';
import type { ClusterFile, ClusterNode, ClusterRegion } from './cluster-file.ts';
import { parseRedisUrl } from './redis-url.ts';

/**
 * Converts the cluster file's current and former stores into a layout. `joined` and `left` are the layout versions in
 * which a store was added and removed. The highest of them is the version of this layout.
 */
export function layoutFromClusterFile({ cluster, regions }: ClusterFile): Layout {
  const versions = regions.flatMap(({ nodes, formerStores }) => [
    ...nodes.map(({ joined }) => joined),
    ...formerStores.map(({ left }) => left),
  ]);
  return { version: Math.max(...versions), cluster, regions: regions.map(layoutRegion) };
}

/** Nodes that share a store produce a single entry. */
function storesOf({ name, nodes }: ClusterRegion): LayoutStore[] {
  const firstNodePerStore = nodes.filter(
    ({ storeName }, at) => nodes.findIndex((node) => node.storeName === storeName) === at,
  );
  return firstNodePerStore.map(({ storeName, capacity, joined, zone }) => ({
    name: storeName as StoreName,
    region: name as RegionName,
    capacity,
    joined,
    ...(zone === undefined ? {} : { zone }),
  }));
}

function layoutRegion(region: ClusterRegion): LayoutRegion {
  const name = region.name as RegionName;
  return {
    name,
    latitude: region.latitude,
    longitude: region.longitude,
    stores: storesOf(region),
    formerStores: region.formerStores.map((store) => ({ ...store, name: store.name as StoreName, region: name })),
    nodes: region.nodes.map((node) => ({
      name: node.name as NodeName,
      region: name,
      store: node.storeName as StoreName,
      http: node.http,
      peer: node.peer,
    })),
  };
}

/** Returns the nodes that share this node's store but use a different cache, or differ in whether they have one. */
export function nodesWithDifferentCache(region: ClusterRegion, node: ClusterNode): string[] {
  const others = region.nodes.filter(({ name, storeName }) => name !== node.name && storeName === node.storeName);
  return others.filter((other) => cacheIdentity(other) !== cacheIdentity(node)).map(({ name }) => name);
}

/** The other regions in which a node names a server of this node's cache, whatever the database or the prefix. */
export function regionsSharingCache({ regions }: ClusterFile, node: ClusterNode): string[] {
  const serversOf = ({ cache }: ClusterNode): readonly string[] =>
    cache === undefined ? [] : parseRedisUrl(cache).servers.map(({ host, port }) => `${host}:${port}`.toLowerCase());
  const own = serversOf(node);
  return regions
    .filter(({ nodes }) => nodes.every(({ name }) => name !== node.name))
    .filter(({ nodes }) => nodes.flatMap(serversOf).some((server) => own.includes(server)))
    .map(({ name }) => name);
}

/**
 * Identifies a cache: all URLs that address the same entries give the same result. All servers of a
 * Redis Cluster belong to one cache, so their names are ignored.
 */
function cacheIdentity({ cache }: ClusterNode): string | undefined {
  if (cache === undefined) return undefined;
  const { servers, isCluster, database, prefix } = parseRedisUrl(cache);
  const [server] = servers;
  return `${isCluster ? 'cluster' : `${server?.host}:${server?.port}/${database}`} ${prefix}`;
}
