import { eventually } from '../eventually.ts';
import { freeBasePort } from '../free-ports.ts';
import { RedisServerProcess } from './redis.ts';

const SERVERS = 3;
const SLOTS = 16_384;
/** How far the port between servers is above the port for clients. */
const BUS_PORT_OFFSET = SERVERS;

/** A Redis Cluster of three servers on this machine. Each has a third of the slots, without replicas. */
export class RedisClusterProcesses {
  readonly servers: readonly RedisServerProcess[];

  private constructor(servers: readonly RedisServerProcess[]) {
    this.servers = servers;
  }

  static async start(): Promise<RedisClusterProcesses> {
    const base = await freeBasePort(SERVERS, BUS_PORT_OFFSET);
    const options = {
      clusterPortOffset: BUS_PORT_OFFSET,
      settings: ['--cluster-node-timeout', '1000', '--cluster-require-full-coverage', 'no'],
    };
    const ports = Array.from({ length: SERVERS }, (_, at) => base + at);
    const servers = await Promise.all(ports.map((port) => RedisServerProcess.start(options, port)));
    const cluster = new RedisClusterProcesses(servers);
    await cluster.#join();
    return cluster;
  }

  get url(): string {
    return `redis+cluster://${this.servers.map(({ port }) => `127.0.0.1:${port}`).join(',')}`;
  }

  async stop(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.stop()));
  }

  async #join(): Promise<void> {
    for (const [at, server] of this.servers.entries()) {
      const from = Math.ceil((SLOTS * at) / SERVERS);
      const to = Math.ceil((SLOTS * (at + 1)) / SERVERS) - 1;
      await server.command('CLUSTER', 'ADDSLOTSRANGE', String(from), String(to));
      await server.command('CLUSTER', 'SET-CONFIG-EPOCH', String(at + 1));
    }
    const [first, ...others] = this.servers;
    for (const { port } of others)
      await first?.command('CLUSTER', 'MEET', '127.0.0.1', String(port), String(port + BUS_PORT_OFFSET));
    await eventually(
      async () => {
        const infos = await Promise.all(this.servers.map((server) => server.command('CLUSTER', 'INFO')));
        return infos.every((info) => /cluster_state:ok[\s\S]*cluster_known_nodes:3/.test(String(info)));
      },
      { what: 'a complete Redis Cluster', everyMs: 50 },
    );
  }
}

/** Adds a replica to a server of a cluster. The caller must stop it. */
export async function startReplicaOf(primary: RedisServerProcess): Promise<RedisServerProcess> {
  const options = { clusterPortOffset: BUS_PORT_OFFSET, settings: ['--cluster-replica-no-failover', 'yes'] };
  const replica = await RedisServerProcess.start(options, await freeBasePort(1, BUS_PORT_OFFSET));
  await primary.command('CONFIG', 'SET', 'repl-diskless-sync-delay', '0');
  await replica.command('CLUSTER', 'MEET', '127.0.0.1', String(primary.port), String(primary.port + BUS_PORT_OFFSET));
  const id = String(await primary.command('CLUSTER', 'MYID'));
  await eventually(() => replica.command('CLUSTER', 'REPLICATE', id), { what: 'a replica that knows its primary' });
  const hasJoined = async () =>
    String(await replica.command('INFO', 'replication')).includes('master_link_status:up') &&
    String(await replica.command('CLUSTER', 'INFO')).includes('cluster_state:ok');
  await eventually(hasJoined, { what: 'a replica that has caught up' });
  return replica;
}
