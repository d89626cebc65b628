import type { MeridianClient, RequestOptions, Schema } from '@meridian/client';
import type { Finding } from '../../../histories/finding.ts';
import type { SeededRandom } from '../../ports/seeded-random.ts';
import { completionOf, type Ended } from './outcomes.ts';

const WRITES_MAX = 8;
const ANYTHING: Schema<unknown> = { '~standard': { validate: (value) => ({ value }) } };

type Fields = Readonly<Record<string, number>> | undefined;
type Write = readonly [
  send: (db: MeridianClient, key: string, n: number, options: RequestOptions) => Promise<unknown>,
  effect: (before: Fields, n: number) => Fields,
];

const put: Write = [(db, key, n, options) => db.put(key, { n }, options), (_before, n) => ({ n })];
const WRITES: readonly Write[] = [
  put,
  put,
  [(db, key, n, options) => db.put(key, { n }, { ...options, schema: ANYTHING }), put[1]],
  [(db, key, n, options) => db.put(key, { n }, { ...options, signal: new AbortController().signal }), put[1]],
  [(db, key, _n, options) => db.delete(key, options), () => undefined],
  [(db, key, n, options) => db.merge(key, { n }, { ...options, create: true }), (before, n) => ({ ...before, n })],
  [
    (db, key, n, options) => db.increment(key, { sum: n }, options),
    (before, n) => ({ ...before, sum: (before?.sum ?? 0) + n }),
  ],
];

/**
 * A client makes several writes to a new key, and awaits none before the next. The law: unless one ends in doubt, the
 * key is as if those that have succeeded had run in the order of their calls.
 */
export class OrderedWrites {
  readonly #options: RequestOptions;
  readonly #random: SeededRandom;
  readonly #expectedByKey = new Map<string, Fields>();
  readonly #findings: Finding[] = [];
  #count = 0;

  constructor(options: RequestOptions, random: SeededRandom) {
    [this.#options, this.#random] = [options, random];
  }

  async burst(db: MeridianClient): Promise<Ended> {
    const key = `${this.#options.namespace}-ordered${this.#count++}k`;
    const writes = Array.from({ length: 2 + this.#random.below(WRITES_MAX - 1) }, () => this.#random.pick(WRITES));
    const ends = await Promise.all(writes.map(([send], n) => completionOf(send(db, key, n + 1, this.#options))));
    const apply = (before: Fields, [, effect]: Write, n: number) =>
      ends[n]?.type === 'ok' ? effect(before, n + 1) : before;
    // In a slow series of one kind, only the last write keeps its place. If that fails, any of the others may remain.
    const isLastOfSeries = (n: number) => n >= 2 && [1, 2].every((back) => writes[n - back]?.[1] === writes[n]?.[1]);
    const isUnordered = ends.some(({ type }, n) => type === 'info' || (type === 'fail' && isLastOfSeries(n)));
    if (!isUnordered) this.#expectedByKey.set(key, writes.reduce(apply, undefined));
    const call = `the writes ${writes.map((write, n) => `${WRITES.indexOf(write)} (${ends[n]?.type})`).join(', ')}`;
    return { ...(ends.find(({ type }) => type !== 'ok') ?? { type: 'ok' }), call, key };
  }

  lastReads(db: MeridianClient): readonly (() => Promise<Ended>)[] {
    const textOf = (fields: Fields): string => JSON.stringify(fields, ['n', 'sum']);
    return [...this.#expectedByKey].map(([key, expected]) => async () => {
      const read = db.get<Fields>(key, { ...this.#options, consistency: 'quorum' }).then((entry) => {
        if (textOf(entry?.value) !== textOf(expected) || entry?.conflict)
          this.#findings.push({ check: 'order', key, text: `${JSON.stringify(entry)} is not ${textOf(expected)}` });
      });
      return { ...(await completionOf(read)), call: 'get after ordered writes', key };
    });
  }

  findings(): readonly Finding[] {
    return this.#findings;
  }
}
