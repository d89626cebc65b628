import { isIP } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { backoffMs } from '@meridian/core/base/backoff';
import { ClientClosedError, ClientOfflineError, createClient, createCluster, RESP_TYPES } from '@redis/client';
import { CacheDemotedError, CacheFailedError } from '../../ports/cache.ts';
import type { CancelTimer, Clock } from '../../ports/clock.ts';

export interface RedisServer {
  readonly host: string;
  readonly port: number;
}

export interface RedisServers {
  /** One server, or seed servers of a cluster, from which the client discovers the others. */
  readonly servers: readonly RedisServer[];
  readonly isCluster: boolean;
  readonly isTls: boolean;
  /** Certificates, if Node's built-in CA certificates are not enough, or if the server requires a client certificate. */
  readonly tls?: Pick<ConnectionOptions, 'ca' | 'cert' | 'key'>;
  readonly user: string | undefined;
  readonly password: string | undefined;
  readonly database: number;
}

const CONNECT_TIMEOUT_MS = 2_000;
/** A connection without any traffic for this long is dead, because a working connection carries pings. */
const SILENCE_MS_MAX = 6_000;
const PING_EVERY_MS = 2_000;
const RECONNECT_MS_MIN = 50;
const RECONNECT_MS_MAX = 1_000;
/** How many commands may await a reply on one connection. Further commands are rejected. */
const COMMANDS_WAITING_MAX = 8_192;
/** The delay before the client retries to reach any server of a cluster. */
const DISCOVER_AGAIN_MS = 1_000;
/** A reply that is this late will not arrive: the network may have dropped the connection silently. */
const STALLED_MS = 5_000;
/**
 * Matches the errors of a replica, and of a primary that has lost its replicas. Before Redis 7, a
 * script's error has the code in the middle, after a hyphen.
 */
const DEMOTION_ERROR = /(?:^| -)(READONLY|MASTERDOWN|NOREPLICAS) /;

/** The part of the library's clients that is used here. */
interface Client {
  connect(): Promise<unknown>;
  destroy(): void;
  send(firstKey: string | undefined, command: (string | Buffer)[]): Promise<unknown>;
}

/**
 * Sends the commands of `RedisCache` to Redis, or to a Redis Cluster, over one connection per server. A command fails
 * immediately if there is no connection. Connections are opened and restored in the background.
 */
export class RedisConnection {
  readonly #servers: RedisServers;
  readonly #clock: Clock;
  #client: Client;
  #lastProblem = 'not connected yet';
  #cancelDiscovery: CancelTimer = () => {};
  #isClosed = false;
  /** The times at which the commands in progress were sent, oldest first. */
  readonly #waitingSinceMs = new Map<number, number>();
  #commandsSent = 0;

  constructor(servers: RedisServers, clock: Clock) {
    this.#servers = servers;
    this.#clock = clock;
    this.#client = this.#open();
  }

  /**
   * @throws CacheFailedError, which contains only the first word of a Redis error, because the rest may quote what was sent.
   * @throws CacheDemotedError, and reconnects, because the address may point to a new primary by now. The caller must back off.
   */
  async send(firstKey: string | undefined, command: (string | Buffer)[]): Promise<unknown> {
    const number = this.#commandsSent++;
    this.#waitingSinceMs.set(number, this.#clock.monotonicMs());
    const client = this.#client;
    try {
      return await client.send(firstKey, command);
    } catch (error) {
      // The cluster client follows a failover by itself.
      const code = this.#servers.isCluster ? undefined : DEMOTION_ERROR.exec((error as Error).message)?.[1];
      if (code === undefined) throw new CacheFailedError(this.#describeFailure(error));
      this.#lastProblem = code;
      if (client === this.#client) this.#replaceClient();
      throw new CacheDemotedError(code);
    } finally {
      this.#waitingSinceMs.delete(number);
    }
  }

  /** Replaces the connection if a reply is so late that it will not arrive. */
  replaceIfStalled(): void {
    const [oldestMs] = this.#waitingSinceMs.values();
    if (oldestMs !== undefined && this.#clock.monotonicMs() - oldestMs >= STALLED_MS) this.#replaceClient();
  }

  #replaceClient(): void {
    if (this.#isClosed) return;
    this.#cancelDiscovery();
    this.#client.destroy();
    this.#client = this.#open();
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelDiscovery();
    this.#client.destroy();
  }

  #open(): Client {
    const onError = (error: unknown): void => {
      this.#lastProblem = describe(error);
    };
    const client = this.#servers.isCluster
      ? clusterClient(this.#servers, onError)
      : standaloneClient(this.#servers, onError);
    this.#connect(client);
    return client;
  }

  /** The standalone client reconnects by itself, but the cluster client gives up if it finds no server. */
  #connect(client: Client): void {
    client.connect().catch((error: unknown) => {
      this.#lastProblem = describe(error);
      if (this.#isClosed || client !== this.#client) return;
      this.#cancelDiscovery = this.#clock.timer(DISCOVER_AGAIN_MS, () => this.#connect(client));
    });
  }

  #describeFailure(error: unknown): string {
    return error instanceof ClientOfflineError || error instanceof ClientClosedError
      ? this.#lastProblem
      : describe(error);
  }
}

/** Returns an error's code, first word or class name. The full message may contain data that must not be logged. */
function describe(error: unknown): string {
  const { code, message } = error as NodeJS.ErrnoException;
  return code ?? /^[A-Z]{2,}(?= )/.exec(message)?.[0] ?? (error as Error).constructor.name;
}

function connectionOptions({ isTls, tls, user, password }: RedisServers) {
  return {
    RESP: 2,
    ...(user === undefined ? {} : { username: user }),
    ...(password === undefined ? {} : { password }),
    disableOfflineQueue: true,
    commandsQueueMaxLength: COMMANDS_WAITING_MAX,
    pingInterval: PING_EVERY_MS,
    socket: {
      connectTimeout: CONNECT_TIMEOUT_MS,
      socketTimeout: SILENCE_MS_MAX,
      reconnectStrategy: (tries: number) => backoffMs(tries, RECONNECT_MS_MIN, RECONNECT_MS_MAX),
      ...(isTls ? { ...tls, tls: true as const } : {}),
    },
  } as const;
}

/**
 * Switches off the library's timeout, which needs a timer and a signal for each command. Callers have their own time limit.
 */
const COMMAND_OPTIONS = { timeout: 0, typeMapping: { [RESP_TYPES.BLOB_STRING]: Buffer } } as const;

/** The library's options for a connection to the first of these servers. */
export function standaloneOptions(servers: RedisServers) {
  const options = connectionOptions(servers);
  const socket = { ...options.socket, ...withServerName(servers.servers[0] as RedisServer) };
  return { ...options, socket, database: servers.database, commandOptions: COMMAND_OPTIONS };
}

function standaloneClient(servers: RedisServers, onError: (error: unknown) => void): Client {
  const client = createClient(standaloneOptions(servers));
  client.on('error', onError);
  return {
    connect: () => client.connect(),
    destroy: () => client.destroy(),
    send: (_, command) => client.sendCommand(command),
  };
}

/** Adds the TLS server name (SNI), because a server may have a certificate for each of its names. IP addresses get no server name. */
function withServerName(server: RedisServer): RedisServer & { readonly servername?: string } {
  return isIP(server.host) === 0 ? { ...server, servername: server.host } : { ...server };
}

/** Parses an address in Redis Cluster's format: the port follows the last colon. */
function parseServerAddress(address: string): RedisServer {
  const colon = address.lastIndexOf(':');
  return { host: address.slice(0, colon), port: Number(address.slice(colon + 1)) };
}

function clusterClient(servers: RedisServers, onError: (error: unknown) => void): Client {
  const cluster = createCluster({
    RESP: 2,
    rootNodes: servers.servers.map((server) => ({ socket: withServerName(server) })),
    nodeAddressMap: (address) => withServerName(parseServerAddress(address)),
    defaults: connectionOptions(servers),
    commandOptions: COMMAND_OPTIONS,
  });
  cluster.on('error', onError);
  cluster.on('node-error', onError);
  return {
    connect: () => cluster.connect(),
    destroy: () => cluster.destroy(),
    send: (firstKey, command) => cluster.sendCommand(firstKey, false, command),
  };
}
