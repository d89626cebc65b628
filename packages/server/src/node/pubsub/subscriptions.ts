import { MeridianError } from '@meridian/core/base/errors';
import type { NamespaceId } from '@meridian/core/base/ids';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { Clock } from '../../ports/clock.ts';
import { CHANNEL_LIMITS } from '../runtime/limits.ts';
import type { Channel, ChannelSink, Subscription, Topic } from '../service/channels.ts';
import type { RequestOptions } from '../service/request.ts';
import { appendToRun, canAppendToRun, type MessageRun } from './run.ts';
import { Subscriber, type TopicGroup } from './subscriber.ts';
import { Topics } from './topics.ts';

/**
 * A *run* is a sequence of consecutive messages on one channel, and a *delivery* passes one run to one subscription.
 * Once this many deliveries are pending, they are flushed before another run is started. The flush then happens inside
 * the publisher's request, and uses up that client's time slice.
 */
const PENDING_DELIVERIES_MAX = 1_024;

/**
 * A run that awaits delivery. `audience` has one group of subscribers per matching topic, and `receivers` is the total
 * number of their members.
 */
interface PendingRun extends MessageRun {
  readonly audience: readonly TopicGroup[];
  readonly receivers: number;
}

/**
 * The pub/sub subscriptions at this node. Messages are batched until the end of the event loop's tick, so that each
 * subscriber is called once per run, and not once per message. Pending messages are flushed before a subscription is
 * added or closed, so a message reaches the clients that were subscribed when it arrived.
 * A *topic* is a channel or a pattern, and a *group* is the set of subscribers of one topic.
 */
export class Subscriptions {
  readonly stats = { subscriptions: 0, delivered: 0, dropped: 0 };
  readonly #clock: Clock;
  readonly #topics = new Map<NamespaceId, Topics>();
  readonly #topicsByGroup = new WeakMap<TopicGroup, Topics>();
  readonly #subscribers = new Map<ChannelSink, Subscriber>();
  #pendingRuns: PendingRun[] = [];
  #pendingDeliveries = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  topicsInNamespace(namespace: NamespaceId): Topics | undefined {
    return this.#topics.get(namespace);
  }

  /** @throws RATE_LIMITED */
  add({ id, name }: Namespace, topic: Topic, sink: ChannelSink, options: RequestOptions): Subscription {
    this.#flush();
    const subscriber =
      this.#subscribers.get(sink) ?? new Subscriber(sink, options, { stats: this.stats, onEnd: this.#onEnd });
    const { subscriptionsMax, subscriptionsPerConnectionMax } = CHANNEL_LIMITS;
    if (subscriber.groups.size >= subscriptionsPerConnectionMax)
      throw new MeridianError(
        'RATE_LIMITED',
        `A connection may have at most ${subscriptionsPerConnectionMax} subscriptions. End some, or use another connection.`,
      );
    if (this.stats.subscriptions >= subscriptionsMax) this.#makeRoomFor(id, subscriber);
    const topics = this.#topics.get(id) ?? new Topics(id, name);
    const group = topics.getOrCreateGroup(topic);
    this.#topics.set(id, topics);
    this.#topicsByGroup.set(group, topics);
    this.#subscribers.set(sink, subscriber);
    subscriber.join(group);
    topics.recordMembership(subscriber, 1);
    this.stats.subscriptions += 1;
    return {
      close: () => {
        this.#flush();
        this.#leave(subscriber, group);
      },
    };
  }

  /**
   * Evicts a subscriber to make room. One namespace may use all of the node's subscriptions, but must
   * yield them to namespaces that have fewer. The Redis protocol cannot notify a client that one of its
   * subscriptions has ended, so a whole connection is closed.
   * @throws RATE_LIMITED
   */
  #makeRoomFor(namespace: NamespaceId, newSubscriber: Subscriber): void {
    const limitError = new MeridianError(
      'RATE_LIMITED',
      `This node has ${CHANNEL_LIMITS.subscriptionsMax} subscriptions, which is its limit, and this namespace already uses its fair share of them. Unsubscribe from some channels, or use another node.`,
    );
    const largestNamespace = [...this.#topics.values()].reduce((one, other) =>
      other.subscriptionCount > one.subscriptionCount ? other : one,
    );
    // Evict only if the largest namespace has at least two more subscriptions than `namespace`. Otherwise the two
    // namespaces would keep evicting each other's subscribers.
    if (largestNamespace.subscriptionCount <= (this.#topics.get(namespace)?.subscriptionCount ?? 0) + 1)
      throw limitError;
    const evictedSubscriber = largestNamespace.largestSubscriber;
    if (evictedSubscriber === newSubscriber) throw limitError;
    evictedSubscriber.fail(limitError);
  }

  readonly #onEnd = (subscriber: Subscriber): void => {
    for (const group of subscriber.groups) this.#leave(subscriber, group);
  };

  #leave(subscriber: Subscriber, group: TopicGroup): void {
    if (!subscriber.leave(group)) return;
    this.stats.subscriptions -= 1;
    if (subscriber.groups.size === 0) this.#subscribers.delete(subscriber.sink);
    const topics = this.#topicsByGroup.get(group) as Topics;
    topics.recordMembership(subscriber, -1);
    if (group.members.size === 0) topics.remove(group);
    if (topics.subscriptionCount === 0) this.#topics.delete(topics.id);
  }

  /** How many subscriptions get the messages of a channel. */
  countReceivers(namespace: NamespaceId, channel: Channel): number {
    return countMembers(this.#topics.get(namespace)?.findMatchingGroups(channel) ?? []);
  }

  /** Queues a message for delivery at this node, and returns the number of subscriptions that will get it. */
  queueForDelivery(namespace: NamespaceId, channel: Channel, body: Uint8Array): number {
    let run = this.#pendingRuns.at(-1);
    if (!run || !canAppendToRun(run, namespace, channel)) {
      if (this.#pendingDeliveries >= PENDING_DELIVERIES_MAX) this.#flush();
      const audience = this.#topics.get(namespace)?.findMatchingGroups(channel);
      if (!audience?.length) return 0;
      run = { namespace, channel, bodies: [], bytes: 0, audience, receivers: countMembers(audience) };
      this.#pendingDeliveries += run.receivers;
      if (this.#pendingRuns.push(run) === 1) this.#clock.soon(this.#flush);
    }
    appendToRun(run, body);
    return run.receivers;
  }

  readonly #flush = (): void => {
    const runs = this.#pendingRuns;
    if (runs.length === 0) return;
    this.#pendingRuns = [];
    this.#pendingDeliveries = 0;
    for (const { channel, bodies, bytes, audience } of runs)
      for (const group of audience) {
        const { kind, name } = group.topic;
        const delivery = { channel, pattern: kind === 'pattern' ? name : undefined, bodies };
        for (const subscriber of group.members) subscriber.deliver(group, delivery, bytes);
      }
  };

  /** Disconnects the subscribers that have lost their permissions, and all subscribers in each namespace for which `check` throws. */
  disconnectInvalidSubscribers(check: (topics: Topics) => void): void {
    for (const topics of this.#topics.values()) {
      try {
        check(topics);
      } catch (error) {
        for (const { members } of topics.all()) for (const subscriber of members) subscriber.fail(error);
      }
    }
    for (const subscriber of this.#subscribers.values()) subscriber.checkPermissions();
  }
}

function countMembers(audience: readonly TopicGroup[]): number {
  return audience.reduce((sum, { members }) => sum + members.size, 0);
}
