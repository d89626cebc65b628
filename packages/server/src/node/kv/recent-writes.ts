import { ERRORS, MeridianError } from '@meridian/core/base/errors';
import type { KeyMutation } from '../service/key-values.ts';
import type { RequestOptions } from '../service/request.ts';
import type { CommitResult } from './commit.ts';

/** The node remembers at least this many of its last writes, and about twice as many at most. */
export const RECENT_WRITES_MIN = 8_192;
/** About what a result takes in memory. One with a longer text counts as several. */
const RESULT_BYTES = 1_024;

/**
 * The results of this node's last writes, by their ids. A duplicate that a runtime or proxy sends to the same node gets the first result,
 * or waits for it. This works in all namespaces and for batches, but does not survive a restart.
 */
export class RecentWrites {
  // Two generations, because a map that loses an entry per write is costly to collect (docs/internals/runtime.md).
  #newer = new Map<string, Promise<CommitResult>>();
  #older = new Map<string, Promise<CommitResult>>();
  #newerCount = 0;

  once(
    namespace: string,
    operations: readonly KeyMutation[],
    { writeId, batchPart }: RequestOptions,
    commit: () => Promise<CommitResult>,
  ): Promise<CommitResult> {
    // A retry asks the key's register, which can settle what the first copy has left unknown.
    if (!writeId || writeId.isRetry) return commit();
    const { client, sequence, nonce } = writeId;
    const name = [client, sequence, nonce, batchPart, operations.length, namespace, operations[0]?.key].join('\0');
    const known = this.#newer.get(name) ?? this.#older.get(name);
    if (known) return known;
    if (this.#newerCount >= RECENT_WRITES_MIN)
      [this.#older, this.#newer, this.#newerCount] = [this.#newer, new Map(), 0];
    this.#newerCount += operations.length;
    const committing = commit().then((result) => this.#onResult(name, result));
    this.#newer.set(name, committing);
    return committing;
  }

  #onResult(name: string, result: CommitResult): CommitResult {
    if (result.outcomes.every(invitesRetry)) for (const results of [this.#newer, this.#older]) results.delete(name);
    for (const outcome of result.outcomes) {
      // Until its stack is read, an error keeps the closures of its request alive, and with them the value.
      const text = outcome instanceof Error ? outcome.stack : outcome.counter;
      this.#newerCount += Math.floor((text?.length ?? 0) / RESULT_BYTES);
    }
    return result;
  }
}

/** Such a write had no effect, and its client sends it again under the same id. */
function invitesRetry(outcome: unknown): boolean {
  return outcome instanceof MeridianError && ['retry', 'later'].includes(ERRORS[outcome.code].retry);
}
