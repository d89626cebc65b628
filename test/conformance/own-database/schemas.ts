import { openPostgresDatabase } from '@meridian/server/adapters/postgres/postgres-database';
import { DDL_TIMEOUT_MS, type PostgresSettings } from '@meridian/server/adapters/postgres/settings';
import { SharedStore } from '@meridian/server/adapters/shared-store/shared-store';
import { systemClock } from '@meridian/server/adapters/system/system-clock';
import { parsePostgresUrl } from '@meridian/server/config/postgres-url';
import type { Client } from 'pg';
import { connectionsTo } from '../../support/postgres/postgres.ts';
import { systemRandom } from '../../support/system-random.ts';
import { STORE_NAME } from '../store/subject.ts';

const PARTS = { storeName: STORE_NAME, clock: systemClock, random: systemRandom };

export function givenSettings(): PostgresSettings {
  const url = process.env.STORE_URL;
  if (!url) throw new Error("name the database: STORE_URL='postgres://USER:PASSWORD@HOST/DATABASE' make conformance");
  return parsePostgresUrl(url, process.env);
}

/** The names of all schemas of a run begin like this. The schema in the URL is never used, because it may hold a real store. */
export function prefixOf(run: string): string {
  return `meridian_conformance_${run}_`;
}

export async function openIn(schema: string): Promise<SharedStore> {
  const database = await openPostgresDatabase({ settings: { ...givenSettings(), schema, poolSize: 2 }, ...PARTS });
  return new SharedStore({ database, ...PARTS });
}

/** Lends a connection to the primary, with time for slow statements. */
export async function withClient<Result>(use: (client: Client) => Promise<Result>): Promise<Result> {
  const { client } = await connectionsTo(givenSettings()).open(DDL_TIMEOUT_MS);
  try {
    return await use(client);
  } finally {
    await client.end();
  }
}

export function dropSchemas(isOwn: (name: string) => boolean): Promise<void> {
  return withClient(async (client) => {
    const { rows } = await client.query<{ name: string }>('SELECT nspname AS name FROM pg_catalog.pg_namespace');
    for (const { name } of rows)
      if (isOwn(name)) await client.query(`DROP SCHEMA IF EXISTS ${client.escapeIdentifier(name)} CASCADE`);
  });
}
