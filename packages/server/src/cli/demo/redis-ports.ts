import { SettingError } from '../../config/setting-error.ts';
import { checkPortsAreFree, probeFreePort } from './free-ports.ts';

/** By default, a node's port for Redis clients is its HTTP port plus this offset. */
const REDIS_PORT_OFFSET = 3_000;
const PORT_MAX = 65_535;

/**
 * Chooses the addresses at which `nodeCount` demo nodes accept Redis clients, in order.
 * @param redisListen the `--redis-listen` setting: the first node's address, or `off`. If unset, the default ports are
 * used, and one that is in use is replaced by any free port instead of failing: the user may not need Redis at all.
 * @param from the number of nodes that already have an address
 */
export async function chooseRedisAddresses(
  redisListen: string | undefined,
  basePort: number,
  nodeCount: number,
  from = 0,
): Promise<readonly string[]> {
  if (redisListen === 'off') return [];
  const offsets = Array.from({ length: nodeCount }, (_none, at) => from + at);
  if (redisListen === undefined) {
    const portOf = async (at: number) => (await probeFreePort(basePort + REDIS_PORT_OFFSET + at)) ?? probeFreePort(0);
    return Promise.all(offsets.map(async (at) => `127.0.0.1:${await portOf(at)}`));
  }
  const colon = redisListen.lastIndexOf(':');
  const first = Number(redisListen.slice(colon + 1));
  if (first + from + nodeCount - 1 > PORT_MAX)
    throw new SettingError(
      '--redis-listen',
      `choose a lower port: the demo needs ${from + nodeCount} consecutive ports`,
    );
  const addresses = offsets.map((at) => `${redisListen.slice(0, colon)}:${first + at}`);
  await checkPortsAreFree(addresses, 0, () => 'Choose other ports with --redis-listen.');
  return addresses;
}
