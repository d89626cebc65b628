import type { Replica } from '@meridian/core/cluster/placement/by-distance';
import type { Member, Members } from '@meridian/core/consensus/paxos/messages';
import { type Grade, VERY_SLOW, WELL } from '../../../cluster/grade.ts';
import type { NodeContext } from '../../../store/context.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'peers' | 'self'>;

/**
 * A replica counts as near if the round trip to it is at most this long. If all replicas are near, a read first asks only a quorum,
 * because asking the others afterwards adds little delay.
 */
const NEAR_MS = 5;
/**
 * How long an estimate of round-trip times is cached. Thousands of operations can use it in that time,
 * and a stale estimate can only delay an operation.
 */
const CACHE_MS = 10;

interface Cached<Value> {
  readonly atMs: number;
  readonly value: Value;
}

interface Rtts {
  /** The shortest round trip ever measured to each replica, in ascending order. */
  readonly shortest: readonly number[];
  /** The latest round-trip time plus commit latency of each available replica, in ascending order. */
  readonly latest: readonly number[];
  /** The highest of those latest times among the healthy replicas. */
  readonly slowestHealthyMs: number;
}

/** Estimates round-trip times to a key's replicas from this node's measurements. Proposers derive timeouts and backoffs from them. */
export class Distances {
  readonly #context: Dependencies;
  readonly #rtts = new WeakMap<readonly Replica[], Cached<Rtts>>();
  readonly #firstToAsk = new WeakMap<Members, Cached<Members>>();

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /**
   * The best-case round-trip time to the farthest replica, or 0 if none was measured. It uses the shortest time ever measured to each
   * replica. A recent measurement can be as long as an outage was, and would make competing proposers back off for that long.
   */
  farthestMs(replicas: readonly Replica[]): number {
    return this.#rttsTo(replicas).shortest.at(-1) ?? 0;
  }

  /** The best-case time to get replies from `required` replicas, by the shortest round trips ever measured. */
  nearestQuorumMs(replicas: readonly Replica[], required: number): number {
    return this.#rttsTo(replicas).shortest[required - 1] ?? 0;
  }

  /**
   * The reply time of the slowest replica that is healthy or needed for a quorum, by the latest
   * measurements. A round's timeout is derived from it.
   */
  slowestReplyMs(replicas: readonly Replica[], required: number): number {
    const { latest, slowestHealthyMs } = this.#rttsTo(replicas);
    return Math.max(slowestHealthyMs, latest[required - 1] ?? this.farthestMs(replicas));
  }

  #rttsTo(replicas: readonly Replica[]): Rtts {
    return this.#cached(this.#rtts, replicas, () => {
      const peers = replicas.map(({ store }) => this.#context.peers.bestNodeOfStore(store));
      const shortest = peers.map((peer) => peer?.nearestRttMs ?? 0).sort((one, other) => one - other);
      // A grade rates a peer's health, from `WELL` upward. Peers that are down rate above `VERY_SLOW`.
      const latestUpTo = (grade: Grade): number[] =>
        peers
          .filter((peer) => !peer || this.#context.peers.gradeOf(peer) <= grade)
          .map((peer) => (peer?.rttMs ?? 0) + (peer?.reportedGrades.commitMs ?? 0))
          .sort((one, other) => one - other);
      return { shortest, latest: latestUpTo(VERY_SLOW), slowestHealthyMs: latestUpTo(WELL).at(-1) ?? 0 };
    });
  }

  /** Chooses the replicas that a read asks first: the nearest `required` ones if all are near, and otherwise all. */
  replicasToAskFirst(members: Members, required: number): Members {
    if (members.length <= required) return members;
    return this.#cached(this.#firstToAsk, members, () => this.#sortIfAllNear(members)?.slice(0, required) ?? members);
  }

  /** Sorts the replicas by distance, nearest first. Returns `undefined` if any of them is far away, slow or down. */
  #sortIfAllNear(members: Members): Members | undefined {
    const { self, peers } = this.#context;
    const near: { readonly member: Member; readonly rttMs: number }[] = [];
    for (const member of members) {
      const peer = member.name === self.store ? undefined : peers.bestNodeOfStore(member.name);
      const rttMs =
        member.name === self.store ? 0 : peer && peers.gradeOf(peer) === WELL ? peer.nearestRttMs : undefined;
      if (rttMs === undefined || rttMs > NEAR_MS) return undefined;
      near.push({ member, rttMs });
    }
    return near.sort((one, other) => one.rttMs - other.rttMs).map(({ member }) => member);
  }

  /**
   * Caches the result of `compute` for `CACHE_MS`. The cache key is the array of replicas, which all keys with the same
   * replicas share.
   */
  #cached<Key extends object, Value>(cache: WeakMap<Key, Cached<Value>>, key: Key, compute: () => Value): Value {
    const nowMs = this.#context.clock.monotonicMs();
    const cachedResult = cache.get(key);
    if (cachedResult && nowMs - cachedResult.atMs < CACHE_MS) return cachedResult.value;
    const value = compute();
    cache.set(key, { atMs: nowMs, value });
    return value;
  }
}
