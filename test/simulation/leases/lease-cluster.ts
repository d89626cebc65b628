import type { NodeName } from '@meridian/core/base/ids';
import type { LocalReads } from '@meridian/core/cluster/placement/namespace';
import type { Message } from '@meridian/core/protocol/messages';
import { carries, decoded } from '@meridian/core/protocol/messages.testing';
import type { KeyReadResult, ResultHead } from '@meridian/server/node/service/key-values';
import type { RequestOptions } from '@meridian/server/node/service/request';
import { optionsOf, type Regions, TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { isAccept } from '../../../packages/server/src/node/strong/registers/register-messages.testing.ts';
import { InvariantBroken } from '../cluster/invariant-broken.ts';
import type { Process } from '../cluster/member.ts';
import { endRun } from '../ending/end-run.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { SimulatedDisk } from '../ports/simulated-store.ts';

const NAMESPACE = 'flags';
/** Its leases are renewed together with those of the key that is judged. */
export const OTHER_NAMESPACE = 'badges';
export const KEY = 'flag';
/** A write waits for a lease to end, and tries again. */
export const WRITE_MS = 15_000;
/** Clocks run so much too fast or too slow. Two of them then differ by nearly what leases allow. */
export const DRIFT = 0.1;

/** `grants` and `replies` are the replies to `leases` and to `questions` about registers. `news` tell what was chosen. */
export type Kind = 'accepts' | 'questions' | 'replies' | 'leases' | 'grants' | 'news' | 'removals' | 'all';

/** What happens to one kind of messages in one direction. */
export interface Trouble {
  readonly from: string;
  readonly to: string;
  readonly kind: Kind;
  /** By default they are lost. */
  readonly fate?: (send: () => void) => void;
}

type Request<Result> = (options: RequestOptions) => Promise<Result>;

export interface LeaseRun {
  failure: string | undefined;
  byLease: number;
  written: number;
}

/**
 * A cluster with one key that is read by lease, and that notices an old value. Single kinds of messages can be lost or late on single links, while
 * pings pass. Whole links that break, as in `run.ts`, end most leases before they can do harm.
 */
export class LeaseCluster extends TestCluster {
  readonly result: LeaseRun = { failure: undefined, byLease: 0, written: 0 };
  readonly nodes = this.simulated.members.map(({ name }): string => name);
  lostDisks = 0;
  firstSetting: LocalReads | undefined;
  #troubles: readonly Trouble[] = [];
  /** The kinds of the replies to calls, by caller and id. */
  readonly #responses = new Map<string, Kind>();
  /** The highest version that any client has been told. Whatever begins now must not show a lower one. */
  #known = 0;
  /** `overwritten` counts the deletes that are known to precede an acknowledged write. */
  readonly #deletes = { begun: 0, answered: 0, overwritten: 0 };

  constructor(regions: Regions, rateOf: (node: string) => number) {
    super(regions);
    for (const member of this.simulated.members) member.clockRate = rateOf(member.name);
    const { network } = this.simulated;
    const send = network.send.bind(network);
    network.send = (from, to, message) => {
      const kinds = this.#kindsOf(from, to, decoded(message));
      const trouble = this.#troubles.find((one) => one.from === from && one.to === to && kinds.includes(one.kind));
      const link = network.link(from, to);
      if (!trouble || !link.isUp) return send(from, to, message);
      // What is late does not outlive its connection.
      trouble.fate?.(() => network.link(from, to) === link && send(from, to, message));
      return true;
    };
  }

  #kindsOf(from: NodeName, to: NodeName, message: Message): readonly Kind[] {
    if (message.kind === 'chosen' || message.kind === 'replicationBatch') return ['all', 'news'];
    if (message.kind === 'response') return ['all', this.#responses.get(`${to} ${message.id}`) ?? 'all'];
    if (carries(message, 'tombstones')) return ['all', 'removals'];
    const isLease = carries(message, 'lease') || carries(message, 'renewLeases');
    if (!isLease && !carries(message, 'register')) return ['all'];
    this.#responses.set(`${from} ${message.id}`, isLease ? 'grants' : 'replies');
    return isLease ? ['all', 'leases'] : ['all', 'questions', isAccept(message) ? 'accepts' : 'all'];
  }

  /** Returns what ends them. */
  trouble(...troubles: readonly Trouble[]): () => void {
    this.#troubles = [...this.#troubles, ...troubles];
    return () => {
      this.#troubles = this.#troubles.filter((one) => !troubles.includes(one));
    };
  }

  /** A status of messages. */
  late(delayMs: number): (send: () => void) => void {
    return (send) => void this.time.at(delayMs, send);
  }

  async play(localReads: LocalReads, story: () => Promise<void>): Promise<LeaseRun> {
    this.firstSetting = localReads;
    let isDone = false;
    const played = (async () => {
      await this.startAll();
      await this.node('us-1').service.namespaces.put(NAMESPACE, { mode: 'strong', localReads }, optionsOf());
      await story();
    })().finally(() => {
      isDone = true;
    });
    played.catch(() => undefined);
    await this.time.run(() => isDone);
    await played;
    return this.result;
  }

  /** The last step of a story. A run that has failed is not checked further. */
  async end(seed: number): Promise<void> {
    if (this.result.failure !== undefined) return;
    this.#troubles = [];
    try {
      await endRun(this.simulated, new SeededRandom(seed));
    } catch (error) {
      if (!(error instanceof InvariantBroken)) throw error;
      this.#fail(error.message);
    }
  }

  /** Returns whether it got a response. */
  async read(node: string, process = this.member(node).process): Promise<boolean> {
    const [least, { overwritten }] = [this.#known, this.#deletes];
    const get: Request<KeyReadResult> = async (options) => process!.node.service.keyValues.get(NAMESPACE, KEY, options);
    const response = await this.#ask(process, 2_000, get);
    if (!response) return false;
    if (response.values.length > 0 || this.#deletes.begun === 0) this.#judge(node, response.head, least);
    else if (overwritten === this.#deletes.begun) this.#fail(`${node} finds no value, after one was written`);
    this.result.byLease += Number(response.head.receipt.isByLease === true);
    return true;
  }

  /** Starts the node anew on an empty disk. Its former process goes on, and reaches nobody. Returns that one. */
  async replaceRunning(node: string): Promise<Process | undefined> {
    const member = this.member(node);
    const former = member.process;
    former?.transport.kill('connection reset');
    Object.assign(member, { process: undefined, disk: new SimulatedDisk() });
    await this.start(node);
    return former;
  }

  write(node: string, timeoutMs = WRITE_MS): Promise<boolean> {
    return this.#change(node, timeoutMs, (options) => this.put(node, KEY, 'on', { ...options, in: NAMESPACE }));
  }

  /** Writes the key by a transaction with a second one. */
  transact(node: string): Promise<boolean> {
    const action = { kind: 'put', value: { body: Uint8Array.of(1), contentType: 'text/plain' } } as const;
    const operations = [KEY, 'other'].map((key) => ({ key, action }));
    return this.#change(node, WRITE_MS, async (options) => {
      const { results } = await this.node(node).service.transactions.run(NAMESPACE, { operations }, options);
      return results[0];
    });
  }

  async delete(node: string): Promise<void> {
    const { process } = this.member(node);
    const response = await this.#ask(process, WRITE_MS, (options) => {
      this.#deletes.begun += 1;
      return this.node(node).service.keyValues.delete(NAMESPACE, KEY, undefined, options);
    });
    if (!response) return;
    this.#deletes.answered += 1;
    this.#known = Math.max(this.#known, response.head.version ?? 0);
  }

  async setLocalReads(node: string, localReads: LocalReads | 'none', namespace = NAMESPACE): Promise<void> {
    await this.#ask(this.member(node).process, WRITE_MS, (options) =>
      this.node(node).service.namespaces.put(namespace, { mode: 'strong', localReads }, options),
    );
  }

  /** Returns whether it got a response. */
  async #change(node: string, timeoutMs: number, write: Request<{ readonly head: ResultHead } | undefined>) {
    const [least, { begun, answered }] = [this.#known + 1, this.#deletes];
    const response = await this.#ask(this.member(node).process, timeoutMs, write);
    if (!response) return false;
    this.#judge(node, response.head, least);
    if (begun === answered) this.#deletes.overwritten = Math.max(this.#deletes.overwritten, begun);
    this.result.written += 1;
    return true;
  }

  /** `undefined` if the request fails. A process that is killed meanwhile never responds. */
  async #ask<Result>(process: Process | undefined, timeoutMs: number, request: Request<Result>) {
    if (!process || process.clock.isPaused) return undefined;
    const answered = request(optionsOf({ isDefaultLevel: true, timeoutMs })).catch(() => undefined);
    return (await Promise.race([answered, this.time.sleep(2 * timeoutMs)])) ?? undefined;
  }

  #judge(node: string, { version = 0 }: ResultHead, least: number): void {
    if (version < least) this.#fail(`${node} answers version ${version}, after ${least} was due`);
    this.#known = Math.max(this.#known, version);
  }

  #fail(why: string): void {
    this.result.failure ??= `${Math.round(this.time.nowMs)} ms: ${why}`;
  }
}
