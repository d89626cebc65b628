import type { Ticket, WriteId } from '@meridian/core/base/write-id';
import { type KeyMutation, RefusedError } from '@meridian/server/node/service/key-values';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Member } from '../cluster/member.ts';
import { type Outcome, Requests } from '../cluster/requests.ts';
import { everywhere, type SimulatedNamespace } from '../cluster/targets.ts';
import type { SeededRandom } from '../ports/seeded-random.ts';
import type { Run, Workload } from '../runner/parts.ts';

const [STRONG, EVENTUAL] = ['retried', 'resent'];
const CLIENTS = 3;
const RETRIES_MAX = 3;
const DELAY_MS_MAX = 4_000;

type Action = KeyMutation['action'];
type Value = number | undefined;

const json = (value: number) => ({ body: Buffer.from(String(value)), contentType: 'application/json' });
const ADD_ONE: Action = { kind: 'edit', edit: { kind: 'increment', by: 1 } };

/** For the value that a key has: a write, the result that its caller must get, and the next value. */
const WRITES: readonly ((value: Value) => readonly [Action, string, Value])[] = [
  (value) => [{ kind: 'put', value: json(1) }, `existed: ${value !== undefined}`, 1],
  (value) => [{ kind: 'delete' }, `existed: ${value !== undefined}`, undefined],
  (value) => [{ kind: 'create', value: json(0) }, value === undefined ? 'existed: false' : 'rejected', value ?? 0],
  (value = 0) => [ADD_ONE, String(value + 1), value + 1],
  (value) => [
    { kind: 'edit', edit: { kind: 'increment', by: -1, min: 0 } },
    value ? String(value - 1) : 'rejected',
    value && value - 1,
  ],
];

interface Client {
  readonly name: string;
  readonly random: SeededRandom;
  /** Its time is relative to virtual time. */
  ticket?: Ticket;
}

/** A key that only one client writes, one call at a time. After an unknown outcome, the client takes another. */
interface OwnKey {
  readonly key: string;
  value: Value;
}

/**
 * Clients whose writes are delayed, retried at other nodes, and replayed long after their calls have ended. The law: a caller cannot tell.
 * It gets the result of one execution, and its keys end up as if each write had been sent once.
 */
export class DuplicateWorkload implements Workload {
  readonly namespaces: readonly SimulatedNamespace[];
  readonly #run: Run;
  readonly #random: SeededRandom;
  readonly #requests: Requests;
  readonly #keys = new Set<OwnKey>();
  /** The increments of the counter that all clients share, in each namespace. */
  readonly #strong = { sent: 0, sums: new Set<string>() };
  #sentToEventual = 0;
  readonly #copies: Promise<unknown>[] = [];
  readonly #story: string[] = [];
  readonly #counts = { acknowledged: 0, retries: 0 };

  constructor(run: Run, random: SeededRandom) {
    [this.#run, this.#random] = [run, random];
    this.#requests = new Requests(run.cluster, run.trace);
    this.namespaces = [
      { name: STRONG, placement: everywhere(run), conflict: 'siblings', mode: 'strong' },
      { name: EVENTUAL, placement: everywhere(run), conflict: 'siblings', mode: 'eventual' },
    ];
  }

  async work(): Promise<void> {
    await Promise.all(
      Array.from({ length: CLIENTS }, (_none, at) => this.#play({ name: `c${at}`, random: this.#random.fork() })),
    );
    await Promise.all(this.#copies);
  }

  async #play(client: Client): Promise<void> {
    const { random } = client;
    let own = this.#newKey();
    for (; !this.#run.isOver(); await this.#run.cluster.time.sleep(random.between(1, 100))) {
      const kind = random.share();
      if (kind < 0.15) await this.#countEventually(client);
      else if (kind < 0.4) await this.#countStrongly(client);
      else if (kind < 0.5) await this.#transact(client, own);
      else await this.#writeOwn(client, own);
      if (!this.#keys.has(own) || random.chance(0.1)) own = this.#newKey();
    }
  }

  #newKey(): OwnKey {
    const own = { key: `k${this.#requests.next()}`, value: undefined };
    this.#keys.add(own);
    return own;
  }

  async #writeOwn(client: Client, own: OwnKey): Promise<void> {
    const [action, expected, next] = client.random.pick(WRITES)(own.value);
    const outcome = await this.#call(client, own.key, action);
    if (outcome.kind === 'unknown') this.#keys.delete(own);
    if (outcome.kind !== 'answered') return;
    if (outcome.answer !== expected) throw this.#broken(own.key, `gives "${outcome.answer}" instead of "${expected}"`);
    own.value = next;
  }

  /** It changes the key without an id, and so does not take the lane of the client's last write. */
  async #transact({ random }: Client, own: OwnKey): Promise<void> {
    const operations = [own.key, `${own.key}-too`].map((key) => ({ key, action: ADD_ONE }));
    const { kind } = await this.#requests.ask(random.pick(this.#run.cluster.inUse), ({ service }) =>
      service.transactions.run(STRONG, { operations }, this.#requests.options('strong')),
    );
    this.#story.push(`${own.key} transaction: ${kind}`);
    if (kind === 'answered') own.value = (own.value ?? 0) + 1;
    if (kind === 'unknown') this.#keys.delete(own);
  }

  async #countStrongly(client: Client): Promise<void> {
    const outcome = await this.#call(client, 'counter', ADD_ONE);
    if (outcome.kind !== 'refused') this.#strong.sent += 1;
    if (outcome.kind !== 'answered') return;
    if (this.#strong.sums.has(outcome.answer))
      throw this.#broken('counter', `gives two callers the sum ${outcome.answer}`);
    this.#strong.sums.add(outcome.answer);
  }

  /** Only the process that has got the first copy can recognize the second. */
  async #countEventually(client: Client): Promise<void> {
    const { cluster } = this.#run;
    const [member, id] = [client.random.pick(cluster.inUse), this.#idOf(client, undefined)];
    const { process } = member;
    const send = () =>
      this.#send(client, member, EVENTUAL, { key: 'counter', action: ADD_ONE, context: undefined }, id);
    this.#sentToEventual += 1;
    const resend = () => (member.process === process ? send() : undefined);
    await Promise.all([send(), cluster.time.sleep(client.random.pick([0, 5, 300])).then(resend)]);
  }

  /** As the real client does: once a retry is sent, only the response to a retry counts. */
  async #call(client: Client, key: string, action: Action): Promise<Outcome<string>> {
    const { cluster } = this.#run;
    const { random } = client;
    const id = this.#idOf(client, client.ticket);
    const send = (isRetry: boolean) =>
      this.#send(client, random.pick(cluster.inUse), STRONG, { key, action, context: undefined }, { ...id, isRetry });
    const sendLater = (isRetry: boolean): void => {
      const delayMs = random.between(0, random.pick([1, 200, DELAY_MS_MAX]));
      this.#copies.push(
        cluster.time
          .sleep(delayMs)
          .then(() => send(isRetry))
          .catch(this.#run.fail),
      );
    };
    if (!id.ticket) return send(false);
    if (random.chance(0.5)) sendLater(false);
    else {
      const first = await send(false);
      // A proxy replays a write that was applied.
      if (first.kind === 'answered' && first.answer !== 'rejected' && action.kind !== 'delete') sendLater(false);
      if (first.kind !== 'unknown') return first;
    }
    for (let retries = 0; retries < RETRIES_MAX; retries++) {
      this.#counts.retries += 1;
      if (random.chance(0.2)) sendLater(true);
      const outcome = await send(true);
      if (outcome.kind === 'answered') return outcome;
    }
    if (this.#run.isCalm && !this.#run.has('large-values'))
      throw this.#broken(key, 'has no result in a healthy cluster');
    return { kind: 'unknown' };
  }

  #idOf({ name }: Client, known: Ticket | undefined): WriteId {
    const ticket = known && { ...known, timeMs: Math.floor(known.timeMs + this.#run.cluster.time.nowMs) };
    return { client: name, lane: 0, sequence: this.#requests.next(), nonce: 1, ticket, isRetry: false };
  }

  async #send(
    client: Client,
    member: Member,
    namespace: string,
    write: KeyMutation,
    writeId: WriteId,
  ): Promise<Outcome<string>> {
    const { time } = this.#run.cluster;
    const sent = `${write.key} ${namespace} ${Math.round(time.nowMs)} ${member.name} ${write.action.kind} #${writeId.sequence}`;
    const outcome = await this.#requests.ask(member, async ({ service }) => {
      const result = (
        await service.keyValues.writeEach(namespace, [write], { ...this.#requests.options('eventual'), writeId })
      )[0]!;
      if (result instanceof RefusedError) return 'rejected';
      if (result instanceof Error) throw result;
      const { ticket } = result.head;
      if (ticket) client.ticket = { ...ticket, timeMs: ticket.timeMs - time.nowMs };
      this.#counts.acknowledged += 1;
      return result.counter ?? `existed: ${result.existed}`;
    });
    this.#story.push(
      `${sent}${writeId.isRetry ? ' retry' : ''}: ${JSON.stringify(outcome)} at ${Math.round(time.nowMs)}`,
    );
    return outcome;
  }

  async verify(): Promise<void> {
    this.#requests.mustSucceed = true;
    const check = async ({ key, value }: OwnKey): Promise<void> => {
      const found = await this.#read(STRONG, key);
      if (found !== value) throw this.#broken(key, `is ${found} instead of ${value}`);
    };
    await Promise.all([...this.#keys].map(check));
    const [strong = 0, eventual = 0] = [await this.#read(STRONG, 'counter'), await this.#read(EVENTUAL, 'counter')];
    const { sent, sums } = this.#strong;
    if (strong > sent || strong < sums.size)
      throw this.#broken('counter', `is ${strong} after ${sent} increments, of which ${sums.size} were acknowledged`);
    if (eventual > this.#sentToEventual)
      throw this.#broken('counter', `is ${eventual} after ${this.#sentToEventual} eventual increments`);
  }

  async #read(namespace: string, key: string): Promise<Value> {
    const read = await this.#requests.ask(this.#random.pick(this.#run.cluster.inUse), async ({ service }) =>
      service.keyValues.get(namespace, key, this.#requests.options('quorum')),
    );
    if (read.kind !== 'answered') throw new InvariantBroken(11, `${key} of ${namespace} cannot be read`);
    const [value] = read.answer.values;
    return value && Number(Buffer.from(value.body).toString());
  }

  #broken(key: string, what: string): InvariantBroken {
    return new InvariantBroken(
      3,
      `with duplicated writes, ${key} ${what}`,
      this.#story.filter((line) => line.startsWith(`${key} `)),
    );
  }

  counts(): Readonly<Record<string, number>> {
    return this.#counts;
  }
}
