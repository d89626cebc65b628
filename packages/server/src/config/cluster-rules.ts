import { normalize } from 'node:path';
import { didYouMeanSuffix } from '@meridian/core/base/nearest';
import type { ClusterDocument } from './cluster-schema.ts';
import { parsePostgresUrl } from './postgres-url.ts';
import { parseRedisUrl } from './redis-url.ts';
import type { ConfigErrorFactory } from './setting-error.ts';
import { databaseIdentityOf, parseStoreLocation } from './store-location.ts';

/**
 * Validates the cluster file's regions, nodes, stores and links beyond what the schema can express.
 * Throws the error that `errorAt` returns for the first violated rule.
 */
export function checkClusterRules(file: ClusterDocument, errorAt: ConfigErrorFactory): void {
  const nodes = file.regions.flatMap((region, r) =>
    region.nodes.map((node, n) => ({ ...node, at: `regions[${r}].nodes[${n}]` })),
  );
  for (const node of nodes) checkEngine(node, errorAt);
  for (const node of nodes) {
    checkAddress(node.http, `${node.at}.http`, errorAt);
    checkAddress(node.peer, `${node.at}.peer`, errorAt);
  }
  checkDistinct(
    file.regions.map(({ name }, r) => ({ value: name, at: `regions[${r}].name` })),
    'region',
    errorAt,
  );
  checkDistinct(
    nodes.map(({ name, at }) => ({ value: name, at: `${at}.name` })),
    'node',
    errorAt,
  );
  const addresses = nodes.flatMap(({ http, peer, at }) => [
    { value: http, at: `${at}.http` },
    { value: peer, at: `${at}.peer` },
  ]);
  checkDistinct(addresses, 'address', errorAt);
  checkStores(nodes, errorAt);
  checkLinks(file, errorAt);
}

/** A node with its location in the file, such as `regions[0].nodes[1]`. */
type NodeWithPath = ClusterDocument['regions'][number]['nodes'][number] & { readonly at: string };

/** Checks the node's `store`, a directory or a PostgreSQL URL, and the URL of its Redis `cache`. */
function checkEngine(node: NodeWithPath, errorAt: ConfigErrorFactory): void {
  const location = parseStoreLocation(node.store);
  // The error omits the value, because a password could be anywhere in it.
  if (!location)
    throw errorAt(
      `${node.at}.store`,
      'is neither a directory nor a postgres:// URL: write only the URL itself, or begin a directory with ./',
    );
  const problem = location.kind === 'postgres' ? errorMessageFrom(() => parsePostgresUrl(node.store)) : undefined;
  if (problem !== undefined) throw errorAt(`${node.at}.store`, problem);
  if (node.cache === undefined) return;
  const { cache } = node;
  const cacheProblem = errorMessageFrom(() => parseRedisUrl(cache));
  if (cacheProblem !== undefined) throw errorAt(`${node.at}.cache`, cacheProblem);
  if (location.kind === 'folder')
    throw errorAt(
      `${node.at}.cache`,
      'an embedded store needs no cache, because it reads from memory: remove the field',
    );
}

function errorMessageFrom(parse: () => unknown): string | undefined {
  try {
    parse();
  } catch (error) {
    return (error as Error).message;
  }
  return undefined;
}

/** A directory belongs to one node. A database is one store, shared by all nodes of one region that specify it. */
function checkStores(nodes: readonly NodeWithPath[], errorAt: ConfigErrorFactory): void {
  const embeddedNodes = nodes.filter(({ store }) => databaseIdentityOf(store) === undefined);
  const databaseNodes = nodes.filter((node) => !embeddedNodes.includes(node));
  const databases = Map.groupBy(databaseNodes, ({ store }) => databaseIdentityOf(store));
  checkDistinct(
    embeddedNodes.map(({ store, at }) => ({ value: normalize(`${store}/.`), at: `${at}.store` })),
    'embedded store',
    errorAt,
  );
  for (const nodesOfStore of databases.values()) checkSharedStore(nodesOfStore, errorAt);
  const entries = [
    ...embeddedNodes.map(({ storeName, name, at }) => ({ value: storeName ?? name, at: `${at}.storeName` })),
    ...[...databases.values()].map((nodesOfStore) => {
      const first = nodesOfStore.find(({ storeName }) => storeName) ?? (nodesOfStore[0] as NodeWithPath);
      return { value: first.storeName ?? first.name, at: `${first.at}.storeName` };
    }),
  ];
  checkDistinct(entries, 'store name', errorAt);
}

/** Nodes that share a database must be in one region, and must not disagree about their store's settings. */
function checkSharedStore(nodesOfStore: readonly NodeWithPath[], errorAt: ConfigErrorFactory): void {
  const first = nodesOfStore[0] as NodeWithPath;
  const regionOf = ({ at }: NodeWithPath): string => at.slice(0, at.indexOf('.'));
  for (const node of nodesOfStore) {
    if (regionOf(node) !== regionOf(first))
      throw errorAt(
        `${node.at}.store`,
        `${first.at} uses this database in another region: give each region its own database`,
      );
    for (const field of ['storeName', 'capacity', 'joined', 'zone'] as const) {
      const other = nodesOfStore.find((one) => one[field] !== undefined && one[field] !== node[field]);
      if (node[field] !== undefined && other)
        throw errorAt(
          `${node.at}.${field}`,
          `${other.at} shares this store but has '${other[field]}': give both nodes the same ${field}`,
        );
    }
  }
}

const ADDRESS = /^(?:\[[0-9a-fA-F:.%]+\]|[A-Za-z0-9](?:[A-Za-z0-9.-]*[A-Za-z0-9])?):(\d{1,5})$/;

function checkAddress(address: string, at: string, errorAt: ConfigErrorFactory): void {
  const port = Number(ADDRESS.exec(address)?.[1] ?? 0);
  if (port < 1 || port > 65_535) throw errorAt(at, `'${address}' is not host:port with a port from 1 to 65535`);
}

function checkDistinct(
  entries: readonly { value: string; at: string }[],
  what: string,
  errorAt: ConfigErrorFactory,
): void {
  const seen = new Map<string, string>();
  for (const { value, at } of entries) {
    const first = seen.get(value);
    if (first !== undefined) throw errorAt(at, `the ${what} '${value}' is already used by ${first}`);
    seen.set(value, at);
  }
}

function checkLinks(file: ClusterDocument, errorAt: ConfigErrorFactory): void {
  const names = file.regions.map((region) => region.name);
  for (const [at, name] of (file.links?.relayRegions ?? []).entries())
    if (!names.includes(name))
      throw errorAt(`links.relayRegions[${at}]`, `there is no region '${name}'${didYouMeanSuffix(name, names)}`);
  const seen = new Map<string, string>();
  for (const link of Object.keys(file.wan?.rtt ?? {})) {
    const at = `wan.rtt["${link}"]`;
    const linkRegions = link.split('|');
    if (linkRegions.length !== 2 || linkRegions[0] === linkRegions[1])
      throw errorAt(at, "write a link as 'region|region', with two different regions");
    const unknownRegion = linkRegions.find((end) => !names.includes(end));
    if (unknownRegion !== undefined)
      throw errorAt(at, `there is no region '${unknownRegion}'${didYouMeanSuffix(unknownRegion, names)}`);
    const canonical = linkRegions.toSorted().join('|');
    const first = seen.get(canonical);
    if (first !== undefined) throw errorAt(at, `the link is already given as "${first}"`);
    seen.set(canonical, link);
  }
}
