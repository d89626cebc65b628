import { MeridianError } from '@meridian/core/base/errors';
import { CHANNEL_LIMITS } from '../runtime/limits.ts';
import { type ChannelSink, type Delivery, permissionsToSubscribe, type Topic } from '../service/channels.ts';
import type { RequestOptions } from '../service/request.ts';
import type { PermissionCheck } from '../service/watch.ts';

/** All subscribers of one *topic* (a channel, or a pattern of channel names) in one namespace. */
export interface TopicGroup {
  readonly namespace: string;
  readonly topic: Topic;
  readonly members: Set<Subscriber>;
}

export interface SubscriberDependencies {
  /** The node's message counters, which all subscribers update. */
  readonly stats: { delivered: number; dropped: number };
  /** Removes the subscriber from all its groups. */
  readonly onEnd: (subscriber: Subscriber) => void;
}

/**
 * One client connection with pub/sub subscriptions. Its `sink` writes messages to the connection. The client's
 * permissions are checked before each delivery, because connections outlive tokens.
 */
export class Subscriber {
  readonly sink: ChannelSink;
  readonly groups = new Set<TopicGroup>();
  readonly #options: RequestOptions;
  readonly #dependencies: SubscriberDependencies;
  /**
   * The client's identity at the last permission check. `sink.reidentify` authenticates the client again, and returns
   * the same object while its permissions are unchanged. With a different object, all groups are checked again.
   */
  #lastCheckedIdentity: PermissionCheck | undefined;
  /** The groups that were joined since the last check. They may have been authorized with an earlier token, so they are checked again. */
  readonly #uncheckedGroups = new Set<TopicGroup>();
  /** Set while the client's token is being verified. It buffers the messages that arrive until the result is known. */
  #buffer: { readonly deliveries: (readonly [TopicGroup, Delivery])[]; bytes: number } | undefined;

  constructor(sink: ChannelSink, options: RequestOptions, dependencies: SubscriberDependencies) {
    this.sink = sink;
    this.#options = options;
    this.#dependencies = dependencies;
  }

  deliver(group: TopicGroup, delivery: Delivery, bytes: number): void {
    this.checkPermissions();
    const buffer = this.#buffer;
    if (!buffer) {
      this.#send(group, delivery);
      return;
    }
    if (buffer.bytes >= CHANNEL_LIMITS.waitingBytesMax)
      this.fail(
        new MeridianError(
          'RATE_LIMITED',
          'The subscription was closed, because too many messages were queued while its access token was being checked. Subscribe again.',
        ),
      );
    buffer.deliveries.push([group, delivery]);
    buffer.bytes += bytes;
  }

  #send(group: TopicGroup, delivery: Delivery): void {
    const isDelivered = this.groups.has(group) && this.sink.deliver(delivery);
    this.#dependencies.stats[isDelivered ? 'delivered' : 'dropped'] += delivery.bodies.length;
  }

  /** Ends all of the client's subscriptions if it has lost the permission for any of them. */
  checkPermissions(): void {
    if (this.#buffer) return;
    try {
      const client = this.sink.reidentify();
      if (client instanceof Promise) void this.#checkLater(client);
      else this.#check(client);
    } catch (error) {
      this.fail(error);
    }
  }

  async #checkLater(client: Promise<PermissionCheck>): Promise<void> {
    const deliveries: (readonly [TopicGroup, Delivery])[] = [];
    this.#buffer = { deliveries, bytes: 0 };
    try {
      this.#check(await client);
    } catch (error) {
      this.fail(error);
    }
    this.#buffer = undefined;
    for (const [group, delivery] of deliveries) this.#send(group, delivery);
  }

  /** Throws, from `checkAhead`, if the client lacks a permission that one of its subscriptions needs. */
  #check(client: PermissionCheck): void {
    const isSameIdentity = client === this.#lastCheckedIdentity;
    if (isSameIdentity && this.#uncheckedGroups.size === 0) return;
    for (const { namespace, topic } of isSameIdentity ? this.#uncheckedGroups : this.groups)
      for (const permission of permissionsToSubscribe(namespace, topic)) client.checkAhead(permission, this.#options);
    this.#lastCheckedIdentity = client;
    this.#uncheckedGroups.clear();
  }

  join(group: TopicGroup): void {
    this.groups.add(group);
    this.#uncheckedGroups.add(group);
    group.members.add(this);
  }

  /** Returns whether the subscriber was a member of the group. */
  leave(group: TopicGroup): boolean {
    this.#uncheckedGroups.delete(group);
    group.members.delete(this);
    return this.groups.delete(group);
  }

  fail(error: unknown): void {
    if (this.groups.size === 0) return;
    this.#dependencies.onEnd(this);
    this.sink.fail(error);
  }
}
