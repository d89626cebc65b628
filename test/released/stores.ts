import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { copyFile, mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync, zstdDecompressSync } from 'node:zlib';
import { parse, stringify } from 'yaml';
import { Cluster } from '../support/cluster.ts';
import { freeBasePort } from '../support/free-ports.ts';
import type { PostgresServer } from '../support/postgres/postgres.ts';
import { releasedPath } from './releases.ts';

interface ReleasedNode {
  readonly name: string;
  http: string;
  peer: string;
  readonly store: string;
  readonly cache?: string;
}

interface ReleasedCluster {
  readonly regions: readonly { readonly name: string; readonly nodes: readonly ReleasedNode[] }[];
}

const PEER_PORT_OFFSET = 1_000;

export function unpack(release: string, archive: string, directory: string): void {
  const path = releasedPath(release, archive);
  // For zstd, `tar` would need a program that not every machine has.
  if (archive.endsWith('.zst'))
    execFileSync('tar', ['-xf', '-', '-C', directory], { input: zstdDecompressSync(readFileSync(path)) });
  else execFileSync('tar', ['-xzf', path, '-C', directory]);
}

/** The cluster that a release left in an archive of its data directory. Nothing is started. */
export async function embeddedStores(release: string, archive: string): Promise<Cluster> {
  const directory = await newDirectory();
  unpack(release, archive, directory);
  return onFreePorts(directory, () => ({}));
}

/**
 * The cluster whose databases a release left as dumps, restored into new databases of `server`. In front of each is a cache
 * that is away: a node serves without it, and has its metrics all the same. Nothing is started.
 */
export async function postgresStores(release: string, server: PostgresServer): Promise<Cluster> {
  const directory = await newDirectory();
  await copyFile(releasedPath(release, 'postgres-cluster.yaml'), join(directory, 'cluster.yaml'));
  await copyFile(releasedPath(release, 'postgres-cluster.secret'), join(directory, 'cluster.secret'));
  const databases = new Map<string, string>();
  for (const name of ['us', 'eu', 'ap']) databases.set(name, await restoreDatabase(release, name, server));
  const cache = `redis://127.0.0.1:${await freeBasePort(1)}`;
  return onFreePorts(directory, ({ store }) => ({
    store: server.url(databases.get(new URL(store).pathname.slice(1)) as string),
    cache,
  }));
}

/** Restores the dump of one region into a new database of `server`, and returns that database's name. */
export async function restoreDatabase(release: string, region: string, server: PostgresServer): Promise<string> {
  const database = await server.newDatabase();
  const dump = gunzipSync(await readFile(releasedPath(release, `postgres-${region}.sql.gz`))).toString();
  // Lines that begin with a backslash are for psql.
  await server.query(dump.replaceAll(/^\\.*$/gm, ''), database);
  return database;
}

function newDirectory(): Promise<string> {
  return mkdtemp(join(tmpdir(), 'meridian-released-'));
}

/** Only addresses and places of databases are changed in the cluster file. */
async function onFreePorts(
  directory: string,
  changesOf: (node: ReleasedNode) => Partial<ReleasedNode>,
): Promise<Cluster> {
  const path = join(directory, 'cluster.yaml');
  const file = parse(await readFile(path, 'utf8')) as ReleasedCluster;
  const nodes = file.regions.flatMap((region) => region.nodes.map((node) => ({ region: region.name, node })));
  const basePort = await freeBasePort(nodes.length, PEER_PORT_OFFSET);
  for (const [at, { node }] of nodes.entries()) {
    node.http = `127.0.0.1:${basePort + at}`;
    node.peer = `127.0.0.1:${basePort + PEER_PORT_OFFSET + at}`;
    Object.assign(node, changesOf(node));
  }
  await writeFile(path, stringify(file));
  return new Cluster(
    directory,
    new Map(nodes.map(({ region, node: { name, http, peer } }) => [name, { region, http, peer }])),
  );
}
