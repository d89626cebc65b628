import { MeridianError } from '@meridian/core/base/errors';
import type { NamespaceId } from '@meridian/core/base/ids';
import { CHANNELS_COUNTED_MAX } from '@meridian/core/base/request-limits';
import { CHANNEL_LIMITS } from '../runtime/limits.ts';
import type { Channel, CountRequest, Pattern, Topic } from '../service/channels.ts';
import type { Subscriber, TopicGroup } from './subscriber.ts';

/** Each pattern counts as at least this many bytes towards the limit, because a shorter pattern is no cheaper to match. */
const PATTERN_BYTES_MIN = 32;

/**
 * The topics of one namespace that have subscribers at this node. A *topic* is a channel, a pattern of channel names,
 * or a shard channel (as in Redis), which no pattern matches. A *group* is the set of subscribers of one topic.
 */
export class Topics {
  readonly id: NamespaceId;
  readonly name: string;
  readonly #groups: Readonly<Record<Topic['kind'], Map<string, TopicGroup>>> = {
    channel: new Map(),
    shard: new Map(),
    pattern: new Map(),
  };
  #patternBytes = 0;
  #subscriptions = 0;
  /** The number of subscriptions per subscriber. */
  readonly #countBySubscriber = new Map<Subscriber, number>();

  constructor(id: NamespaceId, name: string) {
    this.id = id;
    this.name = name;
  }

  get subscriptionCount(): number {
    return this.#subscriptions;
  }

  /** The subscriber with the most subscriptions here. In a tie, the most recent subscriber. */
  get largestSubscriber(): Subscriber {
    return [...this.#countBySubscriber].reduce((one, other) => (other[1] >= one[1] ? other : one))[0];
  }

  /** Records that a subscriber has joined or left a group. */
  recordMembership(subscriber: Subscriber, change: 1 | -1): void {
    const count = (this.#countBySubscriber.get(subscriber) ?? 0) + change;
    if (count > 0) this.#countBySubscriber.set(subscriber, count);
    else this.#countBySubscriber.delete(subscriber);
    this.#subscriptions += change;
  }

  all(): readonly TopicGroup[] {
    return Object.values(this.#groups).flatMap((groups) => [...groups.values()]);
  }

  /**
   * Returns the topic's group, creating it if necessary.
   * @throws RATE_LIMITED
   */
  getOrCreateGroup(topic: Topic): TopicGroup {
    const known = this.#groups[topic.kind].get(topic.name);
    if (known) return known;
    const { patternBytesMax } = CHANNEL_LIMITS;
    if (this.#patternBytes + patternBytesOf(topic) > patternBytesMax)
      throw new MeridianError(
        'RATE_LIMITED',
        `The subscription patterns of one namespace may total at most ${patternBytesMax} bytes per node, because each message is matched against every pattern. Subscribe to channels by name.`,
      );
    const group: TopicGroup = { namespace: this.name, topic, members: new Set() };
    this.#groups[topic.kind].set(topic.name, group);
    this.#patternBytes += patternBytesOf(topic);
    return group;
  }

  remove({ topic }: TopicGroup): void {
    this.#groups[topic.kind].delete(topic.name);
    this.#patternBytes -= patternBytesOf(topic);
  }

  /** The groups that get the messages of a channel. */
  findMatchingGroups({ kind, name }: Channel): readonly TopicGroup[] {
    const exact = this.#groups[kind].get(name);
    const audience = exact ? [exact] : [];
    if (kind === 'shard') return audience;
    for (const group of this.#groups.pattern.values()) {
      const pattern = group.topic as Pattern;
      // Subscribers were authorized only for names with the pattern's prefix, so the prefix is enforced here, whatever
      // `matches` returns.
      if (name.startsWith(pattern.prefix) && pattern.matches(name)) audience.push(group);
    }
    return audience;
  }

  /**
   * Counts the subscribers of each topic in `names`, or of all topics if that is omitted. Only names with the prefix
   * `start` are included.
   * @throws VALUE_TOO_LARGE
   */
  count({ kind, names, start }: CountRequest): readonly (readonly [name: string, subscriptions: number])[] {
    const groups = this.#groups[kind];
    const counts: (readonly [string, number])[] = [];
    for (const name of names ? new Set(names) : groups.keys()) {
      const group = name.startsWith(start) ? groups.get(name) : undefined;
      if (group) checkTopicCountLimit(counts.push([name, group.members.size]));
    }
    return counts;
  }
}

function patternBytesOf({ kind, name }: Topic): number {
  return kind === 'pattern' ? Math.max(PATTERN_BYTES_MIN, name.length) : 0;
}

/** @throws VALUE_TOO_LARGE if one request would count the subscribers of too many topics */
export function checkTopicCountLimit(names: number): void {
  if (names <= CHANNELS_COUNTED_MAX) return;
  throw new MeridianError(
    'VALUE_TOO_LARGE',
    `A node counts or lists at most ${CHANNELS_COUNTED_MAX} channels at once. Name fewer, or give a pattern with a longer prefix.`,
  );
}
