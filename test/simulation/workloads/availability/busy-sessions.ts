import type { RegionName } from '@meridian/core/base/ids';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import { xxh3Hashes } from '@meridian/server/adapters/system/xxh3-hashes';
import type { MeridianNode } from '@meridian/server/node/node';
import type { KeyReadResult } from '@meridian/server/node/service/key-values';
import type { RequestOptions } from '@meridian/server/node/service/request';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import { Requests } from '../../cluster/requests.ts';
import type { SimulatedNamespace } from '../../cluster/targets.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { Run } from '../../runner/parts.ts';
import type { Balancer } from './balancer.ts';

export const OF_SESSIONS: SimulatedNamespace = {
  name: 'busy-sessions',
  placement: 'all',
  conflict: 'siblings',
  mode: 'eventual',
  partitionBy: 'key',
};

const KEYS = Array.from({ length: 100 }, (_none, at) => `key-${at}`);
/** So each session makes 40 calls per second, and its token names the last writes of most stores of the writer's region. */
const PAUSE_MS_MAX = 50;
/** A call may wait for replication, and for the next ping. One that takes longer has waited for a store that was away. */
const BLOCKED_MS = 1_500;

/** Each value is the number of its write, and later writes have higher numbers. */
interface Write {
  readonly key: string;
  readonly number: number;
}

interface Session {
  readonly name: string;
  readonly region: RegionName;
  token: string | undefined;
  /** The lowest number that a read of each key may return. */
  readonly mustSee: Map<string, number>;
}

/** Judges a call that has just failed, or has ended after it was blocked. */
export type OnFailure = (what: string, beganAtMs: number) => void;

/** One client keeps writing and reading many keys with its session token. A second one reads these values in another region. */
export class BusySessions {
  readonly counts = { acknowledged: 0, reads: 0, failedSessionCalls: 0 };
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #balancer: Balancer;
  readonly #onFailure: OnFailure;
  readonly #requests: Requests;
  readonly #writer: Session;
  readonly #reader: Session;
  readonly #acknowledged: Write[] = [];
  /** For each write, how many had been acknowledged when it began. Whoever reads it must see those too. */
  readonly #predecessors: number[] = [0];
  /** The keys with a write that may still take effect. */
  readonly #inDoubt = new Set<string>();
  /** For writes up to `#lostUpTo`, the highest number of each key that has survived a retirement. */
  readonly #survived = new Map<string, number>();
  #lostUpTo = 0;

  constructor(run: Run, random: SeededRandom, balancer: Balancer, onFailure: OnFailure) {
    [this.#run, this.#random, this.#balancer, this.#onFailure] = [run, random, balancer, onFailure];
    this.#requests = new Requests(run.cluster, run.trace);
    const regions = random.shuffled(run.cluster.layout.regions).map(({ name }) => name);
    this.#writer = { name: 'the writer', region: regions[0]!, token: undefined, mustSee: new Map() };
    this.#reader = { name: 'the reader', region: regions.at(-1)!, token: undefined, mustSee: new Map() };
  }

  get writersRegion(): RegionName {
    return this.#writer.region;
  }

  /** The number of the last write that has begun. */
  get lastWrite(): number {
    return this.#predecessors.length - 1;
  }

  /** Calls do not wait for each other, so a blocked one does not lower the load. */
  async run(isOver: () => boolean): Promise<void> {
    const calls: Promise<unknown>[] = [];
    for (; !isOver(); await this.#run.cluster.time.sleep(this.#random.between(1, PAUSE_MS_MAX))) {
      const key = this.#random.pick(KEYS);
      const writes = this.#random.chance(0.5) && !this.#inDoubt.has(key);
      const ofWriter = writes ? this.#write(key) : this.#read(this.#writer, key);
      calls.push(Promise.all([ofWriter, this.#read(this.#reader, this.#random.pick(KEYS))]).catch(this.#run.fail));
    }
    await Promise.all(calls);
  }

  /** A retirement gives up those writes from before the crash that no other replica has. Sessions must still see all others. */
  async excuseUnreplicated(lastWrite: number): Promise<void> {
    const { cluster } = this.#run;
    const reads = KEYS.map(async (key) => {
      const partition = partitionOf(xxh3Hashes.text, cluster.keyIn(OF_SESSIONS, key), 'key');
      const held = cluster
        .holders(OF_SESSIONS.placement, partition)
        .flatMap(({ process }) => process?.node ?? [])
        .map(async ({ service }) => service.keyValues.get(OF_SESSIONS.name, key, this.#requests.options('eventual')));
      this.#survived.set(key, Math.max(...(await Promise.all(held)).map(numberIn)));
    });
    await Promise.all(reads);
    this.#lostUpTo = lastWrite;
  }

  async #write(key: string): Promise<void> {
    const number = this.#predecessors.push(this.#acknowledged.length) - 1;
    const value = { body: Buffer.from(String(number)), contentType: 'text/plain' };
    this.#inDoubt.add(key);
    const response = await this.#call(this.#writer, `write ${key}`, ({ service }, options) =>
      service.keyValues.put(OF_SESSIONS.name, key, value, undefined, options),
    );
    if (!response) return;
    this.#inDoubt.delete(key);
    this.#acknowledged.push({ key, number });
    this.counts.acknowledged += 1;
    raise(this.#writer, { key, number });
  }

  async #read(session: Session, key: string): Promise<void> {
    const seen = session.mustSee.get(key) ?? 0;
    const response = await this.#call(session, `read ${key}`, async ({ service }, options) =>
      service.keyValues.get(OF_SESSIONS.name, key, options),
    );
    if (!response) return;
    const number = numberIn(response);
    const wanted = seen <= this.#lostUpTo ? Math.min(seen, this.#survived.get(key) ?? seen) : seen;
    if (number < wanted)
      throw new InvariantBroken(5, `${session.name} must see write ${wanted} of ${key}, but has read write ${number}`);
    this.counts.reads += 1;
    for (const write of [{ key, number }, ...this.#acknowledged.slice(0, this.#predecessors[number])])
      raise(session, write);
  }

  /** Returns `undefined` if the call has failed. The session keeps its token even then. */
  async #call<Result extends { readonly head: { readonly session: string } }>(
    session: Session,
    what: string,
    send: (node: MeridianNode, options: RequestOptions) => Promise<Result>,
  ): Promise<Result | undefined> {
    const beganAtMs = this.#run.cluster.time.nowMs;
    const member = this.#balancer.nodeFor(session.region);
    const { tokens } = member.process!.node.service;
    const outcome = await this.#requests.ask(member, (node) =>
      send(node, this.#requests.options('session', session.token)),
    );
    if (outcome.kind === 'answered') {
      const { head } = outcome.answer;
      const tookMs = Math.round(this.#run.cluster.time.nowMs - beganAtMs);
      if (tookMs > BLOCKED_MS)
        this.#onFailure(`${session.name} needs ${tookMs} ms to ${what} at ${member.name}`, beganAtMs);
      session.token = tokens.joinSessions([{ session: session.token ?? head.session }, head]);
      return outcome.answer;
    }
    this.counts.failedSessionCalls += 1;
    const why = outcome.kind === 'refused' ? outcome.code : 'no result';
    this.#onFailure(`${session.name} cannot ${what} at ${member.name}: ${why}`, beganAtMs);
    return undefined;
  }
}

function raise({ mustSee }: Session, { key, number }: Write): void {
  mustSee.set(key, Math.max(number, mustSee.get(key) ?? 0));
}

function numberIn({ values }: KeyReadResult): number {
  return Math.max(0, ...values.map(({ body }) => Number(Buffer.from(body).toString())));
}
