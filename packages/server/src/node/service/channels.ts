// The service interface for publish and subscribe, and the permissions that its calls require. Permissions treat a
// channel's name like a key.

import { textOfUtf8 } from '@meridian/core/base/texts';
import type { PermissionRule, PermissionRules, RequiredPermission } from './permissions.ts';
import type { RequestOptions } from './request.ts';
import type { Reidentify } from './watch.ts';

/**
 * Publish and subscribe. Messages are never stored. Each is delivered at most once to every live node in the regions of its namespace, and
 * messages that were published at the same node keep their order.
 * The names of channels and patterns can be any bytes, and are passed as strings with one character per byte.
 */
export interface ChannelService {
  /**
   * Publishes a message, and returns how many subscriptions at this node receive it. The result is a
   * promise only if the node does not yet know the namespace, or the cluster has just started. Until
   * that promise resolves, a later message can overtake this one.
   * @throws INVALID_KEY, NAMESPACE_NOT_FOUND, REPLICA_UNAVAILABLE
   */
  publish(namespace: string, channel: Channel, body: Uint8Array, options: RequestOptions): number | Promise<number>;
  /**
   * A dry run of `publish`, for a message that will be sent later: returns or throws what `publish` would now. It never waits, so it
   * returns 0 for a namespace that the node does not know.
   */
  reach(namespace: string, channel: Channel, options: RequestOptions): number;
  /**
   * Subscribes a connection (`sink`) to a channel or pattern (`topic`), to which it must not be subscribed already.
   * @throws the same as `publish`, NOT_BUILT (unsupported) outside the namespace's regions, and RATE_LIMITED if there
   * are too many subscriptions
   */
  subscribe(
    namespace: string,
    topic: Topic,
    sink: ChannelSink,
    options: RequestOptions,
  ): Subscription | Promise<Subscription>;
  /**
   * Queries all live nodes in the namespace's regions. Returns the number of subscriptions per name, and omits names that have none.
   * @throws the same as `publish`, and VALUE_TOO_LARGE for too many names
   */
  count(namespace: string, request: CountRequest, options: RequestOptions): Promise<ReadonlyMap<string, number>>;
}

/**
 * A channel's kind is `shard` if it is used with Redis's `SPUBLISH` and `SSUBSCRIBE`. A shard channel is distinct from
 * the ordinary channel of the same name, and no pattern matches it.
 */
export interface Channel {
  readonly kind: 'channel' | 'shard';
  readonly name: string;
}

export interface Pattern {
  readonly kind: 'pattern';
  readonly name: string;
  /** The literal prefix that all matching channel names share. */
  readonly prefix: string;
  /** Must depend only on `name`, because the node keeps one `matches` function for all subscribers of that name. */
  readonly matches: (channel: string) => boolean;
}

export type Topic = Channel | Pattern;

export interface CountRequest {
  readonly kind: Topic['kind'];
  /** The names to count. If it is `undefined`, all names that begin with `start` are counted. */
  readonly names: readonly string[] | undefined;
  readonly start: string;
}

export interface Subscription {
  /** Ends the subscription, after flushing the messages that are already queued for it. */
  close(): void;
}

/** A batch of consecutive messages on one channel. All subscribers of a topic get the same object, so that it is encoded only once. */
export interface Delivery {
  readonly channel: Channel;
  readonly pattern: string | undefined;
  readonly bodies: readonly Uint8Array[];
}

/** The connection of a subscriber. */
export interface ChannelSink {
  /** Authenticates the subscriber again, because a connection can outlive its token. */
  readonly reidentify: Reidentify;
  /** Returns `false` if the connection could not accept the messages, which are then dropped. */
  deliver(delivery: Delivery): boolean;
  /** Notifies the connection that all its subscriptions have ended because of this error. */
  fail(error: unknown): void;
}

const BEYOND_ASCII = /[\u0080-\uffff]/;

/** Converts a binary name to text for the permission check. The name is truncated at its first byte that is not valid UTF-8. */
function permissionKeyOf(name: string): string {
  if (!BEYOND_ASCII.test(name)) return name;
  return textOfUtf8(Uint8Array.from(name, (byte) => byte.charCodeAt(0))).split('\ufffd', 1)[0] as string;
}

/**
 * The permissions that a subscription requires for as long as it lasts. A pattern also requires `list`, because it reveals channel names.
 */
export function permissionsToSubscribe(namespace: string, topic: Topic): readonly RequiredPermission[] {
  if (topic.kind !== 'pattern') return [{ verb: 'read', namespace, key: permissionKeyOf(topic.name) }];
  return (['list', 'read'] as const).map((verb) => ({ verb, namespace, prefix: permissionKeyOf(topic.prefix) }));
}

const PUBLISHING: PermissionRule = {
  check: (guard, caller, namespace: string, { name }: Channel) =>
    guard.check({ verb: 'write', namespace, key: permissionKeyOf(name) }, caller),
};

export const CHANNEL_PERMISSIONS: PermissionRules<ChannelService> = {
  publish: PUBLISHING,
  reach: PUBLISHING,
  subscribe: {
    check: (guard, caller, namespace: string, topic: Topic) => {
      for (const permission of permissionsToSubscribe(namespace, topic)) guard.check(permission, caller);
    },
  },
  count: {
    check: (guard, caller, namespace: string, { names, start }: CountRequest) => {
      guard.checkAnyPermissionIn(namespace, caller);
      if (!names) guard.check({ verb: 'list', namespace, prefix: permissionKeyOf(start) }, caller);
      for (const name of names ?? []) guard.check({ verb: 'read', namespace, key: permissionKeyOf(name) }, caller);
    },
  },
};
