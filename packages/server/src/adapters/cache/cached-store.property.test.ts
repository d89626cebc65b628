import type { RecordKey, Sequence, StoreId, StoreName } from '@meridian/core/base/ids';
import type { VersionVector } from '@meridian/core/record/causality/version-vector';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../../../test/simulation/ports/seeded-random.ts';
import { SimulatedCache, SimulatedCacheServer } from '../../../../../test/simulation/ports/simulated-cache.ts';
import { SimulatedDisk } from '../../../../../test/simulation/ports/simulated-store.ts';
import { ProcessClock, VirtualTime } from '../../../../../test/simulation/ports/virtual-time.ts';
import { runs } from '../../../../../test/support/runs.ts';
import type { RecentRecord, SharedStoreAccess, Store, StoreCommit, StoredRow } from '../../ports/store.ts';
import { HeldStore, keyOf } from './cached-store.testing.ts';
import { CachedStore, COMMIT_LAG_MS_MAX } from './cached-store.ts';

const SEEDS = runs(300);
const STEPS = 2_500;
const PAUSES_MS = { whereCacheIsWell: [0.1, 0.5, 1, 3, 10, 30], whereItFails: [0.1, 0.5, 1, 3, 10, 30, 200] };
const TTL_MS = 20_000;
const NODES = 3;
const KEYS = ['a', 'b', 'c'].map(keyOf);
const ORIGIN = 'eu-1.abc' as StoreId;
const QUIET = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

/** A node's view of the shared store: its knowledge of the store may lag, and the results of its reads may be delayed. */
class NodeView
  implements Pick<Store, 'getRow' | 'sequence' | 'positions'>, Pick<SharedStoreAccess, 'caughtUpAsOfMs' | 'onRegressed'>
{
  readonly #shared: HeldStore;
  readonly #time: VirtualTime;
  sequence: Sequence;
  positions: ReadonlyMap<StoreId, StreamPosition>;
  #held: (() => void)[] | undefined;
  #untold: StoreCommit[] = [];
  #tell: (commit: StoreCommit) => void = () => {};
  caughtUpAsOfMs = 0;

  constructor(shared: HeldStore, time: VirtualTime) {
    this.#shared = shared;
    this.#time = time;
    this.sequence = shared.sequence;
    this.positions = shared.positions;
    shared.onCommit((commit) => this.#untold.push(commit));
  }

  refresh(): void {
    this.sequence = this.#shared.sequence;
    this.positions = this.#shared.positions;
    for (const commit of this.#untold.splice(0)) this.#tell(commit);
    this.caughtUpAsOfMs = this.#time.nowMs;
  }

  async getRow(key: RecordKey): Promise<StoredRow | undefined> {
    const row = await this.#shared.getRow(key);
    await new Promise<void>((resolve) => {
      if (this.#held) this.#held.push(resolve);
      else resolve();
    });
    return row;
  }

  onCommit(listener: (commit: StoreCommit) => void): void {
    this.#tell = listener;
  }

  onRegressed(): void {}

  hold(): void {
    this.#held ??= [];
  }

  release(): void {
    const held = this.#held ?? [];
    this.#held = undefined;
    for (const goOn of held) goOn();
  }

  /** A store that takes everything else directly from the shared one. */
  asStore(): Store {
    return new Proxy(this.#shared as Store, {
      get: (target, name) => {
        if (name === 'getRow') return this.getRow.bind(this);
        if (name === 'sequence') return this.sequence;
        if (name === 'positions') return this.positions;
        if (name === 'shared') return this;
        if (name === 'onCommit') return this.onCommit.bind(this);
        const value: unknown = Reflect.get(target, name, target);
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
  }
}

/** The value of a key from one transaction of the store to the next one that changes the key. */
interface Version {
  readonly text: string | undefined;
  readonly turn: number;
  /** When its write was acknowledged; `Infinity` before. */
  resolvedAtMs: number;
}

/** All values, in the order in which they were decided. */
class History {
  readonly #versions = new Map<RecordKey, Version[]>();
  /** What the store held after each transaction. */
  readonly #claims: VersionVector[] = [new Map()];

  /** The texts that a commit has left in the store. The others were replaced or removed within their own commit. */
  readonly #stored = new Set<string>();

  onCommit({ rows }: StoreCommit): void {
    for (const { record } of rows) this.#stored.add(new TextDecoder().decode(record));
  }

  turn(claims: VersionVector): number {
    return this.#claims.push(claims) - 1;
  }

  add(key: RecordKey, text: string | undefined, turn: number): Version {
    const version = { text, turn, resolvedAtMs: Number.POSITIVE_INFINITY };
    this.#of(key).push(version);
    return version;
  }

  #of(key: RecordKey): Version[] {
    let versions = this.#versions.get(key);
    if (!versions) {
      versions = [{ text: undefined, turn: 0, resolvedAtMs: 0 }];
      this.#versions.set(key, versions);
    }
    return versions;
  }

  /**
   * Whether the key had this text at some time after `sinceMs` and after the first transaction that includes the token.
   */
  allows(key: RecordKey, text: string | undefined, token: VersionVector, sinceMs: number): boolean {
    const needed = [...token];
    const covering = this.#claims.findIndex((claims) =>
      needed.every(([store, seen]) => (claims.get(store) ?? 0) >= seen),
    );
    const versions = this.#of(key);
    // From the end, because most reads return one of the newest versions.
    const found = versions.findLast((version, at) => {
      const next = versions[at + 1];
      return version.text === text && (!next || (next.turn > covering && next.resolvedAtMs >= sinceMs));
    });
    return found !== undefined;
  }

  /**
   * Whether the key had lost this text for good at `atMs`. Ignores removals, which are not reported to other nodes. A commit that writes a
   * key and then removes it is such a removal.
   */
  isReplaced(key: RecordKey, text: string | undefined, atMs: number): boolean {
    const versions = this.#of(key);
    return versions.every((version, at) => {
      if (version.text !== text) return true;
      const left = versions.slice(at + 1).find((later) => later.text === undefined || this.#stored.has(later.text));
      return left?.text !== undefined && (versions[at + 1] as Version).resolvedAtMs < atMs;
    });
  }
}

interface Node {
  readonly view: NodeView;
  readonly cache: SimulatedCache;
  readonly cached: CachedStore;
}

class Run {
  readonly time = new VirtualTime();
  readonly clock = new ProcessClock(this.time, 0);
  readonly random: SeededRandom;
  readonly server = new SimulatedCacheServer(this.clock, TTL_MS);
  readonly history = new History();
  readonly nodes: readonly Node[];
  readonly #shared: HeldStore;
  readonly #underWay = new Set<Promise<void>>();
  /** The cache works and is reachable. It may lose entries, but those that it has are never outdated. */
  readonly #isCacheWell: boolean;
  /**
   * Few writes, no sessions, no delays and no lost entries, so that an entry that missed a write stays. Otherwise such
   * an entry is soon replaced, and the test is about races.
   */
  readonly #isCalm: boolean;
  problems: string[] = [];
  #writes = 0;
  reads = 0;

  constructor(seed: number, isCacheWell: boolean) {
    this.random = new SeededRandom(seed);
    this.#isCacheWell = isCacheWell;
    this.#isCalm = !isCacheWell && seed % 2 === 0;
    this.#shared = new HeldStore({
      disk: new SimulatedDisk(),
      storeName: 'us-1' as StoreName,
      clock: this.clock,
      random: this.random.fork(),
    });
    this.#shared.onCommit((commit) => this.history.onCommit(commit));
    this.nodes = Array.from({ length: NODES }, () => {
      const view = new NodeView(this.#shared, this.time);
      const cache = new SimulatedCache(this.server, this.clock);
      const cached = new CachedStore({
        store: view.asStore(),
        cache,
        clock: this.clock,
        log: QUIET,
        ttlMs: TTL_MS,
        valueBytesMax: 40,
        timeoutMs: 20,
      });
      return { view, cache, cached };
    });
  }

  async play(): Promise<void> {
    const kind = this.#isCacheWell ? 'whereCacheIsWell' : 'whereItFails';
    for (let step = 0; step < STEPS; step++) {
      this.#step();
      if (this.#isCacheWell) this.#judgeCache();
      if (this.random.chance(0.6)) await this.time.sleep(this.random.pick(PAUSES_MS[kind]));
    }
    this.server.goOn();
    for (const { view } of this.nodes) view.release();
    await Promise.all(this.#underWay);
    await Promise.all(this.nodes.map(({ cached }) => cached.close()));
  }

  #step(): void {
    const { random } = this;
    const { view, cache } = random.pick(this.nodes);
    const draw = random.below(100);
    if (draw < (this.#isCalm ? 62 : 40)) this.#track(this.#read());
    else if (draw < 65) this.#track(this.#write());
    else if (draw < 77) view.refresh();
    else if (draw < 91) this.#disturb(draw, view);
    else if (draw < 93) this.time.at(random.pick([100, TTL_MS, 11_000]), () => this.#track(this.#read()));
    else if (this.#isCacheWell) this.server.delayMs = 1;
    else this.#trouble(draw, cache);
  }

  #disturb(draw: number, view: NodeView): void {
    if (this.#isCalm) return;
    if (draw < 80) view.hold();
    else if (draw < 87) view.release();
    else if (draw < 90) this.server.evict(this.#shared.id, this.random.pick(KEYS));
    else this.server.flushAll();
  }

  #trouble(draw: number, cache: SimulatedCache): void {
    const awayMs = this.random.pick([1, 20, 100, 1_500]);
    if (draw < 94) this.#whileAway(awayMs, (isAway) => (this.server.isAway = isAway));
    else if (draw < 95) this.#whileAway(awayMs, (isAway) => (cache.isCutOff = isAway));
    else if (this.#isCalm) return;
    else if (draw < 96) this.server.stall();
    else if (draw < 98) this.server.goOn();
    else this.server.delayMs = this.random.pick([0, 1, 15, 25, 80]);
  }

  #whileAway(awayMs: number, set: (isAway: boolean) => void): void {
    set(true);
    this.time.at(awayMs, () => set(false));
  }

  #track(work: Promise<void>): void {
    const tracked = work
      .catch((error: unknown) => void this.problems.push(String(error)))
      .finally(() => this.#underWay.delete(tracked));
    this.#underWay.add(tracked);
  }

  /** A token that the node covers: a node checks that before it asks the cache. */
  #token({ view }: Node): VersionVector | undefined {
    if (this.#isCalm || this.random.chance(0.4)) return undefined;
    const known: [StoreId, number][] = [
      [this.#shared.id, view.sequence],
      [ORIGIN, view.positions.get(ORIGIN)?.applied ?? 0],
    ];
    const seen = this.random.chance(0.5)
      ? known
      : known.map(([id, top]): [StoreId, number] => [id, this.random.below(top + 1)]);
    return new Map(seen.map(([id, sequence]) => [id, sequence as Sequence]));
  }

  async #read(): Promise<void> {
    const node = this.random.pick(this.nodes);
    const key = this.random.pick(KEYS);
    const token = this.#token(node);
    const startedAtMs = this.time.nowMs;
    const isEnough =
      token && ((claims: VersionVector) => [...token].every(([id, seen]) => (claims.get(id) ?? 0) >= seen));
    const read = await node.cached.getRecent(key, isEnough);
    this.reads += 1;
    this.#judge(key, token ?? new Map(), read, startedAtMs);
  }

  #judge(key: RecordKey, token: VersionVector, read: RecentRecord, startedAtMs: number): void {
    const text = read.record && new TextDecoder().decode(read.record);
    // The reported age is exact to one millisecond, the resolution of wall clocks.
    const oldestMs = Math.min(startedAtMs, this.time.nowMs - read.ageMs) - 1;
    if (!this.history.allows(key, text, token, oldestMs))
      this.problems.push(`${key}: '${text}', reported to be ${read.ageMs} ms old`);
    if (this.history.isReplaced(key, text, startedAtMs - COMMIT_LAG_MS_MAX - 1))
      this.problems.push(`${key}: '${text}', replaced more than ${COMMIT_LAG_MS_MAX} ms before the read`);
    if (read.ageMs > TTL_MS && startedAtMs > this.time.nowMs - TTL_MS)
      this.problems.push(`${key}: ${read.ageMs} ms old`);
  }

  /** A working cache has no entry that was replaced by an acknowledged write. Leases ensure that. */
  #judgeCache(): void {
    for (const key of KEYS) {
      const entry = this.server.peek(this.#shared.id, key);
      const text = entry?.record && new TextDecoder().decode(entry.record);
      if (entry && !this.history.allows(key, text, new Map(), this.time.nowMs))
        this.problems.push(`${key}: '${text}' is cached after its successor was acknowledged`);
    }
  }

  async #write(): Promise<void> {
    const { cached } = this.random.pick(this.nodes);
    const key = this.random.pick(KEYS);
    const isRemoval = this.random.chance(0.25);
    const hasPosition = this.random.chance(0.3);
    const text = `${this.#writes++}${this.random.chance(0.15) ? '.'.repeat(50) : ''}`;
    const version = await cached.update([key], (view) => {
      const claims = new Map(view.claims);
      if (!isRemoval) claims.set(view.store, view.nextSequence);
      const applied = ((claims.get(ORIGIN) ?? 0) + 1) as Sequence;
      if (hasPosition) claims.set(ORIGIN, applied);
      const record = isRemoval ? null : new TextEncoder().encode(text);
      const result = this.history.add(key, isRemoval ? undefined : text, this.history.turn(claims));
      const positions = new Map([[ORIGIN, { cursor: applied, applied, isFilled: true }]]);
      return { writes: [{ key, record }], ...(hasPosition ? { positions } : {}), result };
    });
    version.resolvedAtMs = this.time.nowMs;
  }
}

async function played(seed: number, isCacheWell: boolean): Promise<Run> {
  const run = new Run(seed, isCacheWell);
  let isDone = false;
  const play = run.play().finally(() => {
    isDone = true;
  });
  play.catch(() => undefined);
  await run.time.run(() => isDone);
  await play;
  return run;
}

describe('reads through the cache, whatever happens to the cache and the nodes', () => {
  it.each([
    ['with a cache that is sometimes unreachable, slow or frozen', false],
    ['with a cache that works, but loses entries', true],
  ])(
    'return only values that the store had, recent enough for the session and no older than reported: %s',
    { tags: 'ci' },
    async (_, isCacheWell) => {
      const sum = { hits: 0, staleRejections: 0, writeThroughs: 0, fillsRejected: 0, timeouts: 0, reads: 0 };
      for (let seed = 1; seed <= SEEDS; seed++) {
        const run = await played(seed, isCacheWell);
        expect(run.problems, `seed ${seed}`).toEqual([]);
        sum.reads += run.reads;
        for (const { cached } of run.nodes) {
          const { hits, staleRejections, writeThroughs, fillsRejected, timeouts } = cached.cacheMetrics;
          sum.hits += hits;
          sum.staleRejections += staleRejections;
          sum.writeThroughs += writeThroughs;
          sum.fillsRejected += fillsRejected;
          sum.timeouts += timeouts;
        }
      }
      // Each of these must happen often, or the test would show nothing.
      expect(Math.min(sum.hits, sum.staleRejections, sum.writeThroughs, sum.fillsRejected)).toBeGreaterThan(100);
      expect(sum.timeouts > 100).toBe(!isCacheWell);
    },
  );
});
