// Tells the application when a watch or mirror is not up to date, although it keeps running: because its connections
// fail, or because a network partition has cut its node off from most replicas.

import { MeridianRequestError, MeridianUnreachableError } from '../errors.ts';
import { warnOnce } from '../given-options.ts';
import { isLeftBehind } from './better-node.ts';
import type { Freshness } from './delays.ts';

/** Failures that persist for this long are logged, even if each is transient. A restart takes less time. */
const PERSISTENT_AFTER_MS = 30_000;

/**
 * Reports the problems of one watch. The application's `onError` receives all of them. Without that callback, only
 * persistent problems are logged.
 */
export class Troubles {
  readonly #onError: ((error: Error) => void) | undefined;
  #failingSinceMs: number | undefined;
  #isCutOff = false;

  constructor(onError: ((error: Error) => void) | undefined) {
    this.#onError = onError;
  }

  /** Reports a failed connection. It is persistent if it is not transient (`isPassing`), or failures have gone on. */
  onFailure(error: Error): void {
    this.#failingSinceMs ??= performance.now();
    this.#report(error, !isPassing(error) || performance.now() - this.#failingSinceMs >= PERSISTENT_AFTER_MS);
  }

  /**
   * Handles a node's periodic report of its staleness and its `reach`, the fraction of replicas that it can contact.
   * A report ends a series of failures. If the node is cut off from the majority, the application is told once.
   */
  onFreshness(freshness: Freshness, endpoint: string): void {
    this.#failingSinceMs = undefined;
    const { reach = 1 } = freshness;
    const wasCutOff = this.#isCutOff;
    // `isLeftBehind`: the node cannot reach some replicas, and the watch's staleness is high or unknown.
    this.#isCutOff = reach <= 0.5 && isLeftBehind(freshness);
    if (!this.#isCutOff || wasCutOff) return;
    const detail = `${endpoint} cannot reach a majority of the replicas, so the watch is missing changes made at other nodes until they are reachable again. Check "meridian status".`;
    // `true`: this counts as persistent, so it is logged if there is no `onError`.
    this.#report(new MeridianRequestError(503, 'REPLICA_UNAVAILABLE', detail, { reach }), true);
  }

  #report(error: Error, isPersistent: boolean): void {
    if (this.#onError) this.#onError(error);
    else if (isPersistent)
      warnOnce(error.message, `A watch or mirror is not up to date, and keeps trying: ${error.message}`);
  }
}

/**
 * Whether the error is transient: the node was unreachable, or the error advises a retry, either immediately (`retry`)
 * or after a delay (`later`). All 5xx errors count too, whatever they advise: a node with a new disk may reject a new
 * feature only because it has not yet learned that the cluster's upgrade is finished.
 */
export function isPassing(error: unknown): boolean {
  if (error instanceof MeridianRequestError)
    return error.retry === 'retry' || error.retry === 'later' || error.status >= 500;
  return error instanceof MeridianUnreachableError;
}
