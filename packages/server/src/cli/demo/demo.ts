import { join, resolve } from 'node:path';
import type { ClusterFile } from '../../config/cluster-file.ts';
import { SettingError } from '../../config/setting-error.ts';
import { variableOf } from '../../config/settings.ts';
import { settingsFor } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { onParentGone, onStopSignals } from '../input/stop-signals.ts';
import { styles } from '../output/print.ts';
import { makeFolder } from '../setup/folders.ts';
import { adviceOnPorts, withAdviceOnFlags } from './advice.ts';
import { checkOpenToFetch, checkPorts } from './free-ports.ts';
import { shownLogLine } from './log-line.ts';
import {
  addressesOf,
  databasePort,
  type Engine,
  hasFiles,
  nodeNameOf,
  placeOf,
  prepareDemo,
  resetDemo,
} from './plan.ts';
import { type Protection, protect, UNPROTECTED } from './protection.ts';
import { redisAddresses } from './redis-ports.ts';
import { deleteOrphanedDatabase, hasPassword, RegionDatabase } from './region-database.ts';
import { RESTART_MS, RegionProcess } from './region-process.ts';
import { waitUntilHealthy, waitUntilReady } from './wait-for-regions.ts';
import { welcomeLines } from './welcome.ts';

interface DemoFlags {
  /** False with `--no-wan`. */
  readonly wan: boolean;
  readonly engine: string;
  readonly nodesPerRegion?: string;
  readonly secure?: boolean;
  readonly verbose?: boolean;
  readonly reset?: boolean;
}

interface RegionFlags extends DemoFlags {
  /** Where each region takes clients of Redis. Empty if they take none. */
  readonly redis: readonly string[];
  readonly console: 'on' | 'off';
  readonly allowedHosts: readonly string[];
  readonly corsOrigins: readonly string[];
}

const PORTS_WAIT_MS = 3_000;
/** The demo is usually open and runs beside a browser. No web site can have one of these names. */
const LOOPBACK_HOSTS = ['localhost', '*.localhost', '127.0.0.1', '[::1]'];

/** Runs the nodes of each region until a signal comes. */
export async function demo(flags: DemoFlags, dependencies: Dependencies): Promise<void> {
  try {
    await runDemo(flags, dependencies);
  } catch (error) {
    if (error instanceof CommandFailure || error instanceof SettingError)
      error.message = withAdviceOnFlags(error.message, dependencies.env);
    throw error;
  }
}

async function runDemo(flags: DemoFlags, dependencies: Dependencies): Promise<void> {
  const engine = engineOf(flags.engine);
  const nodesPerRegion = nodeCountOf(flags.nodesPerRegion);
  const {
    regions,
    basePort,
    dataDir,
    redisListen,
    console,
    allowedHosts = LOOPBACK_HOSTS,
    corsOrigins: givenOrigins = [],
  } = settingsFor(
    ['regions', 'basePort', 'dataDir', 'redisListen', 'console', 'allowedHosts', 'corsOrigins'],
    flags,
    dependencies,
  );
  const folder = resolve(dependencies.folder, dataDir);
  const places = regions.map(placeOf);
  makeFolder(folder, '--data-dir');
  const lock = dependencies.lockFile(join(folder, 'demo.lock'));
  if (!lock) {
    const inUse = `Another demo uses ${folder}. Stop it, or choose another --data-dir.`;
    throw new CommandFailure(EXIT.usage, inUse);
  }
  try {
    if (flags.reset) resetDemo(folder);
    const settings = { places, basePort, nodesPerRegion, dataDir: folder, engine, isSecure: flags.secure ?? false };
    const isNew = engine === 'postgres' && !hasPassword(folder);
    const file = prepareDemo(settings);
    if (isNew) await deleteOrphanedDatabases(file, folder);
    const addresses = addressesOf(file, settings);
    await checkPorts(addresses, PORTS_WAIT_MS, () => adviceOnPorts(addresses, basePort, dependencies.env));
    await checkOpenToFetch(file.regions.flatMap(({ nodes }) => nodes.map(({ http }) => http)));
    const redis = await redisAddresses(redisListen, basePort, places.length * nodesPerRegion);
    const databases = engine === 'postgres' ? databasesOf(file, folder, basePort, dependencies) : [];
    try {
      await startDatabases(databases, dependencies);
      const names = file.regions.flatMap(({ nodes }) => nodes.map(({ name }) => name));
      const protection = settings.isSecure ? await protect(folder, names) : UNPROTECTED;
      const corsOrigins = [...givenOrigins, ...originsOf(file, settings.isSecure)];
      await runRegions(file, folder, protection, { ...flags, redis, console, allowedHosts, corsOrigins }, dependencies);
    } finally {
      // The databases stop last, because the nodes still write to them while they stop.
      await Promise.all(databases.map((database) => database.stop()));
    }
  } finally {
    lock.free();
  }
}

/** Each node's console may use the other nodes, so that one page shows both sides of a network partition. */
function originsOf({ regions }: ClusterFile, isSecure: boolean): readonly string[] {
  const addresses = regions.flatMap(({ nodes }) => nodes.flatMap(({ http }) => [http, `localhost:${portOf(http)}`]));
  return addresses.map((address) => new URL(`${isSecure ? 'https' : 'http'}://${address}`).origin);
}

/** Deletes databases of an earlier demo whose folder was deleted. Their password was in that folder. */
async function deleteOrphanedDatabases({ regions }: ClusterFile, folder: string): Promise<void> {
  const nodes = regions.map(({ name }) => nodeNameOf(name)).filter((node) => !hasFiles(node, folder));
  await Promise.all(nodes.map((node) => deleteOrphanedDatabase(node, folder)));
}

function databasesOf(
  file: ClusterFile,
  folder: string,
  basePort: number,
  dependencies: Dependencies,
): readonly RegionDatabase[] {
  const { out } = styles(dependencies);
  return file.regions.map(({ name }, at) => {
    const node = nodeNameOf(name);
    const say = (text: string) => dependencies.stdout.write(`${out('yellow', `${node} PostgreSQL`)} ${text}\n`);
    return new RegionDatabase({
      node,
      folder,
      port: databasePort(basePort, at),
      onDeath: (how) => say(`ended (${how}), restarting in ${RESTART_MS / 1_000} s`),
      onRestart: (pid) => say(`restarted as process ${pid}`),
    });
  });
}

async function startDatabases(databases: readonly RegionDatabase[], { stdout }: Dependencies): Promise<void> {
  if (databases.length === 0) return;
  stdout.write(`starting ${databases.length} PostgreSQL servers\n`);
  // Wait for all of them, even if one fails: a server that is stopped while it creates its data would still start
  // afterwards.
  const outcomes = await Promise.allSettled(databases.map((database) => database.start()));
  const failed = outcomes.find((outcome) => outcome.status === 'rejected');
  if (failed) throw new CommandFailure(EXIT.failed, (failed.reason as Error).message);
}

async function runRegions(
  file: ClusterFile,
  folder: string,
  protection: Protection,
  flags: RegionFlags,
  dependencies: Dependencies,
): Promise<void> {
  const stopping = new AbortController();
  const nodes = file.regions
    .flatMap((region) => region.nodes)
    .sort((one, other) => portOf(one.http) - portOf(other.http));
  const regions = nodes.map(({ name }, at) =>
    regionProcess(name, at, file.path, folder, protection, flags, dependencies),
  );
  const release = onStopSignals(
    dependencies.signals,
    () => stopping.abort(),
    () => {
      for (const region of regions) region.kill();
    },
  );
  onParentGone(dependencies.signals, () => stopping.abort());
  const stopped = new Promise<void>((resolveStop) => stopping.signal.addEventListener('abort', () => resolveStop()));
  try {
    for (const region of regions) region.start();
    const clients = nodes.map(({ http }) => protection.clientOf(http));
    await Promise.all(
      clients.map((client, at) => waitUntilReady(client, regions[at] as RegionProcess, stopping.signal)),
    );
    await Promise.all(clients.map((client) => waitUntilHealthy(client, stopping.signal)));
    if (!stopping.signal.aborted) welcome(file, regions, protection, flags, dependencies);
    await stopped;
    dependencies.stdout.write('stopping\n');
  } finally {
    stopping.abort();
    await Promise.all(regions.map((region) => region.stop()));
    release();
  }
}

function welcome(
  file: ClusterFile,
  regions: readonly RegionProcess[],
  protection: Protection,
  flags: RegionFlags,
  dependencies: Dependencies,
): void {
  const { out } = styles(dependencies);
  const { stdout } = dependencies;
  const offers = { hasWan: flags.wan, hasConsole: flags.console === 'on', redis: flags.redis };
  stdout.write(`${welcomeLines(file, protection, offers, dependencies, out).join('\n')}\n`);
  // Many nodes would not fit on a line. Each has its process id in a file of the data folder.
  const processes =
    regions.length > file.regions.length
      ? 'are in the .pid files of the data folder'
      : regions.map(({ node, pid }) => `${node} ${pid}`).join(', ');
  stdout.write(`${out('dim', `processes ${processes}`)}
${out('dim', 'Press Ctrl-C to stop.')}
`);
  stdout.write('ready\n');
}

function regionProcess(
  node: string,
  at: number,
  clusterPath: string,
  folder: string,
  protection: Protection,
  flags: RegionFlags,
  dependencies: Dependencies,
): RegionProcess {
  const { out, err } = styles(dependencies);
  const say = (text: string) => dependencies.stdout.write(`${out('yellow', node)} ${text}\n`);
  return new RegionProcess({
    node,
    folder,
    command: [
      ...dependencies.self,
      'serve',
      '--cluster',
      clusterPath,
      '--node',
      node,
      ...(flags.wan ? ['--wan-lab'] : []),
      '--redis-listen',
      flags.redis[at] ?? 'off',
      '--console',
      flags.console,
      '--allowed-hosts',
      flags.allowedHosts.join(','),
      '--cors-origins',
      flags.corsOrigins.join(','),
      ...protection.flagsOf(node),
    ],
    env: childEnvironment(dependencies.env),
    onLine: (line) => {
      const shown = shownLogLine(node, line, flags.verbose ?? false, err);
      if (shown !== undefined) dependencies.stderr.write(`${shown}\n`);
    },
    onDeath: (how) => say(`ended (${how}), restarting in ${RESTART_MS / 1_000} s`),
    onRestart: (pid) => say(`restarted as process ${pid}`),
  });
}

/** The flags of the child process set these, so its environment must not. */
const DECIDED_BY_FLAGS = ['cluster', 'node', 'wanLab'].map(variableOf);

/** The demo reads the log lines of its nodes, so they must be JSON. */
function childEnvironment(env: Dependencies['env']): Record<string, string | undefined> {
  const kept = Object.entries(env).filter(([variable]) => !DECIDED_BY_FLAGS.includes(variable));
  return { ...Object.fromEntries(kept), [variableOf('logFormat')]: 'json' };
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}

function nodeCountOf(text = '1'): number {
  if (!/^[1-6]$/.test(text))
    throw new SettingError('--nodes-per-region', `expected a number from 1 to 6, found '${text}'`);
  return Number(text);
}

function engineOf(engine: string): Engine {
  if (engine === 'leveldb' || engine === 'postgres') return engine;
  // Earlier releases had another embedded engine, and scripts may still name it.
  if (engine === 'lmdb') return 'leveldb';
  throw new SettingError('--engine', `expected leveldb or postgres, found '${engine}'`);
}
