import type { KeyReadResult, UpdaterDecision } from '@meridian/server/node/service/key-values';
import { checkCounters } from '../../../histories/counters.ts';
import { operationsOf } from '../../../histories/operation.ts';
import { Recorder } from '../../../histories/recorder.ts';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { Member } from '../../cluster/member.ts';
import type { Requests } from '../../cluster/requests.ts';
import type { SimulatedCluster } from '../../cluster/simulated-cluster.ts';
import { STRONG_NAMESPACES } from '../../cluster/targets.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';

const KEY = 'tally';
/** Increments that a node gets at once, so that they travel together. */
const AT_ONCE_MAX = 4;
const ATTEMPTS_MAX = 3;

/** Counts in strong namespaces. Every read shows each acknowledged increment once, and no two increments return the same number. */
export class StrongCounters {
  readonly #cluster: SimulatedCluster;
  readonly #random: SeededRandom;
  readonly #requests: Requests;
  readonly #recorder: Recorder;
  readonly #replies = new Set<string>();

  constructor(cluster: SimulatedCluster, random: SeededRandom, requests: Requests) {
    this.#cluster = cluster;
    this.#random = random;
    this.#requests = requests;
    this.#recorder = new Recorder(() => cluster.time.nowMs);
  }

  async step(member: Member): Promise<void> {
    const { name } = this.#random.pick(STRONG_NAMESPACES);
    const count = 1 + this.#random.below(AT_ONCE_MAX);
    await Promise.all(
      Array.from({ length: count }, () =>
        this.#random.chance(0.25) ? this.#update(member, name) : this.#increment(member, name),
      ),
    );
    await this.#read(this.#random.pick(this.#cluster.inUse), name);
  }

  /** With an idempotency key, it is sent again to other nodes while its outcome is unknown. */
  async #increment(first: Member, namespace: string): Promise<void> {
    const edit = { kind: 'increment', by: 1 + this.#random.below(3) } as const;
    const conditions = this.#random.chance(0.5) ? { idempotencyKey: `c${this.#requests.next()}` } : undefined;
    const complete = this.#recorder.invoke(this.#recorder.newProcess(), {
      f: 'increment',
      key: namespace,
      value: edit.by,
    });
    for (let attempt = 1; attempt <= (conditions ? ATTEMPTS_MAX : 1); attempt++) {
      const member = attempt === 1 ? first : this.#random.pick(this.#cluster.inUse);
      const told = await this.#requests.ask(member, (node) =>
        node.service.keyValues.edit(namespace, KEY, edit, this.#requests.options('strong', undefined, conditions)),
      );
      if (told.kind === 'refused' && attempt === 1) return complete({ type: 'fail', error: told.code });
      if (told.kind !== 'answered') continue;
      this.#onResponse(`${told.answer.counter} in ${namespace}`);
      return complete({ type: 'ok' });
    }
    complete({ type: 'info' });
  }

  /** Adds one by reading the number and writing the next, as commands of Redis do that the node cannot apply in place. */
  async #update(member: Member, namespace: string): Promise<void> {
    const complete = this.#recorder.invoke(this.#recorder.newProcess(), { f: 'increment', key: namespace, value: 1 });
    const decide = ({ values }: KeyReadResult): UpdaterDecision<number> => {
      const next = numberIn(values) + 1;
      const value = { body: Buffer.from(String(next)), contentType: 'application/json' };
      return { result: next, mutation: { kind: 'put', value } };
    };
    const told = await this.#requests.ask(member, (node) =>
      node.service.keyValues.update(namespace, KEY, { decide }, this.#requests.options('strong')),
    );
    if (told.kind === 'refused') return complete({ type: 'fail', error: told.code });
    if (told.kind === 'unknown') return complete({ type: 'info' });
    this.#onResponse(`${told.answer} in ${namespace}`);
    complete({ type: 'ok' });
  }

  #onResponse(reply: string): void {
    if (this.#replies.has(reply)) throw new InvariantBroken(3, `two increments were answered with ${reply}`);
    this.#replies.add(reply);
  }

  async #read(member: Member, namespace: string): Promise<void> {
    const complete = this.#recorder.invoke(this.#recorder.newProcess(), { f: 'read', key: namespace });
    const told = await this.#requests.ask(member, async (node) =>
      node.service.keyValues.get(namespace, KEY, this.#requests.options('strong')),
    );
    if (told.kind !== 'answered') return complete({ type: 'fail', error: 'UNANSWERED' });
    complete({ type: 'ok', value: numberIn(told.answer.values) });
  }

  check(): void {
    for (const { check, key, text } of checkCounters(operationsOf(this.#recorder.events)))
      throw new InvariantBroken(3, `${key}, ${check}: ${text}`);
  }
}

function numberIn([winner]: KeyReadResult['values']): number {
  return Number(Buffer.from(winner?.body ?? []).toString());
}
