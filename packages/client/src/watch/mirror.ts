// Mirrors: in-process copies of some keys, which a watch keeps up to date, so that reading them needs no request.
// A client's write to a mirrored key waits briefly until the mirror has it (`untilShown`), for read-your-writes.
// A mirror is *ready* from the node's first `ready` event, which follows the initial state of the watched keys.

import type { Entry, ValueSeen } from '../api/types.ts';
import type { KeyEvent, MirrorOptions, PutEvent, WatchEvent, Watched } from '../api/watch-types.ts';
import { MIRRORED_ENTRIES } from '../arguments/read-results.ts';
import { invalidArgumentError } from '../arguments/validators.ts';
import type { Requests } from '../requests/requests.ts';
import { warnOnce } from '../runtime/warn-once.ts';
import { EventOrder } from './event-order.ts';
import { type Connected, sentEvents } from './stream.ts';
import type { Versioned } from './versions.ts';

/** The interval at which the node sends `progress` events, which report how stale the mirror is. */
const PROGRESS_MS = 1_000;
/** The longest that a write by the mirror's own client waits to become visible in the mirror. */
const VISIBLE_WITHIN_MS = 1_000;
/**
 * Writes do not wait for a mirror that has received nothing for longer than this. An edge runtime may
 * have dropped the mirror's connection when the request that opened it ended.
 */
const SILENT_MS_MAX = 3 * PROGRESS_MS;
/** A node reports its time in whole seconds, so the local clock is used unless it differs by more than this. */
const CLOCK_ERROR_MS = 3_000;

/** An in-process copy of some keys, kept up to date by a watch. Its values are frozen. */
export interface Mirror<Value = unknown> extends Iterable<readonly [key: string, value: Value]> {
  /** The value of a key, given in full with its prefix. Among concurrent values, the winner. */
  get(key: string): Value | undefined;
  has(key: string): boolean;
  /** The value with its siblings, its context and its expiry. */
  entry(key: string): Entry<Value> | undefined;
  readonly size: number;
  /** In no particular order. */
  entries(): IterableIterator<readonly [key: string, value: Value]>;
  /** Calls `listener` after each change. Returns a function that unsubscribes it. */
  onChange(listener: (event: KeyEvent<Value>) => void): () => void;
  /**
   * The mirror has every write that any region had acknowledged this long ago. The value grows while the
   * mirror is disconnected, and is `Infinity` if unknown.
   */
  readonly stalenessMs: number;
  /** Stops the watch, which otherwise keeps the process alive. The mirror keeps serving its last contents. */
  close(): void;
}

interface MirroredEntry<Value> {
  readonly entry: PutEvent<Value>;
  /** When the first of the entry's siblings (or its only value) expires. `Infinity` if none has a TTL. */
  readonly changesAtMs: number;
}

/** The mirrors of one client. */
export class Mirrors {
  readonly #requests: Requests;
  readonly #openMirrors = new Set<WatchingMirror<unknown>>();

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  get isEmpty(): boolean {
    return this.#openMirrors.size === 0;
  }

  /** Starts a mirror, and resolves once it has the current state of the watched keys. */
  async open<Value>(watched: Watched, options: MirrorOptions): Promise<Mirror<Value>> {
    const mirror = new WatchingMirror<unknown>(this.#requests, watched, options);
    const unregister = this.#requests.lifetime.addCloseListener(() => mirror.close());
    this.#openMirrors.add(mirror);
    await new Promise<void>(
      (resolve, reject) =>
        void mirror
          .follow(resolve)
          .catch(reject)
          .finally(() => {
            unregister();
            this.#openMirrors.delete(mirror);
          }),
    );
    return mirror as Mirror<Value>;
  }

  /**
   * Resolves with whether a write becomes visible in all mirrors of the key within a second. The `context` from the
   * write's response identifies the write. Resolves with `undefined` if there is no context, or the key has no mirror.
   */
  async untilShown(namespace: string, key: string, { context }: Partial<Versioned>): Promise<boolean | undefined> {
    const mirrors = [...this.#openMirrors].filter((mirror) => mirror.follows(namespace, key));
    if (mirrors.length === 0 || !context) return undefined;
    return (await Promise.all(mirrors.map((mirror) => mirror.untilShown(key, { context })))).every(Boolean);
  }
}

class WatchingMirror<Value> implements Mirror<Value> {
  readonly #requests: Requests;
  readonly #watched: Watched;
  readonly #options: MirrorOptions;
  /** Parses the events, and tracks which writes of each key they have delivered. */
  readonly #order: EventOrder<Value>;
  readonly #closing = new AbortController();
  readonly #entriesByKey = new Map<string, MirroredEntry<Value>>();
  readonly #listeners = new Set<(event: KeyEvent<Value>) => void>();
  /** Callbacks run after each event, for the writes that are waiting to become visible. */
  readonly #visibilityChecks = new Set<() => void>();
  #connection: Connected | undefined;
  #isReady = false;
  /** How far the node's clock is ahead of the local one. Values expire by the node's clock. */
  #clockAheadMs = 0;
  #lastEventAtMs = 0;
  /**
   * When the mirror was last known to be fresh, by both clocks: the wall clock can be set back, and the
   * monotonic clock stops while the machine sleeps.
   */
  #freshAt = { wallMs: Number.NEGATIVE_INFINITY, monotonicMs: Number.NEGATIVE_INFINITY };

  constructor(requests: Requests, watched: Watched, options: MirrorOptions) {
    this.#requests = requests;
    this.#watched = watched;
    this.#options = options;
    this.#order = new EventOrder(requests.parse);
  }

  get(key: string): Value | undefined {
    return this.#liveEntry(key)?.value;
  }

  has(key: string): boolean {
    return this.#liveEntry(key) !== undefined;
  }

  entry(key: string): Entry<Value> | undefined {
    const entry = this.#liveEntry(key);
    if (entry) MIRRORED_ENTRIES.add(entry);
    return entry;
  }

  #liveEntry(key: string): Entry<Value> | undefined {
    const mirrored = this.#entriesByKey.get(key);
    if (!mirrored && !this.#isWatched(key))
      throw invalidArgumentError('key', 'The mirror does not watch this key. Pass the full key, including the prefix.');
    if (!mirrored || mirrored.changesAtMs === Number.POSITIVE_INFINITY) return mirrored?.entry;
    const nowMs = Date.now() + this.#clockAheadMs;
    return nowMs < mirrored.changesAtMs ? mirrored.entry : withoutExpired(mirrored.entry, nowMs);
  }

  get size(): number {
    return [...this.entries()].length;
  }

  *entries(): IterableIterator<readonly [key: string, value: Value]> {
    for (const key of this.#entriesByKey.keys()) {
      const entry = this.#liveEntry(key);
      if (entry) yield [key, entry.value];
    }
  }

  [Symbol.iterator](): IterableIterator<readonly [key: string, value: Value]> {
    return this.entries();
  }

  onChange(listener: (event: KeyEvent<Value>) => void): () => void {
    if (typeof listener !== 'function')
      throw invalidArgumentError('listener', '`onChange` takes one function, which gets the changes of all keys.');
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  get stalenessMs(): number {
    const { wallMs, monotonicMs } = this.#freshAt;
    return Math.ceil(Math.max(Date.now() - wallMs, performance.now() - monotonicMs));
  }

  close(): void {
    this.#closing.abort();
  }

  /** Runs the watch. Ends when the mirror is closed, if the watch is rejected before it is ready, or if an event cannot be parsed. */
  async follow(onReady: () => void): Promise<void> {
    const { namespace, onError, signal: callerSignal } = this.#options;
    const signal = callerSignal ? AbortSignal.any([callerSignal, this.#closing.signal]) : this.#closing.signal;
    const onConnected = (connection: Connected): void => {
      this.#connection = connection;
      const aheadMs = connection.timeMs - Date.now();
      this.#clockAheadMs = Math.abs(aheadMs) > CLOCK_ERROR_MS ? aheadMs : 0;
    };
    const options = {
      namespace,
      signal,
      progressMs: PROGRESS_MS,
      // Once the mirror is ready, it keeps reconnecting even after a permanent error, such as a revoked token.
      neverGivesUp: true,
      onError,
      onConnected,
    };
    try {
      for await (const sentEvent of sentEvents(this.#requests, this.#watched, options)) {
        for (const event of this.#order.take(sentEvent)) this.#apply(event);
        for (const check of this.#visibilityChecks) check();
        if (this.#isReady) onReady();
      }
    } catch (error) {
      // Once the mirror is ready, no caller awaits this promise, so the error is reported here.
      if (this.#isReady && !signal.aborted) this.#report(error as Error);
      throw error;
    }
  }

  #report(error: Error): void {
    const { onError } = this.#options;
    if (onError) onError(error);
    else
      warnOnce(
        error.message,
        `A \`mirror\` (a local copy of watched keys) has an error, and no \`onError\` handler: ${error.message}`,
      );
  }

  #apply(event: WatchEvent<Value>): void {
    if (event.key !== undefined) this.#applyKeyEvent(event);
    this.#isReady ||= event.type === 'ready';
    this.#lastEventAtMs = performance.now();
    if (!('stalenessMs' in event) || event.stalenessMs === null) return;
    this.#freshAt = { wallMs: Date.now() - event.stalenessMs, monotonicMs: performance.now() - event.stalenessMs };
  }

  #applyKeyEvent(event: KeyEvent<Value>): void {
    const previousEntry = this.#entriesByKey.get(event.key)?.entry;
    if (event.type === 'delete') this.#entriesByKey.delete(event.key);
    else
      this.#entriesByKey.set(event.key, {
        entry: deepFreeze(event),
        changesAtMs: Math.min(...valuesIn(event).map(expiryMsOf)),
      });
    // After a `reset` event the node resends all keys. Listeners are called only for those that have changed.
    if (
      event.type === 'delete'
        ? !previousEntry
        : previousEntry?.context === event.context && isSameValue(previousEntry, event)
    )
      return;
    for (const listener of this.#listeners) {
      try {
        listener(event);
      } catch (error) {
        this.#report(error as Error);
      }
    }
  }

  /** Whether this mirror is running, and watches the key. */
  follows(namespace: string, key: string): boolean {
    const isOpen = this.#isReady && !this.#closing.signal.aborted;
    return isOpen && namespace === this.#requests.namespaceOf(this.#options) && this.#isWatched(key);
  }

  #isWatched(key: string): boolean {
    const { prefix, key: watchedKey } = this.#watched;
    return prefix === undefined ? key === watchedKey : String(key).startsWith(prefix);
  }

  /** Resolves with `true` once the mirror has the write, or with `false` if it does not arrive in time. */
  untilShown(key: string, write: Versioned): Promise<boolean> {
    return new Promise((resolve) => {
      const finish = (isVisible: boolean): void => {
        clearTimeout(timer);
        this.#visibilityChecks.delete(check);
        resolve(isVisible);
        try {
          // Say that the mirror is connected to node A, and the client now writes to node B. If a write did not arrive
          // in time, A may be cut off from B. Dropping the connection makes the mirror reconnect to B.
          if (!isVisible && this.#connection?.endpoint !== this.#requests.connection.endpoint) this.#connection?.drop();
        } catch {
          // In Cloudflare Workers, one request cannot abort another request's connection.
        }
      };
      const check = (): void => void (this.#order.has(key, write) && finish(true));
      const isSilent = performance.now() - this.#lastEventAtMs > SILENT_MS_MAX;
      const timer = setTimeout(() => finish(false), isSilent ? 0 : VISIBLE_WITHIN_MS);
      this.#visibilityChecks.add(check);
      check();
    });
  }
}

/** The entry's siblings, or its only value if there is no conflict. A `ValueSeen` is one value with its metadata. */
function valuesIn<Value>(entry: Entry<Value>): readonly ValueSeen<Value>[] {
  return entry.siblings ?? [entry];
}

function expiryMsOf({ expiresAt }: ValueSeen): number {
  return expiresAt ? Date.parse(expiresAt) : Number.POSITIVE_INFINITY;
}

function isSameValue(one: Entry, other: Entry): boolean {
  return (
    JSON.stringify(valuesIn(one).map(({ value }) => value)) ===
    JSON.stringify(valuesIn(other).map(({ value }) => value))
  );
}

/**
 * The entry without its expired siblings, or `undefined` if no value is left. `overruled`, which lists the deletes
 * that lost to a concurrent write, is passed on unchanged.
 */
function withoutExpired<Value>(
  { key, context, siblings = [], overruled }: Entry<Value>,
  nowMs: number,
): Entry<Value> | undefined {
  const live = siblings.filter((sibling) => expiryMsOf(sibling) > nowMs);
  const [winner, another] = live;
  return (
    winner && {
      key,
      context,
      ...winner,
      conflict: another !== undefined,
      ...(another && { siblings: live }),
      ...(overruled && { overruled }),
    }
  );
}

/** Deep-freezes a value. All readers share the same objects, so none may modify them. */
function deepFreeze<Value>(value: Value): Value {
  if (typeof value === 'object' && value !== null && !ArrayBuffer.isView(value))
    Object.values(Object.freeze(value)).forEach(deepFreeze);
  return value;
}
