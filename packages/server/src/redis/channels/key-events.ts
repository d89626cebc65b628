// Redis's "keyspace notifications". They are built on a watch, so they report changes that were made in any region.
// `SET cart` in database 0 publishes `set` to the channel `__keyspace@0__:cart`, and `cart` to `__keyevent@0__:set`.
// A *topic* is what a client subscribes to: a channel, a shard channel or a pattern.

import { MeridianError } from '@meridian/core/base/errors';
import type { WatchScope } from '@meridian/core/replication/watch/scope';
import type { ChannelSink, Subscription, Topic } from '../../node/service/channels.ts';
import type { RequestOptions } from '../../node/service/request.ts';
import type { Service } from '../../node/service/service.ts';
import type { KeyEvent, Watch, WatchEvent, WatchSink } from '../../node/service/watch.ts';
import { unsupported } from '../protocol/replies.ts';
import { keyToBinaryString, parseKey, validUtf8KeyPrefix } from '../protocol/values.ts';

/** The event classes that are always enabled, as flags of Redis's `notify-keyspace-events` setting. */
export const KEY_EVENT_FLAGS = 'g$xKE';

const KEY_EVENT_CHANNEL = /^__key(space|event)@(0|[1-9]\d?)__:(.*)$/s;
/**
 * Recognizes patterns that explicitly ask for key events. A general pattern such as `*` gets none, as it would need a watch on all keys.
 */
const KEY_EVENT_PATTERN = /^__(?:key(?:space|event|[*?[])|\*)/;
const DATABASE_NUMBER = /@(\d\d?)__/;
/** Subscribing to `evicted` is allowed, although that event never occurs: Meridian evicts nothing, so no event is missed. */
const EVENTS = ['set', 'del', 'expired', 'evicted'];
/** The interval of the watch's progress reports. Each report rechecks the client's permissions, even if no key changes. */
const PROGRESS_MS = 1_000;

/** The keys whose changes a subscription asks for. */
export interface WatchedKeys {
  readonly database: number;
  readonly scope: WatchScope;
}

export function isKeyEventTopic({ kind, name }: Topic): boolean {
  return kind !== 'shard' && (kind === 'pattern' ? KEY_EVENT_PATTERN : KEY_EVENT_CHANNEL).test(name);
}

/**
 * Works out which keys to watch for a topic that satisfies `isKeyEventTopic`. A pattern that names no database applies
 * to the `selected` one.
 * @throws RedisError, INVALID_KEY
 */
export function keysToWatchFor(topic: Topic, selected: number): WatchedKeys {
  // A pattern's `prefix` is its literal prefix, before the first wildcard.
  const [, channelKind, , keyOrEvent = ''] =
    KEY_EVENT_CHANNEL.exec(topic.kind === 'pattern' ? topic.prefix : topic.name) ?? [];
  const database = Number(DATABASE_NUMBER.exec(topic.name.split(':', 1)[0] as string)?.[1] ?? selected);
  if (channelKind === 'space') {
    const isPrefix = topic.kind === 'pattern';
    return { database, scope: { text: isPrefix ? validUtf8KeyPrefix(keyOrEvent) : parseKey(keyOrEvent), isPrefix } };
  }
  if (!EVENTS.some((event) => (topic.kind === 'pattern' ? event.startsWith(keyOrEvent) : event === keyOrEvent)))
    throw unsupported(
      'key events',
      'Meridian publishes only the events set, del and expired. Subscribe to "set" for writes of any kind.',
    );
  return { database, scope: { text: '', isPrefix: true } };
}

/**
 * Handles `CONFIG SET notify-keyspace-events`, which changes nothing.
 * @throws RedisError if the flags request events that Meridian never publishes
 */
export function checkKeyEventFlags(flags: string): void {
  if (/^[AKEg$xe]*$/.test(flags)) return;
  throw unsupported(
    'key events',
    `Meridian publishes only the events set, del and expired (notify-keyspace-events ${KEY_EVENT_FLAGS}), and these are always on. Remove the other flags.`,
  );
}

/**
 * Turns a watch into keyspace notifications. A connection's subscriptions to the same keys share one watch, so their events stay in order.
 */
export class KeyEventPublisher implements WatchSink {
  /** Authenticates the client again, because a subscription can outlive its token. */
  readonly reidentify: WatchSink['reidentify'];
  readonly #sink: ChannelSink;
  readonly #database: number;
  readonly #onEnd: () => void;
  readonly #topics = new Set<Topic>();
  #watch: Watch | undefined;
  /** Set until the watch is ready. */
  #opening: { readonly resolve: () => void; readonly reject: (error: unknown) => void } | undefined;

  constructor(sink: ChannelSink, database: number, onEnd: () => void) {
    this.reidentify = sink.reidentify;
    this.#sink = sink;
    this.#database = database;
    this.#onEnd = onEnd;
  }

  get count(): number {
    return this.#topics.size;
  }

  /** Opens the watch, and resolves once it is ready. From then on, no change can be missed. */
  async open({ watches }: Service, namespace: string, scope: WatchScope, options: RequestOptions): Promise<void> {
    const watchRequest = { scope, cursor: 'now', withValues: false, progressMs: PROGRESS_MS };
    const ready = new Promise<void>((resolve, reject) => {
      this.#opening = { resolve, reject };
    });
    const timeout = setTimeout(
      () =>
        this.fail(
          new MeridianError(
            'REPLICA_UNAVAILABLE',
            'The subscription to keyspace notifications timed out while waiting for the replicas of the keys. Try again.',
          ),
        ),
      options.timeoutMs,
    );
    // `ready` may reject before it is awaited below, which must not become an unhandled rejection.
    ready.catch(() => undefined);
    try {
      this.#watch = await watches.open(namespace, watchRequest, this, options);
      await ready;
    } catch (error) {
      this.#watch?.close();
      throw error;
    } finally {
      clearTimeout(timeout);
      this.#opening = undefined;
    }
  }

  add(topic: Topic): Subscription {
    this.#topics.add(topic);
    return {
      close: () => {
        this.#topics.delete(topic);
        if (this.#topics.size > 0) return;
        this.#watch?.close();
        this.#onEnd();
      },
    };
  }

  /** The watch needs no backpressure, because the connection has its own limit on the output that a subscriber has not read. */
  hasRoom(): boolean {
    return true;
  }

  onRoom(then: () => void): void {
    setImmediate(then);
  }

  send(events: readonly WatchEvent[]): void {
    for (const event of events) {
      if (event.type === 'put' || event.type === 'delete') this.#publish(event);
      else if (event.type === 'ready') this.#opening?.resolve();
      // A watch is `reset` when it can no longer report every change.
      else if (event.type === 'reset')
        this.fail(
          new MeridianError(
            'REPLICA_UNAVAILABLE',
            `Keyspace notifications may have been missed (${event.reason}). Subscribe again, and reread the keys.`,
          ),
        );
    }
  }

  fail(error: unknown): void {
    if (this.#opening) this.#opening.reject(error);
    else this.#sink.fail(error);
  }

  #publish(event: KeyEvent): void {
    const eventName = event.type === 'put' ? 'set' : event.isExpired ? 'expired' : 'del';
    const key = keyToBinaryString(event.key);
    this.#publishTo(`__keyspace@${this.#database}__:${key}`, eventName);
    this.#publishTo(`__keyevent@${this.#database}__:${eventName}`, key);
  }

  #publishTo(name: string, body: string): void {
    for (const topic of this.#topics) {
      if (topic.kind === 'pattern' ? !topic.matches(name) : topic.name !== name) continue;
      const pattern = topic.kind === 'pattern' ? topic.name : undefined;
      this.#sink.deliver({ channel: { kind: 'channel', name }, pattern, bodies: [Buffer.from(body, 'latin1')] });
    }
  }
}
