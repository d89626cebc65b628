import { totalmem } from 'node:os';
import { DATABASE_COUNT, namespaceOfDatabase } from '@meridian/core/base/database-names';
import type { StoreUsage } from '../../node/service/status.ts';
import type { Client } from '../client.ts';

/** The Redis version that Meridian reports. Clients use it to decide which commands to send. Valkey reports the same version. */
export const REDIS_VERSION = '7.2.4';

const DAY_SECONDS = 86_400;
const EVERY_SECTION: readonly string[] = ['all', 'default', 'everything'];

type Fields = Readonly<Record<string, string | number>>;

/**
 * The sections of `INFO`. They have only the Redis fields for which Meridian can give an accurate value. Fields that
 * reveal other clients' activity are omitted unless the client has the `monitor` permission.
 */
const SECTIONS: Readonly<Record<string, (client: Client, usage: StoreUsage) => Fields>> = {
  Server: (client, { mayMonitor }) => {
    const { node, region } = client.keyspace().service;
    const seconds = Math.floor(process.uptime());
    return {
      redis_version: REDIS_VERSION,
      redis_mode: 'standalone',
      arch_bits: 64,
      ...(mayMonitor && { process_id: process.pid }),
      run_id: client.frontEnd.statistics.runId,
      tcp_port: client.frontEnd.statistics.port,
      server_time_usec: client.keyspace().nowMs() * 1_000,
      uptime_in_seconds: seconds,
      uptime_in_days: Math.floor(seconds / DAY_SECONDS),
      meridian_version: client.frontEnd.version,
      meridian_node: node,
      meridian_region: region,
    };
  },
  Clients: ({ frontEnd }, { mayMonitor }) => ({
    ...(mayMonitor && { connected_clients: frontEnd.statistics.openConnections }),
    maxclients: frontEnd.limits.connectionsMax,
    blocked_clients: 0,
  }),
  Memory: (_client, { mayMonitor }) => ({ ...(mayMonitor && memory()), maxmemory: 0, maxmemory_policy: 'noeviction' }),
  Persistence: () => ({ loading: 0, rdb_bgsave_in_progress: 0, aof_enabled: 1, aof_rewrite_in_progress: 0 }),
  Stats: ({ frontEnd: { statistics } }, { mayMonitor }) => ({
    ...(mayMonitor && {
      total_connections_received: statistics.acceptedConnections,
      total_commands_processed: statistics.commands,
      instantaneous_ops_per_sec: statistics.commandsPerSecond,
      keyspace_hits: statistics.hits,
      keyspace_misses: statistics.misses,
    }),
    evicted_keys: 0,
  }),
  Replication: () => ({ role: 'master', connected_slaves: 0 }),
  CPU: (_client, { mayMonitor }) => (mayMonitor ? cpuSeconds() : {}),
  Cluster: () => ({ cluster_enabled: 0 }),
  Keyspace: keyspaceFields,
};

/**
 * Builds the reply to `INFO` without reading from the store. `wanted` has the names of the sections to
 * include. If it is empty, all are included.
 */
export function formatInfoReply(wanted: readonly string[], client: Client): string {
  const { service, options } = client.keyspace();
  const usage = service.status.usage(
    databaseNamespaces(client).filter((name) => name === client.user || service.namespaces.isDatabase(name)),
    options,
  );
  const names = new Set(wanted.map((name) => name.toLowerCase()));
  const isAll = names.size === 0 || EVERY_SECTION.some((name) => names.has(name));
  return Object.entries(SECTIONS)
    .filter(([title]) => isAll || names.has(title.toLowerCase()))
    .map(([title, fieldsOf]) => {
      const lines = Object.entries(fieldsOf(client, usage)).map(([name, value]) => `${name}:${value}\r\n`);
      return `# ${title}\r\n${lines.join('')}`;
    })
    .join('\r\n');
}

function databaseNamespaces({ user }: Client): readonly string[] {
  return Array.from({ length: DATABASE_COUNT }, (_none, database) => namespaceOfDatabase(user, database));
}

/** As in Redis, an empty database has no line, and an `avg_ttl` of 0 means that there is no estimate. */
function keyspaceFields(client: Client, { namespaces }: StoreUsage): Fields {
  const databases = databaseNamespaces(client);
  return Object.fromEntries(
    namespaces
      .filter(({ keys }) => keys > 0)
      .map(({ name, keys, expiring }) => [
        `db${databases.indexOf(name)}`,
        `keys=${keys},expires=${expiring},avg_ttl=0`,
      ]),
  );
}

/** Reports the memory of the process. Unlike in Redis, that says nothing about the size of the data, which is on disk. */
function memory(): Fields {
  const { heapUsed, external, rss } = process.memoryUsage();
  const sizes = {
    used_memory: heapUsed + external,
    used_memory_rss: rss,
    used_memory_peak: Math.max(rss, heapUsed + external, process.resourceUsage().maxRSS * 1_024),
    total_system_memory: totalmem(),
  };
  return Object.fromEntries(
    Object.entries(sizes).flatMap(([name, bytes]): [string, string | number][] => [
      [name, bytes],
      [`${name}_human`, bytes < 2 ** 30 ? `${(bytes / 2 ** 20).toFixed(2)}M` : `${(bytes / 2 ** 30).toFixed(2)}G`],
    ]),
  );
}

function cpuSeconds(): Fields {
  const { system, user } = process.cpuUsage();
  return { used_cpu_sys: (system / 1e6).toFixed(6), used_cpu_user: (user / 1e6).toFixed(6) };
}
