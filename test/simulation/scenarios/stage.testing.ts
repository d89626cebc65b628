import { type RecordKey, recordKey } from '@meridian/core/base/ids';
import { namespaceIdFor } from '@meridian/core/cluster/definitions/namespace-definition';
import { partitionOf } from '@meridian/core/cluster/placement/partition';
import { decodeRegister } from '@meridian/core/consensus/codec/register-codec';
import type { RegisterState, RegisterValue } from '@meridian/core/consensus/paxos/register';
import type { Message } from '@meridian/core/protocol/messages';
import { carries, decoded } from '@meridian/core/protocol/messages.testing';
import { xxh3Hashes } from '@meridian/server/adapters/system/xxh3-hashes';
import { onCluster, optionsOf, type TestCluster } from '../../../packages/server/src/node/cluster.testing.ts';

const BANK = namespaceIdFor('bank', 1);
const LOOK_MS = 5;
const EVENT_MS_MAX = 30_000;
/** For a request that a scenario holds up. */
export const LONG_TIMEOUT = { timeoutMs: 30_000 } as const;

interface Sent {
  readonly from: string;
  readonly to: string;
  readonly message: Message;
}

type Matches = (sent: Sent) => boolean;

/** A rule for messages, which holds until it is ended. */
interface Rule {
  /** How many messages it has applied to. */
  readonly count: number;
  readonly end: () => void;
}

/** Plays a scenario on a new stage. */
export function onStage(play: (stage: Stage) => Promise<void>): Promise<void> {
  return onCluster(
    { us: 2, eu: 1, ap: 1 },
    async (cluster) => {
      await cluster.node('us-1').service.namespaces.put('bank', { mode: 'strong' }, optionsOf());
      await cluster.settle();
      await play(new Stage(cluster));
    },
    ({ simulated }) => Object.assign(simulated, { removeEveryMs: 100, tombstonesKeptMs: 100 }),
  );
}

/**
 * A cluster in which a scenario loses or holds up chosen messages, and waits for events. eu-1 and ap-1 are replicas of all keys. The third
 * replica of `a` is us-1, and that of `b` is us-2, so no message is about both.
 */
export class Stage {
  readonly cluster: TestCluster;
  readonly a: string;
  readonly b: string;
  /** Each returns whether it has taken the message. The oldest is asked first. */
  readonly #rules = new Set<(...sent: Parameters<TestCluster['simulated']['network']['send']>) => boolean>();

  constructor(cluster: TestCluster) {
    this.cluster = cluster;
    this.a = this.keyAt('us-1', 'a');
    this.b = this.keyAt('us-2', 'b');
    const { network } = cluster.simulated;
    const send = network.send.bind(network);
    network.send = (...sent) => [...this.#rules].some((takes) => takes(...sent)) || send(...sent);
  }

  /** A key with this prefix of which the store is a replica. */
  keyAt(store: string, prefix: string): string {
    for (let at = 0; ; at++) {
      const partition = partitionOf(xxh3Hashes.text, keyOf(prefix + at), 'key');
      if (this.cluster.simulated.holders('all', partition).some(({ name }) => name === store)) return prefix + at;
    }
  }

  /** Shows the listener each message that no older rule has taken. */
  observe(listener: (sent: Sent) => void): void {
    this.#rules.add((from, to, message) => {
      listener({ from, to, message: decoded(message) });
      return false;
    });
  }

  lose(matches: Matches): Rule {
    return this.#take(matches, false);
  }

  /** The messages are sent in their order when the rule ends. */
  holdUp(matches: Matches): Rule {
    return this.#take(matches, true);
  }

  #take(matches: Matches, isSentLater: boolean): Rule {
    const { network } = this.cluster.simulated;
    const taken: Parameters<typeof network.send>[] = [];
    const takes = (...[from, to, message]: Parameters<typeof network.send>): boolean =>
      matches({ from, to, message: decoded(message) }) && taken.push([from, to, message]) > 0;
    this.#rules.add(takes);
    return {
      get count() {
        return taken.length;
      },
      end: () => {
        if (this.#rules.delete(takes) && isSentLater) for (const sent of taken) network.send(...sent);
      },
    };
  }

  async #row(node: string, key: string): Promise<RegisterState | undefined> {
    const bytes = await this.cluster.member(node).process?.store.get(keyOf(key));
    return bytes && decodeRegister(bytes);
  }

  async accepted(node: string, key: string): Promise<RegisterValue | undefined> {
    return (await this.#row(node, key))?.accepted?.value ?? undefined;
  }

  async acceptedNumber(node: string, key: string): Promise<number | undefined> {
    const body = (await this.accepted(node, key))?.body;
    return body ? Number(new TextDecoder().decode(body)) : undefined;
  }

  /** @throws if the event does not come */
  async until(event: string, hasCome: () => unknown): Promise<void> {
    if (!(await this.comesWithin(EVENT_MS_MAX, hasCome))) throw new Error(`the scene waited in vain until ${event}`);
  }

  /** For an event that only a bug brings about. */
  async comesWithin(limitMs: number, hasCome: () => unknown): Promise<boolean> {
    const { time } = this.cluster;
    const endMs = time.nowMs + limitMs;
    while (!(await hasCome())) {
      if (time.nowMs >= endMs) return false;
      await time.sleep(LOOK_MS);
    }
    return true;
  }

  /** Starts a request at a node, and returns once the other replicas have replied to that node's question about the key. */
  async afterReading<Result>(
    node: string,
    key: string,
    start: () => Promise<Result>,
  ): Promise<{ answer: Promise<Result> }> {
    const asked = new Set<number>();
    const responses = this.holdUp(({ from, to, message }) => {
      if (from === node && message.kind === 'request' && isAbout(message, key)) asked.add(message.id);
      return to === node && message.kind === 'response' && asked.has(message.id);
    });
    const response = start();
    await this.until(`both other replicas have answered about ${key}`, () => responses.count >= 2);
    responses.end();
    return { answer: response };
  }

  /** Whether none of these nodes has a row of the key. */
  async isRemovedAt(nodes: readonly string[], key: string): Promise<boolean> {
    return (await Promise.all(nodes.map((node) => this.#row(node, key)))).every((row) => !row?.accepted);
  }

  /** Gives both keys the value 1, and waits until all replicas have that. */
  async open(node: string): Promise<void> {
    for (const key of [this.a, this.b]) await this.write(node, key, 1);
    await this.cluster.settle();
  }

  /** A single write, outside transactions. */
  async write(node: string, key: string, value: number): Promise<void> {
    const body = { body: new TextEncoder().encode(String(value)), contentType: 'application/json' };
    const options = optionsOf({ level: 'strong', ...LONG_TIMEOUT });
    await this.cluster.node(node).service.keyValues.put('bank', key, body, undefined, options);
  }

  /** A single strong read. */
  async read(node: string, key: string): Promise<number | null> {
    const [value] = await this.cluster.get(node, key, { in: 'bank', level: 'strong', ...LONG_TIMEOUT });
    return value === undefined ? null : Number(value);
  }
}

function keyOf(key: string): RecordKey {
  return recordKey(BANK, key);
}

/** Whether this is a question of Paxos about the key. */
export function isAbout(message: Message, key: string): boolean {
  return carries(message, 'register') && message.call.keys.includes(keyOf(key));
}
