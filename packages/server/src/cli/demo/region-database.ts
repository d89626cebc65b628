import { randomBytes } from 'node:crypto';
import { createWriteStream, existsSync, readFileSync, type WriteStream, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { deleteFallbackDirectory, PostgresServer } from '../postgres/postgres-server.ts';
import { RESTART_DELAY_MS } from './supervised-process.ts';

export const PASSWORD_FILE = 'postgres.password';

export interface RegionDatabaseOptions {
  /** The first node that uses the database. The database's files are named after it. */
  readonly node: string;
  /** The demo's directory, which holds the database's data and log. */
  readonly demoDirectory: string;
  readonly port: number;
  /** Called with the reason if the server exits before `stop`, or a restart fails. */
  readonly onUnexpectedExit: (how: string) => void;
  readonly onRestart: (pid: number | undefined) => void;
}

/** The PostgreSQL server of one store in `meridian demo`. It is restarted if it exits before `stop`. */
export class RegionDatabase {
  readonly #options: RegionDatabaseOptions;
  readonly #server: PostgresServer;
  readonly #log: WriteStream;
  #restartTimer: NodeJS.Timeout | undefined;
  #isStopping = false;

  constructor(options: RegionDatabaseOptions) {
    const { node, demoDirectory: directory, port } = options;
    this.#options = options;
    this.#log = createWriteStream(join(directory, `${node}.postgres.log`), { flags: 'a' });
    this.#log.on('error', () => {});
    this.#server = new PostgresServer({
      directory: dataDirectoryOf(node, directory),
      port,
      password: readFileSync(ensurePasswordFile(directory), 'utf8').trim(),
      onLine: (line) => this.#log.write(`${line}\n`),
      onUnexpectedExit: (how) => this.#handleEnd(how),
    });
  }

  start(): Promise<void> {
    return this.#server.start();
  }

  #handleEnd(how: string): void {
    if (this.#isStopping) return;
    this.#options.onUnexpectedExit(how);
    this.#restartTimer = setTimeout(() => {
      this.#server.start().then(
        () => this.#options.onRestart(this.#server.pid),
        (error: unknown) => this.#handleEnd((error as Error).message),
      );
    }, RESTART_DELAY_MS);
  }

  async stop(): Promise<void> {
    this.#isStopping = true;
    clearTimeout(this.#restartTimer);
    await this.#server.stop();
    this.#log.end();
  }
}

function dataDirectoryOf(node: string, directory: string): string {
  return join(directory, `${node}.postgres`);
}

/** Whether the password file exists, which the demo's databases need. False before the first start with PostgreSQL. */
export function hasPasswordFile(directory: string): boolean {
  return existsSync(join(directory, PASSWORD_FILE));
}

/**
 * Deletes a database that an earlier demo left behind. If PostgreSQL cannot use the demo's directory, its data is
 * stored in a substitute directory, which survives when the user deletes the demo's directory.
 */
export function deleteOrphanedDatabase(node: string, directory: string): Promise<void> {
  return deleteFallbackDirectory(dataDirectoryOf(node, directory));
}

/** The path of the password file for all databases of a demo, readable only by its owner. Creates the file if it does not exist. */
export function ensurePasswordFile(directory: string): string {
  const path = join(directory, PASSWORD_FILE);
  if (!existsSync(path)) writeFileSync(path, `${randomBytes(18).toString('base64url')}\n`, { mode: 0o600 });
  return path;
}
