import { type ChildProcess, spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { hostname, tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** This relative path also works from the bundled build, which is at the same directory depth as this file. */
const PROGRAM = join(dirname(fileURLToPath(import.meta.url)), '../../../../bin/meridian');
const HOST = '127.0.0.1';
const ZONES = ['a', 'b', 'c'];
/** Includes the host name, because containers that share a temporary directory do not see each other's processes. */
const DIRECTORY_PREFIX = `meridian-test-${hostname().replaceAll(/\W/g, '')}-`;

/** Loaded before a node's program. It adds to the node's clock the milliseconds that the last message has named. */
const shiftedClock = (aheadMs: number): string => `
  const { now } = Date;
  let aheadMs = ${aheadMs};
  Date.now = () => now() + aheadMs;
  process.on('message', (message) => {
    if (typeof message === 'number') process.send((aheadMs = message));
  });`;

export interface NodeProcess {
  readonly name: string;
  readonly region: string;
  readonly endpoint: string;
  readonly redisAddress: string;
}

export interface Shape {
  readonly regions: readonly string[];
  readonly nodesPerRegion: number;
  /** Whether each node of a region is in a zone of its own. */
  readonly hasZones: boolean;
  readonly rttMs: number;
  /** Set if requests need a token. */
  readonly adminToken: string | undefined;
}

/**
 * Runs the nodes of a test cluster (`meridian/testing`), as one process each. Each has an IPC channel to this process,
 * and stops when the channel closes.
 */
export class NodeProcesses {
  readonly nodes: readonly NodeProcess[];
  readonly #directory = newDirectory();
  readonly #running = new Map<NodeProcess, { readonly child: ChildProcess; readonly exited: Promise<unknown> }>();
  #hasAnyFailed = false;
  #aheadMs = 0;

  /** `ports` has three free ports per node: for HTTP, for peers and for Redis clients. */
  constructor({ regions, nodesPerRegion, hasZones, rttMs, adminToken }: Shape, ports: readonly number[]) {
    const addressOf = (at: number, kind: number): string => `${HOST}:${ports[3 * at + kind]}`;
    const zoneOf = (at: number): string | undefined => (hasZones ? ZONES[at % nodesPerRegion] : undefined);
    this.nodes = Array.from({ length: regions.length * nodesPerRegion }, (_, at) => {
      const region = regions[Math.floor(at / nodesPerRegion)] as string;
      const name = nodesPerRegion === 1 ? region : `${region}-${1 + (at % nodesPerRegion)}`;
      return { name, region, endpoint: `http://${addressOf(at, 0)}`, redisAddress: addressOf(at, 2) };
    });
    const sha256 = adminToken && createHash('sha256').update(adminToken).digest('hex');
    const cluster = {
      cluster: 'test',
      secretFile: './secret',
      access: sha256 && { tokens: [{ name: 'admin', sha256, roles: ['admin'] }] },
      regions: regions.map((regionName) => ({
        name: regionName,
        latitude: 0,
        longitude: 0,
        nodes: this.nodes.flatMap(({ name, region }, at) =>
          region === regionName
            ? { name, http: addressOf(at, 0), peer: addressOf(at, 1), store: `./data/${name}`, zone: zoneOf(at) }
            : [],
        ),
      })),
      wan: {
        rtt: Object.fromEntries(
          regions.flatMap((one, at) => regions.slice(at + 1).map((other) => [`${one}|${other}`, rttMs])),
        ),
      },
    };
    // JSON is valid YAML.
    writeFileSync(join(this.#directory, 'cluster.yaml'), JSON.stringify(cluster));
    writeFileSync(join(this.#directory, 'secret'), randomBytes(32).toString('hex'), { mode: 0o600 });
    for (const node of this.nodes) this.start(node);
    process.once('exit', this.#discard);
  }

  get running(): readonly NodeProcess[] {
    return this.nodes.filter((node) => this.#running.has(node));
  }

  start(node: NodeProcess): void {
    if (this.#running.has(node)) return;
    const child = this.#spawn(node);
    const exited = new Promise((resolve) => child.once('exit', resolve).once('error', resolve)).then(
      () => (this.#hasAnyFailed ||= this.#running.get(node)?.child === child),
    );
    this.#running.set(node, { child, exited });
  }

  async kill(node: NodeProcess): Promise<void> {
    const { child, exited } = this.#running.get(node) ?? {};
    this.#running.delete(node);
    child?.ref();
    child?.kill('SIGKILL');
    await exited;
  }

  async advanceClocks(ms: number): Promise<void> {
    this.#aheadMs += ms;
    const confirmations = Array.from(this.#running.values(), async ({ child, exited }) => {
      child.channel?.ref();
      child.send(this.#aheadMs, () => undefined);
      await Promise.race([once(child, 'message'), exited]);
      child.channel?.unref();
    });
    await Promise.all(confirmations);
  }

  #spawn({ name, redisAddress }: NodeProcess): ChildProcess {
    // The settings of the application's own cluster must not leak into the test cluster.
    const env = Object.fromEntries(
      Object.entries(process.env).filter(([name]) => !/^(?:MERIDIAN_|NODE_OPTIONS$)/.test(name)),
    );
    env.PATH = [dirname(process.execPath), env.PATH].join(delimiter);
    env.NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(shiftedClock(this.#aheadMs))}`;
    const log = openSync(join(this.#directory, 'log'), 'a');
    const flags = [
      '--node',
      name,
      '--redis-listen',
      redisAddress,
      '--wan-lab',
      '--log-level',
      'error',
      '--queue-ms-max',
      '0',
    ];
    const child = spawn('sh', [PROGRAM, 'serve', ...flags], {
      cwd: this.#directory,
      env,
      stdio: ['ignore', log, log, 'ipc'],
    });
    closeSync(log);
    // A test that forgets `stop` must still exit.
    child.unref();
    child.channel?.unref();
    return child;
  }

  /** The nodes' log output, if one of them has exited by itself. */
  get failure(): string | undefined {
    return this.#hasAnyFailed ? readFileSync(join(this.#directory, 'log'), 'utf8').trim() : undefined;
  }

  async stop(): Promise<void> {
    process.off('exit', this.#discard);
    await Promise.all(this.nodes.map((node) => this.kill(node)));
    this.#discard();
  }

  readonly #discard = (): void => {
    for (const { child } of this.#running.values()) child.kill('SIGKILL');
    remove(this.#directory);
  };
}

/** A killed process leaves its directory behind, so each start first removes the directories of dead processes. */
function newDirectory(): string {
  for (const name of readdirSync(tmpdir())) {
    const [, pid] = new RegExp(`^${DIRECTORY_PREFIX}(\\d+)-\\w{6}$`).exec(name) ?? [];
    try {
      if (pid !== undefined && !isRunning(Number(pid))) remove(join(tmpdir(), name));
    } catch {
      // The directory belongs to another user.
    }
  }
  return mkdtempSync(join(tmpdir(), `${DIRECTORY_PREFIX}${process.pid}-`));
}

/** Retries, because a node that is still stopping may add files meanwhile. */
function remove(directory: string): void {
  rmSync(directory, { recursive: true, force: true, maxRetries: 5 });
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}

export async function freePorts(count: number): Promise<readonly number[]> {
  const servers = Array.from({ length: count }, () => createServer());
  await Promise.all(
    servers.map(
      (server) => new Promise<void>((resolve, reject) => server.once('error', reject).listen(0, HOST, resolve)),
    ),
  );
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))));
  return ports;
}
