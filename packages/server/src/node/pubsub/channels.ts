import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName } from '@meridian/core/base/ids';
import { CHANNEL_NAME_BYTES_MAX } from '@meridian/core/base/request-limits';
import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { Call, Result } from '@meridian/core/protocol/calls';
import type { Message } from '@meridian/core/protocol/messages';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import { CallFailed } from '../cluster/calls.ts';
import type { CallHandlers, MessageHandlers } from '../cluster/handlers.ts';
import type { Peer } from '../cluster/peer.ts';
import { namespaceNotFound } from '../namespaces/namespace-errors.ts';
import type { Namespaces } from '../namespaces/namespaces.ts';
import type { Channel, ChannelService, ChannelSink, CountRequest, Subscription, Topic } from '../service/channels.ts';
import type { RequestOptions } from '../service/request.ts';
import { replicasPerRegion } from '../store/catalog/catalog.ts';
import type { NodeContext } from '../store/context.ts';
import { ensureMayRead } from '../store/health/readiness.ts';
import { Inbox } from './inbox.ts';
import type { Relay } from './relay.ts';
import { bytesOfMessage } from './run.ts';
import { Subscriptions } from './subscriptions.ts';
import { checkTopicCountLimit } from './topics.ts';

type Dependencies = Pick<
  NodeContext,
  'appliedSequences' | 'calls' | 'catalog' | 'clock' | 'peers' | 'placement' | 'self' | 'status'
>;

/**
 * Publish and subscribe. Subscriptions are known only to their own node, and each message is broadcast to all nodes in
 * the regions of its namespace. So a subscription gets messages from all regions as soon as it is confirmed, and no
 * shared state needs repair after a crash.
 * Clients subscribe to a *topic*: a channel, a pattern of channel names, or a shard channel (as in Redis).
 */
export class Channels implements ChannelService {
  readonly calls: CallHandlers<'subscribers'> = {
    subscribers: (call) => Promise.resolve().then(() => this.countLocalSubscribers(call)),
  };
  readonly messages: MessageHandlers<'published'> = {
    published: (message, peer) => this.onPublished(peer.node, message),
  };
  readonly #context: Dependencies;
  readonly #namespaces: Namespaces;
  readonly #relay: Relay;
  readonly #subscriptions: Subscriptions;
  readonly #inbox: Inbox;
  #publishedCount = 0;

  constructor(context: Dependencies, namespaces: Namespaces, relay: Relay) {
    this.#context = context;
    this.#namespaces = namespaces;
    this.#relay = relay;
    this.#inbox = new Inbox(context.appliedSequences, context.clock);
    this.#subscriptions = new Subscriptions(context.clock);
  }

  metrics() {
    const { subscriptions, delivered, dropped } = this.#subscriptions.stats;
    return { subscriptions, published: this.#publishedCount, delivered, dropped: dropped + this.#relay.droppedCount };
  }

  /** Publishes in the namespace `name`. Returns how many subscriptions at this node get the message. */
  publish(name: string, channel: Channel, body: Uint8Array, options: RequestOptions): number | Promise<number> {
    checkName(channel);
    return this.#withNamespace(name, options, (namespace) => {
      this.#publishedCount += 1;
      // `after` lists this connection's recent writes. Other nodes delay the message until they have those writes.
      const after = options.lastWrites?.size ? new Map(options.lastWrites) : EMPTY_VECTOR;
      // The connection's later messages need not list the same writes, because they are delivered after this one.
      if (after.size > 0) options.lastWrites?.clear();
      for (const peer of this.#context.peers.all())
        if (this.#receivesMessagesOf(peer, namespace)) this.#relay.send(peer.node, namespace.id, channel, body, after);
      return this.#subscriptions.queueForDelivery(namespace.id, channel, body);
    });
  }

  /** A dry run of `publish`: how many subscriptions at this node would get a message on the channel. */
  reach(name: string, channel: Channel): number {
    const { catalog } = this.#context;
    checkName(channel);
    const namespace = catalog.get(name);
    return namespace ? this.#subscriptions.countReceivers(namespace.id, channel) : 0;
  }

  subscribe(
    name: string,
    topic: Topic,
    sink: ChannelSink,
    options: RequestOptions,
  ): Subscription | Promise<Subscription> {
    checkName(topic);
    return this.#withNamespace(name, options, (namespace) => {
      this.#checkRegion(namespace);
      return this.#subscriptions.add(namespace, topic, sink, options);
    });
  }

  async count(name: string, request: CountRequest, options: RequestOptions): Promise<ReadonlyMap<string, number>> {
    const { peers } = this.#context;
    // Counts the subscribers of the topics in `names`. If that is omitted, of all topics with the prefix `start`.
    const { kind, names, start } = request;
    checkTopicCountLimit(names?.length ?? 0);
    for (const nameOrPrefix of [start, ...(names ?? [])]) checkName({ name: nameOrPrefix });
    const namespace = await this.#withNamespace(name, options, (found) => found);
    const call: Call<'subscribers'> = {
      kind: 'subscribers',
      namespace: namespace.id,
      subscriptionKind: kind,
      names: names ?? null,
      prefix: start,
    };
    const localCounts = this.countLocalSubscribers(call);
    const livePeers = [...peers.all()].filter(
      (peer) => this.#receivesMessagesOf(peer, namespace) && peers.isLive(peer),
    );
    const sums = new Map(localCounts);
    for (const counts of await Promise.all(livePeers.map((peer) => this.#fetchCounts(peer, call, options))))
      for (const [topicName, count] of counts) sums.set(topicName, (sums.get(topicName) ?? 0) + count);
    return sums;
  }

  /** Asks a peer for its subscription counts. A peer that has gone down meanwhile counts as having no subscribers. */
  async #fetchCounts(
    peer: Peer,
    call: Call<'subscribers'>,
    { requestId, timeoutMs }: RequestOptions,
  ): Promise<Result<'subscribers'>> {
    const { calls, peers } = this.#context;
    try {
      return await calls.call(peer.node, requestId, timeoutMs, call);
    } catch (error) {
      if (!peers.isLive(peer) || (error instanceof MeridianError && error.code === 'SHUTTING_DOWN')) return [];
      if (!(error instanceof CallFailed)) throw error;
      throw new MeridianError(
        'REPLICA_UNAVAILABLE',
        `${peer.node} did not report its subscriber counts in time. Try again.`,
      );
    }
  }

  /**
   * Calls `use` with the namespace. The call is synchronous, unless the namespace is not yet known here.
   */
  #withNamespace<Value>(
    name: string,
    options: RequestOptions,
    use: (namespace: Namespace) => Value,
  ): Value | Promise<Value> {
    const { catalog } = this.#context;
    const known = catalog.get(name);
    return known ? use(known) : this.#namespaces.find(name, options).then(use);
  }

  #receivesMessagesOf(peer: Peer, namespace: Namespace): boolean {
    return replicasPerRegion(namespace, peer.region) > 0 && !this.#context.peers.isRetired(peer);
  }

  /**
   * Rejects a subscription in a region without replicas of the namespace, because the namespace's
   * messages, like its keys, are not sent there. `NOT_BUILT` is the error code of an unsupported feature.
   */
  #checkRegion(namespace: Namespace): void {
    const { self, placement } = this.#context;
    if (replicasPerRegion(namespace, self.region) > 0) return;
    const regions = placement.layout.regions.filter(({ name }) => replicasPerRegion(namespace, name) > 0);
    throw new MeridianError(
      'NOT_BUILT',
      `The messages of "${namespace.name}" are not delivered to ${self.region}. Subscribe at a node in ${regions.map(({ name }) => name).join(' or ')}.`,
    );
  }

  onPublished(from: NodeName, message: Message<'published'>): void {
    if (!this.#relay.recordIfNewBatch(from, message)) return;
    let bytes = 0;
    for (const { channel, bodies } of message.runs) for (const body of bodies) bytes += bytesOfMessage(channel, body);
    const { precedingWrites = EMPTY_VECTOR } = message;
    this.#inbox.deliverWhenReady(from, { precedingWrites, bytes, deliver: () => this.#deliver(message) });
  }

  /**
   * Passes a peer's batch to the local subscribers. The batch consists of *runs*: consecutive messages on one channel.
   * The rest of a run is skipped if its channel has no subscribers here.
   */
  #deliver(message: Message<'published'>): void {
    for (const { namespace, isShard, channel: name, bodies } of message.runs) {
      const channel: Channel = { kind: isShard ? 'shard' : 'channel', name };
      for (const body of bodies) if (this.#subscriptions.queueForDelivery(namespace, channel, body) === 0) break;
    }
  }

  /** Counts this node's subscribers per topic, for `count` here or at a peer. */
  countLocalSubscribers({
    namespace,
    subscriptionKind: kind,
    names,
    prefix: start,
  }: Call<'subscribers'>): Result<'subscribers'> {
    return this.#subscriptions.topicsInNamespace(namespace)?.count({ kind, names: names ?? undefined, start }) ?? [];
  }

  /**
   * Ends the subscriptions that can receive no more messages, for example in a dropped namespace, so
   * that their clients do not wait forever.
   */
  onTick(): void {
    const { catalog } = this.#context;
    this.#subscriptions.disconnectInvalidSubscribers(({ id, name }) => {
      ensureMayRead(this.#context);
      const namespace = catalog.get(name);
      // If the namespace is among the dropped ones that are `restorable`, the error says how to restore it.
      if (namespace?.id !== id) throw namespaceNotFound(name, catalog.restorable());
      this.#checkRegion(namespace);
    });
  }
}

function checkName({ name }: Pick<Topic, 'name'>): void {
  if (name.length > CHANNEL_NAME_BYTES_MAX)
    throw new MeridianError(
      'INVALID_KEY',
      `A pub/sub channel name or pattern may have at most ${CHANNEL_NAME_BYTES_MAX} bytes. Use a shorter one.`,
    );
}
