import { restartGracefully } from '../../cluster/graceful-restart.ts';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { Member } from '../../cluster/member.ts';
import { Requests } from '../../cluster/requests.ts';
import type { SimulatedNamespace } from '../../cluster/targets.ts';
import { untilLagEnds } from '../../cluster/waits.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { Run, Workload } from '../../runner/parts.ts';
import { watchBroken } from '../watch/watcher-copy.ts';
import { Balancer } from './balancer.ts';
import { BusySessions, OF_SESSIONS } from './busy-sessions.ts';
import { SteadyWatcher } from './steady-watcher.ts';

const WATCHED = (['eventual', 'strong'] as const).map(
  (mode): SimulatedNamespace => ({ name: `steady-${mode}`, placement: 'all', conflict: 'siblings', mode }),
);

/** By then, the stores of a new cluster have watermarks for strong namespaces. */
const WARM_UP_MS = 12_000;
const RESTARTS_MAX = 4;
/** Without a drain, sessions name the very last writes of the stopping store. */
const DRAINS_MS = [0, 0, 600];
const DOWN_MS_MAX = 4_000;
/** Longer than the others take to notice that a store is away, which a retirement requires. */
const NOTICED_MS = 3_500;
/** Sessions work again this long after a crashed store has started, or was retired. */
const UNBLOCKED_MS = 5_000;
/** A watcher has each key this long after its write was acknowledged. */
const SHOWN_MS = 5_000;
const WRITE_EVERY_MS = 400;

/**
 * Busy sessions and watchers, while an operator restarts some nodes of a region, and then a node crashes. Graceful restarts must fail no
 * call of a session, and reset no watcher. After the crash, sessions may fail until soon after the store's return or retirement.
 */
export class AvailabilityWorkload implements Workload {
  readonly namespaces = [OF_SESSIONS, ...WATCHED];
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #balancer: Balancer;
  readonly #requests: Requests;
  readonly #sessions: BusySessions;
  readonly #watchers: readonly SteadyWatcher[];
  #crashedAtMs = Number.POSITIVE_INFINITY;
  #unblockedAtMs = Number.POSITIVE_INFINITY;
  #shown = 0;

  constructor(run: Run, random: SeededRandom) {
    [this.#run, this.#random] = [run, random];
    this.#balancer = new Balancer(run.cluster, random.fork());
    this.#requests = new Requests(run.cluster, run.trace);
    this.#sessions = new BusySessions(run, random.fork(), this.#balancer, (...failed) => this.#judgeFailure(...failed));
    this.#watchers = WATCHED.flatMap(({ name }) =>
      run.cluster.layout.regions.map((region) => new SteadyWatcher(name, region.name)),
    );
  }

  work(): Promise<void> {
    return this.#run.cluster.time.sleep(WARM_UP_MS);
  }

  /** All checks are made during `conclude`. */
  async verify(): Promise<void> {}

  async conclude(): Promise<void> {
    const { cluster, fail } = this.#run;
    let [areWritesOver, isOver] = [false, false];
    const watching = this.#watchers.map((watcher) => watcher.run(cluster, this.#balancer, () => isOver).catch(fail));
    const writing = [this.#sessions.run(() => areWritesOver), this.#writeWatched(() => areWritesOver).catch(fail)];
    await cluster.time.sleep(2_000);
    await this.#restartSome();
    const crashed = await this.#crashOne();
    await cluster.time.sleep(UNBLOCKED_MS + 2_000);
    areWritesOver = true;
    await Promise.all(writing);
    isOver = true;
    await Promise.all(watching);
    if (!crashed.process) await cluster.start(crashed);
    await untilLagEnds(cluster, 'lag to end after the crashed node is back');
  }

  counts(): Readonly<Record<string, number>> {
    const moves = this.#watchers.reduce((sum, watcher) => sum + watcher.moves, 0);
    return { ...this.#sessions.counts, events: this.#shown, moves };
  }

  async #restartSome(): Promise<void> {
    const { cluster, tell } = this.#run;
    const region = this.#random.chance(0.7) ? this.#sessions.writersRegion : this.#random.pick(cluster.members).region;
    const members = this.#random.shuffled(cluster.members.filter((member) => member.region === region));
    for (const member of members.slice(0, RESTARTS_MAX)) {
      tell(`restart ${member.name} gracefully`);
      this.#balancer.unready.add(member);
      const whileDown = () => cluster.time.sleep(this.#random.between(100, DOWN_MS_MAX));
      await restartGracefully(cluster, member, whileDown, this.#random.pick(DRAINS_MS));
      this.#balancer.unready.delete(member);
    }
    // A call that these restarts have blocked must fail before the crash could excuse it.
    await cluster.time.sleep(SHOWN_MS);
    for (const { namespace, region: at, resets } of this.#watchers)
      if (resets.length > 0)
        throw watchBroken(`graceful restarts reset a watcher of ${namespace} in ${at}: ${resets.join()}`);
  }

  async #crashOne(): Promise<Member> {
    const { cluster, tell } = this.#run;
    const crashed = this.#balancer.nodeFor(this.#sessions.writersRegion);
    const { lastWrite } = this.#sessions;
    tell(`crash ${crashed.name}`);
    this.#balancer.unready.add(crashed);
    this.#crashedAtMs = cluster.time.nowMs;
    cluster.crash(crashed);
    await cluster.time.sleep(NOTICED_MS + this.#random.between(0, DOWN_MS_MAX));
    if (this.#random.chance(0.5)) {
      tell(`restart ${crashed.name}`);
      await cluster.start(crashed);
    } else {
      await this.#sessions.excuseUnreplicated(lastWrite);
      tell(`retire ${crashed.storeName}`);
      const { layout } = this.#balancer.nodeFor(crashed.region).process!.node.service;
      await layout.retire(crashed.storeName, this.#requests.options('strong'));
    }
    this.#unblockedAtMs = cluster.time.nowMs + UNBLOCKED_MS;
    return crashed;
  }

  #judgeFailure(what: string, beganAtMs: number): void {
    const when = `in a call that began at ${Math.round(beganAtMs)}`;
    if (this.#run.cluster.time.nowMs < this.#crashedAtMs)
      throw new InvariantBroken(11, `${what}, ${when}, although no node has crashed`);
    if (beganAtMs > this.#unblockedAtMs)
      throw new InvariantBroken(11, `${what}, ${when}, over ${UNBLOCKED_MS} ms after the store's return or retirement`);
  }

  async #writeWatched(isOver: () => boolean): Promise<void> {
    const writes: Promise<void>[] = [];
    for (; !isOver(); await this.#run.cluster.time.sleep(WRITE_EVERY_MS))
      for (const { name } of WATCHED) writes.push(this.#writeAndAwait(name).catch(this.#run.fail));
    await Promise.all(writes);
  }

  /** A majority has each acknowledged key, so the crash excuses none. */
  async #writeAndAwait(namespace: string): Promise<void> {
    const { cluster } = this.#run;
    const key = `key-${this.#requests.next()}`;
    const value = { body: Buffer.from(key), contentType: 'text/plain' };
    const member = this.#balancer.nodeFor(this.#random.pick(cluster.members).region);
    const outcome = await this.#requests.ask(member, ({ service }) =>
      service.keyValues.put(namespace, key, value, undefined, this.#requests.options('quorum')),
    );
    if (outcome.kind !== 'answered') return;
    await cluster.time.sleep(SHOWN_MS);
    for (const { keys, region } of this.#watchers.filter((watcher) => watcher.namespace === namespace)) {
      if (!keys.has(key)) throw watchBroken(`a watcher of ${namespace} in ${region} lacks ${key} after ${SHOWN_MS} ms`);
      this.#shown += 1;
    }
  }
}
