// A Lua script runs as one *atomic step*: its keys are read into in-memory working copies, the script changes the
// copies, and the changes are committed together. Each run of the script is an *attempt*. If an attempt needs keys that
// the step has not read (`missingKeys`), the step reads them too, and runs the script again.

import { eachWithPauses } from '@meridian/core/base/coroutine';
import { STEP_KEYS_MAX } from '@meridian/core/base/request-limits';
import { NotAtomic } from '../../node/service/several-keys.ts';
import type { Client } from '../client.ts';
import { runAtomicStep } from '../execution/atomic-batch.ts';
import { ReplySizeTracker } from '../execution/gathering.ts';
import { type CommandWork, runConcurrently } from '../execution/work.ts';
import type { WorkingCopies } from '../execution/working-copies.ts';
import { type CommandReply, OK, RedisError, type Reply, rejection } from '../protocol/replies.ts';

/** The memory overhead per remembered key, excluding its name. */
const KEY_BYTES = 128;

/**
 * Handles the keys that a script deletes, but neither names in `KEYS` nor uses otherwise. For example, a cache library
 * reads the set `tag:news`, and deletes each key listed in it: often more keys than one atomic step can hold.
 * 1. One attempt finds all these keys, because `DEL` replies as if they were empty instead of aborting the attempt.
 * 2. The step is retried with these keys, and is atomic as usual.
 * 3. If that step is too large or spans stores, the keys are looked up one by one, and the script runs again with
 *    accurate replies. Its step is committed without these keys. They are deleted afterwards, as in a non-atomic `DEL`.
 * The keys must not be deleted before the commit, because the script might decide differently in its next attempt.
 * Also, a key that a client cached again in between would survive, while the commit deletes `tag:news`, which lists it.
 */
export class ScriptDeletes {
  /** The keys that the current attempt deletes and its step has not read. */
  readonly unreadDeletedKeys = new Set<string>();
  readonly #client: Client;
  /** The deleted keys that were added to the step's read set. */
  #keysAddedToStep: string[] = [];
  /**
   * From this many deleted keys on, they stay out of the step. Unlimited at first. After one step was rejected, it is
   * about the number of deleted keys in that step. After a second, it is 0.
   */
  #rejectedKeyCount = Number.POSITIVE_INFINITY;
  /** Whether each deleted key had a value. Looked up in stage 3. Until then, `DEL` assumes that the keys are empty. */
  #hadValueByKey: Map<string, boolean> | undefined;
  /** The pub/sub messages of the current attempt, if they must wait for its deletes. */
  #deferredMessages: WorkingCopies['afterCommitEffects'] = [];
  /** Why the step was rejected. Cleared once the namespace has allowed deletes outside the step. */
  #obstacle: NotAtomic | undefined;

  constructor(client: Client) {
    this.#client = client;
  }

  /**
   * Runs a script that shares its step with no other command.
   * @throws the same as `runAtomicStep`. Nothing is written then.
   */
  async run(declaredKeys: readonly string[], script: (copies: WorkingCopies) => Promise<Reply>): Promise<Reply> {
    const onCopies = async (copies: WorkingCopies): Promise<Reply> => {
      this.unreadDeletedKeys.clear();
      // An attempt on stale values is discarded, and the keys that it requested are never read. Forget those keys.
      if (this.#keysAddedToStep.length > 0)
        this.#keysAddedToStep = this.#keysAddedToStep.filter((key) => copies.byKey.has(key));
      try {
        return await script(copies);
      } finally {
        if (this.unreadDeletedKeys.size > 0) await this.#includeOrDefer(copies);
      }
    };
    const keyNameMemory = new ReplySizeTracker(this.#client);
    try {
      for (;;) {
        try {
          const reply = await runAtomicStep(this.#client, declaredKeys, onCopies);
          return this.unreadDeletedKeys.size === 0 ? reply : await this.#deleteKeysAfterCommit(reply);
        } catch (thrown) {
          if (!(thrown instanceof NotAtomic && this.#keysAddedToStep.length > 0)) throw thrown;
          this.#obstacle = thrown;
        }
        await this.#takeKeysOutOfStep(keyNameMemory);
      }
    } finally {
      if (this.#hadValueByKey) keyNameMemory.release();
    }
  }

  /** Runs one of the script's `DEL` commands, and returns how many of its keys had a value. */
  delete(keys: readonly string[], copies: WorkingCopies): number | Promise<number> {
    let count = 0;
    const keysToLookUp: string[] = [];
    for (const key of keys) {
      if (copies.byKey.has(key)) count += Number(copies.forKey(key).delete());
      else if (!this.unreadDeletedKeys.has(key)) {
        this.unreadDeletedKeys.add(key);
        if (this.#hadValueByKey?.get(key)) count += 1;
        else if (this.#hadValueByKey?.has(key) === false) keysToLookUp.push(key);
      }
    }
    return keysToLookUp.length === 0
      ? count
      : this.#countExistingKeys(keysToLookUp).then((existingCount) => count + existingCount);
  }

  /**
   * Decides at the end of an attempt whether its step is retried with the unread keys, or committed without them.
   * @throws FORBIDDEN, NotAtomic
   */
  #includeOrDefer({ missingKeys, afterCommitEffects }: WorkingCopies): void | Promise<void> {
    // The step is retried anyway for other keys, so the decision can wait for that attempt.
    if (this.#hadValueByKey && missingKeys.length > 0) return;
    for (const key of missingKeys) this.unreadDeletedKeys.delete(key);
    if (this.#keysAddedToStep.length + this.unreadDeletedKeys.size < this.#rejectedKeyCount) {
      const keys = [...this.unreadDeletedKeys];
      this.#keysAddedToStep = this.#keysAddedToStep.concat(keys);
      // One key over the limit is enough for the node to reject the step, so the rest need not be added.
      missingKeys.push(...keys.slice(0, STEP_KEYS_MAX + 1));
      return;
    }
    // Commit without these keys. The script's pub/sub messages (`afterCommitEffects`) are held back until the keys are
    // deleted.
    this.#deferredMessages = afterCommitEffects.splice(0);
    const space = this.#client.keyspace();
    const checkPermissions = () => {
      this.#obstacle = undefined;
      return space.budget.queue.run(eachWithPauses(this.unreadDeletedKeys, (key) => space.checkAhead('delete', key)));
    };
    return this.#obstacle ? space.runNonAtomic('eval', this.#obstacle, checkPermissions) : checkPermissions();
  }

  /**
   * Takes the deleted keys out of the step. With accurate replies, the script may delete fewer keys than it
   * did with assumed ones, so a smaller set gets one more attempt at being atomic.
   */
  async #takeKeysOutOfStep(keyNameMemory: ReplySizeTracker): Promise<void> {
    const [space, keys] = [this.#client.keyspace(), this.#keysAddedToStep];
    this.#keysAddedToStep = [];
    this.#rejectedKeyCount = this.#hadValueByKey ? 0 : Math.min(keys.length, STEP_KEYS_MAX + 1);
    const hadValueByKey = this.#hadValueByKey ?? new Map<string, boolean>();
    this.#hadValueByKey = hadValueByKey;
    keyNameMemory.addBytes(keys.reduce((sum, key) => sum + KEY_BYTES + key.length, 0));
    const failure = await this.#forEach(keys, (key) =>
      space.get(key, ({ values }) => hadValueByKey.set(key, values.length > 0) && OK),
    );
    if (failure) throw failure;
  }

  /**
   * Looks up deleted keys that no earlier attempt saw, such as keys that were added to `tag:news` meanwhile. Restarting
   * the script for them would never end while other clients keep adding keys. The step holds memory and locks, so these
   * reads must not wait for memory as other reads do.
   */
  async #countExistingKeys(keys: readonly string[]): Promise<number> {
    const [space, valueMemory] = [this.#client.keyspace(), new ReplySizeTracker(this.#client)];
    let count = 0;
    for (const key of keys) {
      try {
        count += await space.readWithinReservation(key, valueMemory.addBytes, ({ type }) => Number(type !== undefined));
      } finally {
        valueMemory.release();
      }
    }
    return count;
  }

  /** Continues even if the client disconnects, because rerunning the script would not find these keys again. */
  async #deleteKeysAfterCommit(reply: Reply): Promise<Reply> {
    const space = this.#client.keyspace();
    const failure = await this.#forEach(this.unreadDeletedKeys, (key) => space.delete(key).then(Number));
    for (const effect of this.#deferredMessages) effect();
    if (!failure) return reply;
    return rejection(
      'OUTCOME_UNKNOWN',
      `The script has run, but some keys that it deletes may be left. Check them, and delete them again. Cause: ${failure.message}`,
    );
  }

  /** Calls `run` for each key, and returns the first failure. */
  async #forEach(keys: Iterable<string>, run: (key: string) => CommandReply): Promise<RedisError | undefined> {
    function* works(): Iterable<CommandWork> {
      for (const key of keys) yield { keys: [], run: () => run(key) };
    }
    return (await runConcurrently(this.#client, works())).find((reply) => reply instanceof RedisError);
  }
}
