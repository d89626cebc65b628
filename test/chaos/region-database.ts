import type { NodeStore } from '../support/cluster.ts';
import { dropStore, hasStalled, storeIn } from '../support/postgres/databases.ts';
import { PostgresServer } from '../support/postgres/postgres.ts';
import { type CommitFault, PostgresProxy } from '../support/postgres/postgres-proxy.ts';
import { RedisServerProcess } from '../support/redis/redis.ts';
import type { RegionShape } from './shapes.ts';

const SCHEMA = 'meridian';
/** Small, because several servers run beside the nodes. */
const SERVER = { shared_buffers: '32MB' };

/** The PostgreSQL server of one region, with a proxy before it. If several nodes share it, they also have a Redis. */
export class RegionDatabase {
  readonly #server: PostgresServer;
  readonly #proxy: PostgresProxy;
  readonly #cache: RedisServerProcess | undefined;
  #isUp = true;
  #isCacheUp = true;
  #isCachePaused = false;

  private constructor(server: PostgresServer, proxy: PostgresProxy, cache: RedisServerProcess | undefined) {
    this.#cache = cache;
    this.#server = server;
    this.#proxy = proxy;
  }

  static async start({ nodes }: RegionShape): Promise<RegionDatabase> {
    const server = await PostgresServer.start({ settings: SERVER });
    const cache = nodes.length > 1 ? await RedisServerProcess.start() : undefined;
    return new RegionDatabase(server, await PostgresProxy.start(server.port), cache);
  }

  /** The stores of the region's nodes, for the cluster file. */
  storesOf({ region, nodes }: RegionShape): readonly NodeStore[] {
    const store = storeIn(this.#server, SCHEMA, this.#proxy.port);
    return nodes.map((name) => ({ name, store, storeName: region, cache: this.#cache?.url }));
  }

  /** Stops the server, as for an upgrade, or kills it. */
  async end(isOrderly: boolean): Promise<void> {
    if (!this.#isUp) return;
    this.#isUp = false;
    await (isOrderly ? this.#server.stop() : this.#server.kill());
  }

  /** Ends all faults of the database and the cache. */
  async heal(): Promise<void> {
    if (!this.#isUp) await this.#server.startAgain();
    this.#isUp = true;
    this.#proxy.accept();
    await this.healCache();
  }

  /** Stops the process of the cache, so that requests wait. */
  pauseCache(): void {
    this.#cache?.pause();
    this.#isCachePaused = true;
  }

  /** Kills the cache, which loses its data. */
  async killCache(): Promise<void> {
    await this.#cache?.kill();
    this.#isCacheUp = false;
  }

  async healCache(): Promise<void> {
    if (this.#isCachePaused && this.#isCacheUp) this.#cache?.resume();
    if (!this.#isCacheUp) await this.#cache?.start();
    this.#isCachePaused = false;
    this.#isCacheUp = true;
  }

  /** Breaks all connections. */
  cut(): void {
    this.#proxy.cut();
  }

  /** Breaks all connections, and refuses new ones. */
  reject(): void {
    this.#proxy.reject();
  }

  breakNextCommit(fault: CommitFault): void {
    this.#proxy.onNextCommit(fault);
  }

  /** The number of commit faults that have not happened yet. */
  get faultsPending(): number {
    return this.#proxy.pending;
  }

  /** Whether a transaction has been idle for this long. */
  hasStalled(forMs: number): Promise<boolean> {
    return hasStalled(this.#server, forMs);
  }

  /** Deletes all data of the region. */
  wipe(): Promise<void> {
    return dropStore(this.#server, SCHEMA);
  }

  async remove(): Promise<void> {
    await this.#proxy.close();
    await Promise.all([this.#server.remove(), this.#cache?.stop()]);
  }
}
