// The *write guard* is a trigger that keeps other programs from changing the table `records`. A store that has lost
// rows still claims to have their writes, so one stray statement could otherwise destroy keys in every region.

import type { DatabaseWarning } from '../../ports/store.ts';
import { hasCitus } from './citus.ts';
import type { Connections } from './connections.ts';
import { inTransaction } from './migrations.ts';
import { namedStatement } from './statement.ts';

/**
 * Creating a trigger waits for all writers of the table, and later writers wait behind it. This is just long enough for
 * autovacuum to give way, which it does after a second.
 */
const LOCK_WAIT_MS = 1_500;

/** Returns a row if the schema $1 has the guard, and it is enabled. */
export const HAS_GUARD = namedStatement(
  'has_guard',
  `SELECT 1 FROM pg_catalog.pg_trigger JOIN pg_catalog.pg_class ON pg_class.oid = tgrelid
    JOIN pg_catalog.pg_namespace ON pg_namespace.oid = relnamespace
    WHERE nspname = $1 AND relname = 'records' AND tgname = 'only_meridian' AND tgenabled IN ('O', 'A')`,
);

/**
 * Every release locks the row of `store` before it writes, which leaves the transaction's id in that row's `xmax`. So
 * nodes pass without knowing of the guard, also behind a pooler. A dump creates triggers after it has loaded the rows,
 * and logical replication does not fire this one.
 */
const guardStatements = (schema: string): readonly string[] => [
  `SET LOCAL lock_timeout = ${LOCK_WAIT_MS}`,
  `CREATE OR REPLACE FUNCTION "${schema}".reject_other_writers() RETURNS trigger LANGUAGE plpgsql AS $$
    DECLARE
      is_locked boolean;
    BEGIN
      SELECT xmax = pg_catalog.pg_current_xact_id()::xid INTO is_locked FROM "${schema}".store WHERE one = 1;
      IF is_locked THEN
        RETURN NULL;
      END IF;
      RAISE insufficient_privilege USING
        MESSAGE = pg_catalog.format('only Meridian may change %I.%I', TG_TABLE_SCHEMA, TG_TABLE_NAME),
        DETAIL = 'A change of one replica can destroy data in all regions.',
        HINT = 'Use the meridian command. To load a dump, restore the whole schema, without --data-only.';
    END $$`,
  `CREATE OR REPLACE TRIGGER only_meridian BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON "${schema}".records
    FOR EACH STATEMENT EXECUTE FUNCTION "${schema}".reject_other_writers()`,
];

const RISK = 'other programs can change its table "records", which can destroy data in all regions';
const NOT_INSTALLED: DatabaseWarning = { text: `${RISK}: restart the node, with a role that owns the schema` };
const NOT_SUPPORTED: DatabaseWarning = { text: `${RISK}: this engine cannot prevent it, so let no other role write` };

/**
 * Installs the guard if it is missing. It is no migration, because restoring the table alone drops it. Never rejects:
 * a node whose role may not create triggers still works. Returns the warning to show whenever the guard is missing.
 */
export async function installWriteGuard(connections: Connections): Promise<DatabaseWarning> {
  const { schema } = connections.settings;
  try {
    return await inTransaction(await connections.open(), async (client, distributedEngine) => {
      // CockroachDB and YugabyteDB do not keep row locks in `xmax`, and Citus distributes no table that has a trigger.
      if (distributedEngine || (await hasCitus(client))) return NOT_SUPPORTED;
      if ((await client.query(HAS_GUARD.text, [schema])).rows.length === 0)
        for (const statement of guardStatements(schema)) await client.query(statement);
      return NOT_INSTALLED;
    });
  } catch {
    return NOT_INSTALLED;
  }
}
