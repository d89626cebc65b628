// The client's calls on one strong key, each as an operation of `numberModel`.

import { type MeridianClient, MeridianRequestError, type TransactionOptions, type Written } from '@meridian/client';
import { type NumberOperation, REJECTED } from './number-model.ts';

/** Longer than any jump of a clock, because the model has no expiry. */
const TTL_SECONDS = 86_400;

export interface StrongKey {
  readonly key: string;
  /** Whether its number is the field `n` of an object. */
  readonly isObject: boolean;
  /** Of the last read that has found a value. */
  seen?: { readonly number: number; readonly etag: string };
}

interface Scene {
  readonly db: MeridianClient;
  readonly target: StrongKey;
  readonly options: { readonly namespace: string };
  /** No other call has it. */
  readonly n: number;
}

export interface StrongCall {
  readonly f: NumberOperation;
  /** Default: `n`. */
  readonly input?: unknown;
  readonly run: () => Promise<unknown>;
}

type Stored = number | { readonly n: number };

const numberIn = (value: unknown): number | undefined =>
  typeof value === 'object' ? (value as { readonly n: number }).n : (value as number | undefined);
const writeOutput = ({ isNew }: Written): string => (isNew ? 'created' : 'replaced');

function unless(code: string): (error: unknown) => string {
  return (error) => {
    if (error instanceof MeridianRequestError && error.code === code) return REJECTED;
    throw error;
  };
}

/** The calls that are possible on this key, by name. */
export function strongCalls({ db, target, options, n }: Scene): Readonly<Record<string, StrongCall>> {
  const { key, isObject, seen } = target;
  const stored = (number: number): Stored => (isObject ? { n: number } : number);
  const plus = (value: unknown): Stored => stored((numberIn(value) ?? 0) + n);
  const get = async (): Promise<number | undefined> => {
    const entry = await db.get(key, options);
    if (entry?.head.etag) target.seen = { number: numberIn(entry.value) as number, etag: entry.head.etag };
    return numberIn(entry?.value);
  };
  // A transaction of one key would take a shortcut.
  const other = `${key}-other`;
  const transact = async () => {
    const increment = { op: 'increment', key, increment: stored(n) } as const;
    const { results } = await db.transact([increment, { op: 'put', key: other, value: n }], options);
    return numberIn(results[0]?.value);
  };
  let lastSum: number | undefined;
  const addInTransaction = (more: TransactionOptions) =>
    db.transaction(
      async (tx) => {
        // With both keys read, the first check to fail need not be that of the witness key.
        const [, value] = n % 2 === 0 ? await tx.getMany([other, key]) : [undefined, await tx.get(key)];
        const next = plus(value);
        tx.put(key, next, { keepTtl: true });
        tx.put(other, n);
        lastSum = numberIn(next);
        return lastSum;
      },
      { ...options, ...more },
    );
  const transaction = () => addInTransaction({});
  /** Gives up early, and then does what the guide says about an unknown outcome. */
  const repeatedTransaction = () =>
    addInTransaction({ retryForMs: 1 }).catch(async (unknown: unknown) => {
      const { code, idempotencyKey } = unknown as MeridianRequestError;
      if (code === 'CONDITION_FAILED') return transaction();
      if (code !== 'OUTCOME_UNKNOWN' || !idempotencyKey?.startsWith('commit ')) throw unknown;
      const sumInDoubt = lastSum;
      return addInTransaction({ idempotencyKey }).catch((error: unknown) => {
        if ((error as MeridianRequestError).code === 'IDEMPOTENCY_KEY_REUSED') return sumInDoubt;
        throw unknown;
      });
    });
  const increment = () => (isObject ? db.increment(key, { n }, options) : db.increment(key, n, options));
  const merge = () => db.merge(key, { n }, { ...options, create: true }).then(writeOutput);
  const take = () => db.increment(key, -n, { ...options, min: 0 }).catch(unless('CONDITION_FAILED'));
  const putIf = (ifMatch: string) =>
    db.put(key, stored(n), { ...options, ifMatch }).then(writeOutput, unless('CONDITION_FAILED'));
  return {
    get: { f: 'read', run: get },
    put: { f: 'write', run: () => db.put(key, stored(n), options).then(writeOutput) },
    create: { f: 'create', run: () => db.create(key, stored(n), options).then(writeOutput, unless('KEY_EXISTS')) },
    delete: { f: 'delete', run: async () => (await db.delete(key, options)).existed },
    touch: { f: 'touch', run: async () => (await db.touch(key, TTL_SECONDS, options)) !== undefined },
    increment: { f: 'add', run: async () => numberIn(await increment()) },
    update: { f: 'add', run: async () => numberIn((await db.update(key, plus, options)).value) },
    transact: { f: 'add', run: transact },
    transaction: { f: 'add', run: transaction },
    'repeated transaction': { f: 'add', run: repeatedTransaction },
    ...(isObject ? { merge: { f: 'write', run: merge } } : { 'increment with min': { f: 'take', run: take } }),
    ...(seen && { 'put with ifMatch': { f: 'cas', input: [seen.number, n], run: () => putIf(seen.etag) } }),
  };
}
