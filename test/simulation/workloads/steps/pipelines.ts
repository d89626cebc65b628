import { inspect } from 'node:util';
import { InvariantBroken } from '../../cluster/invariant-broken.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import { UNKNOWN } from '../mixed/front.ts';
import { isFailure, type Reply } from '../mixed/operation.ts';
import type { Send } from './shop.ts';

/** The number of "the commands of a connection take effect in their order" in docs/internals/testing.md. */
export const IN_ORDER = 18;

/** Ways to write a key. Each leaves a value if its first command has succeeded. */
const WRITES: readonly ((key: string) => readonly (readonly string[])[])[] = [
  (key) => [['SET', key, 'text']],
  (key) => [['APPEND', key, 'text']],
  (key) => [
    ['EVAL', "return redis.call('SET', KEYS[1], 'text')", '1', key],
    ['APPEND', key, 'more'],
  ],
  (key) => [
    ['SET', key, 'text', 'NX'],
    ['SET', `${key}-draft`, '1'],
    ['DEL', `${key}-draft`],
    ['INCR', key],
  ],
];

/** Writers send a page and then its flag in one pipeline. Readers ask for the flag and then for the page, and must not miss the page. */
export class Pipelines {
  readonly #random: SeededRandom;
  readonly #prefix: string;
  readonly #acknowledged = new Set<number>();
  readonly #missed = new Set<number>();
  readonly #counted = { surely: 0, perhaps: 0 };
  #pages = 0;

  constructor(random: SeededRandom, prefix: string) {
    this.#random = random;
    this.#prefix = prefix;
  }

  async write(send: Send): Promise<void> {
    const [number, counts] = [++this.#pages, this.#random.chance(0.5)];
    const [flag, page] = this.#keysOf(number);
    const commands = [
      ...this.#random.pick(WRITES)(page),
      ['SET', flag, '1'],
      ...(counts ? [['INCR', this.#prefix]] : []),
    ];
    const replies = [await send(({ pipeline }) => pipeline(...commands))].flat() as readonly Reply[];
    if (!isFailure(replies[0]!)) this.#acknowledged.add(number);
    if (counts && typeof replies.at(-1) === 'number') this.#counted.surely += 1;
    if (counts && replies.at(-1) === UNKNOWN) this.#counted.perhaps += 1;
  }

  async read(send: Send): Promise<void> {
    const number = this.#pages;
    // Behind a write, the reads are part of its commit.
    const before = this.#random.chance(0.5) ? [['SET', `${this.#prefix}/reader`, '1']] : [];
    const replies = await send(({ pipeline }) =>
      pipeline(...before, ...this.#keysOf(number).map((key) => ['GET', key])),
    );
    if (Array.isArray(replies) && replies.at(-2) === '1' && replies.at(-1) === null) this.#missed.add(number);
  }

  /** For the time after the faults. */
  async check(send: Send): Promise<void> {
    const [late] = this.#missed.intersection(this.#acknowledged);
    if (late) throw new InvariantBroken(IN_ORDER, `${this.#keysOf(late).join(' was seen without ')}`);
    const count = Number(await send(({ redis }) => redis(['GET', this.#prefix])));
    const { surely, perhaps } = this.#counted;
    if (!(count >= surely && count <= surely + perhaps))
      throw new InvariantBroken(IN_ORDER, `${this.#prefix} is ${count} after the increments ${inspect(this.#counted)}`);
  }

  #keysOf(number: number): readonly [flag: string, page: string] {
    return [`{${this.#prefix}-${number}}flag`, `{${this.#prefix}-${number}}page`];
  }
}
