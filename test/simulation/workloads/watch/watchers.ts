import type { WatchScope } from '@meridian/core/replication/watch/scope';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import { RECOVERY_MS } from '../../cluster/waits.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import { MovingWatcher, type WatchedNamespace } from './moving-watcher.ts';
import { watchBroken } from './watcher-copy.ts';

export const ALL_KEYS: WatchScope = { text: '', isPrefix: true };

/** The watchers of a run. */
export class Watchers {
  readonly all: MovingWatcher[] = [];
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #onBroken: (error: unknown) => void;

  constructor(cluster: SimulatedCluster, random: SeededRandom, onBroken: (error: unknown) => void) {
    this.#cluster = cluster;
    this.#random = random;
    this.#onBroken = onBroken;
  }

  /** Starts watchers, each in one of these namespaces and with one of these scopes. */
  start(count: number, namespaces: readonly WatchedNamespace[], scopes = [ALL_KEYS]): void {
    for (let left = count; left > 0; left--) {
      const [namespace, scope] = [this.#random.pick(namespaces), this.#random.pick(scopes)];
      const watcher = new MovingWatcher(this.#cluster, this.#random.fork(), namespace, scope, this.#onBroken);
      this.all.push(watcher);
      watcher.run().catch(this.#onBroken);
    }
  }

  count(kind: RegExp): number {
    return this.all
      .flatMap(({ counts }) => [...counts])
      .reduce((sum, [name, count]) => sum + (kind.test(name) ? count : 0), 0);
  }

  counts(): Readonly<Record<string, number>> {
    return {
      events: this.count(/^(?:put|delete)$/),
      moves: this.count(/^moved$/),
      resets: this.count(/^reset: (?!start)/),
    };
  }

  /** Once the replicas agree, each watcher must come to what a read shows. Ends the watchers. */
  async finish(): Promise<void> {
    const { time } = this.#cluster;
    for (const watcher of this.all) watcher.isSettled = true;
    for (const watcher of this.all) {
      const deadlineMs = time.nowMs + RECOVERY_MS + watcher.sleepMsMax;
      for (let difference = await watcher.difference(); difference; difference = await watcher.difference()) {
        if (time.nowMs > deadlineMs) throw watcher.withStory(watchBroken(`when all is quiet, a watcher ${difference}`));
        await time.sleep(500);
      }
      watcher.stop();
    }
  }
}
