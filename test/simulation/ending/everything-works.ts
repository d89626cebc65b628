import type { Namespace } from '@meridian/core/cluster/placement/namespace';
import type { Level, RequestOptions } from '@meridian/server/node/service/request';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Member } from '../cluster/member.ts';
import type { SimulatedCluster } from '../cluster/simulated-cluster.ts';
import { RECOVERY_MS } from '../cluster/waits.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import { type Call, DELETE, FIRST_CALLS, LATER_CALLS, type Place } from './calls.ts';

const WORKS_AGAIN = 24;
/** What disks and the links within a region may add to a call. */
const NEARBY_MS = 30;
const REPLICATED_MS = 1_000;
/** Before each try. The others avoid a node that has failed several times for up to 36 s. */
const PAUSES_MS = [0, 1_000, 10_000, 30_000];

/**
 * Invariant 24: each node creates a namespace, and serves each kind of call in the usual number of round trips. It makes these calls in
 * an eventual and in a strong namespace that the workloads have used. If they have no strong one, it takes the one that it has created.
 */
export async function checkEverythingWorks(cluster: SimulatedCluster, random: SeededRandom): Promise<void> {
  const { members } = cluster;
  const roomy = members[0]!.process!.node.service.namespaces.all().filter(({ quotaBytes }) => !quotaBytes);
  const { eventual = [], strong } = Object.groupBy(roomy, ({ mode }) => mode);
  const checkAt = async (member: Member): Promise<void> => {
    const client = new Client(cluster, member);
    const created = await client.create();
    const chosen = [random.pick(eventual), random.pick(strong ?? [created])];
    await Promise.all(chosen.map((namespace) => client.useUntilQuick(namespace)));
  };
  await Promise.all(members.map(checkAt));
}

class Client {
  readonly #cluster: SimulatedCluster;
  readonly #member: Member;
  #requests = 0;

  constructor(cluster: SimulatedCluster, member: Member) {
    this.#cluster = cluster;
    this.#member = member;
  }

  create(): Promise<Namespace> {
    const { name, process } = this.#member;
    const creating = process!.node.service.namespaces.create(
      `end-${name}`,
      { mode: 'strong' },
      this.#options('strong'),
    );
    return this.#resultOf('the creation of a namespace', creating);
  }

  /**
   * No call may fail, but slow ones are made again. A delete is repeated only if it was slow itself. Its removal raises the floor at other
   * stores, and the next create would pay a round trip to learn that.
   */
  async useUntilQuick(namespace: Namespace): Promise<void> {
    let slow: readonly string[] = [];
    for (const pauseMs of PAUSES_MS) {
      await this.#cluster.time.sleep(pauseMs);
      const deletes = pauseMs === 0 || slow.some((line) => line.startsWith(DELETE));
      // All tries have one hash tag, and so the same replicas. Otherwise each could meet another store that has yet to learn a floor.
      const prefix = `{end-${this.#member.name}-0}${pauseMs || ''}`;
      slow = await this.#slowCallsIn(namespace, prefix, deletes);
      if (slow.length === 0) return;
    }
    throw this.#broken(`stays slow in ${namespace.name}: ${slow.join(', ')}`);
  }

  async #slowCallsIn(namespace: Namespace, prefix: string, deletes: boolean): Promise<readonly string[]> {
    const { members, pageBytesMax, time } = this.#cluster;
    const { service } = this.#member.process!.node;
    const options = (level?: Level) => this.#options(level ?? namespace.mode);
    const { placement } = namespace;
    const isPlacedHere = placement === 'all' || (placement[this.#member.region] ?? 0) > 0;
    const place: Place = { service, namespace: namespace.name, prefix, isPlacedHere, options };
    const slow: string[] = [];
    const makeAll = async (calls: readonly Call[]): Promise<void> => {
      for (const { name, trips, forwards = 1, nearbyCalls = 1, shortPages = 1, make } of calls) {
        const [usualTrips, startedAtMs] = [trips[namespace.mode], time.nowMs];
        if (usualTrips === undefined) continue;
        await this.#resultOf(`${name} in ${namespace.name}`, make(place));
        const tookMs = time.nowMs - startedAtMs;
        const onceMs = isPlacedHere
          ? this.#msOf(usualTrips, [this.#member], nearbyCalls)
          : this.#msOf(usualTrips + forwards, members, nearbyCalls);
        const usualMs = pageBytesMax === undefined ? onceMs : shortPages * onceMs;
        if (tookMs > usualMs) slow.push(`${name} takes ${Math.round(tookMs)} ms, and not ${usualMs} or less`);
      }
    };
    await makeAll(FIRST_CALLS);
    await time.sleep(REPLICATED_MS);
    await makeAll(LATER_CALLS.filter(({ name }) => deletes || name !== DELETE));
    return slow;
  }

  /** The longest time that so many round trips from these nodes can take. */
  #msOf(trips: number, senders: readonly Member[], nearbyCalls: number): number {
    const { members, network } = this.#cluster;
    const delaysMs = senders.flatMap((from) => members.map((to) => network.delayMs(from.name, to.name)));
    // With `small-is-large`, both a request and its response can take the bulk lane.
    return trips * 2 * Math.max(...delaysMs) + NEARBY_MS + Math.max(nearbyCalls, 2 * trips) * network.bulkDelayMs;
  }

  async #resultOf<Result>(what: string, call: Promise<Result>): Promise<Result> {
    const silence = Promise.withResolvers<never>();
    const cancel = this.#cluster.time.at(RECOVERY_MS, () => silence.reject(new Error('no answer has come')));
    try {
      return await Promise.race([call, silence.promise]);
    } catch (error) {
      throw this.#broken(`fails at ${what}: ${String(error)}`);
    } finally {
      cancel();
    }
  }

  /** The timeout is long, so that a timer which a request leaves behind is still there when the next check looks. */
  #options(level: Level): RequestOptions {
    return { requestId: `end-${this.#requests++}`, level, timeoutMs: 600_000 };
  }

  #broken(detail: string): InvariantBroken {
    return new InvariantBroken(WORKS_AGAIN, `after all faults, ${this.#member.name} ${detail}`);
  }
}
