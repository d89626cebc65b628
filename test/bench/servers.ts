import type { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LayoutPlan } from '@meridian/client/api/types';
import { releasedProgram } from '../released/program.ts';
import type { Release } from '../released/releases.ts';
import { layoutIn } from '../support/layout-in-file.ts';
import { HttpClient } from './http-client.ts';
import { freeBasePort } from './ports.ts';
import { ROOT, type Session } from './session.ts';
import { keyOf, VALUE } from './workload.ts';

export const MERIDIAN = join(ROOT, 'bin', 'meridian');
const READY_MS_MAX = 30_000;
const READY_POLL_MS = 50;

export interface Server {
  readonly url: string;
  readonly pid: number;
  stop(): Promise<void>;
}

export const REGIONS = ['us-east', 'eu-central', 'ap-northeast'] as const;
export type Region = (typeof REGIONS)[number];

export interface Demo {
  /** Of the first region. */
  readonly redisPort: number;
  readonly url: Readonly<Record<Region, string>>;
  /** The process id of a region's node. */
  pid(region: Region): number;
  /** The process that starts the nodes. */
  readonly supervisorPid: number;
  stop(): Promise<void>;
}

/**
 * Starts a cluster of one node with an embedded store. `access` is the section of the cluster file, and `args` are further
 * arguments of `serve`. With `release`, that one runs instead of this version.
 */
export async function startNode(
  session: Session,
  access?: object,
  args?: readonly string[],
  release?: Release,
): Promise<Server> {
  const [node] = await startRegion(session, [{ store: './us-1' }], access, args, release);
  return node as Server;
}

/** The store and the cache of a node, as in a cluster file. */
export interface NodeStorage {
  readonly store: string;
  readonly cache?: string;
}

/** Starts a cluster of one region, with one node for each storage. */
export async function startRegion(
  session: Session,
  storages: readonly NodeStorage[],
  access?: object,
  args: readonly string[] = [],
  release?: Release,
): Promise<readonly Server[]> {
  const { port, folder: directory } = await regionDirectory(session, storages.length);
  const nodes = storages.map((storage, at) => ({ ...placeOf(port, at), ...storage }));
  writeClusterFile(directory, 'cluster.yaml', nodes, access);
  return Promise.all(nodes.map((node) => startIn(session, directory, 'cluster.yaml', node, args, release)));
}

/** Starts three regions of one embedded store each, without delays between them. */
export async function startThreeRegions(session: Session, release?: Release): Promise<readonly Server[]> {
  const { port, folder: directory } = await regionDirectory(session, REGIONS.length);
  const nodes = REGIONS.map((name, at) => ({ ...placeOf(port, at), name, store: `./${name}` }));
  const regions = nodes.map((node, at) => ({ name: node.name, latitude: 40, longitude: 30 * at, nodes: [node] }));
  writeRegions(directory, 'cluster.yaml', regions);
  return Promise.all(nodes.map((node) => startIn(session, directory, 'cluster.yaml', node, [], release)));
}

/** A node that can be started again after it was stopped. */
export interface Restartable {
  readonly storePath: string;
  /** It resolves when the node is ready, or with `isEarly` when it responds. */
  start(isEarly?: boolean): Promise<Server>;
}

/** Prepares two regions of one embedded store each, without delays between them. */
export async function twoRegions(session: Session): Promise<readonly [Restartable, Restartable]> {
  const { port, folder: directory } = await regionDirectory(session, 2);
  const near = { ...placeOf(port, 0), store: './us-1' };
  const far = { ...placeOf(port, 1), name: 'ap-1', store: './ap-1' };
  writeClusterFile(directory, 'cluster.yaml', [near], undefined, [far]);
  const restartable = (node: typeof near): Restartable => ({
    storePath: join(directory, node.store),
    start: (isEarly) => startIn(session, directory, 'cluster.yaml', node, [], undefined, isEarly),
  });
  return [restartable(near), restartable(far)];
}

/** A region that has room for one more store. */
export interface GrowingRegion {
  readonly servers: readonly Server[];
  /** Starts the node of the new store, which waits until the cluster takes it in. */
  startJoining(): Promise<Server>;
  plan(): Promise<LayoutPlan>;
  /** Lets the cluster begin to take it in, and returns the plan. */
  grow(): Promise<LayoutPlan>;
}

/** Starts a region with this many embedded stores. With `hasFar`, a second region is as far away as the farthest of the demo. */
export async function startGrowingRegion(session: Session, stores: number, hasFar = false): Promise<GrowingRegion> {
  const { port, folder: directory } = await regionDirectory(session, stores + 2);
  const far = hasFar ? [{ ...placeOf(port, stores + 1), name: 'ap-1', store: './ap-1' }] : [];
  const args = hasFar ? ['--wan-lab'] : [];
  const nodes = Array.from({ length: stores }, (_none, at) => ({ ...placeOf(port, at), store: `./us-${at + 1}` }));
  const joining = { ...placeOf(port, stores), store: './joining', joined: 2 };
  writeClusterFile(directory, 'before.yaml', nodes, undefined, far);
  writeClusterFile(directory, 'after.yaml', [...nodes, joining], undefined, far);
  const servers = await Promise.all(
    [...nodes, ...far].map((node) => startIn(session, directory, 'before.yaml', node, args)),
  );
  const ask = async (more: object): Promise<LayoutPlan> => {
    const http = new HttpClient(1);
    const layout = await layoutIn(join(directory, 'after.yaml'));
    const url = `${(servers[0] as Server).url}/admin/rebalance`;
    return http.json<LayoutPlan>('POST', url, { layout, ...more }).finally(() => http.close());
  };
  const plan = () => ask({ dryRun: true });
  const grow = async (): Promise<LayoutPlan> => {
    const planned = await plan();
    await ask({ dryRun: false, version: planned.version });
    return planned;
  };
  return { servers, startJoining: () => startIn(session, directory, 'after.yaml', joining, args), plan, grow };
}

type PlacedNode = ReturnType<typeof placeOf>;

function placeOf(port: number, at: number): { readonly name: string; readonly http: string; readonly peer: string } {
  return { name: `us-${at + 1}`, http: `127.0.0.1:${port + at}`, peer: `127.0.0.1:${port + 1_000 + at}` };
}

async function regionDirectory(
  session: Session,
  nodes: number,
): Promise<{ readonly port: number; readonly folder: string }> {
  const port = await freeBasePort(nodes);
  const directory = join(session.directory, `region-${port}`);
  mkdirSync(directory);
  writeFileSync(join(directory, 'cluster.secret'), randomBytes(32).toString('hex'), { mode: 0o600 });
  return { port, folder: directory };
}

function writeClusterFile(
  directory: string,
  name: string,
  nodes: readonly PlacedNode[],
  access?: object,
  far: readonly PlacedNode[] = [],
): void {
  const regions = [{ name: 'us-east', latitude: 38.9, longitude: -77, nodes }];
  if (far.length > 0) regions.push({ name: 'ap-northeast', latitude: 35.7, longitude: 139.7, nodes: far });
  writeRegions(directory, name, regions, access);
}

function writeRegions(directory: string, name: string, regions: readonly object[], access?: object): void {
  // JSON is YAML.
  const text = JSON.stringify({ cluster: 'bench', secretFile: './cluster.secret', regions, access });
  writeFileSync(join(directory, name), text, { mode: 0o600 });
}

/** Starts a node of a cluster file, and waits until it is ready. */
async function startIn(
  session: Session,
  directory: string,
  file: string,
  { name, http, joined }: PlacedNode & { readonly joined?: number },
  args: readonly string[],
  release?: Release,
  isEarly = joined !== undefined,
): Promise<Server> {
  const serve = ['serve', '--cluster', file, '--node', name, ...args];
  const program = release === undefined ? MERIDIAN : await releasedProgram(release);
  const child = startLogged(session, directory, [...serve, '--stop-delay-ms', '0'], program);
  const url = `http://${http}`;
  const client = new HttpClient(1);
  // A node that joins is not ready until the layout has it.
  await until(child, directory, () => isReady(client, url, isEarly ? 'live' : 'ready'));
  client.close();
  return { url, pid: child.pid ?? 0, stop: () => session.stop(child) };
}

/** Starts a demo with three regions. */
export async function startDemo(session: Session, hasWan: boolean): Promise<Demo> {
  const port = await freeBasePort(REGIONS.length);
  const directory = join(session.directory, `demo-${port}`);
  mkdirSync(directory);
  const settings = ['--regions', REGIONS.join(','), '--base-port', `${port}`, '--data-dir', directory];
  const child = startLogged(session, directory, ['demo', ...settings, ...(hasWan ? [] : ['--no-wan'])]);
  const url = Object.fromEntries(REGIONS.map((region, at) => [region, `http://127.0.0.1:${port + at}`]));
  // A region responds before it is connected to the others, so wait until the demo prints `ready`.
  await until(child, directory, async () => /^ready$/m.test(readFileSync(join(directory, 'bench.log'), 'utf8')));
  return {
    url: url as Record<Region, string>,
    redisPort: port + 3_000,
    supervisorPid: child.pid as number,
    pid: (region) => Number(readFileSync(join(directory, `${region}-1.pid`), 'utf8')),
    stop: () => session.stop(child),
  };
}

/** Starts a bare Fastify server that returns the same responses as `node`. */
export async function startBareRoute(session: Session, node: Server): Promise<Server> {
  const http = new HttpClient(1);
  const written = await http.json('PUT', `${node.url}/kv/${keyOf(0)}`, { value: VALUE });
  const got = await http.json('GET', `${node.url}/kv/${keyOf(0)}`);
  http.close();
  const script = join(import.meta.dirname, 'bare-fastify.ts');
  const child = session.start(process.execPath, [script, JSON.stringify([got, written])], {
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  const [message] = (await once(child, 'message', { signal: AbortSignal.timeout(READY_MS_MAX) })) as [{ url: string }];
  return { url: message.url, pid: child.pid ?? 0, stop: () => session.stop(child) };
}

function startLogged(session: Session, directory: string, args: readonly string[], program = MERIDIAN): ChildProcess {
  const log = openSync(join(directory, 'bench.log'), 'a');
  // The IPC channel closes if this process is killed, and the node then stops.
  return session.start(program, args, { cwd: directory, stdio: ['ignore', log, log, 'ipc'] });
}

async function until(child: ChildProcess, directory: string, isReady: () => Promise<boolean>): Promise<void> {
  const deadlineMs = performance.now() + READY_MS_MAX;
  while (!(await isReady())) {
    if (child.exitCode !== null || performance.now() > deadlineMs) {
      throw new Error(`The server did not start: ${readFileSync(join(directory, 'bench.log'), 'utf8')}`);
    }
    await sleep(READY_POLL_MS);
  }
}

function isReady(http: HttpClient, url: string, probe = 'ready'): Promise<boolean> {
  return http.send('GET', `${url}/health/${probe}`).then(
    ({ status }) => status === 200,
    () => false,
  );
}
