import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import { everywhere, type SimulatedNamespace } from '../../cluster/targets.ts';
import { until } from '../../cluster/waits.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { Run, Workload } from '../../runner/parts.ts';
import { Clients, get, NAMESPACE, SERIALIZABLE } from './clients.ts';
import { hasSerialOrder } from './serializability.ts';

const RESOLVED_MS = 60_000;

/** Transactions, single requests and listings on the same keys. A checker searches for a serial order that explains all results. */
export class TransactionWorkload implements Workload {
  readonly namespaces: readonly SimulatedNamespace[];
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #clients: Clients;

  constructor(run: Run, random: SeededRandom) {
    [this.#run, this.#random] = [run, random];
    this.namespaces = [{ name: NAMESPACE, placement: everywhere(run), conflict: 'siblings', mode: 'strong' }];
    this.#clients = new Clients(run.cluster, run.cluster.time, random.fork());
    this.#clients.sendsSteps = run.has('strong-steps');
  }

  async work(): Promise<void> {
    const pauseMs = this.#random.pick([100, 500, 1_500]);
    const work = () => this.#clients.work(pauseMs, this.#run.isOver);
    const sharing = Array.from({ length: 3 + this.#random.below(4) }, work);
    await Promise.all([...sharing, this.#clients.wander(this.#run.isOver)]);
    this.#checkSerialOrder();
  }

  async verify(): Promise<void> {
    const { cluster } = this.#run;
    await until(cluster.time, 'all markers to be removed', RESOLVED_MS, () =>
      cluster.alive.every(({ process }) => process?.node.metrics().rowsWithMarkers === 0),
    );
    await this.#readAll();
    this.#checkSerialOrder();
  }

  counts(): Readonly<Record<string, number>> {
    const { acknowledged, optimisticReads, tables } = this.#clients;
    return { acknowledged, optimisticReads, reads: tables.reduce((sum, { history }) => sum + history.length, 0) };
  }

  async #readAll(): Promise<void> {
    const { cluster } = this.#run;
    const reading = this.#clients.tables.map(async (table) => {
      for (let tries = 0; tries < 5; tries++) {
        if (await this.#clients.transact(table, this.#random.pick(cluster.inUse), table.keys.map(get))) return;
        await cluster.time.sleep(2_000);
      }
      throw new InvariantBroken(11, `the keys in ${table.prefix} cannot be read after the faults`);
    });
    await Promise.all(reading);
  }

  #checkSerialOrder(): void {
    const wrong = this.#clients.tables.find(({ history }) => !hasSerialOrder(history));
    if (!wrong) return;
    const story = wrong.history
      .toSorted((one, other) => one.fromMs - other.fromMs)
      .map(
        ({ fromMs, toMs, steps, id = '', answer: response }) =>
          `${Math.round(fromMs)} to ${Math.round(toMs)} ${id} ${steps.map((step) => Object.values(step).join(' ')).join(', ')}: ${JSON.stringify(response)}`,
      );
    throw new InvariantBroken(
      SERIALIZABLE,
      `no serial order gives the answers about the keys in ${wrong.prefix}`,
      story,
    );
  }
}
