import { MeridianRequestError, MeridianUnreachableError } from '../errors.ts';
import { warnOnce } from '../given-options.ts';
import { isLeftBehind } from './better-node.ts';
import type { Freshness } from './delays.ts';

/** Failures that persist for this long are logged, even if each is transient. A restart takes less time. */
const LASTING_MS = 30_000;

/**
 * Reports problems that keep a watch from being up to date. `onError` receives all of them. Without
 * it, only persistent problems are logged.
 */
export class Troubles {
  readonly #onError: ((error: Error) => void) | undefined;
  #failingSinceMs: number | undefined;
  #isCutOff = false;

  constructor(onError: ((error: Error) => void) | undefined) {
    this.#onError = onError;
  }

  onFailure(error: Error): void {
    this.#failingSinceMs ??= performance.now();
    this.#report(error, !isPassing(error) || performance.now() - this.#failingSinceMs >= LASTING_MS);
  }

  /**
   * Records that the watch has caught up with its node, which ends a series of failures. Reports once if the watch is
   * stale because the node is cut off from the majority. `reach` is the fraction of the replicas that it can contact.
   */
  onFreshness(freshness: Freshness, endpoint: string): void {
    this.#failingSinceMs = undefined;
    const { reach = 1 } = freshness;
    const wasCutOff = this.#isCutOff;
    // `isLeftBehind`: the node cannot reach some replicas, and the watch's staleness is high or unknown.
    this.#isCutOff = reach <= 0.5 && isLeftBehind(freshness);
    if (!this.#isCutOff || wasCutOff) return;
    const detail = `${endpoint} cannot reach a majority of the replicas, so the watch is missing changes made elsewhere.`;
    this.#report(new MeridianRequestError(503, 'REPLICA_UNAVAILABLE', detail, { reach }), true);
  }

  #report(error: Error, isLasting: boolean): void {
    if (this.#onError) this.#onError(error);
    else if (isLasting)
      warnOnce(error.message, `A watch or mirror is not up to date, and keeps trying: ${error.message}`);
  }
}

/**
 * Whether the error is transient, so that the same request may succeed later. This includes all 5xx
 * errors, even those that advise against a retry: a node with a new disk may reject a new feature only because it has
 * not yet learned that the cluster's upgrade is finished.
 */
export function isPassing(error: unknown): boolean {
  if (error instanceof MeridianRequestError)
    return error.retry === 'retry' || error.retry === 'later' || error.status >= 500;
  return error instanceof MeridianUnreachableError;
}
