// Detects two clusters sharing one database. Nodes of different clusters cannot connect to each other, so each running node
// keeps a presence row in its database. An advisory lock would not work behind a pooler, and would be released when an idle
// node disconnects. The rows are in "notes", the table of metadata entries.
// A row's key is the column `tag`, and its JSON content is the column `notes`.

import type { Clock } from '../../ports/clock.ts';
import { StoreOpenError } from '../../ports/store.ts';
import { IDLE_MS_MAX } from '../shared-store/shared-view.ts';
import type { Connections } from './connections.ts';
import { bind } from './pipeline.ts';
import { type PostgresReads, queryRows } from './reads.ts';
import { CLOSE_TIMEOUT_MS, describeDatabase } from './settings.ts';
import { namedStatement, type Statement } from './statement.ts';

/** How often a node checks that its row exists. An *idle* node, whose store is not in use, does not check. */
const CHECK_MS = 1_000;
/** How long a running node gets to write its row again, after a starting node has deleted the row as a test. */
const REWRITE_WAIT_MS = 4 * CHECK_MS;
/** The delay before the next check, after a check has failed. */
const AFTER_FAILURE_MS = 10_000;
/** How often a node updates the timestamp in its row. */
const RENEW_MS = 600_000;
/** How long a row stays valid. An idle node renews its row only when it wakes. The extra margin allows for clock skew. */
const VALID_MS = IDLE_MS_MAX + 3 * RENEW_MS;
const IS_PRESENCE_ROW = "tag LIKE 'node:%'";
/**
 * Makes a write of a presence row commit asynchronously. Its node rewrites a lost row anyway, and waiting for a
 * stopped standby would block a read connection.
 */
const ASYNC_COMMIT = namedStatement('without_wait', "SELECT set_config('synchronous_commit', 'off', true)");

/** The node that uses the database (not a PostgreSQL role). */
export interface DatabaseUser {
  readonly cluster: string;
  readonly node: string;
  /** A hash of the cluster's secret and the node's peer address. It stays the same if the cluster is renamed. */
  readonly fingerprint: string;
  /** The fingerprints of all nodes of this store in the node's cluster file. */
  readonly clusterFingerprints: readonly string[];
  /** Whether the node would give its cluster's name to a store with these metadata entries. */
  takesOver(metadataEntries: ReadonlyMap<string, string>): boolean;
}

/** The content of a presence row. */
interface PresenceRow extends Pick<DatabaseUser, 'cluster' | 'node' | 'fingerprint'> {
  /** Identifies the database. The value differs in a copy of the database. */
  readonly database: string;
  /** When the node last renewed the row, rounded down to a multiple of `RENEW_MS`. */
  readonly atMs: number;
}

interface Dependencies {
  readonly connections: Connections;
  readonly reads: PostgresReads;
  readonly clock: Clock;
}

function statementsFor(schema: string) {
  const table = `"${schema}".notes`;
  return {
    all: namedStatement('all_nodes', `SELECT notes FROM ${table} WHERE ${IS_PRESENCE_ROW}`),
    find: namedStatement('find_node', `SELECT 1 FROM ${table} WHERE tag = $1 AND notes = $2`),
    save: namedStatement(
      'save_node',
      `INSERT INTO ${table} (tag, notes) VALUES ($1, $2) ON CONFLICT (tag) DO UPDATE SET notes = excluded.notes`,
    ),
    remove: namedStatement('remove_node', `DELETE FROM ${table} WHERE tag = $1`),
  };
}

export class Presence {
  readonly #dependencies: Dependencies;
  readonly #user: DatabaseUser;
  readonly #sql: ReturnType<typeof statementsFor>;
  #dueAtMs = Number.NEGATIVE_INFINITY;
  #runningRenewal: Promise<void> | undefined;

  constructor(dependencies: Dependencies, user: DatabaseUser) {
    this.#dependencies = dependencies;
    this.#user = user;
    this.#sql = statementsFor(dependencies.connections.settings.schema);
  }

  /**
   * Checks that no other cluster uses this database. Another cluster's presence row (an *entry*) may be a leftover,
   * from a crash or in a copy of the database. So it is deleted, to see whether a running node restores it.
   * @throws StoreOpenError IN_USE if a node of another cluster runs on this database
   */
  async rejectOtherClusters(): Promise<void> {
    const entries = await this.#entriesOfOtherClusters();
    if (entries.length === 0) return;
    const { clock, connections } = this.#dependencies;
    const idleEntry = entries.find((entry) => this.#mayBeIdle(entry));
    if (idleEntry) {
      const sql = `DELETE FROM ${connections.settings.schema}.notes WHERE ${IS_PRESENCE_ROW}`;
      throw this.#inUseError(idleEntry, `If that node has crashed, or this database is a copy, run: ${sql}`);
    }
    for (const entry of entries) await this.#write(this.#sql.remove, rowKeyFor(entry));
    await new Promise<void>((resolve) => clock.timer(REWRITE_WAIT_MS, resolve));
    const [rewrittenEntry] = await this.#entriesOfOtherClusters();
    if (rewrittenEntry) throw this.#inUseError(rewrittenEntry, 'To rename a cluster, stop all its nodes first');
  }

  /** Writes this node's row if it is missing or outdated, at most once per `CHECK_MS`. Never rejects. */
  renewIfDue(): Promise<void> | undefined {
    const { clock } = this.#dependencies;
    if (clock.monotonicMs() < this.#dueAtMs) return undefined;
    this.#runningRenewal ??= this.#renew()
      .then(
        () => CHECK_MS,
        () => AFTER_FAILURE_MS,
      )
      .then((pauseMs) => {
        this.#dueAtMs = clock.monotonicMs() + pauseMs;
        this.#runningRenewal = undefined;
      });
    return this.#runningRenewal;
  }

  /** Deletes this node's row. If the database does not respond in time, the row remains, as after a crash. */
  leave(): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.#dependencies.clock.timer(CLOSE_TIMEOUT_MS / 2, resolve);
      void Promise.resolve(this.#runningRenewal)
        .then(() => this.#write(this.#sql.remove, rowKeyFor(this.#user)))
        .then(cancel, cancel)
        .then(resolve);
    });
  }

  async #renew(): Promise<void> {
    const { cluster, node, fingerprint } = this.#user;
    const atMs = RENEW_MS * Math.floor(this.#dependencies.clock.wallMs() / RENEW_MS);
    const entry: PresenceRow = { cluster, node, fingerprint, database: this.#databaseIdentity, atMs };
    const values = [rowKeyFor(entry), JSON.stringify(entry)];
    const found = await this.#dependencies.reads.run(this.#sql.find, ...values);
    if (found.length === 0) await this.#write(this.#sql.save, ...values);
  }

  get #databaseIdentity(): string {
    const { settings, systemIdentifier = '' } = this.#dependencies.connections;
    return `${systemIdentifier} ${describeDatabase(settings)} ${settings.schema}`;
  }

  /**
   * Whether the row may belong to a node that is running but idle. An idle node would not restore a deleted row, so
   * deleting it proves nothing. A row with the fingerprint of a node in this node's cluster file is from this cluster
   * under its former name. It never counts as idle, so that a cluster can be renamed after a crash.
   */
  #mayBeIdle({ fingerprint, database, atMs }: PresenceRow): boolean {
    if (database !== this.#databaseIdentity || this.#user.clusterFingerprints.includes(fingerprint)) return false;
    return this.#dependencies.clock.wallMs() - atMs < VALID_MS;
  }

  async #entriesOfOtherClusters(): Promise<readonly PresenceRow[]> {
    const rows = await this.#dependencies.reads.run(this.#sql.all);
    return rows
      .map(([text]) => JSON.parse(String(text)) as PresenceRow)
      .filter(({ cluster }) => cluster !== this.#user.cluster);
  }

  #write(statement: Statement, ...values: readonly string[]): Promise<unknown> {
    return this.#dependencies.connections.withPooledConnection((connection) =>
      queryRows(connection, bind(ASYNC_COMMIT), bind(statement, ...values)),
    );
  }

  #inUseError({ cluster, node }: PresenceRow, furtherAdvice: string): StoreOpenError {
    const databaseAddress = describeDatabase(this.#dependencies.connections.settings);
    return new StoreOpenError(
      'IN_USE',
      `the database ${databaseAddress} is in use by node ${node} of the cluster ${cluster}: give ${this.#user.cluster} its own database or schema. ${furtherAdvice}`,
    );
  }
}

function rowKeyFor({ cluster, node }: Pick<PresenceRow, 'cluster' | 'node'>): string {
  return `node:${cluster}:${node}`;
}
