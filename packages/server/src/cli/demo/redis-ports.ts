import { SettingError } from '../../config/setting-error.ts';
import { checkPorts, freePort } from './free-ports.ts';

/** By default, a node's port for Redis clients is its HTTP port plus this offset. */
const REDIS_PORT_OFFSET = 3_000;
const PORT_MAX = 65_535;

/**
 * Chooses the addresses at which `nodeCount` nodes accept Redis clients, in order. `given` is the `--redis-listen`
 * setting: the first address, or `off`. Without that setting, a default port that is in use is replaced by a free port,
 * because the user may not need Redis at all. `from` is the number of nodes that already have an address.
 */
export async function redisAddresses(
  given: string | undefined,
  basePort: number,
  nodeCount: number,
  from = 0,
): Promise<readonly string[]> {
  if (given === 'off') return [];
  const offsets = Array.from({ length: nodeCount }, (_none, at) => from + at);
  if (given === undefined) {
    const portOf = async (at: number) => (await freePort(basePort + REDIS_PORT_OFFSET + at)) ?? freePort(0);
    return Promise.all(offsets.map(async (at) => `127.0.0.1:${await portOf(at)}`));
  }
  const colon = given.lastIndexOf(':');
  const first = Number(given.slice(colon + 1));
  if (first + from + nodeCount - 1 > PORT_MAX)
    throw new SettingError(
      '--redis-listen',
      `choose a lower port: the demo needs ${from + nodeCount} consecutive ports`,
    );
  const addresses = offsets.map((at) => `${given.slice(0, colon)}:${first + at}`);
  await checkPorts(addresses, 0, () => 'Choose other ports with --redis-listen.');
  return addresses;
}
