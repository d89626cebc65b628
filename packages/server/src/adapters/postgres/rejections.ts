// After a failover, several servers in the database URL may each claim to be the primary. This file has checks for a
// server that must not be used, and the messages that tell the operator why. In the messages for `meridian status`,
// "it" and "its" refer to the node.
// A server's `number` is its PostgreSQL timeline, which starts at 1 and grows with each promotion of a standby.

import type { ClientBase } from 'pg';
import type { Timeline } from '../../ports/store.ts';
import type { ServerIdentity } from './server-identity.ts';
import { ignoreUnsupported } from './session-settings.ts';
import { hasTransaction } from './store-content.ts';
import type { Timelines } from './timelines.ts';

export interface Rejection {
  /** The text for error messages, where it follows the server's address. */
  readonly reason: string;
  /** The text for `meridian status`, including the remedy. */
  readonly statusMessage?: string | undefined;
}

const RESTART_ADVICE =
  'remove it from the URL or rebuild it as a standby, stop all nodes of this store, and start them again';
/** Returns a row if commits wait for a synchronous standby. */
const NEEDS_STANDBY = `SELECT 1 WHERE current_setting('synchronous_standby_names') <> ''
  AND current_setting('synchronous_commit') <> 'local'`;
/** Returns a row if commits wait for a standby, but none is connected. */
const CANNOT_COMMIT = `${NEEDS_STANDBY} AND NOT EXISTS (SELECT FROM pg_catalog.pg_stat_replication)`;

/** Whether the server commits without waiting for a synchronous standby. */
export async function canCommitWithoutStandby(client: ClientBase): Promise<boolean> {
  return (await client.query(NEEDS_STANDBY).catch(ignoreUnsupported))?.rows.length === 0;
}

/** A message for `meridian status`. Hosts are numbered from 1, in the order of the URL. */
export function promotedWithoutWritesMessage(host: number, hostInUse: number): string {
  return `host ${host} of its database URL was promoted, but lacks writes of host ${hostInUse}, which is in use: before restarting any node, rebuild host ${host} as a standby or stop it and remove it from the URL; to fail over and discard those writes, stop host ${hostInUse}`;
}

export function otherInstallationMessage(host: number, hostInUse: number): string {
  return `host ${host} of its database URL is a separate primary with other data than host ${hostInUse}, which is in use and may be the wrong one: remove the wrong host from the URL, stop all nodes of this store, and start them again`;
}

export function formerPrimaryRejection(server: ServerIdentity, newest: Timeline | undefined): Rejection {
  return {
    reason: `the server is a former primary: it is on timeline ${server.number}, and a standby was promoted to ${newest?.number}`,
    statusMessage: `it rejects a former primary of its database, because a standby was promoted and may have newer writes: make that server reachable, or to discard its writes, ${RESTART_ADVICE}`,
  };
}

/**
 * Checks whether a promoted server must be rejected. Say standby B was promoted, but lacks writes of the previous
 * primary A. B is normally used anyway, as after a failover to a lagging standby. It is rejected in two cases:
 * - B was unreachable, so the nodes returned to A. The writes that they have made on A since then must be kept.
 * - B cannot commit, because it has no synchronous standby. Using it would only cause stale reads.
 */
export async function checkForMistakenPromotion(
  client: ClientBase,
  schema: string,
  server: ServerIdentity,
  timelines: Timelines,
): Promise<Rejection | undefined> {
  // The first commit since the nodes returned to A, if they have returned. B lacks it.
  const firstCommitSinceReturn = timelines.commitRequiredOn(server);
  if (firstCommitSinceReturn && !(await hasTransaction(client, schema, firstCommitSinceReturn)))
    return missingWritesRejection(RESTART_ADVICE);
  // A server on timeline 1 was never promoted.
  if (server.number === 1 || !(await client.query(CANNOT_COMMIT).catch(ignoreUnsupported))?.rows.length)
    return undefined;
  // `expectedTransactions` are commits that this node has seen. A server without one of them lacks writes.
  for (const transaction of timelines.expectedTransactions)
    if (!(await hasTransaction(client, schema, transaction)))
      return missingWritesRejection('connect a synchronous standby to the promoted server');
  return undefined;
}

function missingWritesRejection(howToDiscard: string): Rejection {
  return {
    reason: 'the server was promoted, but lacks writes of the previous primary',
    statusMessage: `it rejects a promoted database server that lacks writes: make the previous primary reachable, or to discard those writes, ${howToDiscard}`,
  };
}
