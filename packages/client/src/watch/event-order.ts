// Keeps a watch's events in order across reconnections. A node sends `reset` when it cannot resume from the watch's
// cursor. It then resends all current keys, followed by `ready`. It sends `moved` when the watch switches to other
// stores, and `progress` periodically. `ready` and `progress` report how far the node may lag (`stalenessMs`).

import type { DeleteEvent, KeyEvent, WatchEvent } from '../api/watch-types.ts';
import type { Freshness } from './delays.ts';
import type { SentEvent } from './sent-events.ts';
import { includes, type Versioned } from './versions.ts';

/** The number of deleted keys whose versions are remembered. */
const DELETED_MAX = 100_000;
/** After a reset, the longest wait for a node that may have omitted keys only because it lags. */
const READY_DELAY_MS_MAX = 30_000;

/** What is remembered of a key's last event. `Versioned` is the key's `context`, and its `version` if it is strong. */
interface LastEvent extends Versioned {
  /** A hash of the event's data. When a value expires, the key's data changes, but its version does not. */
  readonly digest: number;
  readonly seenAtMs: number;
}

/**
 * Turns the raw events from the nodes into a watch's events. After a move to other stores, raw events may repeat changes or
 * deliver older ones, which are dropped. After a reset, it adds a `delete` for each key that is gone.
 */
export class EventOrder<Value = unknown> {
  readonly #parse: (text: string) => unknown;
  readonly #nowMs: () => number;
  /** The last event of each key that has a value. `#deleted` has the same for deleted keys. */
  #live = new Map<string, LastEvent>();
  #deleted = new Map<string, LastEvent>();
  /**
   * Set from a reset until `ready`: the keys that were live before the reset and have not been resent
   * yet, with the time of their last event.
   */
  #notYetResent: Map<string, number> | undefined;
  /** When the node sent `ready`, if that event is still being withheld from the consumer. */
  #readyWithheldSinceMs: number | undefined;
  /** The position from which the consumer can resume. `undefined` during a reset, which cannot be resumed halfway. */
  #cursor: string | undefined;
  /** Whether the watch started at a cursor, so that the consumer may hold keys that this object has not seen. */
  readonly #isResumed: boolean;
  #isReady = false;

  /** `parse` decodes the JSON of a `put` or `delete`. The `cursor` `'now'` starts a watch without the current keys. */
  constructor(parse: (text: string) => unknown, cursor?: string, nowMs: () => number = () => performance.now()) {
    this.#parse = parse;
    this.#nowMs = nowMs;
    this.#cursor = cursor === 'now' ? undefined : cursor;
    this.#isResumed = cursor !== undefined;
  }

  /** Whether the key's last event is at least as new as this write. */
  has(key: string, write: Versioned): boolean {
    const last = this.#live.get(key) ?? this.#deleted.get(key);
    return last !== undefined && includes(last, write);
  }

  /** Processes one raw event, and returns the events to pass on to the consumer. */
  take(rawEvent: SentEvent): readonly WatchEvent<Value>[] {
    const { type, data, id } = this.#withholdEarlyReady(rawEvent);
    if (type === 'reset') this.#reset();
    const deletesOfMissingKeys = type === 'ready' ? this.#finishReset() : [];
    this.#cursor = this.#notYetResent ? undefined : (id ?? this.#cursor);
    const isKeyEvent = type === 'put' || type === 'delete';
    const event = {
      type,
      ...((isKeyEvent ? this.#parse : JSON.parse)(data) as object),
      cursor: this.#cursor,
    } as WatchEvent<Value>;
    if (event.key !== undefined) return this.#recordIfNew(event, digestOf(data)) ? [event] : [];
    // Each connection sends `ready` when it has caught up. For the consumer, a repeated `ready` is only progress.
    if (event.type === 'ready' && this.#isReady) return [{ ...event, type: 'progress' }];
    this.#isReady ||= type === 'ready';
    // Later releases may send other events.
    return ['reset', 'ready', 'moved', 'progress'].includes(type) ? [...deletesOfMissingKeys, event] : [];
  }

  /**
   * At the `ready` after a reset, keys that were not resent count as deleted. But a lagging node may simply lack them.
   * Say the watch saw a key 2 s ago, and the new node lags by 5 s. Its `ready` is then turned into `progress`. A later
   * `progress` becomes the `ready`, once the node has sent the key, or has caught up with the time when it was seen.
   */
  #withholdEarlyReady(rawEvent: SentEvent): SentEvent {
    const mayBecomeReady =
      rawEvent.type === 'ready' || (rawEvent.type === 'progress' && this.#readyWithheldSinceMs !== undefined);
    if (!mayBecomeReady || !this.#notYetResent) return rawEvent;
    const [freshness, nowMs] = [JSON.parse(rawEvent.data) as Freshness, this.#nowMs()];
    const freshAtMs = nowMs - (freshness.stalenessMs ?? Number.POSITIVE_INFINITY);
    const mayLackKeys = [...this.#notYetResent.values()].some((seenAtMs) => seenAtMs > freshAtMs);
    this.#readyWithheldSinceMs ??= nowMs;
    if (!mayLackKeys || nowMs - this.#readyWithheldSinceMs >= READY_DELAY_MS_MAX) return { ...rawEvent, type: 'ready' };
    return { ...rawEvent, type: 'progress', data: JSON.stringify({ ...freshness, stalenessMs: null }) };
  }

  #reset(): void {
    this.#notYetResent ??= new Map();
    for (const [key, { seenAtMs }] of this.#live) this.#notYetResent.set(key, seenAtMs);
    this.#live = new Map();
    this.#deleted = new Map();
    this.#isReady = false;
    this.#readyWithheldSinceMs = undefined;
  }

  /** Ends the reset, and returns a `delete` for each key that was not resent. */
  #finishReset(): readonly DeleteEvent[] {
    const keys = [...(this.#notYetResent?.keys() ?? [])];
    this.#notYetResent = undefined;
    this.#readyWithheldSinceMs = undefined;
    return keys.map((key) => ({ type: 'delete', key, expired: false, cursor: undefined }));
  }

  /** Records the event unless it is a duplicate or outdated. Returns whether to pass it on to the consumer. */
  #recordIfNew({ type, key, context = '', version }: KeyEvent<Value>, digest: number): boolean {
    // `now` describes this event, and `last` the key's previous one. `includes(a, b)`: a is at least as new as b.
    const now = { context, version, digest, seenAtMs: this.#nowMs() };
    const [live, deleted] = [this.#live.get(key), this.#deleted.get(key)];
    const last = live ?? deleted;
    // Drops an event that is no newer than the key's last one, with one exception. When a value expires, the `delete`
    // has the same version as its `put`. So a live key's event is kept if it has the same version but another digest.
    if (last && includes(last, now) && (deleted || last.digest === digest || !includes(now, last))) return false;
    const wasAwaitingResend = this.#notYetResent?.delete(key) ?? false;
    this.#deleted.delete(key);
    if (type === 'put') {
      this.#live.set(key, now);
      return true;
    }
    this.#live.delete(key);
    this.#deleted.set(key, now);
    if (this.#deleted.size > 2 * DELETED_MAX) this.#deleted = new Map([...this.#deleted].slice(-DELETED_MAX));
    // A delete is passed on if the consumer is known to have the key, and normally also if the key was never seen.
    // But during a reset, the node also sends recently deleted keys. Only a consumer that resumed from a cursor may
    // have such a key from an earlier watch, so only that consumer gets the delete.
    return live !== undefined || wasAwaitingResend || (!deleted && (this.#isResumed || !this.#notYetResent));
  }
}

/** FNV-1a. */
function digestOf(text: string): number {
  let digest = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) digest = Math.imul(digest ^ text.charCodeAt(at), 0x01000193);
  return digest;
}
