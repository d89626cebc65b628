import type { NodeName, RecordKey, StoreName } from '@meridian/core/base/ids';
import { CachedStore, COMMIT_LAG_MS_MAX } from '@meridian/server/adapters/cache/cached-store';
import { PING_MS } from '@meridian/server/node/runtime/limits';
import type { Clock } from '@meridian/server/ports/clock';
import type { Log } from '@meridian/server/ports/log';
import type { RecentRecord, Store } from '@meridian/server/ports/store';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Member } from '../cluster/member.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import { SimulatedCache, SimulatedCacheServer } from '../ports/simulated-cache.ts';
import type { SimulatedServer } from '../ports/simulated-database.ts';
import { ProcessClock, type VirtualTime } from '../ports/virtual-time.ts';

const TTL_MS = 60_000;
const LOOK_MS_MAX = 20;
const VALUE_BYTES_MAX = 64 * 1024;
/** After a fail-over, nodes may serve cached records that the database has lost for this long. */
const LOSS_NOTICED_MS = 10_000;
const RENEWAL_MS = 2_000;
const QUIET: Log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

interface CachedNode {
  readonly store: Pick<Store, 'getRecent'>;
  readonly cache: SimulatedCache;
  readonly database: SimulatedServer;
}

/** Caches in front of shared stores. Injects their faults, and checks every read that goes through them. */
export class Caches {
  readonly #time: VirtualTime;
  readonly #random: SeededRandom;
  readonly #onBroken: (error: unknown) => void;
  readonly #servers = new Map<StoreName, SimulatedCacheServer>();
  /** By node. A restarted process replaces the entry of the one before. */
  readonly #nodes = new Map<NodeName, CachedNode>();
  #isOver = false;

  constructor(time: VirtualTime, random: SeededRandom, onBroken: (error: unknown) => void) {
    this.#time = time;
    this.#random = random;
    this.#onBroken = onBroken;
  }

  /** Puts a cache in front of a node's store. */
  putInFront(store: Store, { name, storeName }: Member, database: SimulatedServer, clock: Clock): Store {
    let server = this.#servers.get(storeName);
    if (!server) {
      server = new SimulatedCacheServer({ monotonicMs: () => this.#time.nowMs }, TTL_MS);
      this.#servers.set(storeName, server);
    }
    const cache = new SimulatedCache(server, clock);
    const options = { ttlMs: TTL_MS, valueBytesMax: VALUE_BYTES_MAX, timeoutMs: LOOK_MS_MAX };
    const cached = new CachedStore({ store, cache, clock, log: QUIET, ...options });
    const getRecent: Store['getRecent'] = async (key, isEnough) => {
      const startedAtMs = this.#time.nowMs;
      const read = await cached.getRecent(key, isEnough);
      if (this.#isOutdated(read, startedAtMs, database, key))
        this.#onBroken(
          new InvariantBroken(13, `${storeName} shows ${key} as it was over ${COMMIT_LAG_MS_MAX} ms before`),
        );
      return read;
    };
    // The reads of `run` and `finish` bypass the node, which checks for a sleep before each request and at each tick.
    const readDirectly: Store['getRecent'] = (key) =>
      clock instanceof ProcessClock && clock.hasSleptWithin(PING_MS) ? cached.getRecent(key) : getRecent(key);
    this.#nodes.set(name, { store: { getRecent: readDirectly }, cache, database });
    return replaced(cached, { getRecent });
  }

  /** Whether the database has held another record since long before the read began. */
  #isOutdated(read: RecentRecord, startedAtMs: number, database: SimulatedServer, key: RecordKey): boolean {
    if (startedAtMs - database.failedOverAtMs < LOSS_NOTICED_MS) return false;
    const row = database.rowAt(key);
    if (!row || startedAtMs - row.atMs <= COMMIT_LAG_MS_MAX) return false;
    return !read.record || Buffer.compare(read.record, row.record) !== 0;
  }

  /** Injects faults until `stop`, and reads random keys to fill the caches. */
  async run(): Promise<void> {
    for (let round = 0; !this.#isOver; round++) {
      await this.#time.sleep(this.#random.between(1, 40));
      if (this.#isOver) return;
      const { store, database } = this.#random.pick([...this.#nodes.values()]);
      const keys = [...database.durableKeys()];
      // The read never settles if the process has ended.
      if (keys.length > 0) Promise.resolve(store.getRecent(this.#random.pick(keys))).catch(() => undefined);
      if (round % 20 === 0) this.#injectFault();
    }
  }

  /** Reads each key through each node, after the faults have ended. */
  async finish(): Promise<void> {
    for (const { store, database } of this.#nodes.values()) {
      for (const key of database.durableKeys()) {
        try {
          await store.getRecent(key);
        } catch {
          // A read is rejected while the store takes a new id, which it may still be doing after a restart or a failover.
          await this.#time.sleep(RENEWAL_MS);
          await store.getRecent(key);
        }
      }
    }
  }

  #injectFault(): void {
    const server = this.#random.pick([...this.#servers.values()]);
    const { cache } = this.#random.pick([...this.#nodes.values()]);
    const forMs = this.#random.pick([5, 100, 1_000]);
    const kinds: readonly (readonly [() => void, () => void])[] = [
      [() => (server.isAway = true), () => (server.isAway = false)],
      [() => (cache.isCutOff = true), () => (cache.isCutOff = false)],
      [() => (cache.isCutOff = true), () => (cache.isCutOff = false)],
      [() => server.stall(), () => server.goOn()],
      [() => (server.delayMs = 2 * LOOK_MS_MAX), () => (server.delayMs = 0)],
      [() => server.flushAll(), () => undefined],
      // A replica that lags takes over.
      [() => server.stopReplica(), () => server.failOver()],
    ];
    const [begin, end] = this.#random.pick(kinds);
    begin();
    this.#time.at(forMs, end);
  }

  stop(): void {
    this.#isOver = true;
  }
}

function replaced(store: Store, methods: Partial<Store>): Store {
  return new Proxy(store, {
    get(target, name) {
      if (Object.hasOwn(methods, name)) return Reflect.get(methods, name);
      const value: unknown = Reflect.get(target, name, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
