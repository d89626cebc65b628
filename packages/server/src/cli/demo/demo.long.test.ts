// @module-tag release/operations

import { type ChildProcess, spawn } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { bundleInto } from '../../../../../test/support/bundle.ts';
import { eventually } from '../../../../../test/support/eventually.ts';
import { freeBasePort } from '../../../../../test/support/free-ports.ts';
import { resolveAccessibleDirectory, serverUser } from '../postgres/postgres-programs.ts';
import { lookUpRegionLocation, prepareDemo } from './plan.ts';

const MAIN = join(import.meta.dirname, 'fake-main.testing.ts');
const CACHE = join(import.meta.dirname, '../../../../../node_modules/.cache');
/** How far the ports between nodes, and those of databases, are above the HTTP ports. */
const PORT_OFFSETS = [1_000, 2_000, 3_000] as const;

class DemoProcess {
  readonly child: ChildProcess;
  out = '';
  err = '';
  readonly ended: Promise<number | null>;

  constructor(args: readonly string[], more: readonly 'ipc'[] = []) {
    this.child = spawn(
      process.execPath,
      [main, 'demo', '--base-port', String(basePort), '--data-dir', directory, ...args],
      {
        stdio: ['ignore', 'pipe', 'pipe', ...more],
        env: { ...process.env, NODE_COMPILE_CACHE: join(program, 'cache') },
      },
    );
    this.child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      this.out += text;
    });
    this.child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.err += text;
    });
    // Node emits no `close` event if this side has closed the channel.
    this.ended = new Promise((resolve) => this.child.once(more.length === 0 ? 'close' : 'exit', resolve));
    started.push(this);
  }

  async prints(text: string | RegExp): Promise<void> {
    await until(
      () => (typeof text === 'string' ? this.out.includes(text) : text.test(this.out)),
      () => `waiting for ${text}: ${this.out}${this.err}`,
    );
  }
}

let program: string;
let main: string;
let directory: string;
let started: DemoProcess[];
let basePort: number;
beforeAll(async () => {
  mkdirSync(CACHE, { recursive: true });
  program = mkdtempSync(join(CACHE, 'demo-'));
  main = await bundleInto(program, MAIN);
  basePort = await freeBasePort(3, ...PORT_OFFSETS);
});
afterAll(() => rmSync(program, { recursive: true, force: true }));
beforeEach(() => {
  started = [];
  directory = mkdtempSync(join(tmpdir(), 'meridian-demo-'));
});
afterEach(async () => {
  for (const { child, ended } of started) {
    child.kill('SIGTERM');
    await ended;
  }
  rmSync(directory, { recursive: true, force: true });
});

async function until(condition: () => boolean, describe: () => string): Promise<void> {
  await eventually(async () => condition(), { what: 'the demo' }).catch(() => {
    throw new Error(describe());
  });
}

const portInUse = (port: number) => new RegExp(`^meridian: Another process uses port ${port}\\.[^\\n]*\\n$`);
const pidOf = (node: string) => Number(readFileSync(join(directory, `${node}.pid`), 'utf8'));
const isAlive = (pid: number) => {
  try {
    process.kill(pid, 0);
    return true;
  } catch {
    return false;
  }
};

describe('demo', () => {
  it('serves each region on its port, and stops cleanly after several Ctrl-C', async () => {
    const demo = new DemoProcess([]);
    await demo.prints(/^ready$/m);
    for (const [at, region] of ['us-east', 'eu-central', 'ap-northeast'].entries()) {
      const health = await (await fetch(`http://127.0.0.1:${basePort + at}/health`)).json();
      expect(health).toMatchObject({ node: `${region}-1`, region });
    }
    expect(readFileSync(join(directory, 'us-east-1.log'), 'utf8')).toContain(
      '"allowedHosts":["localhost","*.localhost","127.0.0.1","[::1]"]',
    );
    expect(statSync(join(directory, 'cluster.secret')).mode & 0o777).toBe(0o600);
    const pids = ['us-east-1', 'eu-central-1', 'ap-northeast-1'].map(pidOf);
    for (let times = 0; times < 3; times++) demo.child.kill('SIGINT');
    expect(await demo.ended).toBe(0);
    expect(pids.filter(isAlive)).toEqual([]);
  });

  it('restarts a region whose process ended, and prints that', async () => {
    const demo = new DemoProcess(['--regions', 'us-east,eu-west']);
    await demo.prints(/^ready$/m);
    const pid = pidOf('eu-west-1');
    process.kill(pid, 'SIGKILL');
    await demo.prints('eu-west-1 ended (SIGKILL), restarting in 3 s');
    await demo.prints('eu-west-1 restarted as process');
    expect(pidOf('eu-west-1')).not.toBe(pid);
    expect(isAlive(pidOf('us-east-1'))).toBe(true);
  });

  it('stops when its parent process closes the IPC channel', async () => {
    const demo = new DemoProcess(['--regions', 'us-east'], ['ipc']);
    await demo.prints(/^ready$/m);
    const pid = pidOf('us-east-1');
    demo.child.disconnect();
    expect(await demo.ended).toBe(0);
    expect(isAlive(pid)).toBe(false);
  });

  it('leaves no node running after it is killed, and starts again with its data', async () => {
    const demo = new DemoProcess(['--regions', 'us-east']);
    await demo.prints(/^ready$/m);
    const secret = readFileSync(join(directory, 'cluster.secret'), 'utf8');
    const pid = pidOf('us-east-1');
    demo.child.kill('SIGKILL');
    const again = new DemoProcess(['--regions', 'us-east,eu-west']);
    await again.prints(/^ready$/m);
    // The port is free a moment before the process ends.
    await expect.poll(() => isAlive(pid)).toBe(false);
    expect(readFileSync(join(directory, 'cluster.secret'), 'utf8')).toBe(secret);
  });

  it('starts empty with --reset, and keeps files that are not its own', async () => {
    const first = new DemoProcess(['--regions', 'us-east,eu-west']);
    await first.prints(/^ready$/m);
    first.child.kill('SIGTERM');
    await first.ended;
    writeFileSync(join(directory, 'notes.txt'), 'mine');
    const secret = readFileSync(join(directory, 'cluster.secret'), 'utf8');
    const second = new DemoProcess(['--regions', 'us-east', '--reset']);
    await second.prints(/^ready$/m);
    expect(readFileSync(join(directory, 'cluster.secret'), 'utf8')).not.toBe(secret);
    expect(readdirSync(directory).filter((entry) => entry.startsWith('eu-west'))).toEqual([]);
    expect(readFileSync(join(directory, 'notes.txt'), 'utf8')).toBe('mine');
  });

  it('rejects --reset in the directory of another cluster', async () => {
    const cluster = readFileSync(join(import.meta.dirname, '../../../../../deploy/compose/cluster.yaml'), 'utf8');
    writeFileSync(join(directory, 'cluster.yaml'), cluster);
    const demo = new DemoProcess(['--reset']);
    expect(await demo.ended).toBe(2);
    expect(demo.err).toContain('nothing was deleted');
    expect(readFileSync(join(directory, 'cluster.yaml'), 'utf8')).toBe(cluster);
  });

  it('rejects a directory in use, missing regions and ports in use, with one line', async () => {
    const first = new DemoProcess(['--regions', 'us-east,eu-west']);
    await first.prints(/^ready$/m);
    const second = new DemoProcess(['--regions', 'us-east,eu-west']);
    expect(await second.ended).toBe(2);
    expect(second.err).toMatch(/^meridian: Another demo uses [^\n]*\n$/);
    first.child.kill('SIGTERM');
    await first.ended;
    const fewer = new DemoProcess(['--regions', 'us-east']);
    expect(await fewer.ended).toBe(2);
    expect(fewer.err).toMatch(/^meridian: .*holds data of eu-west too; use --regions us-east,eu-west[^\n]*\n$/);
    const taken = createServer();
    await new Promise<void>((resolve) => taken.listen(basePort, '127.0.0.1', resolve));
    const third = new DemoProcess(['--regions', 'us-east,eu-west']);
    expect(await third.ended).toBe(2);
    taken.close();
    expect(third.err).toMatch(portInUse(basePort));
  });

  it('accepts another engine and other regions if no earlier start succeeded', async () => {
    const taken = createServer();
    await new Promise<void>((resolve) => taken.listen(basePort, '127.0.0.1', resolve));
    for (const args of [
      ['--regions', 'us-east,eu-west'],
      ['--regions', 'us-east', '--engine', 'postgres'],
    ]) {
      const tried = new DemoProcess(args);
      expect(await tried.ended).toBe(2);
      expect(tried.err).toMatch(portInUse(basePort));
    }
    taken.close();
  });

  it('rejects a port that browsers block', async () => {
    const demo = new DemoProcess(['--regions', 'us-east,eu-west', '--base-port', '10079']);
    expect(await demo.ended).toBe(2);
    expect(demo.err).toMatch(/^meridian: Browsers refuse to connect to port 10080\.[^\n]*\n$/);
  });

  it('rejects a database port that is in use', async () => {
    const taken = createServer();
    await new Promise<void>((resolve) => taken.listen(basePort + PORT_OFFSETS[1] + 1, '127.0.0.1', resolve));
    const demo = new DemoProcess(['--regions', 'us-east,eu-west', '--engine', 'postgres']);
    const code = await demo.ended;
    taken.close();
    expect(code).toBe(2);
    expect(demo.err).toMatch(portInUse(basePort + PORT_OFFSETS[1] + 1));
  });

  it('ends if one database cannot start, after the others have started or failed', async () => {
    // If this test runs as root, the servers run as another user, who must be able to enter this directory.
    chmodSync(directory, 0o755);
    const places = ['us-east', 'eu-west'].map(lookUpRegionLocation);
    prepareDemo({ places, basePort, nodesPerRegion: 1, dataDir: directory, engine: 'postgres', isSecure: false });
    mkdirSync(join(directory, 'us-east-1.postgres'));
    writeFileSync(join(directory, 'us-east-1.postgres', 'PG_VERSION'), 'none');
    const demo = new DemoProcess(['--regions', 'us-east,eu-west', '--engine', 'postgres']);
    expect(await demo.ended).toBe(1);
    expect(demo.err).toMatch(
      /^meridian: PostgreSQL at .*us-east-1.postgres: the server exited during startup[^\n]*\n$/,
    );
    expect(readdirSync(join(directory, 'eu-west-1.postgres'))).not.toContain('postmaster.pid');
  });

  it('starts a database whose first start was interrupted', async () => {
    chmodSync(directory, 0o755);
    const first = new DemoProcess(['--regions', 'us-east', '--engine', 'postgres']);
    const isBegun = () =>
      readdirSync(directory, { recursive: true, encoding: 'utf8' }).some((path) => path.endsWith('PG_VERSION'));
    await until(isBegun, () => first.err);
    first.child.kill('SIGKILL');
    await first.ended;
    const again = new DemoProcess(['--regions', 'us-east', '--engine', 'postgres']);
    await again.prints(/^ready$/m);
    again.child.kill('SIGTERM');
    await again.ended;
  });

  it.runIf(process.getuid?.() === 0)(
    'starts empty if its directory was deleted but a substitute directory has old databases',
    async () => {
      const substitute = resolveAccessibleDirectory(join(directory, 'us-east-1.postgres'), serverUser());
      expect(substitute.startsWith(directory)).toBe(false);
      try {
        mkdirSync(substitute);
        writeFileSync(join(substitute, 'PG_VERSION'), 'of a demo whose password is gone');
        const demo = new DemoProcess(['--regions', 'us-east', '--engine', 'postgres']);
        await demo.prints(/^ready$/m);
        demo.child.kill('SIGTERM');
        await demo.ended;
        writeFileSync(join(substitute, 'kept'), '');
        const again = new DemoProcess(['--regions', 'us-east', '--engine', 'postgres']);
        await again.prints(/^ready$/m);
        expect(readdirSync(substitute)).toContain('kept');
        again.child.kill('SIGTERM');
        await again.ended;
      } finally {
        rmSync(substitute, { recursive: true, force: true });
      }
    },
  );
});
