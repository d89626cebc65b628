import { normalize } from 'node:path';
import { hint } from '@meridian/core/base/nearest';
import type { ClusterDocument } from './cluster-schema.ts';
import { parsePostgresUrl } from './postgres-url.ts';
import { parseRedisUrl } from './redis-url.ts';
import type { Complain } from './setting-error.ts';
import { databaseOf, storePlace } from './store-place.ts';

/** Checks what the schema cannot express. Throws the error that `complain` returns for the first broken rule. */
export function checkClusterRules(file: ClusterDocument, complain: Complain): void {
  const nodes = file.regions.flatMap((region, r) =>
    region.nodes.map((node, n) => ({ ...node, at: `regions[${r}].nodes[${n}]` })),
  );
  for (const node of nodes) checkEngine(node, complain);
  for (const node of nodes) {
    checkAddress(node.http, `${node.at}.http`, complain);
    checkAddress(node.peer, `${node.at}.peer`, complain);
  }
  distinct(
    file.regions.map(({ name }, r) => ({ value: name, at: `regions[${r}].name` })),
    'region',
    complain,
  );
  distinct(
    nodes.map(({ name, at }) => ({ value: name, at: `${at}.name` })),
    'node',
    complain,
  );
  const addresses = nodes.flatMap(({ http, peer, at }) => [
    { value: http, at: `${at}.http` },
    { value: peer, at: `${at}.peer` },
  ]);
  distinct(addresses, 'address', complain);
  checkStores(nodes, complain);
  checkLinks(file, complain);
}

type NodeAt = ClusterDocument['regions'][number]['nodes'][number] & { readonly at: string };

function checkEngine(node: NodeAt, complain: Complain): void {
  const place = storePlace(node.store);
  // The text is not shown, because a password could be anywhere in it.
  if (!place)
    throw complain(
      `${node.at}.store`,
      'is neither a directory nor a postgres:// URL: write only the URL itself, or begin a directory with ./',
    );
  const problem = place.kind === 'postgres' ? problemOf(() => parsePostgresUrl(node.store)) : undefined;
  if (problem !== undefined) throw complain(`${node.at}.store`, problem);
  if (node.cache === undefined) return;
  const { cache } = node;
  const cacheProblem = problemOf(() => parseRedisUrl(cache));
  if (cacheProblem !== undefined) throw complain(`${node.at}.cache`, cacheProblem);
  if (place.kind === 'folder')
    throw complain(
      `${node.at}.cache`,
      'an embedded store needs no cache, because it reads from memory: remove the field',
    );
}

function problemOf(parse: () => unknown): string | undefined {
  try {
    parse();
  } catch (error) {
    return (error as Error).message;
  }
  return undefined;
}

/** A folder belongs to one node. A database belongs to all nodes of one region that name it, as one store. */
function checkStores(nodes: readonly NodeAt[], complain: Complain): void {
  const folders = nodes.filter(({ store }) => databaseOf(store) === undefined);
  const others = nodes.filter((node) => !folders.includes(node));
  const databases = Map.groupBy(others, ({ store }) => databaseOf(store));
  distinct(
    folders.map(({ store, at }) => ({ value: normalize(`${store}/.`), at: `${at}.store` })),
    'embedded store',
    complain,
  );
  for (const sharing of databases.values()) checkSharing(sharing, complain);
  const named = [
    ...folders.map(({ storeName, name, at }) => ({ value: storeName ?? name, at: `${at}.storeName` })),
    ...[...databases.values()].map((sharing) => {
      const first = sharing.find(({ storeName }) => storeName) ?? (sharing[0] as NodeAt);
      return { value: first.storeName ?? first.name, at: `${first.at}.storeName` };
    }),
  ];
  distinct(named, 'store name', complain);
}

function checkSharing(sharing: readonly NodeAt[], complain: Complain): void {
  const first = sharing[0] as NodeAt;
  const regionOf = ({ at }: NodeAt): string => at.slice(0, at.indexOf('.'));
  for (const node of sharing) {
    if (regionOf(node) !== regionOf(first))
      throw complain(`${node.at}.store`, `${first.at} uses this database in another region`);
    for (const field of ['storeName', 'capacity', 'joined', 'zone'] as const) {
      const other = sharing.find((one) => one[field] !== undefined && one[field] !== node[field]);
      if (node[field] !== undefined && other)
        throw complain(`${node.at}.${field}`, `${other.at} shares this store but has '${other[field]}'`);
    }
  }
}

const ADDRESS = /^(?:\[[0-9a-fA-F:.%]+\]|[A-Za-z0-9](?:[A-Za-z0-9.-]*[A-Za-z0-9])?):(\d{1,5})$/;

function checkAddress(address: string, at: string, complain: Complain): void {
  const port = Number(ADDRESS.exec(address)?.[1] ?? 0);
  if (port < 1 || port > 65_535) throw complain(at, `'${address}' is not host:port with a port from 1 to 65535`);
}

function distinct(named: readonly { value: string; at: string }[], what: string, complain: Complain): void {
  const seen = new Map<string, string>();
  for (const { value, at } of named) {
    const first = seen.get(value);
    if (first !== undefined) throw complain(at, `the ${what} '${value}' is already used by ${first}`);
    seen.set(value, at);
  }
}

function checkLinks(file: ClusterDocument, complain: Complain): void {
  const names = file.regions.map((region) => region.name);
  for (const [at, name] of (file.links?.relayRegions ?? []).entries())
    if (!names.includes(name))
      throw complain(`links.relayRegions[${at}]`, `there is no region '${name}'${hint(name, names)}`);
  const seen = new Map<string, string>();
  for (const link of Object.keys(file.wan?.rtt ?? {})) {
    const at = `wan.rtt["${link}"]`;
    const ends = link.split('|');
    if (ends.length !== 2 || ends[0] === ends[1])
      throw complain(at, "write a link as 'region|region', with two different regions");
    const unknown = ends.find((end) => !names.includes(end));
    if (unknown !== undefined) throw complain(at, `there is no region '${unknown}'${hint(unknown, names)}`);
    const canonical = ends.toSorted().join('|');
    const first = seen.get(canonical);
    if (first !== undefined) throw complain(at, `the link is already given as "${first}"`);
    seen.set(canonical, link);
  }
}
