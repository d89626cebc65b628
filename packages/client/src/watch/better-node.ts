// Moves a watch away from a node that a network partition has isolated. Nodes report their *reach*: the fraction of the
// watched keys' replicas that they can contact. A better node is one with a higher reach.

import { backoffMs } from '../../../core/src/base/backoff.ts';
import type { HttpResponse } from '../http/messages.ts';
import type { Freshness } from './delays.ts';

/**
 * A search starts only once the watch lags by this much. By then, all nodes have detected a network partition, and a
 * brief interruption would be over.
 */
const STALE_MS = 4_000;
/** The backoff between searches doubles from the minimum to the maximum, because while a region is down, no node is better. */
const [PAUSE_MS_MIN, PAUSE_MS_MAX] = [2_000, 30_000];

/**
 * Whether the watch is missing writes because its node cannot reach some replicas. `stalenessMs` is how far the node
 * reports that it may lag, and `null` if it does not know.
 */
export function isLeftBehind({ reach = 1, stalenessMs }: Freshness): boolean {
  return reach < 1 && (stalenessMs === null || stalenessMs >= STALE_MS);
}

/** Searches for a node that reaches more replicas than a watch's current node, which keeps sending events meanwhile. */
export class BetterNode {
  readonly #connect: (reachAbove: number, signal: AbortSignal) => Promise<HttpResponse>;
  readonly #onFound: () => void;
  #search: AbortController | undefined;
  #betterStream: HttpResponse | undefined;
  #reach = 1;
  #failedSearches = 0;
  #nextSearchAtMs = 0;

  /** `connect` opens the watch at a node whose reach exceeds `reachAbove`, and rejects if there is none. */
  constructor(connect: (reachAbove: number, signal: AbortSignal) => Promise<HttpResponse>, onFound: () => void) {
    this.#connect = connect;
    this.#onFound = onFound;
  }

  get isFound(): boolean {
    return this.#betterStream !== undefined;
  }

  /** Starts a search if the node's latest report shows that the watch is missing writes, and the backoff has passed. */
  onFreshness(freshness: Freshness): void {
    const { reach = 1 } = freshness;
    // A change of reach resets the backoff.
    if (reach !== this.#reach) [this.#reach, this.#failedSearches, this.#nextSearchAtMs] = [reach, 0, 0];
    if (!isLeftBehind(freshness) || this.#search || performance.now() < this.#nextSearchAtMs) return;
    const search = new AbortController();
    this.#search = search;
    this.#connect(reach, search.signal).then(
      (response) => {
        if (search.signal.aborted) return discard(response);
        this.#betterStream = response;
        this.#onFound();
      },
      () => {
        if (search.signal.aborted) return;
        this.#search = undefined;
        this.#nextSearchAtMs = performance.now() + backoffMs(this.#failedSearches++, PAUSE_MS_MIN, PAUSE_MS_MAX);
      },
    );
  }

  /** Ends the search. Returns the stream of the better node if there is one, which the caller must read or discard. */
  end(): HttpResponse | undefined {
    const betterStream = this.#betterStream;
    if (!betterStream) this.#search?.abort();
    [this.#search, this.#betterStream] = [undefined, undefined];
    return betterStream;
  }
}

/** Closes a response's event stream without reading it. */
export function discard(response: HttpResponse | undefined): void {
  response?.stream?.cancel().catch(() => undefined);
}
