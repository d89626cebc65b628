// Checks which of the store's data a server holds, before a connection to that server is used. The table
// "turns" has one row per recent write transaction, with its number (`version`) and its unique name (`writer`).

import type { ClientBase } from 'pg';
import type { TransactionRef } from '../../ports/store.ts';

/**
 * What a server holds: no store, a store that was never written to, or a store with data. A higher value is preferred
 * when choosing a server. A node whose startup was rejected leaves an `empty` store behind.
 */
export const CONTENT = { none: 0, empty: 1, data: 2 } as const;
export type Content = (typeof CONTENT)[keyof typeof CONTENT];

export async function queryStoreContent(client: ClientBase, schema: string): Promise<Content> {
  if (!(await hasTables(client, schema))) return CONTENT.none;
  const { rows } = await client.query<{ sequence: string }>(
    `SELECT sequence FROM "${schema}".turns ORDER BY version DESC LIMIT 1`,
  );
  if (!rows[0]) return CONTENT.none;
  return Number(rows[0].sequence) > 0 ? CONTENT.data : CONTENT.empty;
}

/** A transaction that is too old to be retained counts as present. */
export async function hasTransaction(client: ClientBase, schema: string, ref: TransactionRef): Promise<boolean> {
  return (await findTransaction(client, schema, ref)) !== 'absent';
}

/** `unknown` if the server retains only later transactions, which do not show whether it ever had this one. */
export type TransactionPresence = 'present' | 'unknown' | 'absent';

export async function findTransaction(
  client: ClientBase,
  schema: string,
  ref: TransactionRef,
): Promise<TransactionPresence> {
  if (!(await hasTables(client, schema))) return 'absent';
  const { rows } = await client.query<[string, string]>({
    text: `SELECT version, writer FROM "${schema}".turns WHERE version >= $1 ORDER BY version LIMIT 1`,
    values: [ref.version],
    rowMode: 'array',
  });
  const [version, writer] = rows[0] ?? [];
  if (writer === ref.transaction) return 'present';
  return Number(version) > ref.version ? 'unknown' : 'absent';
}

/** Checked first, because the server would log each query of a missing table as an error. */
async function hasTables(client: ClientBase, schema: string): Promise<boolean> {
  const { rows } = await client.query(
    `SELECT 1 FROM information_schema.tables WHERE table_schema = '${schema}' AND table_name = 'turns'`,
  );
  return rows.length > 0;
}
