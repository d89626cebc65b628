import type { Clock } from '../../ports/clock.ts';
import { failureOf, isPermanent, PostgresFailure } from './failures.ts';
import { isNewer, type ServerIdentity } from './server-identity.ts';
import { type Address, addressText } from './settings.ts';

/** How long the other hosts have to respond once a primary is found. A dead machine would otherwise cost the whole timeout. */
const OTHERS_MS = 1_000;

/** Resolves if the host is a usable primary. */
type Probe = (address: Address) => Promise<ServerIdentity | undefined>;

interface Primary {
  readonly address: Address;
  readonly identity: ServerIdentity | undefined;
}

/**
 * Probes all hosts at once, and returns the first in the list of those on the newest timeline. libpq takes the first host that says it is
 * a primary, but after a failover a former primary may still say so.
 * @throws PostgresFailure with the reason for each host
 */
export async function findPrimary(addresses: readonly Address[], probe: Probe, clock: Clock): Promise<Address> {
  const found: Primary[] = [];
  const probes = addresses.map(async (address, at) => {
    found[at] = { address, identity: await probe(address) };
  });
  await Promise.any(probes).catch(({ errors }: AggregateError) => {
    throw noPrimary(addresses, errors.map(failureOf));
  });
  await new Promise<void>((resolve) => {
    const cancel = clock.timer(OTHERS_MS, resolve);
    void Promise.allSettled(probes).then(cancel).then(resolve);
  });
  return found.reduce((best, one) => (isNewer(one.identity, best.identity) ? one : best)).address;
}

function noPrimary(addresses: readonly Address[], failures: readonly PostgresFailure[]): PostgresFailure {
  const reasons = addresses.map((address, at) => `${addressText(address)}: ${failures[at]?.message}`);
  const message = `no host is a usable primary (${reasons.join('; ')})`;
  return new PostgresFailure(failures.every(isPermanent) ? 'refused' : 'lost', message, failures[0]?.code);
}
