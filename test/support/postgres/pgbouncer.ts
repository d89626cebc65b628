import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import { eventually } from '../eventually.ts';
import { freeBasePort } from '../free-ports.ts';
import { requireSystemPackage } from '../system-packages.ts';
import type { PostgresServer } from './postgres.ts';

/** PgBouncer in transaction mode, in front of a server. It has few sessions, and gives each transaction the next one. */
export class PgBouncer {
  readonly port: number;
  readonly #child: ChildProcess;
  readonly #directory: string;

  private constructor(port: number, child: ChildProcess, directory: string) {
    [this.port, this.#child, this.#directory] = [port, child, directory];
  }

  static async start(server: PostgresServer, sessions: number): Promise<PgBouncer> {
    requireSystemPackage('pgbouncer');
    const [port, directory] = [await freeBasePort(1), await mkdtemp(join(tmpdir(), 'meridian-pgbouncer-'))];
    const { user, password } = server.settings('postgres');
    const settings = [
      '[databases]',
      `* = host=127.0.0.1 port=${server.port}`,
      '[pgbouncer]',
      'listen_addr = 127.0.0.1',
      `listen_port = ${port}`,
      'unix_socket_dir =',
      'auth_type = plain',
      `auth_file = ${join(directory, 'users')}`,
      'pool_mode = transaction',
      `default_pool_size = ${sessions}`,
      'server_round_robin = 1',
      // It refuses to run as root.
      ...(process.getuid?.() === 0 ? ['user = nobody'] : []),
    ];
    await chmod(directory, 0o755);
    await writeFile(join(directory, 'users'), `"${user}" "${password}"\n`, { mode: 0o644 });
    await writeFile(join(directory, 'pgbouncer.ini'), `${settings.join('\n')}\n`, { mode: 0o644 });
    const pooler = new PgBouncer(
      port,
      spawn('pgbouncer', [join(directory, 'pgbouncer.ini')], { stdio: 'ignore' }),
      directory,
    );
    const connects = async (): Promise<boolean> => {
      const client = new pg.Client({ connectionString: server.url('postgres', port) });
      await client.connect();
      await client.end();
      return true;
    };
    await eventually(connects, { what: 'the start of PgBouncer' });
    return pooler;
  }

  async stop(): Promise<void> {
    const ended = once(this.#child, 'exit');
    if (this.#child.kill('SIGKILL')) await ended;
    await rm(this.#directory, { recursive: true, force: true });
  }
}
