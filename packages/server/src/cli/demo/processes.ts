import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterFile, ClusterNode } from '../../config/cluster-file.ts';
import { envVariableName } from '../../config/settings.ts';
import type { Dependencies } from '../dependencies.ts';
import { CommandFailure, EXIT } from '../exit-codes.ts';
import { styles } from '../output/print.ts';
import { CACHE_PROCESS_NAME, CACHE_READY_PATTERN, prepareCache } from './cache-server.ts';
import type { DemoSecurity } from './demo-security.ts';
import { formatLogLine } from './log-line.ts';
import { nodesOf, portOf } from './nodes.ts';
import { isFirstNodeOfDatabase } from './plan.ts';
import { RegionDatabase } from './region-database.ts';
import type { DemoSettings } from './settings.ts';
import { RESTART_DELAY_MS, SupervisedProcess } from './supervised-process.ts';
import { waitUntilReady } from './wait-for-regions.ts';

/** The flags with which all nodes of a demo are started. */
export interface NodeFlags {
  readonly wan: boolean;
  readonly verbose: boolean;
  readonly console: 'on' | 'off';
  readonly allowedHosts: readonly string[] | undefined;
  readonly corsOrigins: readonly string[];
}

const CACHE_START_MS_MAX = 10_000;
const CACHE_POLL_MS = 20;
/** These settings are passed to a node as flags, so they are removed from its environment. */
const VARIABLES_REPLACED_BY_FLAGS = ['cluster', 'node', 'wanLab'].map(envVariableName);

/** Supervises the nodes, databases and cache of a demo. Each process is restarted if it exits before `stop`. */
export class DemoProcesses {
  readonly #settings: DemoSettings;
  readonly #protection: DemoSecurity;
  readonly #flags: NodeFlags;
  readonly #dependencies: Dependencies;
  readonly #nodes = new Map<string, SupervisedProcess>();
  readonly #databases = new Map<string, RegionDatabase>();
  #cache: SupervisedProcess | undefined;

  constructor(settings: DemoSettings, protection: DemoSecurity, flags: NodeFlags, dependencies: Dependencies) {
    this.#settings = settings;
    this.#protection = protection;
    this.#flags = flags;
    this.#dependencies = dependencies;
  }

  /** Starts the PostgreSQL servers of these nodes, if they have any. */
  async startDatabases(nodes: readonly ClusterNode[]): Promise<void> {
    const databases = nodes.filter(isFirstNodeOfDatabase).map(({ name: node, store }) => {
      const place = { node, demoDirectory: this.#settings.dataDir, port: portOf(new URL(store).host) };
      const database = new RegionDatabase({ ...place, ...this.#restartCallbacksOf(`${node} PostgreSQL`) });
      this.#databases.set(node, database);
      return database;
    });
    if (databases.length === 0) return;
    this.#dependencies.stdout.write(
      `starting ${databases.length} PostgreSQL server${databases.length > 1 ? 's' : ''}\n`,
    );
    // Wait for all of them, even if one fails: a server that is stopped while it creates its data would still start
    // afterwards.
    const outcomes = await Promise.allSettled(databases.map((database) => database.start()));
    const failed = outcomes.find((outcome) => outcome.status === 'rejected');
    if (failed) throw new CommandFailure(EXIT.failed, (failed.reason as Error).message);
  }

  async stopDatabase(node: string): Promise<void> {
    await this.#databases.get(node)?.stop();
    this.#databases.delete(node);
  }

  async startCache(program: string): Promise<void> {
    const { dataDir, basePort } = this.#settings;
    const state = { isReady: false };
    const cache = new SupervisedProcess({
      node: CACHE_PROCESS_NAME,
      demoDirectory: dataDir,
      command: prepareCache(program, dataDir, basePort),
      env: { ...this.#dependencies.env, LC_ALL: 'C' },
      onLine: (line) => {
        state.isReady ||= CACHE_READY_PATTERN.test(line);
      },
      ...this.#restartCallbacksOf(CACHE_PROCESS_NAME),
    });
    this.#cache = cache;
    this.#dependencies.stdout.write(`starting ${program}\n`);
    cache.start();
    for (const deadlineMs = performance.now() + CACHE_START_MS_MAX; !state.isReady; await sleep(CACHE_POLL_MS))
      if (cache.unexpectedExitCount > 0 || performance.now() > deadlineMs)
        throw new CommandFailure(EXIT.failed, `${program} did not start: ${cache.lastLine || 'it printed nothing'}`);
  }

  /** `redis` is the address at which the node accepts Redis clients. */
  startNode({ name: node }: ClusterNode, file: ClusterFile, redis = 'off'): void {
    const { selfCommand, env, stderr } = this.#dependencies;
    const { wan, verbose, console, allowedHosts, corsOrigins } = this.#flags;
    const child = new SupervisedProcess({
      node,
      demoDirectory: this.#settings.dataDir,
      command: [
        ...[...selfCommand, 'serve', '--cluster', file.path, '--node', node],
        ...(wan ? ['--wan-lab'] : []),
        ...['--redis-listen', redis, '--console', console],
        ...(allowedHosts ? ['--allowed-hosts', allowedHosts.join(',')] : []),
        ...['--cors-origins', [...corsOrigins, ...this.#originsOf(file)].join(',')],
        ...this.#protection.serveFlagsOf(node),
      ],
      env: childEnvironment(env),
      onLine: (line) => {
        const shown = formatLogLine(node, line, verbose, styles(this.#dependencies).err);
        if (shown !== undefined) stderr.write(`${shown}\n`);
      },
      ...this.#restartCallbacksOf(node),
    });
    this.#nodes.set(node, child);
    child.start();
  }

  /**
   * The origins of all nodes, for CORS. Each node's web console may then call the other nodes, so that one page shows
   * both sides of a network partition.
   */
  #originsOf(file: ClusterFile): readonly string[] {
    const addresses = nodesOf(file).flatMap(({ http }) => [http, `localhost:${portOf(http)}`]);
    return addresses.map((address) => new URL(this.#protection.urlOf(address)).origin);
  }

  #restartCallbacksOf(name: string) {
    const { out } = styles(this.#dependencies);
    const say = (text: string) => void this.#dependencies.stdout.write(`${out('yellow', name)} ${text}\n`);
    return {
      onUnexpectedExit: (how: string) => say(`ended (${how}), restarting in ${RESTART_DELAY_MS / 1_000} s`),
      onRestart: (pid: number | undefined) => say(`restarted as process ${pid}`),
    };
  }

  /** @throws CommandFailure if one of these started nodes exits before it is ready, or takes too long */
  async waitUntilReady(nodes: readonly ClusterNode[], signal: AbortSignal): Promise<void> {
    await Promise.all(
      nodes.map(({ name, http }) =>
        waitUntilReady(this.#protection.clientOf(http), this.#nodes.get(name) as SupervisedProcess, signal),
      ),
    );
  }

  pidOf(node: string): number | undefined {
    return this.#nodes.get(node)?.pid;
  }

  kill(): void {
    for (const node of this.#nodes.values()) node.kill();
  }

  /** The databases stop last, because the nodes still write to them while they stop. */
  async stop(): Promise<void> {
    await Promise.all([...this.#nodes.values()].map((node) => node.stop()));
    await Promise.all([this.#cache?.stop(), ...[...this.#databases.values()].map((database) => database.stop())]);
  }
}

/** The environment of a node. It forces JSON logs, because the demo parses the log lines of its nodes. */
function childEnvironment(env: Dependencies['env']): Record<string, string | undefined> {
  const kept = Object.entries(env).filter(([variable]) => !VARIABLES_REPLACED_BY_FLAGS.includes(variable));
  return { ...Object.fromEntries(kept), [envVariableName('logFormat')]: 'json' };
}
