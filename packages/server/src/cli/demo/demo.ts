// Implements `meridian demo`: runs a multi-region cluster on this machine.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterFile } from '../../config/cluster-file.ts';
import { isLoopbackAddress } from '../../config/loopback.ts';
import { SettingError } from '../../config/setting-error.ts';
import { settingsFor } from '../connection/client.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { onParentGone, onStopSignals } from '../input/stop-signals.ts';
import { styles } from '../output/print.ts';
import { makeDirectory } from '../setup/directories.ts';
import { adviceOnPorts, withAdviceOnFlags } from './advice.ts';
import { cacheAddress, findCacheProgram } from './cache-server.ts';
import { CONTROL_FILE, serveControlChannel } from './control.ts';
import { chooseDataDir } from './data-dir.ts';
import { NO_SECURITY, setUpSecurity } from './demo-security.ts';
import { checkFetchAllowsPorts, checkPortsAreFree } from './free-ports.ts';
import { addNodeToDemo, joinLateNodes, type RunningDemo } from './growth.ts';
import { nodesOf } from './nodes.ts';
import { LOCK_FILE } from './own-files.ts';
import { checkNoForeignClusterFile, nodeHasFiles, prepareDemo, requiredFreeAddresses, resetDemo } from './plan.ts';
import { DemoProcesses, type NodeFlags } from './processes.ts';
import { chooseRedisAddresses } from './redis-ports.ts';
import { deleteOrphanedDatabase, hasPasswordFile } from './region-database.ts';
import type { DemoSettings, Engine } from './settings.ts';
import { parseShape, type ShapeFlags } from './shape.ts';
import { waitUntilHealthy } from './wait-for-regions.ts';
import { welcomeLines } from './welcome.ts';

interface DemoFlags extends ShapeFlags {
  /** False with `--no-wan`. */
  readonly wan: boolean;
  readonly dataDir?: string;
  readonly engine?: string;
  readonly cache?: string;
  readonly secure?: boolean;
  readonly verbose?: boolean;
  readonly reset?: boolean;
}

/** The demo's options that do not affect its cluster file. */
interface RunOptions extends NodeFlags {
  readonly redisListen: string | undefined;
  readonly cacheProgram: string | undefined;
  /** Whether the user specified the data directory. */
  readonly hasOwnDataDir: boolean;
}

const PORTS_WAIT_MS = 3_000;
/** Runs the nodes of all regions until a stop signal arrives. */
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
  const { settings, options } = parseDemoFlags(flags, dependencies);
  const { dataDir } = settings;
  checkNoForeignClusterFile(dataDir);
  makeDirectory(dataDir, '--data-dir');
  const lock = dependencies.lockFile(join(dataDir, LOCK_FILE));
  if (!lock) {
    const inUse = `Another demo uses ${dataDir}. Stop it, or choose another --data-dir.`;
    throw new CommandFailure(EXIT.usage, inUse);
  }
  try {
    if (flags.reset) resetDemo(dataDir);
    const isFirstPostgresStart = settings.engine === 'postgres' && !hasPasswordFile(dataDir);
    const file = prepareDemo(settings);
    // A killed demo leaves this file behind.
    rmSync(join(dataDir, CONTROL_FILE), { force: true });
    if (isFirstPostgresStart) await deleteOrphanedDatabases(file, dataDir);
    await checkAddresses(file, settings, dependencies);
    await runCluster(file, settings, options, dependencies);
  } finally {
    lock.release();
  }
}

function parseDemoFlags(flags: DemoFlags, dependencies: Dependencies): { settings: DemoSettings; options: RunOptions } {
  const wanted = parseEngine(flags.engine);
  const {
    regions,
    basePort,
    redisListen,
    console,
    allowedHosts,
    corsOrigins = [],
  } = settingsFor(
    ['regions', 'basePort', 'redisListen', 'console', 'allowedHosts', 'corsOrigins'],
    flags,
    dependencies,
  );
  const shape = parseShape(flags, regions);
  const { dataDir, engine, isGiven } = chooseDataDir(wanted, flags, dependencies);
  if (shape.hasZones && engine === 'postgres')
    throw new SettingError(
      '--zones',
      `with PostgreSQL, the nodes of a region share one store, which has no zone; use --nodes-per-region ${shape.nodesPerRegion}`,
    );
  const hasCache = isCacheWanted(flags.cache, engine);
  const cacheProgram = hasCache ? findCacheProgram(dependencies.env) : undefined;
  const { wan, verbose = false, secure: isSecure = false } = flags;
  if (!isSecure && redisListen !== undefined && redisListen !== 'off' && !isLoopbackAddress(redisListen))
    throw new SettingError(
      '--redis-listen',
      `anyone who reaches ${redisListen} could read and delete everything. Add --secure, or listen on 127.0.0.1`,
    );
  return {
    settings: { ...shape, basePort, dataDir, engine, hasCache, isSecure },
    options: { wan, verbose, console, allowedHosts, corsOrigins, redisListen, cacheProgram, hasOwnDataDir: isGiven },
  };
}

async function checkAddresses(file: ClusterFile, settings: DemoSettings, { env }: Dependencies): Promise<void> {
  const { basePort, hasCache } = settings;
  const addresses = [...requiredFreeAddresses(nodesOf(file), settings), ...(hasCache ? [cacheAddress(basePort)] : [])];
  await checkPortsAreFree(addresses, PORTS_WAIT_MS, () => adviceOnPorts(addresses, basePort, env));
  await checkFetchAllowsPorts(nodesOf(file).map(({ http }) => http));
}

/**
 * If PostgreSQL cannot use the demo's directory, its data is stored elsewhere, and survives when the user deletes that
 * directory. This function deletes such leftover data, which is unusable because its password was in the directory.
 */
async function deleteOrphanedDatabases(file: ClusterFile, directory: string): Promise<void> {
  const nodes = nodesOf(file).filter(({ name }) => !nodeHasFiles(name, directory));
  await Promise.all(nodes.map(({ name }) => deleteOrphanedDatabase(name, directory)));
}

async function runCluster(
  file: ClusterFile,
  settings: DemoSettings,
  options: RunOptions,
  dependencies: Dependencies,
): Promise<void> {
  const { dataDir, basePort } = settings;
  const nodes = nodesOf(file);
  const redis = await chooseRedisAddresses(options.redisListen, basePort, nodes.length);
  const protection = settings.isSecure
    ? await setUpSecurity(
        dataDir,
        nodes.map(({ name }) => name),
      )
    : NO_SECURITY;
  const processes = new DemoProcesses(settings, protection, options, dependencies);
  const stopping = new AbortController();
  const { signal } = stopping;
  const stopped = new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
  const running: RunningDemo = { file, settings, protection, processes, redisListen: options.redisListen, signal };
  let release = (): void => {};
  try {
    await processes.startDatabases(nodes);
    if (options.cacheProgram !== undefined) await processes.startCache(options.cacheProgram);
    release = onStopSignals(
      dependencies.signals,
      () => stopping.abort(),
      () => processes.kill(),
    );
    onParentGone(dependencies.signals, () => stopping.abort());
    for (const [at, node] of nodes.entries()) processes.startNode(node, file, redis[at]);
    // `joined` is the revision of the cluster file that added a node, from 1. Wait for the original nodes first,
    // because the later ones may still have to be added to the layout.
    await processes.waitUntilReady(
      nodes.filter(({ joined }) => joined === 1),
      signal,
    );
    await joinLateNodes(running, (text) => dependencies.stdout.write(`${text}\n`));
    await Promise.all(nodes.map(({ http }) => waitUntilHealthy(protection.clientOf(http), signal)));
    const control = await serveControlChannel(settings, async (region) => {
      const added = await addNodeToDemo(running, region);
      dependencies.stdout.write(`${added.node} has joined at ${added.url}\n`);
      return added;
    });
    if (!signal.aborted) printWelcome(running, redis, options, dependencies);
    await stopped;
    dependencies.stdout.write('stopping\n');
    await control.close();
  } finally {
    stopping.abort();
    await processes.stop();
    release();
  }
}

function printWelcome(
  { file, protection, processes }: RunningDemo,
  redis: readonly string[],
  { wan, console, hasOwnDataDir }: RunOptions,
  dependencies: Dependencies,
): void {
  const { out } = styles(dependencies);
  const { stdout } = dependencies;
  const nodes = nodesOf(file);
  const features = { hasWan: wan, hasConsole: console === 'on', redis, hasOwnDataDir };
  stdout.write(`${welcomeLines(file, protection, features, dependencies, out).join('\n')}\n`);
  // The process ids of many nodes would not fit on one line. Each id is also in a file in the data directory.
  const ids =
    nodes.length > file.regions.length
      ? 'are in the .pid files of the data directory'
      : nodes.map(({ name }) => `${name} ${processes.pidOf(name)}`).join(', ');
  stdout.write(`${out('dim', `processes ${ids}`)}\n${out('dim', 'Press Ctrl-C to stop.')}\n`);
  stdout.write('ready\n');
}

function isCacheWanted(cache: string | undefined, engine: Engine): boolean {
  if (cache === undefined || cache === 'off') return false;
  if (cache !== 'redis') throw new SettingError('--cache', `expected redis or off, found '${cache}'`);
  if (engine !== 'postgres')
    throw new SettingError(
      '--cache',
      'only PostgreSQL has a cache; add --engine postgres (with "make run": ENGINE=postgres)',
    );
  return true;
}

function parseEngine(engine: string | undefined): Engine | undefined {
  if (engine === undefined || engine === 'leveldb' || engine === 'postgres') return engine;
  throw new SettingError('--engine', `expected leveldb or postgres, found '${engine}'`);
}
