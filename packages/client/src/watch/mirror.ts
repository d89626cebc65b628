import { refusal, warnOnce } from '../given-options.ts';
import type { Requests } from '../requests.ts';
import type { Entry, ValueSeen } from '../types.ts';
import { EventOrder } from './event-order.ts';
import { type Connected, sentEvents } from './stream.ts';
import type { KeyEvent, MirrorOptions, PutEvent, WatchEvent, Watched } from './types.ts';
import type { Versioned } from './versions.ts';

const PROGRESS_MS = 1_000;
/** The longest that a write of the mirror's own client waits for the mirror to show it. */
const SHOWN_WITHIN_MS = 1_000;
/** Writes do not wait for a mirror that has been silent for longer. An edge runtime may have dropped it with the request that opened it. */
const SILENT_MS_MAX = 3 * PROGRESS_MS;
/** A node names its time in whole seconds, so this machine's clock counts unless it is further off than this. */
const CLOCK_ERROR_MS = 3_000;

/** A copy of some keys in this process, which a watch keeps up to date. Its values are frozen. */
export interface Mirror<Value = unknown> extends Iterable<readonly [key: string, value: Value]> {
  /** The value of a key, by its whole name. Of concurrent values, the winner. */
  get(key: string): Value | undefined;
  has(key: string): boolean;
  /** The value with its siblings, its context and its expiry. */
  entry(key: string): Entry<Value> | undefined;
  readonly size: number;
  /** In no particular order. */
  entries(): IterableIterator<readonly [key: string, value: Value]>;
  /** Calls `listener` after each change. Returns what ends that. */
  onChange(listener: (event: KeyEvent<Value>) => void): () => void;
  /** The mirror has every write that any region had acknowledged this long ago. It grows while the mirror is cut off, and is `Infinity` if unknown. */
  readonly stalenessMs: number;
  /** Ends the watch, which otherwise keeps the process alive. The mirror goes on answering with what it has. */
  close(): void;
}

interface Held<Value> {
  readonly entry: PutEvent<Value>;
  /** When the first of its values expires. */
  readonly changesAtMs: number;
}

/** The mirrors of one client. */
export class Mirrors {
  readonly #requests: Requests;
  readonly #open = new Set<WatchedCopy<unknown>>();

  constructor(requests: Requests) {
    this.#requests = requests;
  }

  get isEmpty(): boolean {
    return this.#open.size === 0;
  }

  async open<Value>(watched: Watched, options: MirrorOptions): Promise<Mirror<Value>> {
    const copy = new WatchedCopy<unknown>(this.#requests, watched, options);
    const forget = this.#requests.lifetime.whenClosing(() => copy.close());
    this.#open.add(copy);
    await new Promise<void>(
      (resolve, reject) =>
        void copy
          .follow(resolve)
          .catch(reject)
          .finally(() => {
            forget();
            this.#open.delete(copy);
          }),
    );
    return copy as Mirror<Value>;
  }

  /** Resolves with whether all mirrors of the key show the write within a second, or with `undefined` if it has none. */
  async untilShown(namespace: string, key: string, { context }: Partial<Versioned>): Promise<boolean | undefined> {
    const copies = [...this.#open].filter((copy) => copy.follows(namespace, key));
    if (copies.length === 0 || !context) return undefined;
    return (await Promise.all(copies.map((copy) => copy.untilShown(key, { context })))).every(Boolean);
  }
}

class WatchedCopy<Value> implements Mirror<Value> {
  readonly #requests: Requests;
  readonly #watched: Watched;
  readonly #options: MirrorOptions;
  readonly #order: EventOrder<Value>;
  readonly #closing = new AbortController();
  readonly #held = new Map<string, Held<Value>>();
  readonly #listeners = new Set<(event: KeyEvent<Value>) => void>();
  /** Called after each event, for the writes that wait to be shown. */
  readonly #checks = new Set<() => void>();
  #connection: Connected | undefined;
  #isReady = false;
  #clockAheadMs = 0;
  #lastEventAtMs = 0;
  /** By both clocks: one can be set back, and the other stands still while the machine sleeps. */
  #freshAt = { wallMs: Number.NEGATIVE_INFINITY, monotonicMs: Number.NEGATIVE_INFINITY };

  constructor(requests: Requests, watched: Watched, options: MirrorOptions) {
    this.#requests = requests;
    this.#watched = watched;
    this.#options = options;
    this.#order = new EventOrder(requests.parse);
  }

  get(key: string): Value | undefined {
    return this.entry(key)?.value;
  }

  has(key: string): boolean {
    return this.entry(key) !== undefined;
  }

  entry(key: string): Entry<Value> | undefined {
    const held = this.#held.get(key);
    if (!held && !this.#isWatched(key))
      warnOnce(
        'outside of a mirror',
        'A mirror was asked for a key that it does not follow. Name the whole key, with the prefix.',
      );
    if (!held || held.changesAtMs === Number.POSITIVE_INFINITY) return held?.entry;
    const nowMs = Date.now() + this.#clockAheadMs;
    return nowMs < held.changesAtMs ? held.entry : withoutExpired(held.entry, nowMs);
  }

  get size(): number {
    return [...this.entries()].length;
  }

  *entries(): IterableIterator<readonly [key: string, value: Value]> {
    for (const key of this.#held.keys()) {
      const entry = this.entry(key);
      if (entry) yield [key, entry.value];
    }
  }

  [Symbol.iterator](): IterableIterator<readonly [key: string, value: Value]> {
    return this.entries();
  }

  onChange(listener: (event: KeyEvent<Value>) => void): () => void {
    if (typeof listener !== 'function')
      throw refusal('listener', '`onChange` takes one function, which gets the changes of all keys.');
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

  /** Ends when the mirror is closed, if it is refused before it is ready, or if an event cannot be read. */
  async follow(onReady: () => void): Promise<void> {
    const { namespace, onError, signal: given } = this.#options;
    const signal = given ? AbortSignal.any([given, this.#closing.signal]) : this.#closing.signal;
    const onConnected = (connection: Connected): void => {
      this.#connection = connection;
      const aheadMs = connection.timeMs - Date.now();
      this.#clockAheadMs = Math.abs(aheadMs) > CLOCK_ERROR_MS ? aheadMs : 0;
    };
    const options = {
      namespace,
      signal,
      progressMs: PROGRESS_MS,
      neverGivesUp: true,
      onError,
      onConnected,
    };
    try {
      for await (const sent of sentEvents(this.#requests, this.#watched, options)) {
        for (const event of this.#order.take(sent)) this.#apply(event);
        for (const check of this.#checks) check();
        if (this.#isReady) onReady();
      }
    } catch (error) {
      // Nobody waits for a mirror that was ready.
      if (this.#isReady && !signal.aborted) this.#report(error as Error);
      throw error;
    }
  }

  #report(error: Error): void {
    const { onError } = this.#options;
    if (onError) onError(error);
    else warnOnce(error.message, `In a mirror: ${error.message}`);
  }

  #apply(event: WatchEvent<Value>): void {
    if (event.key !== undefined) this.#change(event);
    this.#isReady ||= event.type === 'ready';
    this.#lastEventAtMs = performance.now();
    if (!('stalenessMs' in event) || event.stalenessMs === null) return;
    this.#freshAt = { wallMs: Date.now() - event.stalenessMs, monotonicMs: performance.now() - event.stalenessMs };
  }

  #change(event: KeyEvent<Value>): void {
    const before = this.#held.get(event.key)?.entry;
    if (event.type === 'delete') this.#held.delete(event.key);
    else this.#held.set(event.key, { entry: frozen(event), changesAtMs: Math.min(...valuesIn(event).map(expiryMsOf)) });
    // A reset brings all keys again.
    if (event.type === 'delete' ? !before : before?.context === event.context && isSameValue(before, event)) return;
    for (const listener of this.#listeners) {
      try {
        listener(event);
      } catch (error) {
        this.#report(error as Error);
      }
    }
  }

  follows(namespace: string, key: string): boolean {
    const isOpen = this.#isReady && !this.#closing.signal.aborted;
    return isOpen && namespace === this.#requests.namespaceOf(this.#options) && this.#isWatched(key);
  }

  #isWatched(key: string): boolean {
    const { prefix, key: only } = this.#watched;
    return prefix === undefined ? key === only : String(key).startsWith(prefix);
  }

  untilShown(key: string, write: Versioned): Promise<boolean> {
    return new Promise((resolve) => {
      const end = (isShown: boolean): void => {
        clearTimeout(timer);
        this.#checks.delete(check);
        resolve(isShown);
        try {
          // The client has turned to another node, and the mirror's may be cut off from it.
          if (!isShown && this.#connection?.endpoint !== this.#requests.connection.endpoint) this.#connection?.drop();
        } catch {
          // Cloudflare Workers let no request abort the connection of another.
        }
      };
      const check = (): void => void (this.#order.has(key, write) && end(true));
      const isSilent = performance.now() - this.#lastEventAtMs > SILENT_MS_MAX;
      const timer = setTimeout(() => end(false), isSilent ? 0 : SHOWN_WITHIN_MS);
      this.#checks.add(check);
      check();
    });
  }
}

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

/** The entry with the concurrent values that are still live, if there are any. */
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

/** All readers get the same objects, so none may change them. */
function frozen<Given>(given: Given): Given {
  if (typeof given === 'object' && given !== null && !ArrayBuffer.isView(given))
    Object.values(Object.freeze(given)).forEach(frozen);
  return given;
}
