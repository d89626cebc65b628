// A node that forwards a write to a frozen node reports it as in doubt after about 2.5 s, when another replica has taken
// over. A client that sends the write straight to that node does the same, instead of waiting for its whole timeout.

import type { HttpConnection } from './connection.ts';
import { READINESS_PROBE } from './home.ts';

/** Together with `SLOW_MS`, this is longer than the silence after which the other nodes count one as down. */
const PROBE_MS = 1_500;

export class FrozenNodes {
  /** When each node was last probed. */
  readonly #probedAtMs = new WeakMap<HttpConnection, number>();

  /**
   * Call this when a routed write at `node` is overdue. Abandons the node's routed writes if it ignores a probe, while
   * one of `all` responds. That response shows that neither this process nor its network is the cause.
   */
  check(node: HttpConnection, all: readonly HttpConnection[]): void {
    const nowMs = performance.now();
    if (nowMs - (this.#probedAtMs.get(node) ?? Number.NEGATIVE_INFINITY) < PROBE_MS) return;
    this.#probedAtMs.set(node, nowMs);
    const responseCounts = all.map(({ liveness }) => liveness.responseCount);
    const hasResponded = (one: HttpConnection): boolean =>
      one.liveness.responseCount !== responseCounts[all.indexOf(one)];
    const end = new AbortController();
    const timer = setTimeout(() => {
      if (!hasResponded(node) && all.some(hasResponded)) node.abandonRoutedWrites();
      end.abort();
    }, PROBE_MS);
    const onResponse = (): void => {
      clearTimeout(timer);
      end.abort();
    };
    for (const one of all)
      one.send({ ...READINESS_PROBE, signal: end.signal }).then(one === node ? onResponse : ignore, ignore);
  }
}

function ignore(): void {}
