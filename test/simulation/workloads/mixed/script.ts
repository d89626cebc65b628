import { onCluster, type Regions, type TestCluster } from '../../../../packages/server/src/node/cluster.testing.ts';
import { Trace } from '../../cluster/trace.ts';
import { SeededRandom } from '../../ports/seeded-random.ts';
import { createNamespace, removeSoon } from '../../scenarios/staging.testing.ts';
import { EventualJudge } from './eventual-judge.ts';
import type { Exemption } from './exemptions.ts';
import { Front, type Route } from './front.ts';
import { checkLedger } from './ledger-and-import.ts';
import type { MixedNamespace } from './namespaces.ts';
import type { KeptContext, Operation } from './operation.ts';
import { type Fields, text, type Value } from './oracle/values.ts';
import { checkNothingIsLost, difference } from './quiet-checks.ts';
import { play, redis, withKey } from './redis-operations.ts';
import { get, incrementOf, mergeOf, putOf, remove } from './service-operations.ts';

export const KEY = 'key';
/** The oracle takes the order of the writes for that of their times. */
const PAUSE_MS = 10;

export interface Example {
  /** By default us and eu, with one node each. */
  readonly regions?: Regions;
  readonly settings?: Partial<Pick<MixedNamespace, 'conflict' | 'placement'>>;
  readonly steps: (script: Script) => Promise<unknown>;
}

/** Plays an example on real nodes, heals the cluster, and reads the key everywhere. @throws InvariantBroken if the judge objects */
export function playExample(
  { regions = { us: 1, eu: 1 }, settings, steps }: Example,
  without?: Exemption,
): Promise<void> {
  const chosen = { mode: 'eventual', conflict: 'siblings', placement: 'all', ...settings } as const;
  let script: Script;
  return onCluster(
    regions,
    async (cluster) => {
      await createNamespace(cluster, script.namespace.name, chosen);
      await steps(script);
      await script.finish();
    },
    (cluster) => {
      removeSoon(cluster);
      script = new Script(cluster, { name: 'mixed', ...chosen }, without);
    },
  );
}

function command(line: string): Operation {
  const words = line.split(' ');
  return redis([KEY], [withKey(KEY, words)], (draftOf, told) => play(draftOf(KEY), words, told));
}

/** A client that sends chosen requests for `KEY` through the judge of the mixed workload. */
export class Script {
  readonly cluster: TestCluster;
  readonly judge: EventualJudge;
  readonly namespace: MixedNamespace;
  readonly key = KEY;
  readonly #front: Front;
  readonly #random = new SeededRandom(1);
  /** What the judge has thrown inside a node. */
  #error: unknown;

  constructor(cluster: TestCluster, namespace: MixedNamespace, without: Exemption | undefined) {
    this.cluster = cluster;
    this.namespace = namespace;
    this.#front = new Front(cluster.simulated, this.#random, new Trace(0));
    this.judge = new EventualJudge(this.#front, (error) => (this.#error ??= error), without);
    cluster.simulated.watchers.push({ onUpdate: (member, keys) => this.judge.watch(member, keys) });
  }

  /** Keeps overlapping writes, like `delete`. Returns the context of the result. */
  async put(node: string, content: Fields | string, context?: KeptContext, ttlMs?: number) {
    const value: Value = typeof content === 'string' ? text(content) : { type: 'json', fields: content };
    await this.send(node, putOf(this, value, ttlMs, context, true));
    return this.#history.contexts.at(-1);
  }

  /** It creates the key if that is absent. */
  merge(node: string, patch: Fields): Promise<void> {
    return this.send(node, mergeOf(this, patch, true));
  }

  increment(node: string, patch: Fields): Promise<void> {
    return this.send(node, incrementOf(this, patch));
  }

  delete(node: string, context?: KeptContext): Promise<void> {
    return this.send(node, remove(this, context, true));
  }

  /** `line` is a command without its key. */
  redis(node: string, line: string): Promise<void> {
    return this.send(node, command(line));
  }

  /** Sends the same command to both nodes of us at once. */
  async twins(line: string): Promise<void> {
    const operation = command(line);
    await Promise.all(['us-1', 'us-2'].map((node) => this.send(node, operation)));
  }

  /** Returns the context of the whole key, and the `valueContext` of its winner. */
  async read(node: string) {
    const { contexts } = this.#history;
    contexts.length = 0;
    await this.send(node, get(this), false);
    return { all: contexts.at(-1), winner: contexts[0] };
  }

  async send(node: string, operation: Operation, mayWrite = true): Promise<void> {
    await this.judge
      .run(this.namespace, operation, this.#routeTo(node), mayWrite)
      .catch((error) => (this.#error ??= error));
    await this.cluster.time.sleep(PAUSE_MS);
    if (this.#error) throw this.#error;
  }

  split(): void {
    this.cluster.split('us-1', 'eu-1');
  }

  /** Ends all partitions, and waits until the replicas have all writes. */
  heal(): Promise<void> {
    this.cluster.heal();
    return this.cluster.settle();
  }

  async finish(): Promise<void> {
    await this.heal();
    for (const { name } of this.#front.awake) {
      await this.read(name);
      if (this.#history.isLww)
        await checkLedger(this.#front, this.judge, this.#history, this.#routeTo(name), this.#random);
    }
    const differing = difference(this.judge, this.#front.nowMs);
    if (differing) throw differing;
    checkNothingIsLost(this.judge, this.#front.nowMs);
  }

  get #history() {
    return this.judge.historyOf(this.namespace, KEY);
  }

  #routeTo(node: string): Route {
    return { member: this.cluster.member(node), namespace: this.namespace.name, level: 'eventual' };
  }
}
