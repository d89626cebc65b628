import { invariant } from '@meridian/core/invariant';
import type { Namespace } from '@meridian/core/placement/namespace';
import type { NodeContext } from '../../context.ts';
import { Deadline } from '../../deadline.ts';
import type { Namespaces } from '../../namespaces/namespaces.ts';
import type { KeyValueService, ReadAnswer, Updater } from '../../service/key-values.ts';
import type { RequestOptions } from '../../service/request.ts';
import type { KeyChange, KeysUpdater, SeveralKeysService, UpdatedKeys } from '../../service/several-keys.ts';
import { refuseOutside } from '../../store/readiness.ts';
import type { KeyLocks } from '../key-locks.ts';
import { alwaysOvertaken, falseIfOvertaken } from '../key-update.ts';
import type { Step, StepsOfMode } from './steps.ts';

interface Parts {
  readonly namespaces: Namespaces;
  readonly keyValues: KeyValueService;
  readonly locks: KeyLocks;
  readonly strong: StepsOfMode;
  readonly eventual: StepsOfMode;
}

type Begun = readonly [StepsOfMode, Step];

/**
 * Reads and writes several keys atomically. This class locks the keys at this node, and retries updates after conflicts. The reads and
 * commits themselves are done by the `StepsOfMode` for the namespace's mode.
 */
export class SeveralKeys implements SeveralKeysService {
  readonly #context: NodeContext;
  readonly #parts: Parts;

  constructor(context: NodeContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  async get(name: string, keys: readonly string[], options: RequestOptions): Promise<readonly ReadAnswer[]> {
    if (keys.length <= 1) return Promise.all(keys.map(async (key) => this.#parts.keyValues.get(name, key, options)));
    const [mode, step] = this.#begin(name, keys, options) ?? (await this.#beginLater(name, keys, options));
    return mode.get(step);
  }

  async write(name: string, changes: readonly KeyChange[], options: RequestOptions): Promise<readonly boolean[]> {
    if (changes.length <= 1) return Promise.all(changes.map((change) => this.#writeOne(name, change, options)));
    const keys = changes.map(({ key }) => key);
    const [mode, step] = this.#begin(name, keys, options) ?? (await this.#beginLater(name, keys, options));
    const wanted = { namespace: name, isExclusive: false, timeoutMs: options.timeoutMs };
    return this.#parts.locks.holdAll(wanted, keys, () => mode.commit(step, new Map(), changes));
  }

  async update<Result>(
    name: string,
    { read, replaced = [], unlocked }: UpdatedKeys,
    updater: KeysUpdater<Result>,
    given: RequestOptions,
  ): Promise<Result> {
    const keys = [...read, ...replaced];
    const options = { ...given, takesFields: true };
    if (keys.length === 1 && read.length === 1)
      return this.#parts.keyValues.update(name, read[0] as string, ofOneKey(updater), options);
    const [mode, step] = this.#begin(name, keys, options) ?? (await this.#beginLater(name, keys, options));
    const deadline = new Deadline(this.#context.clock, options.timeoutMs);
    const wanted = { namespace: name, isExclusive: true, timeoutMs: options.timeoutMs };
    const free = new Set(unlocked);
    const locked = keys.filter((key) => !free.has(key));
    return this.#parts.locks.holdAll(wanted, locked, async () => {
      const attempts = mode.attempts(step, read);
      do {
        const answers = await attempts.read();
        const { result, writes } = await updater.decide(answers, step.namespace);
        const found = new Map(read.map((key, at) => [key, answers[at] as ReadAnswer]));
        invariant(
          writes.every(({ key }) => found.has(key) || replaced.includes(key)),
          'an update writes only the keys that it has named',
        );
        if (await attempts.commit(found, writes).then(() => true, falseIfOvertaken)) return result;
      } while (!deadline.isOver);
      throw alwaysOvertaken();
    });
  }

  async #writeOne(name: string, { key, change }: KeyChange, options: RequestOptions): Promise<boolean> {
    const { keyValues } = this.#parts;
    const writing =
      change.kind === 'put'
        ? keyValues.put(name, key, change.value, undefined, options)
        : keyValues.delete(name, key, undefined, options);
    return (await writing).existed;
  }

  /**
   * The synchronous way to begin a step, so that the work is charged to the caller's time slice. Returns `undefined` if the step must first
   * wait for its namespace, which `#beginLater` does.
   */
  #begin(name: string, keys: readonly string[], options: RequestOptions): Begun | undefined {
    const namespace = this.#context.catalog.get(name);
    return namespace && this.#beginIn({ namespace, keys, options });
  }

  async #beginLater(name: string, keys: readonly string[], options: RequestOptions): Promise<Begun> {
    return this.#beginIn({ namespace: await this.#parts.namespaces.find(name, options), keys, options });
  }

  #beginIn(step: Step): Begun {
    refuseOutside(this.#context);
    const mode = this.#modeOf(step.namespace);
    mode.ensurePossible(step);
    return [mode, step];
  }

  #modeOf({ mode }: Namespace): StepsOfMode {
    return mode === 'strong' ? this.#parts.strong : this.#parts.eventual;
  }
}

function ofOneKey<Result>(updater: KeysUpdater<Result>): Updater<Result> {
  return {
    decide: async (found, namespace) => {
      const { result, writes } = await updater.decide([found], namespace);
      return { result, change: writes[0]?.change, edits: writes[0]?.edits };
    },
  };
}
