import type { NodeStore, Shape } from '../cluster.ts';
import type { PostgresServer } from './postgres.ts';

const DATABASE = 'postgres';

/** The store URL for a schema of this server. `port` may be that of a proxy. */
export function storeIn(server: PostgresServer, schema: string, port = server.port): string {
  return server.url(DATABASE, port, `?schema=${schema}`);
}

/** Deletes the store in a schema, like the loss of a disk. No node may have it open. */
export async function dropStore(server: PostgresServer, schema: string): Promise<void> {
  await server.query(`DROP SCHEMA IF EXISTS ${schema} CASCADE`, DATABASE);
}

/** Whether a transaction has been idle for this long, which holds its locks. */
export async function hasStalled(server: PostgresServer, forMs: number): Promise<boolean> {
  const rows = await server.query(
    "SELECT pid FROM pg_stat_activity WHERE state LIKE 'idle in transaction%'" +
      ` AND state_change < clock_timestamp() - interval '${forMs} ms'`,
    DATABASE,
  );
  return rows.length > 0;
}

/**
 * A region with an embedded store, one with two nodes that share a PostgreSQL store, and one with a single node on
 * PostgreSQL. `cache` is the URL of a Redis for the nodes that share a store.
 */
export function mixedShape(server: PostgresServer, cache?: string): Shape {
  const shared: Omit<NodeStore, 'name'> = { store: storeIn(server, 'eu_central'), storeName: 'eu', cache };
  return {
    'us-east': ['us-1'],
    'eu-central': ['eu-1', 'eu-2'].map((name) => ({ name, ...shared })),
    'ap-northeast': [{ name: 'ap-1', store: storeIn(server, 'ap_northeast') }],
  };
}
