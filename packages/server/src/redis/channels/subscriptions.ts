import { type Coroutine, eachWithPauses } from '@meridian/core/base/coroutine';
import { DATABASE_COUNT, namespaceOfDatabase } from '@meridian/core/base/database-names';
import {
  type ChannelSink,
  type Delivery,
  permissionsToSubscribe,
  type Subscription,
  type Topic,
} from '../../node/service/channels.ts';
import { permissionsToWatch } from '../../node/service/watch.ts';
import type { Client } from '../client.ts';
import { compileNameMatcher } from '../commands/glob.ts';
import { hasCode, RedisError, rejection, unsupported } from '../protocol/replies.ts';
import { detachedCopy } from '../protocol/values.ts';
import { isKeyEventTopic, KeyEventPublisher, keysToWatchFor } from './key-events.ts';
import { encodeConfirmation, encodeDeliveryCached } from './pushes.ts';

export type TopicKind = Topic['kind'];

/** The prefix of each kind's commands, as in `PSUBSCRIBE` and `SSUBSCRIBE`. */
const COMMAND_PREFIXES: Readonly<Record<TopicKind, string>> = { channel: '', pattern: 'p', shard: 's' };

const BY_CLIENT = new WeakMap<Client, Subscriptions>();

export function subscriptionsOf(client: Client): Subscriptions {
  const subscriptions = BY_CLIENT.get(client) ?? new Subscriptions(client);
  BY_CLIENT.set(client, subscriptions);
  client.subscriptions = subscriptions;
  return subscriptions;
}

/**
 * The pub/sub subscriptions of one Redis connection. Channels belong to the namespace that the Redis user name names,
 * so, as in Redis, the selected database does not matter. A confirmation is pushed like a message, synchronously with
 * the change that it confirms. So no message arrives before a subscription is confirmed, or after its end is confirmed.
 */
class Subscriptions implements ChannelSink {
  readonly reidentify: ChannelSink['reidentify'];
  readonly #client: Client;
  readonly #openByKind: Readonly<Record<TopicKind, Map<string, Subscription>>> = {
    channel: new Map(),
    pattern: new Map(),
    shard: new Map(),
  };
  /** The watches behind keyspace notifications: one per user, database and watched key or prefix. */
  readonly #keyEvents = new Map<string, KeyEventPublisher>();

  constructor(client: Client) {
    this.#client = client;
    this.reidentify = () => client.reidentify();
  }

  get count(): number {
    // The count for `channel` includes the patterns.
    return this.#countOf('channel') + this.#countOf('shard');
  }

  /** The count for a confirmation. As in Redis, shard channels are counted separately from channels and patterns. */
  #countOf(kind: TopicKind): number {
    const { channel, pattern, shard } = this.#openByKind;
    return kind === 'shard' ? shard.size : channel.size + pattern.size;
  }

  /** Checks the permissions for all names first, so that nothing is subscribed to if any permission is missing. */
  async subscribe(kind: TopicKind, names: readonly string[]): Promise<void> {
    // `budget.queue` runs work in time slices.
    const { budget } = this.#client;
    await budget.queue.run(eachWithPauses(names, (name) => this.#checkPermissions(topicOf(kind, name))));
    try {
      for (const name of names)
        if (!budget.isConnectionClosed) await budget.queue.call(() => this.#add(topicOf(kind, detachedCopy(name))));
    } catch (thrown) {
      // `NOT_BUILT` is the node's error for a feature that is not implemented.
      throw hasCode(thrown, 'NOT_BUILT')
        ? unsupported('subscriber in another region', (thrown as Error).message)
        : thrown;
    }
  }

  #checkPermissions(topic: Topic): void {
    const { user, database: selected, options } = this.#client;
    const { service } = this.#client.keyspace();
    const keys = isKeyEventTopic(topic) ? keysToWatchFor(topic, selected) : undefined;
    if (keys && keys.database >= DATABASE_COUNT) throw new RedisError('ERR DB index is out of range');
    const permissions = keys
      ? permissionsToWatch(namespaceOfDatabase(user, keys.database), { scope: keys.scope, withValues: false })
      : permissionsToSubscribe(user, topic);
    for (const permission of permissions) service.checkAhead(permission, options);
  }

  #add(topic: Topic): void | Promise<void> {
    const client = this.#client;
    const { kind, name } = topic;
    const recordAndConfirm = (subscription: Subscription): void => {
      this.#openByKind[kind].set(name, subscription);
      if (client.budget.isConnectionClosed) this.close();
      else this.#confirm(kind, 'subscribe', name);
    };
    const subscription =
      this.#openByKind[kind].get(name) ??
      (isKeyEventTopic(topic)
        ? this.#subscribeToKeyEvents(topic)
        : client.keyspace().service.channels.subscribe(client.user, topic, this, client.options));
    return subscription instanceof Promise ? subscription.then(recordAndConfirm) : recordAndConfirm(subscription);
  }

  #subscribeToKeyEvents(topic: Topic): Subscription | Promise<Subscription> {
    const { user, database: selected, options, frontEnd } = this.#client;
    const { database, scope } = keysToWatchFor(topic, selected);
    const id = JSON.stringify([user, database, scope]);
    const { keySubscriptionsMax } = frontEnd.limits;
    const existingEvents = this.#keyEvents.get(id);
    if (existingEvents && existingEvents.count >= keySubscriptionsMax)
      throw rejection(
        'VALUE_TOO_LARGE',
        `A connection may have at most ${keySubscriptionsMax} subscriptions to the events of the same keys. Unsubscribe from some first.`,
      );
    if (existingEvents) return existingEvents.add(topic);
    const events = new KeyEventPublisher(this, database, () => this.#keyEvents.delete(id));
    const [{ service }, namespace] = [this.#client.keyspace(), namespaceOfDatabase(user, database)];
    if (database > 0) service.namespaces.checkDatabase(namespace, options);
    return events.open(service, namespace, scope, options).then(() => {
      this.#keyEvents.set(id, events);
      return events.add(topic);
    });
  }

  /** If `names` is empty, ends all subscriptions of this kind. */
  *unsubscribe(kind: TopicKind, names: readonly string[]): Coroutine<void> {
    const open = this.#openByKind[kind];
    if (names.length === 0 && open.size === 0) this.#confirm(kind, 'unsubscribe', undefined);
    yield* eachWithPauses(names.length > 0 ? names : open.keys(), (name) => {
      open.get(name)?.close();
      open.delete(name);
      this.#confirm(kind, 'unsubscribe', name);
    });
  }

  #confirm(kind: TopicKind, action: string, name: string | undefined): void {
    const { protocol, pushTarget } = this.#client;
    pushTarget?.push([encodeConfirmation(protocol, COMMAND_PREFIXES[kind] + action, name, this.#countOf(kind))]);
  }

  deliver(delivery: Delivery): boolean {
    const { protocol, pushTarget } = this.#client;
    return pushTarget?.push(encodeDeliveryCached(protocol, delivery)) ?? false;
  }

  /**
   * Closes the connection without sending the error, because a client would mistake an unsolicited error for the reply to its next command.
   * If the cause persists, the client gets the error when it reconnects and subscribes again.
   */
  fail(error: unknown): void {
    const { frontEnd, options, pushTarget, toErrorReply } = this.#client;
    const { requestId, address } = options;
    frontEnd.log.info(
      { event: 'redis.subscription_failed', requestId, address, reason: toErrorReply(error).message },
      'disconnected a Redis subscriber because one of its subscriptions failed; the client has to reconnect and subscribe again',
    );
    pushTarget?.end();
    this.close();
  }

  /** Ends all subscriptions without confirmations. */
  close(): void {
    for (const open of Object.values(this.#openByKind))
      for (const [name, subscription] of open) {
        open.delete(name);
        subscription.close();
      }
  }
}

function topicOf(kind: TopicKind, name: string): Topic {
  return kind === 'pattern' ? { kind, name, ...compileNameMatcher(name) } : { kind, name };
}
