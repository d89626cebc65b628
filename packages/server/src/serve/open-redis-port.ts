import { systemRandom } from '../adapters/system/system-random.ts';
import { splitAddress } from '../adapters/tcp/address.ts';
import type { MeridianNode } from '../node/node.ts';
import type { LabeledMetric } from '../ports/adapter-metric.ts';
import type { Log } from '../ports/log.ts';
import type { RespSettings } from '../redis/limits.ts';
import type { OpenedTls } from './open-tls.ts';

export interface RedisPort {
  listen(): Promise<unknown>;
  stop(graceMs: number): Promise<void>;
  /** The number of commands rejected because the node was overloaded. */
  rejectedForLoad(): number;
  readonly metrics: readonly LabeledMetric[];
}

interface Dependencies {
  readonly meridian: MeridianNode;
  readonly tls: OpenedTls | undefined;
  readonly log: Log;
  readonly version: string;
}

/** Builds the front end for Redis clients. `undefined` if the settings name no address for it. */
export async function openRedisPort(
  address: string | undefined,
  limits: RespSettings,
  { meridian, tls, log, version }: Dependencies,
): Promise<RedisPort | undefined> {
  if (address === undefined || address === 'off') return undefined;
  const { RespServer } = await import('../redis/server.ts');
  const { ThreadedLua } = await import('../adapters/lua/threaded-lua.ts');
  const server = new RespServer({
    access: meridian.access,
    shedsClients: () => meridian.isCutOff() || meridian.service.status.isLeaving(),
    requestLimits: meridian.requestLimits,
    clock: meridian.clusterClock,
    random: systemRandom,
    lua: new ThreadedLua(),
    log,
    version,
    limits,
    tls: tls?.createRedisPort(),
  });
  const { host, port } = splitAddress(address);
  const nonAtomic = () => meridian.service.namespaces.nonAtomic();
  return {
    listen: () => server.listen(host, port),
    stop: (graceMs) => server.stop(graceMs),
    rejectedForLoad: () => server.frontEnd.rejectedForLoad,
    metrics: [
      {
        name: 'redis_refused_total',
        help: 'Commands of Redis clients that were rejected because they are not supported',
        labels: ['command'],
        read: () =>
          [...server.frontEnd.unsupportedCommandCounts].map(([command, value]) => ({ labels: { command }, value })),
      },
      {
        name: 'redis_pipelined_transactions_total',
        help: 'Transactions of Redis clients that could not be atomic, and ran as a pipeline',
        labels: ['namespace'],
        read: () =>
          nonAtomic().flatMap(({ command, count, ...labels }) => (command === 'multi' ? { labels, value: count } : [])),
      },
      {
        name: 'redis_non_atomic_total',
        help: 'Commands of Redis clients that could not be atomic, and ran in parts',
        labels: ['namespace', 'command'],
        read: () => nonAtomic().map(({ count, ...labels }) => ({ labels, value: count })),
      },
      {
        name: 'redis_connections',
        help: 'Open connections of Redis clients',
        labels: [],
        read: () => [{ labels: {}, value: server.connections }],
      },
    ],
  };
}
