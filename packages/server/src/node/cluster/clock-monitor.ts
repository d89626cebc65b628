import type { Log } from '../../ports/log.ts';
import type { ClusterClock } from './cluster-clock.ts';

interface Dependencies {
  readonly clusterClock: ClusterClock;
  readonly log: Log;
}

/** Logs when this node's clock begins to differ from the cluster's, and when it agrees again. */
export class ClockMonitor {
  readonly #context: Dependencies;
  #isWrong = false;

  constructor(context: Dependencies) {
    this.#context = context;
  }

  onTick(): void {
    const { clusterClock, log } = this.#context;
    const aheadMs = clusterClock.localClockSkewMs();
    if ((aheadMs !== 0) === this.#isWrong) return;
    this.#isWrong = !this.#isWrong;
    if (this.#isWrong)
      log.warn(
        { event: 'clock.skewed', aheadMs },
        "this node's clock differs from the cluster's; check its time synchronization",
      );
    else log.info({ event: 'clock.recovered' }, "this node's clock agrees with the cluster's again");
  }
}
