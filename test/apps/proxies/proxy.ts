import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cacheDirectory } from '../../support/cache-directory.ts';
import { eventually } from '../../support/eventually.ts';
import { freeBasePort } from '../../support/free-ports.ts';
import { ask } from '../../support/http.ts';
import { requireSystemPackage } from '../../support/system-packages.ts';
import type { Configuration } from './configurations.ts';

export interface RunningProxy extends AsyncDisposable {
  readonly url: string;
}

interface Program {
  /** Keeps it in the foreground, in one process. */
  readonly args: readonly string[];
  /** Adds what it needs to run in a directory of its own. That changes nothing about requests. */
  confined(text: string): string;
}

const FILE = 'proxy.conf';
const NGINX_DIRECTORIES = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map(
  (kind) => `${kind}_temp_path ${kind};`,
);
const APACHE_MODULES = 'mpm_event authz_core slotmem_shm proxy proxy_http proxy_balancer lbmethod_byrequests';

const PROGRAMS: Readonly<Record<Configuration['program'], Program>> = {
  nginx: {
    args: ['-p', '.', '-c', FILE, '-e', 'stderr', '-g', 'daemon off; master_process off; pid nginx.pid;'],
    confined: (text) => text.replace('http {', `http { access_log off; ${NGINX_DIRECTORIES.join(' ')}`),
  },
  haproxy: { args: ['-db', '-n', '1000', '-f', FILE], confined: (text) => text },
  apache2: {
    args: ['-X', '-d', '.', '-f', FILE],
    confined(text) {
      const modules = ['/', join(cacheDirectory('debian-apache2'), 'root')]
        .map((root) => join(root, 'usr/lib/apache2/modules'))
        .find((directory) => existsSync(join(directory, 'mod_proxy.so')));
      return [
        ...APACHE_MODULES.split(' ').map((name) => `LoadModule ${name}_module ${modules}/mod_${name}.so`),
        ...(process.getuid?.() === 0 ? ['User nobody', 'Group nogroup'] : []),
        'ServerName localhost\nDefaultRuntimeDir .\nPidFile apache.pid\nErrorLog apache.log',
        text,
      ].join('\n');
    },
  },
};

/** Starts a real proxy in front of these nodes, given as `host:port`, and waits until one responds through it. */
export async function startProxy(configuration: Configuration, nodes: readonly string[]): Promise<RunningProxy> {
  const { program, name } = configuration;
  requireSystemPackage(program);
  const front = `127.0.0.1:${await freeBasePort(1)}`;
  const directory = await mkdtemp(join(tmpdir(), 'meridian-proxy-'));
  // Apache gives up root.
  await chmod(directory, 0o755);
  await writeFile(join(directory, FILE), PROGRAMS[program].confined(configuration.text({ front, nodes })));
  const child = spawn(program, PROGRAMS[program].args, { cwd: directory, stdio: ['ignore', 'ignore', 'pipe'] });
  const ended = once(child, 'close');
  const kill = () => void child.kill(program === 'apache2' ? 'SIGTERM' : 'SIGKILL');
  process.once('exit', kill);
  let log = '';
  child.stderr.on('data', (text: Buffer) => {
    log += text.toString();
  });
  const proxy = {
    url: `http://${front}`,
    async [Symbol.asyncDispose]() {
      process.off('exit', kill);
      kill();
      await ended;
      await rm(directory, { recursive: true, force: true });
    },
  };
  const isOver = async () => child.exitCode !== null || (await ask(`${proxy.url}/health/live`)).status === 200;
  await eventually(isOver, { what: name });
  if (child.exitCode === null) return proxy;
  await proxy[Symbol.asyncDispose]();
  throw new Error(`${name} has ended:\n${log}`);
}
