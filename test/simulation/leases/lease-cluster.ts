import type { NodeName } from '@meridian/core/base/ids';
import type { LocalReads } from '@meridian/core/cluster/placement/namespace';
import * as asked from '@meridian/core/protocol/calls';
import * as wire from '@meridian/core/protocol/messages';
import { optionsOf, type Regions, TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';
import { isAccept } from '../../../packages/server/src/node/strong/registers/register-messages.testing.ts';
import type { Process } from '../cluster/member.ts';
import { SimulatedDisk } from '../ports/simulated-store.ts';

const NAMESPACE = 'flags';
const KEY = 'flag';
/** A write waits for a lease to end, and tries again. */
export const WRITE_MS = 15_000;
/** Clocks run so much too fast or too slow. Two of them then differ by nearly what leases allow. */
export const DRIFT = 0.1;

/** `grants` and `replies` are the answers to `leases` and to `questions` about registers. `news` tell what was chosen. */
export type Kind = 'accepts' | 'questions' | 'replies' | 'leases' | 'grants' | 'news' | 'all';

/** What happens to one kind of messages in one direction. */
export interface Trouble {
  readonly from: string;
  readonly to: string;
  readonly kind: Kind;
  /** By default they are lost. */
  readonly fate?: (send: () => void) => void;
}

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
  #troubles: readonly Trouble[] = [];
  /** The kinds of the answers to calls, by caller and id. */
  readonly #answers = new Map<string, Kind>();
  /** The highest version that any client has been told. Whatever begins now must not show a lower one. */
  #known = 0;

  constructor(regions: Regions, rateOf: (node: string) => number) {
    super(regions);
    for (const member of this.simulated.members) member.clockRate = rateOf(member.name);
    const { network } = this.simulated;
    const send = network.send.bind(network);
    network.send = (from, to, message) => {
      const kinds = this.#kindsOf(from, to, message);
      const trouble = this.#troubles.find((one) => one.from === from && one.to === to && kinds.includes(one.kind));
      const link = network.link(from, to);
      if (!trouble || !link.isUp) return send(from, to, message);
      // What is late does not outlive its connection.
      trouble.fate?.(() => network.link(from, to) === link && send(from, to, message));
      return true;
    };
  }

  #kindsOf(from: NodeName, to: NodeName, message: wire.Message): readonly Kind[] {
    if (message[0] === wire.CHOSEN || message[0] === wire.REPLICATION_BATCH) return ['all', 'news'];
    if (message[0] === wire.ANSWER) return ['all', this.#answers.get(`${to} ${message[1]}`) ?? 'all'];
    if (message[0] !== wire.REQUEST || (message[4][0] !== asked.LEASE && message[4][0] !== asked.REGISTER))
      return ['all'];
    const isLease = message[4][0] === asked.LEASE;
    this.#answers.set(`${from} ${message[1]}`, isLease ? 'grants' : 'replies');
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

  read(node: string, process = this.member(node).process): Promise<boolean> {
    return this.#request(node, process, false, 2_000);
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
    return this.#request(node, this.member(node).process, true, timeoutMs);
  }

  /** Returns whether it was answered. A process that is killed meanwhile never answers. */
  async #request(node: string, process: Process | undefined, isWrite: boolean, timeoutMs: number): Promise<boolean> {
    const { result, time } = this;
    if (!process || process.clock.isPaused) return false;
    const least = this.#known;
    const options = optionsOf({ isDefaultLevel: true, timeoutMs });
    const ask = async () =>
      isWrite
        ? this.put(node, KEY, 'on', { ...options, in: NAMESPACE })
        : process.node.service.keyValues.get(NAMESPACE, KEY, options);
    const head = (await Promise.race([ask().catch(() => undefined), time.sleep(2 * timeoutMs)]))?.head;
    if (!head) return false;
    const version = head.version ?? 0;
    if (version < least + Number(isWrite))
      result.failure ??= `${Math.round(time.nowMs)} ms: ${node} answers version ${version}, after ${least} was shown`;
    this.#known = Math.max(this.#known, version);
    result.byLease += Number(head.receipt.isByLease === true);
    result.written += Number(isWrite);
    return true;
  }
}
