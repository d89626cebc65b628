import type { CancelTimer, Clock } from '../../ports/clock.ts';
import { isPermanent, PostgresFailure, toPostgresFailure } from './failures.ts';
import { isNewerTimeline, type ServerIdentity } from './server-identity.ts';
import { type Address, addressText } from './settings.ts';
import { CONTENT, type Content, type TransactionPresence } from './store-content.ts';

/** How long the other hosts have to respond once a primary with data is found. A dead machine would otherwise cost the whole timeout. */
const OTHER_HOSTS_WAIT_MS = 1_000;

/** The result of probing a host that reports being a primary. */
export interface Primary {
  readonly address: Address;
  /** The host's installation (`system`) and timeline. `undefined` if the engine has no timelines, or hides them. */
  readonly identity: ServerIdentity | undefined;
  /** Whether the host has no store, an empty store, or a store with data. A higher value is preferred. */
  readonly content: Content;
  /** Whether the host has the latest transaction known to this process. `undefined` if the process knows none yet. */
  readonly latestTransactionPresence: TransactionPresence | undefined;
  /** Whether the host commits without waiting for a standby. If not, it may respond but be unable to commit. */
  readonly commitsWithoutStandby: boolean;
}

/**
 * Finds the primary in a list of hosts. libpq takes the first host that reports being a primary, but a former primary
 * or a reinstalled server may report that too. So this probes all hosts concurrently. Among the primaries that hold the
 * store, it returns the first on the newest timeline (each promotion of a standby starts a new PostgreSQL timeline).
 * A primary on an older timeline wins only if it can still commit, and has a write that the newer timeline lacks.
 * @param probe resolves if the host is a usable primary
 * @param system the system identifier of the PostgreSQL installation in use so far, which is preferred to others
 * @throws PostgresFailure with the reason for each host
 */
export async function findPrimary(
  addresses: readonly Address[],
  probe: (address: Address) => Promise<Primary>,
  clock: Clock,
  system: string | undefined,
): Promise<Address> {
  const primaries: Primary[] = [];
  const waitEnded = Promise.withResolvers<void>();
  let cancel: CancelTimer | undefined;
  const probes = addresses.map(async (address, at) => {
    primaries[at] = await probe(address);
    if (primaries[at].content === CONTENT.data) cancel ??= clock.timer(OTHER_HOSTS_WAIT_MS, waitEnded.resolve);
  });
  await Promise.any(probes).catch(({ errors }: AggregateError) => {
    throw noPrimaryFailure(addresses, errors.map(toPostgresFailure));
  });
  await Promise.race([waitEnded.promise, Promise.allSettled(probes)]);
  cancel?.();
  return primaries.reduce((best, one) => (isBetter(one, best, system) ? one : best)).address;
}

/**
 * Whether `one` is preferred to `other`. In order:
 * 1. A host with the store beats a host without it.
 * 2. Within one installation, the newer timeline wins, except as in `mustKeepOlder`.
 * 3. A store with data beats an empty store.
 * 4. The installation in use so far, `system`, wins.
 */
function isBetter(one: Primary, other: Primary, system: string | undefined): boolean {
  if ((one.content === CONTENT.none) !== (other.content === CONTENT.none)) return other.content === CONTENT.none;
  if (one.identity && one.identity.system === other.identity?.system)
    return isNewerTimeline(one.identity, other.identity) ? !mustKeepOlder(other, one) : mustKeepOlder(one, other);
  if (one.content !== other.content) return one.content > other.content;
  return system !== undefined && one.identity?.system === system;
}

/** Whether the primary on the older timeline wins: it can still commit, and has a write that the newer one lacks. */
function mustKeepOlder(older: Primary, newer: Primary): boolean {
  return (
    older.commitsWithoutStandby &&
    older.latestTransactionPresence === 'present' &&
    newer.latestTransactionPresence === 'absent'
  );
}

function noPrimaryFailure(addresses: readonly Address[], failures: readonly PostgresFailure[]): PostgresFailure {
  const reasons = addresses.map((address, at) => `${addressText(address)}: ${failures[at]?.message}`);
  const message = `no host is a usable primary (${reasons.join('; ')}): check these servers, and the hosts in the database URL`;
  return new PostgresFailure(failures.every(isPermanent) ? 'refused' : 'lost', message, failures[0]?.code);
}
