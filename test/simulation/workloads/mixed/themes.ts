import type { Operations } from './operation.ts';
import { REDIS_OPERATIONS } from './redis-operations.ts';
import { REDIS_STEPS } from './redis-steps.ts';
import { SERVICE_OPERATIONS } from './service-operations.ts';
import { SERVICE_STEPS } from './service-steps.ts';

export const OPERATIONS: Operations = { ...SERVICE_OPERATIONS, ...SERVICE_STEPS, ...REDIS_OPERATIONS, ...REDIS_STEPS };

/** They take several requests. See `ledger-and-import.ts`. */
export const ERRANDS = ['ledger', 'import', 'twins'] as const;

/** Names of operations and errands, each as often as its weight says. */
export type Theme = readonly string[];

function theme(weights: Readonly<Record<string, number>>): Theme {
  return Object.entries(weights).flatMap(([name, weight]) => Array<string>(weight).fill(name));
}

export const EVERYTHING: Theme = [...Object.keys(OPERATIONS), ...ERRANDS];

const ENDINGS = { touch: 2, EXPIRE: 2, PERSIST: 1, delete: 1, 'delete-with-context': 1, ledger: 1 };
const STRING_STEPS = {
  'step-strings': 2,
  MSET: 1,
  MSETNX: 1,
  RENAMENX: 1,
  'write-several': 1,
  'write-each': 1,
  EVAL_RO: 1,
};
const OBJECT_EDITS = { merge: 8, 'merge-or-create': 5, 'increment-fields': 6 };

/**
 * What is mostly done to one pair of keys. If all operations were equally likely, most edits would find the wrong type. Some operations
 * always come from `EVERYTHING`.
 */
export const THEMES: readonly Theme[] = [
  theme({
    ...ENDINGS,
    ...OBJECT_EDITS,
    'put-object': 2,
    'put-object-with-context': 3,
    update: 2,
    'create-object': 1,
    'update-several': 1,
    COPY: 1,
  }),
  theme({ ...OBJECT_EDITS, 'put-object': 2, 'put-object-with-context': 4, update: 3, ledger: 1 }),
  theme({
    ...ENDINGS,
    increment: 5,
    'increment-by-fraction': 1,
    INCR: 4,
    INCRBYFLOAT: 1,
    'MULTI-counter': 2,
    'step-counters': 3,
    EVAL: 1,
    'put-number': 1,
    'put-number-with-context': 3,
    GET: 1,
  }),
  theme({
    ...ENDINGS,
    HSET: 7,
    HSETNX: 1,
    HDEL: 5,
    HINCRBY: 5,
    HGET: 3,
    'MULTI-hash': 2,
    'step-hashes': 3,
    RENAME: 1,
    COPY: 1,
    twins: 2,
  }),
  theme({
    ...ENDINGS,
    SADD: 8,
    SREM: 5,
    SPOP: 2,
    SMEMBERS: 3,
    'MULTI-set': 2,
    'step-sets': 2,
    SMOVE: 3,
    SUNIONSTORE: 2,
    SUNION: 1,
    twins: 2,
  }),
  theme({
    ...ENDINGS,
    SET: 6,
    GETDEL: 1,
    GETEX: 2,
    KEYS: 1,
    APPEND: 3,
    SETRANGE: 1,
    GET: 2,
    TTL: 1,
    INCR: 2,
    twins: 3,
    ...STRING_STEPS,
  }),
  EVERYTHING,
];

/** The client of a strong namespace gets few requests through, so it makes these more often than its theme says. */
export const STRONG_STEPS: Theme = [...theme({ transaction: 8 }), ...Object.keys({ ...SERVICE_STEPS, ...REDIS_STEPS })];
