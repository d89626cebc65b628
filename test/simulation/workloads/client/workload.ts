// The kind `client`. Strong keys must be linearizable, and a lock must have one holder at a time, with increasing fencing tokens. An
// acknowledged eventual write counts once, and one with an unknown outcome at most once. One client's writes to a key keep their order.
//
// The injected duplicates avoid the known limitation about resent writes: a request is duplicated late only if it succeeded, and reaches
// another process only if it carries a retry ticket. If disks are lost or stores retired, eventual writes use the level `quorum`. Only
// locks expire. Not simulated: the HTTP server's handling of pauses and overload, access control, streams, and the runtimes' `fetch`.

import type { MeridianClient } from '@meridian/client';
import type { Interference } from '../../http/client-network.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { Run, Workload } from '../../runner/parts.ts';
import { Application, type Endpoints } from './application.ts';
import type { Ended } from './outcomes.ts';
import { Troubles } from './troubles.ts';

const USERS_OF_A_CLIENT = 3;
const PAUSE_MS_MAX = 200;

/**
 * The real client, on a network that loses, delays and repeats its requests. The law: whatever a call reports is true. It may fail, but
 * then it has no effect, unless it says that its outcome is unknown.
 */
export class ClientWorkload implements Workload {
  readonly namespaces: Workload['namespaces'];
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #application: Application;
  readonly #troubles: Troubles;
  readonly #troubledShare: number;
  #users: Promise<unknown> | undefined;

  constructor(run: Run, random: SeededRandom) {
    [this.#run, this.#random] = [run, random];
    this.#application = new Application(run, random.fork());
    this.#troubles = new Troubles(run.cluster, random.fork());
    this.#troubledShare = random.pick([0.15, 0.4]);
    this.namespaces = this.#application.namespaces;
  }

  surround(play: () => Promise<void>): Promise<void> {
    return this.#application.frontEnd.serveDuring(play);
  }

  /** It does not wait for the last calls, because an `update` or a batch may take longer than the runner allows. */
  async work(): Promise<void> {
    const application = this.#application;
    const clients = (['one', 'several', 'balancer'] as const).map((kind) => this.#client(kind));
    const oneShot = () => application.anyCall(this.#client(this.#random.pick(['one', 'several', 'balancer'] as const)));
    // Each region orders an eventual key by itself, so a client that changes regions cannot keep its order.
    const staying = this.#client('one');
    const calls = [
      ...clients.map((db) => () => application.carts.add(db)),
      () => application.orderedStrong.burst(this.#random.pick(clients)),
      () => application.orderedEventual.burst(staying),
      ...clients.flatMap((db) => Array.from({ length: USERS_OF_A_CLIENT }, () => () => application.anyCall(db))),
      ...clients.slice(1).map((db) => () => application.lock.call(db)),
      oneShot,
      oneShot,
    ];
    this.#users = Promise.all([...calls.map((call) => this.#repeat(call)), this.#burst()]).catch(this.#run.fail);
  }

  /** Each client is new, because one that has met a fault pauses batching. Its first round only learns that it may batch. */
  async #burst(): Promise<void> {
    const { isOver, cluster } = this.#run;
    while (!isOver()) {
      const db = this.#client(this.#random.pick(['one', 'several', 'balancer', 'balancer'] as const));
      for (let round = 0; round < 3 && !isOver(); round++)
        await Promise.all(this.#application.concurrentCalls(db).map((call) => this.#application.note(call)));
      await cluster.time.sleep(this.#random.between(1, PAUSE_MS_MAX));
    }
  }

  async verify(): Promise<void> {
    await this.#users;
    await this.#troubles.deliverRest();
    await this.#application.checkResults();
  }

  counts(): Readonly<Record<string, number>> {
    return { ...this.#application.counts, batches: this.#application.batchCount };
  }

  #client(kind: Endpoints): MeridianClient {
    return this.#application.client(kind, this.#interfere, this.#random.pick([3_000, 3_000, 10_000]));
  }

  /** Reads are troubled less often, so that most of the time goes into writes. */
  readonly #interfere: Interference = (exchange) => {
    const share = this.#troubledShare / (exchange.request.method === 'GET' ? 4 : 1);
    return !this.#run.isOver() && this.#random.chance(share) ? this.#troubles.any(exchange) : undefined;
  };

  async #repeat(call: () => Promise<Ended>): Promise<void> {
    const { isOver, cluster } = this.#run;
    for (; !isOver(); await cluster.time.sleep(this.#random.between(1, PAUSE_MS_MAX)))
      await this.#application.note(call());
  }
}
