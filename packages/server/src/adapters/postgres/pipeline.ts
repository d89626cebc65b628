// Sends several SQL statements to PostgreSQL in one round trip.

import { type Client, type ClientBase, type Connection, Query } from 'pg';
import type { Cells } from './rows.ts';
import type { Statement } from './statement.ts';

export type Parameter = Buffer | string | number;

export interface StatementResult {
  /** The first word of the command tag: COMMIT, ROLLBACK, ... */
  readonly command: string;
  readonly rows: readonly Cells[];
}

/** A statement with the values of its parameters. */
export interface BoundStatement {
  readonly statement: Statement;
  readonly values: readonly Parameter[];
}

export function bind(statement: Statement, ...values: readonly Parameter[]): BoundStatement {
  return { statement, values };
}

/** The names of the statements that each connection has prepared. `null` if the connection must not prepare statements. */
const preparedNamesByConnection = new WeakMap<Connection, Set<string> | null>();

/** Disables prepared statements for this client, for use behind a pooler, which may switch server sessions. */
export function disablePreparedStatements(client: ClientBase): void {
  preparedNamesByConnection.set((client as Client).connection, null);
}

/**
 * Sends several statements with a single `Sync` after the last. The server runs them in order, stops at the first failure, and
 * returns all results together. The driver calls `submit` and the `handle...` methods.
 * The driver's own queries each send a `Sync`, request column types that are already known here, and capture a stack
 * trace. That would cost a seventh of the CPU time of a transaction with 32 rows, and a fifth with 4 rows.
 * Between two `Sync` messages no server timeout applies: if the client stops sending there, its locks stay held. So
 * large statements must come first, and what follows them must fit into one network packet.
 */
export class StatementPipeline extends Query {
  readonly #statements: readonly BoundStatement[];
  readonly #results: StatementResult[] = [];
  #preparedNames: Set<string> | undefined;
  #rows: Cells[] = [];
  /**
   * The error from the first row that could not be parsed. The remaining rows are still read, because
   * the next query must not receive them.
   */
  #parseError: unknown;
  /** The caller sets this. It receives the error, or the results of all statements. */
  callback: ((error: unknown, results?: readonly StatementResult[]) => void) | undefined;

  constructor(...statements: readonly BoundStatement[]) {
    super('');
    this.#statements = statements;
  }

  override submit = (connection: Connection): void => {
    const { stream } = connection;
    if (!preparedNamesByConnection.has(connection)) preparedNamesByConnection.set(connection, new Set());
    const preparedNames = preparedNamesByConnection.get(connection) ?? undefined;
    this.#preparedNames = preparedNames;
    stream.cork();
    try {
      for (const statement of this.#statements) send(connection, statement, preparedNames);
      connection.sync();
    } finally {
      stream.uncork();
    }
  };

  handleDataRow({ fields }: { readonly fields: readonly (string | null)[] }): void {
    // The row belongs to the first statement without a result. `columns` has a parser per column, or none for text.
    const { columns = [] } = (this.#statements[this.#results.length] as BoundStatement).statement;
    try {
      this.#rows.push(fields.map((field, at) => (field === null ? null : (columns[at]?.(field) ?? field))));
    } catch (error) {
      this.#parseError ??= error;
    }
  }

  handleCommandComplete({ text }: { readonly text: string }): void {
    this.#preparedNames?.add((this.#statements[this.#results.length] as BoundStatement).statement.name);
    this.#results.push({ command: text.split(' ', 1)[0] as string, rows: this.#rows });
    this.#rows = [];
  }

  handleError(error: unknown): void {
    this.callback?.(error);
  }

  handleReadyForQuery(): void {
    this.callback?.(this.#parseError, this.#results);
  }
}

function send(
  connection: Connection,
  { statement: { name, text }, values }: BoundStatement,
  preparedNames: ReadonlySet<string> | undefined,
): void {
  // The name '' is PostgreSQL's unnamed statement, which the next one replaces. Each `true` means "more messages
  // follow": the driver's types require it, but the driver ignores it.
  if (!preparedNames) connection.parse({ name: '', text, types: [] }, true);
  else if (!preparedNames.has(name)) {
    // Close the statement ('S') first: if it failed earlier, the server may still have it under this name.
    connection.close({ type: 'S', name }, true);
    connection.parse({ name, text, types: [] }, true);
  }
  connection.bind({ statement: preparedNames ? name : '', values: values.map(toWireValue) }, true);
  connection.execute(null, true);
}

function toWireValue(value: Parameter): Buffer | string {
  return typeof value === 'number' ? String(value) : value;
}
