import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createClient } from '@redis/client';
import { eventually } from '../eventually.ts';
import { freeBasePort } from '../free-ports.ts';
import { requireSystemPackage } from '../system-packages.ts';

export interface RedisOptions {
  /** Servers of a cluster talk to each other on a second port, this far above the first. */
  readonly clusterPortOffset?: number;
  readonly password?: string;
  /** The path of another server than `redis-server`, such as Valkey. */
  readonly program?: string;
  readonly settings?: readonly string[];
}

/** A Redis server on a free loopback port. It keeps nothing on disk. */
export class RedisServerProcess {
  readonly port: number;
  readonly #options: RedisOptions;
  readonly #directory: string;
  #process: ChildProcess | undefined;

  private constructor(port: number, options: RedisOptions) {
    this.port = port;
    this.#options = options;
    this.#directory = mkdtempSync(join(tmpdir(), 'meridian-redis-'));
  }

  static async start(options: RedisOptions = {}, port?: number): Promise<RedisServerProcess> {
    if (options.program === undefined) requireSystemPackage('redis-server');
    const server = new RedisServerProcess(port ?? (await freeBasePort(1)), options);
    await server.start();
    return server;
  }

  get url(): string {
    const login = this.#options.password === undefined ? '' : `:${this.#options.password}@`;
    return `redis://${login}127.0.0.1:${this.port}`;
  }

  async start(): Promise<void> {
    if (this.#process) throw new Error('The server is already running.');
    const { clusterPortOffset, password, program = 'redis-server', settings = [] } = this.#options;
    const cluster = clusterPortOffset
      ? ['--cluster-enabled', 'yes', '--cluster-port', String(this.port + clusterPortOffset)]
      : [];
    const args = [
      '--port',
      String(this.port),
      '--bind',
      '127.0.0.1',
      '--dir',
      this.#directory,
      '--save',
      '',
      '--appendonly',
      'no',
      ...cluster,
      ...settings,
      ...(password === undefined ? [] : ['--requirepass', password]),
    ];
    const child = spawn(program, args, { stdio: 'ignore' });
    this.#process = child;
    process.once('exit', this.#atExit);
    await eventually(() => this.command('PING'), { what: 'an answer of Redis', everyMs: 20 });
  }

  /** Sends one command on a new connection. */
  async command(...command: string[]): Promise<unknown> {
    const { password } = this.#options;
    const client = createClient({
      socket: { host: '127.0.0.1', port: this.port, connectTimeout: 30_000, reconnectStrategy: false },
      ...(password === undefined ? {} : { password }),
    });
    client.on('error', () => undefined);
    await client.connect();
    try {
      return await client.sendCommand(command);
    } finally {
      client.destroy();
    }
  }

  /** Stops the process, so that requests wait until `resume`. */
  pause(): void {
    this.#process?.kill('SIGSTOP');
  }

  resume(): void {
    this.#process?.kill('SIGCONT');
  }

  /** Kills the process, and its data is lost. */
  async kill(): Promise<void> {
    const child = this.#process;
    this.#process = undefined;
    process.off('exit', this.#atExit);
    if (!child || child.exitCode !== null || child.signalCode !== null) return;
    const ended = once(child, 'exit');
    child.kill('SIGKILL');
    await ended;
  }

  async stop(): Promise<void> {
    await this.kill();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  readonly #atExit = (): void => {
    this.#process?.kill('SIGKILL');
  };
}
