// Identifies a PostgreSQL primary, so that a node can tell after a failover which of two servers is the newer one.

import type { ClientBase } from 'pg';
import type { Timeline } from '../../ports/store.ts';
import { toPostgresFailure } from './failures.ts';

/**
 * A primary server and its PostgreSQL timeline. `system` identifies the installation, which a primary shares with its
 * standbys. `number` is the timeline number, which grows with each promotion of a standby.
 */
export interface ServerIdentity extends Timeline {
  readonly startedAtMs: number;
}

/**
 * Any role may run this. The timeline comes from the name of the current WAL file, because `pg_control_checkpoint` shows a promotion only
 * after the next checkpoint.
 */
const IDENTITY = `SELECT system_identifier::text, pg_catalog.pg_walfile_name(pg_catalog.pg_current_wal_lsn()),
  extract(epoch FROM pg_catalog.pg_postmaster_start_time())::text, extract(epoch FROM pg_catalog.now())::text
  FROM pg_catalog.pg_control_system()`;
const TIMELINE_DIGITS = 8;
/** How some engines report a function that they do not support. */
const UNSUPPORTED: ReadonlySet<string | undefined> = new Set(['0A000', 'XX000']);

/**
 * Returns `undefined` if the engine has no timelines, or hides them.
 * @throws PostgresFailure
 */
export async function queryServerIdentity(client: ClientBase): Promise<ServerIdentity | undefined> {
  try {
    const { rows } = await client.query<[string, string, string, string]>({ text: IDENTITY, rowMode: 'array' });
    if (!rows[0]?.every(Boolean)) return undefined;
    const [system, walFile, startedAt, now] = rows[0];
    const number = Number.parseInt(walFile.slice(0, TIMELINE_DIGITS), 16);
    return { system, number, startedAtMs: secondsToMs(startedAt), seenAtMs: secondsToMs(now) };
  } catch (error) {
    const failure = toPostgresFailure(error);
    // `refused` means that the same statement would fail again.
    if (failure.kind !== 'refused' && !UNSUPPORTED.has(failure.code)) throw failure;
    return undefined;
  }
}

function secondsToMs(seconds: string): number {
  return Math.round(1_000 * Number(seconds));
}

export function isNewerTimeline(one: Timeline | undefined, other: Timeline | undefined): boolean {
  return one !== undefined && one.system === other?.system && one.number > other.number;
}

export function isSameTimeline(one: Timeline, other: Timeline | undefined): boolean {
  return one.system === other?.system && one.number === other.number;
}
