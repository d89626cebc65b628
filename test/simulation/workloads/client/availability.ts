import type { Member } from '../../cluster/member.ts';
import { untilLagEnds } from '../../cluster/waits.ts';
import { endpointOf, type Interference } from '../../http/client-network.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { Run, Workload } from '../../runner/parts.ts';
import { Application, type Endpoints } from './application.ts';
import type { Ended } from './outcomes.ts';
import { Troubles } from './troubles.ts';

const SITUATION_MS = 4_000;
const PAUSE_MS_MAX = 300;

type User = () => Promise<Ended>;

/** The real client in three situations, one after the other, in which each call must get its result. The results must be true as well. */
export class ClientAvailabilityWorkload implements Workload {
  readonly namespaces: Workload['namespaces'];
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #application: Application;
  readonly #troubles: Troubles;

  constructor(run: Run, random: SeededRandom) {
    [this.#run, this.#random] = [run, random];
    this.#application = new Application(run, random.fork());
    this.#troubles = new Troubles(run.cluster, random.fork());
    this.namespaces = this.#application.namespaces;
  }

  surround(play: () => Promise<void>): Promise<void> {
    return this.#application.frontEnd.serveDuring(play);
  }

  work(): Promise<void> {
    const users = (['one', 'several', 'balancer'] as const).flatMap((kind) => this.#usersOf(kind));
    return this.#play('without a fault', users);
  }

  verify(): Promise<void> {
    return this.#application.checkResults();
  }

  async conclude(): Promise<void> {
    await this.#breakConnections();
    await this.#loseNode();
    await untilLagEnds(this.#run.cluster, 'lag to end after the node is back');
    await this.#application.checkResults();
  }

  counts(): Readonly<Record<string, number>> {
    return this.#application.counts;
  }

  /** Users of a lasting client, and one whose every call has a new client. Each gets its own interference for each call. */
  #usersOf(kind: Endpoints, interferenceOfCall?: () => Interference): readonly User[] {
    const application = this.#application;
    return (['lasting', 'locking', 'one-shot'] as const).map((role) => {
      let interfere: Interference | undefined;
      const client = () => application.client(kind, (exchange) => interfere?.(exchange));
      const lasting = client();
      return () => {
        interfere = interferenceOfCall?.();
        if (role === 'locking') return application.lock.call(lasting);
        return application.anyCall(role === 'lasting' ? lasting : client());
      };
    });
  }

  /** Without a load balancer, behind which the client might not reach the same node again. */
  #breakConnections(): Promise<void> {
    const breakFirstWrite = (): Interference => {
      let hasBroken = false;
      return (exchange) => {
        if (hasBroken || exchange.request.method === 'GET') return undefined;
        hasBroken = true;
        return this.#troubles.breakConnection(exchange);
      };
    };
    const users = (['one', 'several'] as const).flatMap((kind) => this.#usersOf(kind, breakFirstWrite));
    return this.#play('when one connection breaks', users);
  }

  /** The node that the first client prefers crashes or freezes, until all calls have ended. */
  async #loseNode(): Promise<void> {
    const [{ cluster, tell }, { strong, eventual }] = [this.#run, this.#application];
    const clients = Array.from({ length: 3 }, () => this.#application.client('several'));
    // This gives them their tickets.
    await Promise.all(clients.map((db) => db.get('any')));
    const member = cluster.members.find((one) => endpointOf(one) === clients[0]?.endpoint) as Member;
    const crashes = this.#random.chance(0.5);
    const situation = `when ${member.name} ${crashes ? 'crashes' : 'freezes'}`;
    cluster.time.at(this.#random.between(0, SITUATION_MS / 2), () => {
      tell(`${member.name} ${crashes ? 'crashes' : 'freezes'}`);
      if (crashes) cluster.crash(member);
      else cluster.pause(member);
    });
    const users = clients.flatMap((db) => [() => strong.call(db), () => strong.call(db), () => eventual.read(db)]);
    await this.#play(situation, users);
    if (crashes) await cluster.start(member);
    else cluster.resume(member);
  }

  async #play(situation: string, users: readonly User[]): Promise<void> {
    const { time } = this.#run.cluster;
    const endMs = time.nowMs + SITUATION_MS;
    const repeat = async (call: User): Promise<void> => {
      for (; time.nowMs < endMs; await time.sleep(this.#random.between(1, PAUSE_MS_MAX)))
        await this.#application.note(call(), situation);
    };
    await Promise.all(users.map(repeat));
  }
}
