// Makes PostgreSQL differ as the documentation of other engines says that they do. Neither of these engines runs in the tests.

import { type Rewrite, typed } from './postgres-proxy.ts';

const QUERY = 'Q'.charCodeAt(0);
/** The default of `sql.conn.max_read_buffer_message_size`. */
const COCKROACH_MESSAGE_BYTES_MAX = 16 * 1024 * 1024;

export interface Imitation {
  /** Whether the engine's switch for `READ COMMITTED` is on. */
  readonly hasReadCommitted?: boolean;
  /** How long it takes to create the unique index. */
  readonly indexSeconds?: number;
}

/** Commits before each definition, and rejects large messages. */
export function cockroach({ hasReadCommitted = true, indexSeconds = 0 }: Imitation = {}): Rewrite {
  const rewrite = ofQueries('CockroachDB CCL v25.2.0', indexSeconds, (text) =>
    text.replace(/^CREATE /, 'COMMIT; $&').replace('READ COMMITTED', hasReadCommitted ? '$&' : 'SERIALIZABLE'),
  );
  return (message) => (message.length > COCKROACH_MESSAGE_BYTES_MAX ? undefined : rewrite(message));
}

/** Hashes each key whose first column does not say `ASC`. PostgreSQL has no such primary keys, so their names are added to `hashed`. */
export function yugabyte(
  { hasReadCommitted = true, indexSeconds = 0 }: Imitation = {},
  hashed: string[] = [],
): Rewrite {
  const level = hasReadCommitted ? 'read committed' : 'repeatable read';
  return ofQueries('PostgreSQL 15.12-YB-2025.2.0.0-b0', indexSeconds, (text) => {
    const name = /^CREATE (?:TABLE|INDEX|UNIQUE INDEX) IF NOT EXISTS (?:"\w+"\.)?(\w+)/.exec(text)?.[1];
    if (name !== undefined && !/\(\w+ ASC/.test(text)) hashed.push(name);
    return text
      .replace(/(PRIMARY KEY \(\w+) ASC/, '$1')
      .replace('yb_get_effective_transaction_isolation_level()', `'${level}'`);
  });
}

function ofQueries(banner: string, indexSeconds: number, change: (text: string) => string): Rewrite {
  return (message) => {
    if (message[0] !== QUERY) return message;
    const text = change(message.toString('utf8', 5))
      .replace('pg_catalog.version()', `'${banner}'`)
      .replace('CREATE UNIQUE INDEX', `SELECT pg_sleep(${indexSeconds}); $&`);
    return typed('Q', Buffer.from(text));
  };
}
