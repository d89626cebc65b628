// The kind `one-server`. The law: within a region, a key behaves as on a single server, through every front end, while the
// region's nodes can reach each other. Its writes take effect one at a time, every read sees all that were acknowledged,
// and no sibling arises. The law also holds while a node restarts or is dead, and while one link of three is cut.

import type { MeridianClient } from '@meridian/client';
import { restartGracefully } from '../../cluster/graceful-restart.ts';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { Member } from '../../cluster/member.ts';
import { Requests } from '../../cluster/requests.ts';
import type { SimulatedNamespace } from '../../cluster/targets.ts';
import { ClientNetwork, endpointOf } from '../../http/client-network.ts';
import { FrontEnd } from '../../http/front-end.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { Run, Workload } from '../../runner/parts.ts';
import { connectToRedis } from '../mixed/redis-front-end.ts';
import { asFailure, type Call, Failure, READS, type State, WRITES } from './calls.ts';

const USERS = 3;
const ONE_SERVER = 30;
const AVAILABLE = 29;
const NAMESPACE = 'one-server';
const REGION = 'us-east';

interface Ended {
  readonly call: Call;
  readonly number: number;
  readonly result: unknown;
}

/** The states through which the key passes, for each order of the writes that explains their results. */
function* explanations(state: State, writes: readonly Ended[]): Generator<readonly State[]> {
  if (writes.length === 0) yield [state];
  for (const write of writes) {
    const [result, next] = write.call.onOneServer(state, write.number);
    if (result !== write.result) continue;
    for (const later of explanations(next, writes.toSpliced(writes.indexOf(write), 1))) yield [state, ...later];
  }
}

export class OneServerWorkload implements Workload {
  readonly namespaces: readonly [SimulatedNamespace];
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #requests: Requests;
  readonly #frontEnd: FrontEnd;
  readonly #network: ClientNetwork;
  readonly #replicaCount: number;
  readonly #counts = { acknowledged: 0, reads: 0, callsFailed: 0, callsInDoubt: 0 };
  /** Clients that know only one node leave it alone while it is away. */
  #absent: Member | undefined;
  /** Calls that begin before this time may fail. */
  #mayFailUntilMs = 0;

  constructor(run: Run, random: SeededRandom) {
    [this.#run, this.#random] = [run, random];
    this.#requests = new Requests(run.cluster, run.trace);
    this.#frontEnd = new FrontEnd(run.cluster, random.fork());
    this.#network = new ClientNetwork(run.cluster, this.#frontEnd, random.fork(), run.trace);
    this.#replicaCount = random.pick([2, 3, 3, 3]);
    const conflict = random.pick(['siblings', 'siblings', 'lww'] as const);
    this.namespaces = [{ name: NAMESPACE, placement: { [REGION]: this.#replicaCount }, conflict, mode: 'eventual' }];
  }

  surround(play: () => Promise<void>): Promise<void> {
    return this.#frontEnd.serveDuring(play);
  }

  async work(): Promise<void> {
    await Promise.all([this.#disturb(), ...Array.from({ length: USERS }, () => this.#use(this.#random.fork()))]);
  }

  get #members(): readonly Member[] {
    return this.#run.cluster.inUse.filter(({ region }) => region === REGION);
  }

  async #disturb(): Promise<void> {
    const { cluster, isOver, tell } = this.#run;
    const { network, time } = cluster;
    for (await time.sleep(1_000); !isOver(); await time.sleep(this.#random.between(1_000, 3_000))) {
      const member = this.#random.pick(this.#members);
      const other = this.#random.pick(this.#members.filter((one) => one !== member));
      // Two replicas that cannot reach each other have no third to go through.
      const trouble = this.#random.pick(['restarts', 'crashes', ...(this.#replicaCount > 2 ? ['cut', 'cut'] : [])]);
      const lasts = () => time.sleep(this.#random.between(100, 4_000));
      tell(trouble === 'cut' ? `the link of ${member.name} and ${other.name} is cut` : `${member.name} ${trouble}`);
      const mayFail = trouble !== 'restarts' || this.#replicaCount === 2;
      if (mayFail) this.#mayFailUntilMs = Number.POSITIVE_INFINITY;
      if (trouble === 'cut') {
        network.cut(member.name, other.name);
        network.cut(other.name, member.name);
        await lasts();
        network.fix(member.name, other.name);
      } else {
        this.#absent = member;
        if (trouble === 'restarts') await restartGracefully(cluster, member, lasts);
        else await this.#crash(member, lasts);
        this.#absent = undefined;
      }
      // The next trouble waits until all have reconnected, so that there is only one at a time.
      if (mayFail) await time.sleep(3_000);
      if (mayFail) this.#mayFailUntilMs = time.nowMs;
    }
  }

  async #crash(member: Member, whileDown: () => Promise<void>): Promise<void> {
    this.#run.cluster.crash(member);
    await whileDown();
    await this.#run.cluster.start(member);
  }

  /** In each round, some writes and a read race, and then two reads follow. After a write in doubt, a new key begins. */
  async #use(random: SeededRandom): Promise<void> {
    const { cluster, isOver } = this.#run;
    const routed = this.#network.client(this.#members[0] as Member, this.#members.map(endpointOf), NAMESPACE);
    let [key, states, story] = ['', [] as readonly State[], [] as string[]];
    // Last writer wins rejects an update of the whole value.
    const isOffered = ([name]: readonly [string, Call]) => name !== 'update' || this.namespaces[0].conflict !== 'lww';
    const send = (calls: typeof WRITES) =>
      this.#send(random, routed, key, random.pick(Object.entries(calls).filter(isOffered)), story);
    for (; !isOver(); await cluster.time.sleep(random.pick([0, 5, 40, 200]))) {
      if (key === '') [key, states, story] = [`{k${this.#requests.next()}}`, [null], []];
      const racing = Array.from({ length: 1 + random.below(4) }, () => send(WRITES));
      const [during, ...writes] = await Promise.all([send(READS), ...racing]);
      if (writes.some((one) => one instanceof Failure && one.isInDoubt)) {
        key = '';
        continue;
      }
      const afterwards = (await Promise.all([send(READS), send(READS)])).filter(hasResult);
      states = states
        .flatMap((state) => [...explanations(state, writes.filter(hasResult))])
        .filter((passed) => !hasResult(during) || passed.includes(during.result as State))
        .map((passed) => passed.at(-1) as State)
        .filter((state, at, all) => all.indexOf(state) === at && afterwards.every(({ result }) => result === state));
      if (states.length === 0)
        throw new InvariantBroken(ONE_SERVER, `no single server gives the results of ${key}`, story.slice(-20));
    }
  }

  async #send(
    random: SeededRandom,
    routed: MeridianClient,
    key: string,
    [name, call]: readonly [string, Call],
    story: string[],
  ): Promise<Ended | Failure> {
    const { time } = this.#run.cluster;
    await time.sleep(random.pick([0, 0, random.between(0, 5)]));
    const member = random.pick(this.#members.filter((one) => one !== this.#absent));
    const isRouted = random.chance(0.3);
    const db = isRouted ? routed : this.#network.client(member, [endpointOf(member)], NAMESPACE);
    const [number, beganAtMs] = [1_000 * this.#requests.next(), time.nowMs];
    const redis: Parameters<Call['send']>[0]['redis'] = async (...commands) => {
      const options = this.#requests.options('eventual');
      const told = await this.#requests.ask(member, (node) =>
        connectToRedis(node, random, NAMESPACE, options)(...commands),
      );
      return told.kind === 'answered' ? told.answer : told.kind === 'unknown' ? '-OUTCOME_UNKNOWN' : `-${told.code}`;
    };
    const result = await call.send({ db, redis }, key, number).catch(asFailure);
    const where = isRouted ? `${member.name}, or routed` : member.name;
    story.push(`${beganAtMs.toFixed(1)} to ${time.nowMs.toFixed(1)}: ${name} ${number} at ${where}: ${String(result)}`);
    if (!(result instanceof Failure)) {
      this.#counts[name in READS ? 'reads' : 'acknowledged'] += 1;
      return { call, number, result };
    }
    if (beganAtMs > this.#mayFailUntilMs)
      throw new InvariantBroken(AVAILABLE, `${name} of ${key} fails without a fault`, story.slice(-20));
    this.#counts[result.isInDoubt ? 'callsInDoubt' : 'callsFailed'] += 1;
    return result;
  }

  verify(): Promise<void> {
    return Promise.resolve();
  }

  counts(): Readonly<Record<string, number>> {
    return this.#counts;
  }
}

function hasResult(ended: Ended | Failure | undefined): ended is Ended {
  return ended !== undefined && !(ended instanceof Failure);
}
