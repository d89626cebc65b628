import { includes } from '@meridian/client/watch/versions';
import { isInScope, type WatchScope } from '@meridian/core/replication/watch/scope';
import type { KeyEvent } from '@meridian/server/node/service/watch';
import { watchBroken } from './watcher-copy.ts';

/**
 * Judges what watchers say of their freshness, by the writes that were acknowledged to clients. It is for runs in which no disk is lost.
 */
export class AcknowledgedWrites {
  /** Of each key, the writes since the last one that may have ended it. Its record can be removed after that, and begin anew. */
  readonly #byKey = new Map<string, { readonly atMs: number; readonly context: string }[]>();
  readonly #mayHaveEnded = new Set<string>();

  /** Call it before a write is sent. Returns what must be called with its result. */
  onSent(key: string, mayEndKey: boolean): (atMs: number, context: string) => void {
    const writes = (!mayEndKey && this.#byKey.get(key)) || [];
    this.#byKey.set(key, writes);
    if (mayEndKey) this.#mayHaveEnded.add(key);
    return (atMs, context) => void (mayEndKey || writes.push({ atMs, context }));
  }

  /** A watcher that is fresh as of some time has every write that was acknowledged before it. */
  check(scope: WatchScope, held: ReadonlyMap<string, KeyEvent>, freshAtMs: number): void {
    for (const [key, writes] of this.#byKey) {
      const [write, event] = [writes.findLast(({ atMs }) => atMs + 1 < freshAtMs), held.get(key)];
      if (!write || !isInScope(key, scope) || (event ? includes(event, write) : this.#mayHaveEnded.has(key))) continue;
      throw watchBroken(
        `a watcher claims to be fresh as of ${freshAtMs}, and lacks the write of ${key} at ${write.atMs}`,
      );
    }
  }
}
