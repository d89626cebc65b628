import type { MeridianClient } from '@meridian/client';
import { checkAllLinearizable } from '../../../histories/check.ts';
import type { Finding } from '../../../histories/finding.ts';
import { operationsOf } from '../../../histories/operation.ts';
import { Recorder } from '../../../histories/recorder.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import type { VirtualTime } from '../../ports/virtual-time.ts';
import { numberModel } from './number-model.ts';
import { completionOf, type Ended } from './outcomes.ts';
import { type StrongCall, type StrongKey, strongCalls } from './strong-calls.ts';

const KEYS_IN_USE = 3;
/** Then a new key takes its place, so that the search stays short even if many outcomes are unknown. */
const CALLS_OF_A_KEY = 16;
/** Numbers are drawn from so many that no two sums of them are equal. */
const NUMBERS = 1e9;

/** A few strong keys that all clients use at once. Their histories must be linearizable. */
export class StrongKeys {
  readonly #namespace: string;
  readonly #random: SeededRandom;
  readonly #recorder: Recorder;
  readonly #all: StrongKey[] = [];
  readonly #inUse: { readonly target: StrongKey; calls: number }[] = [];

  constructor(namespace: string, time: Pick<VirtualTime, 'nowMs'>, random: SeededRandom) {
    this.#namespace = namespace;
    this.#random = random;
    this.#recorder = new Recorder(() => time.nowMs);
  }

  /** Makes a random call. Reads are frequent, because a write can hide what an earlier one has done. */
  call(db: MeridianClient): Promise<Ended> {
    return this.#call(db, this.#nextKey(), (names) => (this.#random.chance(0.2) ? 'get' : this.#random.pick(names)));
  }

  /** The reads that show what all writes have left. */
  lastReads(db: MeridianClient): readonly (() => Promise<Ended>)[] {
    return this.#all.map((target) => () => this.#call(db, target, () => 'get'));
  }

  findings(): readonly Finding[] {
    return checkAllLinearizable(operationsOf(this.#recorder.events), numberModel);
  }

  #nextKey(): StrongKey {
    const at = this.#random.below(KEYS_IN_USE);
    let used = this.#inUse[at];
    if (!used || used.calls === CALLS_OF_A_KEY) {
      used = { target: { key: `s${this.#all.length}s`, isObject: this.#random.chance(0.3) }, calls: 0 };
      this.#inUse[at] = used;
      this.#all.push(used.target);
    }
    used.calls += 1;
    return used.target;
  }

  async #call(db: MeridianClient, target: StrongKey, choose: (names: readonly string[]) => string): Promise<Ended> {
    const [{ key }, n] = [target, 1 + this.#random.below(NUMBERS)];
    const calls = strongCalls({ db, target, n, options: { namespace: this.#namespace } });
    const name = choose(Object.keys(calls));
    const { f, input = n, run } = calls[name] as StrongCall;
    const end = this.#recorder.invoke(this.#recorder.newProcess(), { f, key, value: input });
    const completion = await completionOf(run());
    end(completion);
    return { ...completion, call: name, key };
  }
}
