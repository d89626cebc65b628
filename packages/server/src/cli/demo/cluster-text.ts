// Generates the text of the demo's cluster file.

import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { type Document, isMap, isSeq, parseDocument } from 'yaml';
import type { ClusterDocument } from '../../config/cluster-schema.ts';
import { indexByLinkName, linkName, type MeasuredRegion, measuredRttMs } from '../../config/measured-regions.ts';
import { SettingError } from '../../config/setting-error.ts';
import { SUPERUSER } from '../postgres/postgres-server.ts';
import { cacheAddress } from './cache-server.ts';
import { TOKEN_FILES } from './demo-security.ts';
import { initialNodesOf, type PlannedNode } from './nodes.ts';
import { PASSWORD_FILE } from './region-database.ts';
import type { DemoSettings } from './settings.ts';

export const DEMO_CLUSTER_NAME = 'demo';
export const SECRET_FILE = 'cluster.secret';
/** The demo's cluster file starts with this text in every release. */
export const HEADING_START = '# Written by `meridian demo`';
const HEADING = `${HEADING_START}. Each start rewrites \`regions\`, and keeps the sections that you add. Keep this line.\n`;
/** A node's peer port is its HTTP port plus this offset. */
export const PEER_PORT_OFFSET = 1_000;
/** A database's port is the HTTP port of its first node plus this offset. */
const DATABASE_PORT_OFFSET = 2_000;
const ZONES = ['a', 'b', 'c'];
const LOOPBACK = '127.0.0.1';
const TOKENS = Object.entries(TOKEN_FILES).map(([role, file]) => ({
  name: role,
  tokenFile: `./${file}`,
  roles: [role],
}));

/**
 * Generates the cluster file for these nodes. It preserves the user's additions and comments from `previousText`, the
 * previous valid file.
 * @throws SettingError if the user's additions need `--secure`
 */
export function generateClusterFileText(
  nodes: readonly PlannedNode[],
  settings: DemoSettings,
  previousText?: string,
): string {
  const body = previousText?.split('\n').filter((line) => !line.startsWith(HEADING_START));
  const document: Document = parseDocument(
    body?.join('\n') ?? `cluster: ${DEMO_CLUSTER_NAME}\nsecretFile: ./${SECRET_FILE}\n`,
  );
  const previous = document.toJS() as Partial<ClusterDocument>;
  const order = nodes.map(({ region }) => region);
  const places = settings.places.toSorted((one, other) => order.indexOf(one.name) - order.indexOf(other.name));
  const regions = places.map(({ name, latitude, longitude }) => {
    const regionNodes = nodes.filter(({ region }) => region === name);
    return { name, latitude, longitude, nodes: regionNodes.map((node) => nodeEntry(node, regionNodes, settings)) };
  });
  document.set('regions', regions);
  document.set('wan', { rtt: roundTrips(places, indexByLinkName(previous.wan?.rtt ?? {})) });
  setTokens(document, previous.access, settings);
  if (!settings.isSecure && (previous.limits?.perToken ?? previous.limits?.roles))
    throw new SettingError(
      settings.dataDir,
      'has limits for tokens or roles in its cluster file; add --secure, or remove those limits',
    );
  return HEADING + document.toString({ lineWidth: 0 });
}

/**
 * Builds a node's entry in the cluster file. With PostgreSQL, a region's initial nodes share a database, and each node
 * added later has its own. `joined` is the revision of the cluster file that added the node, counted from 1.
 */
function nodeEntry(node: PlannedNode, regionNodes: readonly PlannedNode[], settings: DemoSettings) {
  const { basePort, dataDir, engine, hasCache, nodesPerRegion } = settings;
  const { name, portOffset, joined } = node;
  const initialNodes = initialNodesOf({ nodes: regionNodes });
  const databasePort =
    basePort + DATABASE_PORT_OFFSET + (initialNodes.includes(node) ? (initialNodes[0] ?? node) : node).portOffset;
  const password = `password_file=${encodeURIComponent(join(dataDir, PASSWORD_FILE))}`;
  return {
    name,
    http: `${LOOPBACK}:${basePort + portOffset}`,
    peer: `${LOOPBACK}:${basePort + portOffset + PEER_PORT_OFFSET}`,
    store:
      engine === 'leveldb' ? `./${name}` : `postgres://${SUPERUSER}@${LOOPBACK}:${databasePort}/postgres?${password}`,
    ...(hasCache ? { cache: `redis://${cacheAddress(basePort)}/0?${password}` } : {}),
    ...(engine === 'leveldb' && nodesPerRegion > 1 ? { zone: ZONES[regionNodes.indexOf(node) % ZONES.length] } : {}),
    ...(joined > 1 ? { joined } : {}),
  };
}

/** Round-trip times in milliseconds: the values from the previous file, or else measured values. */
function roundTrips(places: readonly MeasuredRegion[], previous: ReadonlyMap<string, number>): Record<string, number> {
  return Object.fromEntries(
    places.flatMap(({ name: one }, at) =>
      places.slice(at + 1).map(({ name: other }) => {
        const link = linkName(one, other);
        return [link, previous.get(link) ?? measuredRttMs(one, other) ?? 0];
      }),
    ),
  );
}

/** Adds or removes the demo's tokens, depending on `--secure`. The rest of `access` belongs to the user. */
function setTokens(document: Document, access: ClusterDocument['access'], { isSecure, dataDir }: DemoSettings): void {
  const missing = TOKENS.filter((token) => !access?.tokens?.some(({ name }) => name === token.name));
  if (isSecure) {
    if (!isMap(document.get('access'))) document.set('access', document.createNode({}));
    if (!isSeq(document.getIn(['access', 'tokens']))) document.setIn(['access', 'tokens'], document.createNode([]));
    for (const token of missing) document.addIn(['access', 'tokens'], token);
  } else if (isDeepStrictEqual(access, { tokens: TOKENS })) document.delete('access');
  else if (access)
    throw new SettingError(
      dataDir,
      "has your 'access' section in its cluster file; add --secure, or remove the section",
    );
}
