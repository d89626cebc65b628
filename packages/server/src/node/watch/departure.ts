import { DEPARTURE_MS_MIN } from '../runtime/limits.ts';
import type { LongPollOptions } from '../service/watch.ts';
import type { NodeContext } from '../store/context.ts';

/** As at a stop, load balancers get half of the time first. Otherwise they would send the clients back to this node. */
const END_AFTER_MS = DEPARTURE_MS_MIN / 2;

/**
 * Ends the watches and long polls of a node that a layout change removes, so that their clients resume elsewhere. It
 * does so once per departure, and later ones are served: a client that comes back has no other node.
 */
export class Departure {
  readonly #context: Pick<NodeContext, 'clock' | 'status'>;
  readonly #endWatches: () => void;
  readonly #longPollEnds = new Set<() => void>();
  /** Unset while the node is not departing, and infinite once the requests have been ended. */
  #endAtMs: number | undefined;

  constructor(context: Pick<NodeContext, 'clock' | 'status'>, endWatches: () => void) {
    this.#context = context;
    this.#endWatches = endWatches;
  }

  /** Runs a long poll with options whose `ended` also resolves when the node's departure ends the wait. */
  async runLongPoll<Result>(
    waiting: LongPollOptions,
    poll: (waiting: LongPollOptions) => Promise<Result>,
  ): Promise<Result> {
    // A race with one shared promise would keep every long poll in memory for as long as the node runs.
    const { promise: ended, resolve: end } = Promise.withResolvers<void>();
    void waiting.ended.then(end);
    this.#longPollEnds.add(end);
    try {
      return await poll({ ...waiting, ended });
    } finally {
      this.#longPollEnds.delete(end);
    }
  }

  /** Whether load balancers have had their time to notice the departure. */
  get isNoticed(): boolean {
    return this.#endAtMs === Number.POSITIVE_INFINITY;
  }

  onTick(): void {
    const { clock, status } = this.#context;
    const nowMs = clock.monotonicMs();
    this.#endAtMs = status.isLeaving ? (this.#endAtMs ?? nowMs + END_AFTER_MS) : undefined;
    if (this.#endAtMs === undefined || nowMs < this.#endAtMs) return;
    this.#endAtMs = Number.POSITIVE_INFINITY;
    for (const end of this.#longPollEnds) end();
    this.#endWatches();
  }
}
