import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import { UNKNOWN } from '../mixed/front.ts';
import { IN_ORDER } from './pipelines.ts';
import type { Send } from './shop.ts';

/** Clients write a key again after the outcome of a write was unknown. The earlier write must never replace the later one. */
export class LateWrites {
  readonly #namespace: string;
  readonly #rewritten: string[] = [];
  #keys = 0;

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  async write(send: Send): Promise<void> {
    const key = `late-${++this.#keys}`;
    await send(async ({ redis }) => {
      if ((await redis(['SET', key, 'older'])) === UNKNOWN && (await redis(['SET', key, 'newer'])) === '+OK')
        this.#rewritten.push(key);
      return null;
    });
  }

  /** For the time after the faults. Both values may be left, if two replicas have each taken one in time. */
  async check(send: Send): Promise<void> {
    for (const key of this.#rewritten)
      await send(async ({ service, options }) => {
        const { values } = await service.keyValues.get(this.#namespace, key, { ...options, level: 'strong' });
        if (values.some(({ body }) => new TextDecoder().decode(body) === 'newer')) return null;
        throw new InvariantBroken(IN_ORDER, `${key} of ${this.#namespace} was replaced by a write that had timed out`);
      });
  }
}
