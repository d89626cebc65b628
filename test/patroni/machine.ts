import { type ChildProcess, execFileSync, type SpawnOptions, spawn } from 'node:child_process';
import { chownSync, closeSync, mkdirSync, openSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { parseEnv } from 'node:util';
import { serverUser } from '@meridian/server/cli/postgres/postgres-programs';
import { ROOT } from '../tiers/tiers.ts';
import type { Programs } from './programs.ts';

type Service = 'etcd' | 'patroni' | 'haproxy';

/** A directory that stands in for a machine. Its services get the same files as from Debian's systemd units. */
export class Machine {
  readonly #root: string;
  readonly #programs: Programs;
  readonly #running = new Map<Service, ChildProcess>();

  /** Runs `deploy/patroni/configure` with `role` as its argument. */
  constructor(root: string, programs: Programs, role: string, variables: Readonly<Record<string, string>>) {
    this.#root = root;
    this.#programs = programs;
    const env = { ...programs.env, ...variables, PREFIX: root, POSTGRES_BIN: programs.postgresBin };
    execFileSync(join(ROOT, 'deploy/patroni/configure'), [role], { env });
    const [home, user] = [join(root, 'var/lib/postgresql'), serverUser()];
    mkdirSync(home, { recursive: true });
    if (user) chownSync(home, user.uid, user.gid);
  }

  /** Starts those of the services that are not running. */
  start(...services: readonly Service[]): void {
    for (const service of services.filter((one) => !this.#running.has(one))) {
      const [program, args, options] = this.#command(service);
      const log = openSync(join(this.#root, `${service}.log`), 'a');
      const child = spawn(program, args, { ...options, cwd: this.#root, stdio: ['ignore', log, log] });
      closeSync(log);
      this.#running.set(service, child);
      child.once('exit', () => this.#running.delete(service));
    }
  }

  kill(service: Service, signal: 'SIGKILL' | 'SIGTERM' | 'SIGCONT' = 'SIGKILL'): void {
    this.#running.get(service)?.kill(signal);
  }

  log(service: Service): string {
    return readFileSync(join(this.#root, `${service}.log`), 'utf8');
  }

  isRunning(service: Service): boolean {
    return this.#running.has(service);
  }

  /** Signals all services and PostgreSQL. */
  signal(signal: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): void {
    // No process may react to the death of another, or start a new one.
    if (signal === 'SIGKILL') this.signal('SIGSTOP');
    for (const child of this.#running.values()) child.kill(signal);
    // PostgreSQL detaches from Patroni, and each backend has its own process group. All work in the data directory.
    const data = join(this.#root, 'var/lib/postgresql/meridian');
    for (const pid of readdirSync('/proc').map(Number).filter(Number.isInteger)) {
      try {
        const isPostgres = readlinkSync(`/proc/${pid}/exe`) === join(this.#programs.postgresBin, 'postgres');
        if (isPostgres && readlinkSync(`/proc/${pid}/cwd`) === data) process.kill(pid, signal);
      } catch {
        // The process has ended, or belongs to another user.
      }
    }
  }

  /** The arguments of `spawn` for one of Patroni's programs. */
  patroniCommand(program: 'patroni' | 'patronictl', ...args: readonly string[]): Command {
    const config = [...(program === 'patronictl' ? ['-c'] : []), join(this.#root, 'etc/patroni/config.yml')];
    const env = { ...this.#environment('etc/patroni_env.conf'), ...this.#programs.env };
    return ['python3', [join(this.#programs.patroniBin, program), ...config, ...args], { ...serverUser(), env }];
  }

  #command(service: Service): Command {
    if (service === 'patroni') return this.patroniCommand('patroni');
    const args = service === 'haproxy' ? ['-db', '-f', 'etc/haproxy/haproxy.cfg'] : [];
    return [
      service === 'etcd' ? this.#programs.etcd : service,
      args,
      { env: this.#environment(`etc/default/${service}`) },
    ];
  }

  #environment(file: string): NodeJS.ProcessEnv {
    return { PATH: process.env.PATH, ...parseEnv(readFileSync(join(this.#root, file), 'utf8')) };
  }
}

type Command = [program: string, args: readonly string[], options: Pick<SpawnOptions, 'env' | 'uid' | 'gid'>];
