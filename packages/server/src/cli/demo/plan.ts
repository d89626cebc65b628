import { existsSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { hint } from '@meridian/core/base/nearest';
import { stringify } from 'yaml';
import { type ClusterFile, parseClusterFile } from '../../config/cluster-file.ts';
import { makeSecret } from '../../config/secret-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import { linkName, measuredRttMs, type WanPlace, wanPlace, wanPlaces } from '../../config/wan-places.ts';

import { SUPERUSER } from '../postgres/postgres-server.ts';
import { makeTokens, TLS_FOLDER, TOKEN_FILES } from './protection.ts';
import { PASSWORD_FILE, passwordFileIn } from './region-database.ts';

const CLUSTER = 'demo';
const CLUSTER_FILE = 'cluster.yaml';
const SECRET_FILE = 'cluster.secret';
/** The peer port of a node is its HTTP port plus this. */
export const PEER_PORT_OFFSET = 1_000;
/** The port of its database is its HTTP port plus this. */
const DATABASE_PORT_OFFSET = 2_000;
const ZONES = ['a', 'b', 'c'];
const LOOPBACK = '127.0.0.1';

export interface DemoSettings {
  readonly places: readonly WanPlace[];
  readonly basePort: number;
  /** With PostgreSQL, they share the region's database. */
  readonly nodesPerRegion: number;
  /** An absolute path to an existing folder. */
  readonly dataDir: string;
  readonly engine: Engine;
  /** Whether its nodes use TLS and access control. */
  readonly isSecure: boolean;
}

export type Engine = 'leveldb' | 'postgres';

/**
 * Writes the cluster file of the demo, and its secret at the first start. A later start may add regions and change
 * ports. It may not remove regions, because data that only they hold would be missing.
 * @throws SettingError if the folder has data of regions that are not in `settings`
 */
export function prepareDemo(settings: DemoSettings): ClusterFile {
  const path = join(settings.dataDir, CLUSTER_FILE);
  checkOldRegions(path, settings);
  const secretPath = join(settings.dataDir, SECRET_FILE);
  if (!existsSync(secretPath)) makeSecret(secretPath);
  if (settings.isSecure) makeTokens(settings.dataDir);
  const text = clusterText(settings);
  const file = parseClusterFile(path, text);
  writeFileSync(`${path}.partial`, text);
  renameSync(`${path}.partial`, path);
  return file;
}

/**
 * Deletes the files of earlier demos in a folder, and no others.
 * @throws SettingError if the cluster file there does not belong to a demo
 */
export function resetDemo(dataDir: string): void {
  const path = join(dataDir, CLUSTER_FILE);
  if (!existsSync(path)) return;
  const { cluster, regions } = parseClusterFile(path, readFileSync(path, 'utf8'));
  if (cluster !== CLUSTER)
    throw new SettingError('--reset', `${path} does not belong to a demo, so nothing was deleted`);
  const nodes = regions.flatMap((region) => region.nodes.map(({ name }) => name));
  const entries = readdirSync(dataDir).filter((entry) => nodes.some((node) => belongsTo(node, entry)));
  // The cluster file is deleted last, so that an interrupted reset can be repeated.
  for (const entry of [...entries, TLS_FOLDER, ...Object.values(TOKEN_FILES), PASSWORD_FILE, SECRET_FILE, CLUSTER_FILE])
    rmSync(join(dataDir, entry), { recursive: true, force: true });
}

/** @throws SettingError for an unknown region */
export function placeOf(region: string): WanPlace {
  const place = wanPlace(region);
  if (place) return place;
  const names = wanPlaces().map(({ name }) => name);
  throw new SettingError(
    '--regions',
    `unknown region '${region}'${hint(region, names) || `; the demo knows ${names.join(', ')}`}`,
  );
}

function checkOldRegions(path: string, { places, dataDir, engine, nodesPerRegion }: DemoSettings): void {
  if (!existsSync(path)) return;
  const oldFile = parseClusterFile(path, readFileSync(path, 'utf8'));
  // Ignore regions without data: the file is written before the regions start, and their start may have failed.
  const oldRegions = oldFile.regions.filter(({ nodes }) => nodes.some(({ name }) => hasFiles(name, dataDir)));
  if (oldRegions.length === 0) return;
  const oldEngine = oldRegions.some(({ nodes }) => nodes.some(({ store }) => store.includes('://')))
    ? 'postgres'
    : 'leveldb';
  if (oldEngine !== engine)
    throw new SettingError(
      dataDir,
      `holds data of the engine ${oldEngine}; use --engine ${oldEngine}, or another --data-dir`,
    );
  const oldCount = oldRegions[0]?.nodes.length;
  if (oldCount !== nodesPerRegion)
    throw new SettingError(
      dataDir,
      `holds data for --nodes-per-region ${oldCount}; use that or another --data-dir, or delete the data with --reset`,
    );
  const old = oldRegions.map(({ name }) => name);
  const regions = places.map(({ name }) => name);
  const gone = old.filter((name) => !regions.includes(name));
  if (gone.length === 0) return;
  const all = [...new Set([...old, ...regions])].join(',');
  throw new SettingError(
    dataDir,
    `holds data of ${gone.join(' and ')} too; use --regions ${all}, or another --data-dir`,
  );
}

/** Whether the folder has files of this node: its store, its database or its log. */
export function hasFiles(node: string, dataDir: string): boolean {
  return readdirSync(dataDir).some((entry) => belongsTo(node, entry));
}

function belongsTo(node: string, entry: string): boolean {
  return entry === node || entry.startsWith(`${node}.`);
}

/** The cluster file: the nodes of each region, and the round-trip times between regions. The first nodes of all regions get the first ports. */
function clusterText({ places, basePort, dataDir, engine, isSecure, nodesPerRegion }: DemoSettings): string {
  const regions = places.map(({ name, latitude, longitude }, at) => ({
    name,
    latitude,
    longitude,
    nodes: Array.from({ length: nodesPerRegion }, (_none, place) => {
      const [node, port] = [nodeNameOf(name, place), basePort + place * places.length + at];
      return {
        name: node,
        http: `${LOOPBACK}:${port}`,
        peer: `${LOOPBACK}:${port + PEER_PORT_OFFSET}`,
        store: engine === 'leveldb' ? `./${node}` : databaseUrl(dataDir, databasePort(basePort, at)),
        ...(engine === 'leveldb' && nodesPerRegion > 1 ? { zone: ZONES[place % ZONES.length] } : {}),
      };
    }),
  }));
  const rtt = Object.fromEntries(
    places.flatMap((one, at) =>
      places.slice(at + 1).map(({ name: other }) => [linkName(one.name, other), measuredRttMs(one.name, other) ?? 0]),
    ),
  );
  const head = '# Written by `meridian demo` at each start. Round-trip times are in milliseconds, from measurements.\n';
  const tokens = Object.entries(TOKEN_FILES).map(([role, file]) => ({
    name: role,
    tokenFile: `./${file}`,
    roles: [role],
  }));
  const document = {
    cluster: CLUSTER,
    secretFile: `./${SECRET_FILE}`,
    regions,
    wan: { rtt },
    ...(isSecure ? { access: { tokens } } : {}),
  };
  return head + stringify(document, { lineWidth: 0 });
}

/**
 * The addresses that must be free: those of the nodes, and those of new databases. The server of an existing database
 * may still run after its demo was killed; `PostgresServer` stops it before it starts a new one.
 */
export function addressesOf({ regions }: ClusterFile, settings: DemoSettings): readonly string[] {
  const { basePort, dataDir, engine } = settings;
  const nodes = regions.flatMap((region) => region.nodes.flatMap(({ http, peer }) => [http, peer]));
  if (engine !== 'postgres') return nodes;
  const databases = regions.flatMap(({ name }, at) =>
    hasFiles(nodeNameOf(name), dataDir) ? [] : [`${LOOPBACK}:${databasePort(basePort, at)}`],
  );
  return [...nodes, ...databases];
}

/** `at` is the index of the region in the list of regions. */
export function databasePort(basePort: number, at: number): number {
  return basePort + DATABASE_PORT_OFFSET + at;
}

function databaseUrl(dataDir: string, port: number): string {
  return `postgres://${SUPERUSER}@${LOOPBACK}:${port}/postgres?password_file=${encodeURIComponent(passwordFileIn(dataDir))}`;
}

export function nodeNameOf(region: string, place = 0): string {
  return `${region}-${place + 1}`;
}
