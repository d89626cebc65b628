import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import { EPOCH_MS } from '../../ports/virtual-time.ts';

/** Clocks that count as right may differ by this much. */
const ERROR_MS = 400;

/** Checks that values expire on time. */
export class Clocks {
  readonly #cluster: SimulatedCluster;

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  /**
   * Invariant 6: no read that began after a value's expiry sees it. Not checked once any clock was wrong, because a node that
   * is cut off goes on using the old median: `checkTtls` tests a wrong clock.
   */
  checkVisible(key: string, expiresAtMs: number | null, startedAtMs: number): void {
    if (expiresAtMs === null) return;
    const afterMs = EPOCH_MS + startedAtMs - expiresAtMs;
    if (afterMs <= ERROR_MS || this.#cluster.excusesByClock('seen-after-expiry')) return;
    if (!this.#cluster.excusesBySleep('seen-after-expiry', startedAtMs))
      throw new InvariantBroken(6, `${key} was seen by a read that began ${Math.round(afterMs)} ms after its expiry`);
  }
}
