import { withText } from '../values.ts';
import type { SentEvent } from './sent-events.ts';
import type { DeleteEvent, KeyEvent, WatchEvent } from './types.ts';
import { includes, type Versioned } from './versions.ts';

/** The versions of so many deleted keys are remembered. */
const DELETED_MAX = 100_000;

interface Last extends Versioned {
  /** A hash of the event. The same version shows something else once a part of it has expired. */
  readonly digest: number;
}

/**
 * Makes the events of a watch from those that the nodes send. After a move, these may repeat changes or bring older ones, which are
 * dropped. After a reset, it adds a `delete` for each key that is gone.
 */
export class EventOrder<Value = unknown> {
  readonly #parse: (text: string) => unknown;
  #live = new Map<string, Last>();
  #deleted = new Map<string, Last>();
  /** From a reset until `ready`: the keys that were live before it, and that it has not named yet. */
  #unnamed: Set<string> | undefined;
  #cursor: string | undefined;
  /** Whether the consumer may hold keys that this object has not seen, because it has begun at a cursor. */
  readonly #isResumed: boolean;
  #isReady = false;

  constructor(parse: (text: string) => unknown, cursor?: string) {
    this.#parse = parse;
    this.#cursor = cursor === 'now' ? undefined : cursor;
    this.#isResumed = cursor !== undefined;
  }

  /** Whether the events so far include this write of the key. */
  has(key: string, write: Versioned): boolean {
    const last = this.#live.get(key) ?? this.#deleted.get(key);
    return last !== undefined && includes(last, write);
  }

  take({ type, data, id }: SentEvent): readonly WatchEvent<Value>[] {
    if (type === 'reset') this.#reset();
    const gone = type === 'ready' ? this.#goneKeys() : [];
    this.#cursor = this.#unnamed ? undefined : (id ?? this.#cursor);
    const isOfKey = type === 'put' || type === 'delete';
    const event = {
      type,
      ...((isOfKey ? this.#parse : JSON.parse)(data) as object),
      cursor: this.#cursor,
    } as WatchEvent<Value>;
    if (event.key !== undefined)
      return this.#isNews(event, digestOf(data)) ? [event.type === 'put' ? withText(event) : event] : [];
    // Each connection says when it has caught up. For the consumer, that is only progress.
    if (event.type === 'ready' && this.#isReady) return [{ ...event, type: 'progress' }];
    this.#isReady ||= type === 'ready';
    // Later releases may send other events.
    return ['reset', 'ready', 'moved', 'progress'].includes(type) ? [...gone, event] : [];
  }

  #reset(): void {
    this.#unnamed = new Set([...(this.#unnamed ?? []), ...this.#live.keys()]);
    this.#live = new Map();
    this.#deleted = new Map();
    this.#isReady = false;
  }

  #goneKeys(): readonly DeleteEvent[] {
    const keys = [...(this.#unnamed ?? [])];
    this.#unnamed = undefined;
    return keys.map((key) => ({ type: 'delete', key, expired: false, cursor: undefined }));
  }

  #isNews({ type, key, context = '', version }: KeyEvent<Value>, digest: number): boolean {
    const now = { context, version, digest };
    const [live, deleted] = [this.#live.get(key), this.#deleted.get(key)];
    const last = live ?? deleted;
    // An expiry has the version of its value.
    if (last && includes(last, now) && (deleted || last.digest === digest || !includes(now, last))) return false;
    const wasUnnamed = this.#unnamed?.delete(key) ?? false;
    this.#deleted.delete(key);
    if (type === 'put') {
      this.#live.set(key, now);
      return true;
    }
    this.#live.delete(key);
    this.#deleted.set(key, now);
    if (this.#deleted.size > 2 * DELETED_MAX) this.#deleted = new Map([...this.#deleted].slice(-DELETED_MAX));
    // The state has the keys that were deleted lately, which mean nothing to a consumer that never had them.
    return live !== undefined || wasUnnamed || (!deleted && (this.#isResumed || !this.#unnamed));
  }
}

/** FNV-1a. */
function digestOf(text: string): number {
  let digest = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) digest = Math.imul(digest ^ text.charCodeAt(at), 0x01000193);
  return digest;
}
