import type { KeyReadResult } from '@meridian/server/node/service/key-values';
import { unwrapOutcome } from '@meridian/server/node/service/outcome';
import type { RequestOptions } from '@meridian/server/node/service/request';
import type { Service } from '@meridian/server/node/service/service';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import { Requests } from '../cluster/requests.ts';
import { everywhere, type SimulatedNamespace } from '../cluster/targets.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Run, Workload } from '../runner/parts.ts';

const CLIENTS = 5;
/** Then the clients go on with a new key, so that values stay small. */
const WRITES_OF_A_KEY = 40;

/** Adds a field to the object under a key. */
type Way = (
  service: Service,
  namespace: string,
  key: string,
  field: string,
  options: RequestOptions,
) => Promise<unknown>;

const jsonOf = (json: unknown) => ({ body: Buffer.from(JSON.stringify(json)), contentType: 'application/json' });

/** The fields of all siblings. */
function fieldsIn({ values }: KeyReadResult): Readonly<Record<string, unknown>> {
  return Object.assign({}, ...values.map(({ body }) => JSON.parse(Buffer.from(body).toString())));
}

const readAndPut: Way = async ({ keyValues }, namespace, key, field, options) => {
  const read = await keyValues.get(namespace, key, options);
  return keyValues.put(namespace, key, jsonOf({ ...fieldsIn(read), [field]: true }), read.head.context, options);
};

/** As the client's `update` does. */
function readAndMerge(rejectsOverlap: 'region' | 'all'): Way {
  return async ({ keyValues }, namespace, key, field, options) => {
    const { head, values } = await keyValues.get(namespace, key, options);
    const edit = { kind: 'merge', patch: jsonOf({ [field]: true }).body, create: values.length === 0 } as const;
    const mutation = { key, action: { kind: 'edit', edit }, context: head.context } as const;
    return (await keyValues.writeEach(namespace, [mutation], { ...options, rejectsOverlap })).map(unwrapOutcome);
  };
}

const WAYS: Readonly<Record<string, Way>> = {
  put: (service, namespace, key, field, options) =>
    readAndPut(service, namespace, key, field, { ...options, rejectsOverlap: false }),
  'put unless it overlaps': readAndPut,
  'put in its turn': (service, namespace, key, field, options) =>
    readAndPut(service, namespace, key, field, { ...options, reservationName: field }),
  update: ({ keyValues }, namespace, key, field, options) => {
    const decide = (read: KeyReadResult) =>
      ({ result: true, mutation: { kind: 'put', value: jsonOf({ ...fieldsIn(read), [field]: true }) } }) as const;
    return keyValues.update(namespace, key, { decide }, options);
  },
  'merge unless its region has written': readAndMerge('region'),
  'merge unless anybody has written': readAndMerge('all'),
  merge: ({ keyValues }, namespace, key, field, options) =>
    keyValues.edit(namespace, key, { kind: 'merge', patch: jsonOf({ [field]: true }).body, create: true }, options),
};

/** The fields that were added to one key. */
interface Raced {
  readonly namespace: SimulatedNamespace;
  readonly key: string;
  readonly acknowledged: Set<string>;
  readonly refused: Set<string>;
  readonly story: string[];
  sent: number;
}

/**
 * Several clients add fields to one object at the same time, at any nodes. However they overlap, the key ends up with every field whose
 * write was acknowledged, and with none whose write was rejected. A strong key never has siblings, and without faults no client starves.
 */
export class RaceWorkload implements Workload {
  readonly namespaces: readonly [SimulatedNamespace];
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #requests: Requests;
  readonly #keys: Raced[] = [];

  constructor(run: Run, random: SeededRandom) {
    [this.#run, this.#random] = [run, random];
    this.#requests = new Requests(run.cluster, run.trace);
    const mode = random.pick(['eventual', 'eventual', 'strong'] as const);
    this.namespaces = [{ name: 'raced', placement: everywhere(run), conflict: 'siblings', mode }];
  }

  async work(): Promise<void> {
    await Promise.all(Array.from({ length: CLIENTS }, () => this.#race(this.#random.fork())));
  }

  async #race(random: SeededRandom): Promise<void> {
    const { cluster, isOver, has, isCalm } = this.#run;
    // A write below level quorum may be lost with its store.
    const losesStores = ['lost-disks', 'damaged-disks', 'layout-changes', 'retirements'].some(has);
    const isHealthy = isCalm && !has('large-values') && !has('slow-bulk');
    // As the Redis port needs it, `update` reads only the winner and replaces all siblings.
    const ways = Object.entries(WAYS).filter(([name]) => name !== 'update' || this.namespaces[0].mode === 'strong');
    for (; !isOver(); await cluster.time.sleep(random.between(1, 200))) {
      const [raced, [wayName, way], field] = [this.#nextKey(), random.pick(ways), `f${this.#requests.next()}`];
      const { name, mode } = raced.namespace;
      const level = mode === 'strong' ? 'strong' : losesStores || random.chance(0.3) ? 'quorum' : 'eventual';
      const member = random.pick(cluster.inUse);
      const sent = `${Math.round(cluster.time.nowMs)} ${member.name} adds ${field} by ${wayName}, ${level}`;
      const { kind } = await this.#requests.ask(member, ({ service }) =>
        way(service, name, raced.key, field, this.#requests.options(level)),
      );
      raced.story.push(`${sent}: ${kind} at ${Math.round(cluster.time.nowMs)}`);
      // These ways have no condition, or retry by themselves.
      if (isHealthy && kind !== 'answered' && (wayName === 'update' || wayName === 'merge'))
        throw new InvariantBroken(21, `${member.name} starves on ${raced.key} of ${name}`, raced.story);
      if (kind !== 'unknown') raced[kind === 'answered' ? 'acknowledged' : 'refused'].add(field);
    }
  }

  #nextKey(): Raced {
    let raced = this.#keys.at(-1);
    if (!raced || raced.sent === WRITES_OF_A_KEY) {
      const [namespace] = this.namespaces;
      raced = {
        namespace,
        key: `k${this.#keys.length}`,
        acknowledged: new Set(),
        refused: new Set(),
        story: [],
        sent: 0,
      };
      this.#keys.push(raced);
    }
    raced.sent += 1;
    return raced;
  }

  async verify(): Promise<void> {
    this.#requests.mustSucceed = true;
    await Promise.all(this.#keys.map((raced) => this.#check(raced)));
  }

  async #check({ namespace: { name, mode }, key, acknowledged, refused: rejected, story }: Raced): Promise<void> {
    for (const member of this.#run.cluster.members) {
      const options = this.#requests.options(mode === 'strong' ? 'strong' : 'quorum');
      const read = await this.#requests.ask(member, async ({ service }) => service.keyValues.get(name, key, options));
      if (read.kind !== 'answered') throw new InvariantBroken(11, `${member.name} cannot read ${key} of ${name}`);
      const shown = new Set(Object.keys(fieldsIn(read.answer)));
      const [lost] = acknowledged.difference(shown);
      const [invented] = rejected.intersection(shown);
      if (lost)
        throw new InvariantBroken(1, `${key} of ${name} lacks the acknowledged field ${lost} at ${member.name}`, story);
      if (invented)
        throw new InvariantBroken(8, `${key} of ${name} has the field ${invented}, whose write was refused`, story);
      if (mode === 'strong' && read.answer.values.length > 1)
        throw new InvariantBroken(3, `${key} of ${name} has siblings`);
    }
  }

  counts(): Readonly<Record<string, number>> {
    return { acknowledged: this.#keys.reduce((sum, { acknowledged }) => sum + acknowledged.size, 0) };
  }
}
