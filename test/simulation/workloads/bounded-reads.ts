import type { Receipt } from '@meridian/server/node/service/key-values';
import type { RequestOptions } from '@meridian/server/node/service/request';
import type { Service } from '@meridian/server/node/service/service';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import { Requests } from '../cluster/requests.ts';
import { everywhere, type SimulatedNamespace } from '../cluster/targets.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Run, Workload } from '../runner/parts.ts';

const VALUE = { body: Buffer.from('1'), contentType: 'application/json' };
/** Nodes round what they say of their staleness. */
const ROUNDING_MS = 2;
const READERS = 3;

/** A key that is written once. */
interface Written {
  readonly key: string;
  readonly acknowledgedAtMs: number;
}

type Look = (
  service: Service,
  namespace: string,
  key: string,
  options: RequestOptions,
) => Promise<{ readonly isShown: boolean; readonly receipt: Receipt }>;

const LOOKS: Readonly<Record<string, Look>> = {
  read: async ({ keyValues }, namespace, key, options) => {
    const { head, values } = await keyValues.get(namespace, key, options);
    return { isShown: values.length > 0, receipt: head.receipt };
  },
  listing: async ({ listing }, namespace, key, options) => {
    const { items, cursor, receipt } = await listing.list(namespace, { prefix: key, limit: 10 }, options);
    return { isShown: items.length > 0 || cursor !== undefined, receipt };
  },
};

/** Judges by true time what reads and listings promise of their freshness: `max-staleness`, and the staleness in their receipts. */
export class BoundedReadWorkload implements Workload {
  readonly namespaces: readonly SimulatedNamespace[];
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #requests: Requests;
  readonly #counts = { acknowledged: 0, reads: 0 };

  constructor(run: Run, random: SeededRandom) {
    [this.#run, this.#random] = [run, random];
    this.#requests = new Requests(run.cluster, run.trace);
    this.namespaces = (['eventual', 'strong'] as const).map((mode) => ({
      name: `bounded-${mode}`,
      placement: everywhere(run),
      conflict: 'siblings',
      mode,
    }));
  }

  async work(): Promise<void> {
    const clients = this.namespaces.flatMap((namespace) => {
      const written: Written[] = [];
      const readers = Array.from({ length: READERS }, () => this.#read(namespace, written, this.#random.fork()));
      return [this.#write(namespace, written, this.#random.fork()), ...readers];
    });
    await Promise.all(clients);
  }

  async #write({ name, mode }: SimulatedNamespace, written: Written[], random: SeededRandom): Promise<void> {
    const { cluster, isOver } = this.#run;
    for (; !isOver(); await cluster.time.sleep(random.between(100, 600))) {
      const key = `k${this.#requests.next()}.`;
      const options = this.#requests.options(mode === 'strong' ? 'strong' : 'quorum');
      const writing = this.#requests.ask(random.pick(cluster.inUse), ({ service }) =>
        service.keyValues.put(name, key, VALUE, undefined, options),
      );
      // It does not wait, or a node that sleeps would hold up the writes that it is to miss.
      writing.then(({ kind }) => {
        if (kind !== 'answered') return;
        written.push({ key, acknowledgedAtMs: cluster.time.nowMs });
        this.#counts.acknowledged += 1;
      }, this.#run.fail);
    }
  }

  async #read({ name }: SimulatedNamespace, written: readonly Written[], random: SeededRandom): Promise<void> {
    const { cluster, isOver } = this.#run;
    for (; !isOver(); await cluster.time.sleep(random.between(20, 300))) {
      const write = random.pick(written.slice(-10)) as Written | undefined;
      if (!write) continue;
      const [member, [way, look]] = [random.pick(cluster.inUse), random.pick(Object.entries(LOOKS))];
      const ageMs = cluster.time.nowMs - write.acknowledgedAtMs - ROUNDING_MS;
      // The widest bound that still promises this write.
      const maxStalenessMs = ageMs >= 1 && random.chance(0.5) ? Math.floor(ageMs) : undefined;
      const options = { ...this.#requests.options('eventual'), maxStalenessMs };
      const outcome = await this.#requests.ask(member, ({ service }) => look(service, name, write.key, options));
      if (outcome.kind !== 'answered') continue;
      this.#counts.reads += 1;
      const { isShown, receipt } = outcome.answer;
      const promisedMs = maxStalenessMs ?? receipt.stalenessMs ?? Number.POSITIVE_INFINITY;
      if (isShown || promisedMs > ageMs) continue;
      const promise = `${maxStalenessMs === undefined ? 'says that it is' : 'may be'} ${promisedMs} ms stale`;
      const lack = `lacks ${write.key} of ${name}, which was acknowledged ${Math.round(ageMs)} ms before`;
      throw new InvariantBroken(23, `a ${way} at ${member.name} ${promise}, and ${lack}`);
    }
  }

  /** Each result was judged when it came. */
  async verify(): Promise<void> {}

  counts(): Readonly<Record<string, number>> {
    return this.#counts;
  }
}
