import type { Client } from 'pg';
import type { Connections } from './connections.ts';
import { ensureReadCommitted } from './engines.ts';
import { toPostgresFailure } from './failures.ts';
import { type BoundStatement, bind, StatementPipeline, type StatementResult } from './pipeline.ts';
import { ignoreUnsupported } from './session-settings.ts';
import type { Statement } from './statement.ts';
import { BEGIN, COMMIT, DETECT_EXTERNAL_STORAGE, SAFEGUARDS } from './statements.ts';

/** SQLSTATE of a general warning. */
const GENERAL_WARNING = '01000';

/**
 * The connection on which a node runs its write transactions. It pipelines statements: each is sent without waiting
 * for earlier responses.
 */
export class Session {
  readonly #client: Client;
  readonly #connections: Connections;
  #isDisconnected = false;
  #hasReceivedWarning = false;
  #beginStatements: readonly BoundStatement[] = [bind(BEGIN)];
  /** The values of `hasExternalStorage` and `durabilitySettings`. */
  #storesElsewhere = false;
  #safeguards: StatementResult | undefined;

  private constructor(client: Client, connections: Connections) {
    this.#connections = connections;
    this.#client = client;
    client.on('notice', ({ code }) => {
      if (code === GENERAL_WARNING) this.#hasReceivedWarning = true;
    });
    client.on('error', () => {
      this.#isDisconnected = true;
    });
    client.on('end', () => {
      this.#isDisconnected = true;
    });
  }

  /** @throws PostgresFailure */
  static async open(connections: Connections): Promise<Session> {
    // Behind a pooler, `localSettings` is the statement that applies the session settings to each transaction.
    const { client, localSettings } = await connections.open();
    const session = new Session(client, connections);
    try {
      const [safeguards, externalStorageResult] = await Promise.all([
        // `SAFEGUARDS` turns on synchronous commits for one transaction, and returns the server's durability settings.
        // Outside a transaction it changes nothing. It runs here to show whether the engine (PostgreSQL or a compatible
        // database) supports it.
        session.#runIfSupported(SAFEGUARDS),
        session.#runIfSupported(DETECT_EXTERNAL_STORAGE),
        ensureReadCommitted(client),
      ]);
      session.#beginStatements = [
        bind(BEGIN),
        ...(safeguards ? [bind(SAFEGUARDS)] : []),
        ...(localSettings ? [localSettings] : []),
      ];
      session.#safeguards = safeguards;
      session.#storesElsewhere = (externalStorageResult?.rows.length ?? 0) > 0;
      return session;
    } catch (error) {
      session.drop();
      throw toPostgresFailure(error);
    }
  }

  /** Whether the connection is closed or broken. */
  get isDisconnected(): boolean {
    return this.#isDisconnected || this.#client.connection.stream.destroyed;
  }

  /** The statements that begin a write transaction. */
  get beginStatements(): readonly BoundStatement[] {
    return this.#beginStatements;
  }

  /** The result of `SAFEGUARDS` when the session was opened. `undefined` if the engine does not support that statement. */
  get durabilitySettings(): StatementResult | undefined {
    return this.#safeguards;
  }

  /**
   * Whether the engine stores committed data outside the server, as Neon and Aurora do. A crash of the server's machine
   * then cannot corrupt that data, regardless of the server's settings.
   */
  get hasExternalStorage(): boolean {
    return this.#storesElsewhere;
  }

  #runIfSupported(statement: Statement): Promise<StatementResult | undefined> {
    return this.run(bind(statement)).then(([result]) => result, ignoreUnsupported);
  }

  /**
   * Runs the statements in order, and stops at the first failure. A large statement must come first: the server's
   * timeouts do not apply between the statements of one call, so a client that froze while sending a large later
   * statement would keep its locks.
   * @throws PostgresFailure
   */
  run(...statements: readonly BoundStatement[]): Promise<readonly StatementResult[]> {
    return new Promise((resolve, reject) => {
      const pipeline = new StatementPipeline(...statements);
      pipeline.callback = (error, results) => {
        // `onFailure` classifies the error, and drops all connections if the server seems to be unreachable.
        if (error) reject(this.#connections.onFailure(this.#client, error));
        else resolve(results ?? []);
      };
      try {
        this.#client.query(pipeline);
      } catch (error) {
        // Part of a message may have been sent. The server must not run what would follow it.
        this.drop();
        throw error;
      }
    });
  }

  /**
   * Commits. `undone` means that the server has rolled the transaction back instead.
   * `warned` means that the server has committed, but its wait for the synchronous standbys was cancelled.
   * @throws PostgresFailure
   */
  async commit(): Promise<'committed' | 'undone' | 'warned'> {
    this.#hasReceivedWarning = false;
    const [result] = await this.run(bind(COMMIT));
    if (result?.command !== 'COMMIT') return 'undone';
    return this.#hasReceivedWarning ? 'warned' : 'committed';
  }

  /** Sends all statements that `send` issues in one socket write. */
  inOneSocketWrite<Sent>(send: () => Sent): Sent {
    const { stream } = this.#client.connection;
    stream.cork();
    try {
      return send();
    } finally {
      stream.uncork();
    }
  }

  /** Closes the connection immediately. Pending statements fail. */
  drop(): void {
    this.#isDisconnected = true;
    this.#connections.drop(this.#client);
  }

  /** Closes the connection gracefully, or drops it if the server does not respond in time. */
  end(): void {
    if (!this.#isDisconnected) this.#connections.end(this.#client);
    this.#isDisconnected = true;
  }
}
