import type { Member, Members } from '@meridian/core/coordination/paxos/messages';
import type { Replica } from '@meridian/core/placement/by-distance';
import type { NodeContext } from '../../context.ts';

/** Replicas with shorter round trips are near: if the first ones do not decide a query, it costs little to ask more of them. */
const NEAR_MS = 5;
/** How long a result is used again. Thousands of operations need it in that time, and a wrong one only costs a delay. */
const KEPT_MS = 10;

interface Kept<Answer> {
  readonly atMs: number;
  readonly answer: Answer;
}

interface Rtts {
  /** Of each replica, in ascending order. */
  readonly shortest: readonly number[];
  readonly slowestMs: number;
}

/** The round trips to the replicas of keys, as this node has measured them. */
export class Distances {
  readonly #context: NodeContext;
  readonly #rtts = new WeakMap<readonly Replica[], Kept<Rtts>>();
  readonly #enough = new WeakMap<Members, Kept<Members>>();

  constructor(context: NodeContext) {
    this.#context = context;
  }

  /**
   * The shortest round trip ever measured to the farthest replica. The latest ones would not do: after an outage they are as long as
   * that lasted, and competing operations would wait for that time. A replica that was never measured counts as 0.
   */
  farthestMs(places: readonly Replica[]): number {
    return this.#rttsTo(places).shortest.at(-1) ?? 0;
  }

  /** The shortest time in which so many replicas have answered so far. */
  nearestMs(places: readonly Replica[], required: number): number {
    return this.#rttsTo(places).shortest[required - 1] ?? 0;
  }

  /** The longest of the latest round trips. A round waits according to it. */
  slowestMs(places: readonly Replica[]): number {
    return this.#rttsTo(places).slowestMs;
  }

  #rttsTo(places: readonly Replica[]): Rtts {
    return this.#kept(this.#rtts, places, () => {
      const peers = places.map(({ store }) => this.#context.peers.ofStore(store));
      const shortest = peers.map((peer) => peer?.nearestRttMs ?? 0).sort((one, other) => one - other);
      return { shortest, slowestMs: Math.max(0, ...peers.map((peer) => peer?.rttMs ?? 0)) };
    });
  }

  /** If all of these are near, the nearest `required` ones. Otherwise all. */
  enoughOf(members: Members, required: number): Members {
    if (members.length <= required) return members;
    return this.#kept(this.#enough, members, () => this.#nearest(members)?.slice(0, required) ?? members);
  }

  /** Nearest first. `undefined` if one of them is far away or not live. */
  #nearest(members: Members): Members | undefined {
    const { self, peers } = this.#context;
    const near: { readonly member: Member; readonly rttMs: number }[] = [];
    for (const member of members) {
      const peer = member.name === self.store ? undefined : peers.ofStore(member.name);
      const rttMs = member.name === self.store ? 0 : peer && peers.isLive(peer) ? peer.nearestRttMs : undefined;
      if (rttMs === undefined || rttMs > NEAR_MS) return undefined;
      near.push({ member, rttMs });
    }
    return near.sort((one, other) => one.rttMs - other.rttMs).map(({ member }) => member);
  }

  /** Results are kept by array, because keys with the same replicas share one. */
  #kept<Of extends object, Answer>(known: WeakMap<Of, Kept<Answer>>, of: Of, find: () => Answer): Answer {
    const nowMs = this.#context.clock.monotonicMs();
    const before = known.get(of);
    if (before && nowMs - before.atMs < KEPT_MS) return before.answer;
    const answer = find();
    known.set(of, { atMs: nowMs, answer });
    return answer;
  }
}
