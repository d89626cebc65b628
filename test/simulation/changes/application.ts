import { MeridianError } from '@meridian/core/base/errors';
import { optionsOf, type TestCluster } from '@meridian/server/node/cluster.testing';
import type { Level } from '@meridian/server/node/service/request';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Member } from '../cluster/member.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import { Watcher } from '../scenarios/watcher.testing.ts';

const WRITES_SURVIVE = 1;
const DELETES_STAY = 6;
const WORKS_AGAIN = 11;
const RETRY_MS = 250;
const RETRY_MS_MAX = 60_000;
/** Small, so that a listing has several pages, as an export has. */
const PAGE_KEYS = 16;
/** By then a watcher that has stayed connected has had every event. */
const WATCHED_MS = 40_000;

/** The namespaces are called by their modes. */
export const MODES = ['eventual', 'strong'] as const;
export type Mode = (typeof MODES)[number];

/** Writes and deletes keys in an eventual and a strong namespace, and knows what each must show. Every write is repeated until it succeeds. */
export class Application {
  acknowledged = 0;
  reads = 0;
  lastWriteAtMs = 0;
  readonly #cluster: TestCluster;
  readonly #random: SeededRandom;
  readonly #nodes: () => readonly Member[];
  /** The value of each key, or `undefined` once it is deleted. */
  readonly #expected: Record<Mode, Map<string, string | undefined>> = { eventual: new Map(), strong: new Map() };
  /** These keep their keys and cursors throughout a run. */
  readonly #watchers: Record<Mode, Watcher>;
  #writes = 0;

  /** `nodes` returns those that clients may use at the moment. */
  constructor(cluster: TestCluster, random: SeededRandom, nodes: () => readonly Member[]) {
    this.#cluster = cluster;
    this.#random = random;
    this.#nodes = nodes;
    this.#watchers = { eventual: new Watcher(cluster, 'eventual'), strong: new Watcher(cluster, 'strong') };
  }

  /** Writes the keys in both namespaces, through any node or through `at`. */
  async put(keys: readonly string[], at?: string, modes: readonly Mode[] = MODES): Promise<void> {
    const value = `value-${++this.#writes}`;
    await this.#change(keys, modes, value, at, (node, mode, key) =>
      this.#cluster.put(node, key, value, { in: mode, level: 'strong' }),
    );
  }

  async delete(keys: readonly string[]): Promise<void> {
    await this.#change(keys, MODES, undefined, undefined, (node, mode, key) =>
      this.#cluster.node(node).service.keyValues.delete(mode, key, undefined, optionsOf({ level: 'strong' })),
    );
  }

  /** Writes eventual keys at a node that is cut off. The keys that it accepts must survive. */
  async putLocally(node: string, keys: readonly string[]): Promise<number> {
    const results = await Promise.allSettled(keys.map((key) => this.#cluster.put(node, key, key, { in: 'eventual' })));
    const accepted = keys.filter((_key, at) => results[at]?.status === 'fulfilled');
    for (const key of accepted) this.#expected.eventual.set(key, key);
    return accepted.length;
  }

  async #change(
    keys: readonly string[],
    modes: readonly Mode[],
    value: string | undefined,
    at: string | undefined,
    write: (node: string, mode: Mode, key: string) => Promise<unknown>,
  ): Promise<void> {
    const changes = modes.flatMap((mode) =>
      keys.map(async (key) => {
        // A retry at another node could leave a sibling.
        const node = at ?? this.#random.pick(this.#nodes()).name;
        await this.#insist(`a write of ${mode}/${key} at ${node}`, () => write(node, mode, key));
        this.#expected[mode].set(key, value);
        this.acknowledged += 1;
      }),
    );
    await Promise.all(changes);
    this.lastWriteAtMs = this.#cluster.time.nowMs;
  }

  /**
   * Checks what gets, listings, exports and watches show at every node. Strong reads come last, because they repair replicas.
   * @throws InvariantBroken
   */
  async check(): Promise<void> {
    const nodes = this.#nodes().map(({ name }) => name);
    const atAllNodes = (check: (node: string, mode: Mode) => Promise<void>) =>
      Promise.all(nodes.flatMap((node) => MODES.map((mode) => check(node, mode))));
    await atAllNodes((node, mode) => this.#checkListing(node, mode, 'eventual'));
    await atAllNodes((node, mode) => this.#checkGets(node, mode, 'eventual'));
    await atAllNodes((node, mode) => this.#checkWatcher(node, mode, new Watcher(this.#cluster, mode), 0));
    for (const mode of MODES)
      await this.#checkWatcher(this.#random.pick(nodes), mode, this.#watchers[mode], WATCHED_MS);
    await atAllNodes((node, mode) => this.#checkListing(node, mode, 'quorum'));
    for (const mode of MODES) await this.#checkGets(this.#random.pick(nodes), mode, 'strong');
  }

  async #checkGets(node: string, mode: Mode, level: Level): Promise<void> {
    const what = `a get at level ${level} at ${node}`;
    const found = await Promise.all(
      [...this.#expected[mode].keys()].map(async (key) => {
        const values = await this.#insist(what, () => this.#cluster.get(node, key, { in: mode, level }));
        return [key, values.join()] as const;
      }),
    );
    this.#compare(what, mode, new Map(found.filter(([, values]) => values !== '')));
  }

  /** `meridian export` writes the pages of such a listing. */
  async #checkListing(node: string, mode: Mode, level: Level): Promise<void> {
    const what = `a listing at level ${level} at ${node}`;
    const found = new Map<string, string>();
    let cursor: string | undefined;
    do {
      const range = { prefix: '', limit: PAGE_KEYS, cursor };
      const page = await this.#insist(what, () =>
        this.#cluster.node(node).service.listing.list(mode, range, optionsOf({ level })),
      );
      for (const item of page.items) found.set(item.key, item.values.map(({ body }) => Buffer.from(body)).join());
      cursor = page.cursor;
    } while (cursor !== undefined);
    this.#compare(what, mode, found);
  }

  async #checkWatcher(node: string, mode: Mode, watcher: Watcher, patienceMs: number): Promise<void> {
    const what = `a ${patienceMs > 0 ? 'resumed' : 'new'} watch at ${node}`;
    const { time } = this.#cluster;
    const shown = () => new Map([...watcher.keys].map((key) => [key, this.#expected[mode].get(key) ?? 'a value']));
    await this.#insist(what, () => watcher.connect(node));
    for (const endMs = time.nowMs + patienceMs; time.nowMs < endMs && this.#fault(what, mode, shown());)
      await time.sleep(RETRY_MS);
    watcher.leave();
    this.#compare(what, mode, shown());
  }

  #compare(what: string, mode: Mode, found: ReadonlyMap<string, string>): void {
    this.reads += 1;
    const fault = this.#fault(what, mode, found);
    if (fault) throw fault;
  }

  #fault(what: string, mode: Mode, found: ReadonlyMap<string, string>): InvariantBroken | undefined {
    const wrong = [...this.#expected[mode]].filter(([key, value]) => found.get(key) !== value);
    const revived = wrong.flatMap(([key, value]) => (value === undefined ? key : []));
    if (revived.length > 0)
      return new InvariantBroken(DELETES_STAY, `${what} shows deleted ${mode} keys: ${revived.join(', ')}`);
    const lost = wrong.map(([key, value]) => `${key} has ${found.get(key) ?? 'nothing'} instead of ${value}`);
    return lost.length > 0
      ? new InvariantBroken(WRITES_SURVIVE, `${what} misses ${mode} writes: ${lost.join(', ')}`)
      : undefined;
  }

  #insist<Result>(what: string, call: () => Promise<Result>): Promise<Result> {
    return insist(this.#cluster, what, call);
  }
}

/** Repeats a call until the cluster no longer rejects it. @throws InvariantBroken after a minute */
export async function insist<Result>(
  { time }: TestCluster,
  what: string,
  call: () => Promise<Result>,
): Promise<Result> {
  for (const endMs = time.nowMs + RETRY_MS_MAX; ; await time.sleep(RETRY_MS)) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof MeridianError)) throw error;
      if (time.nowMs > endMs) throw new InvariantBroken(WORKS_AGAIN, `${what} keeps failing: ${error.message}`);
    }
  }
}
