// The calls whose round trips are counted.

import { notStrictEqual, ok, rejects } from 'node:assert';
import type { MeridianClient } from '@meridian/client';
import type { FrontEnds } from '../workloads/mixed/operation.ts';

/** What one call works with. No other call uses its keys. */
export interface Scene {
  readonly db: MeridianClient;
  readonly redis: FrontEnds['redis'];
  /** All of its keys begin with this. */
  readonly prefix: string;
  readonly keys: readonly string[];
  /** The first of `keys`. */
  readonly key: string;
  readonly value: () => number | string;
  readonly sleep: (ms: number) => Promise<void>;
  /** Leave out of the count what has happened so far, or what happens from now on. */
  readonly startClock: () => void;
  readonly stopClock: () => void;
}

export interface Call {
  /** How many keys are written beforehand, or `lock` if the lock `prefix` is taken and released. */
  readonly keys: number | 'lock';
  readonly run: (scene: Scene) => Promise<unknown>;
}

const COPY = "redis.call('SET', KEYS[1], redis.call('GET', KEYS[1])); return 1";
const LOOK = "return redis.call('GET', KEYS[1])";
const SWAP = `local a, b = redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])
  redis.call('SET', KEYS[1], b); redis.call('SET', KEYS[2], a); return 1`;

export const CALLS = {
  get: { keys: 1, run: ({ db, key }) => db.get(key) },
  'get again': {
    keys: 1,
    run: async ({ db, key, sleep, startClock }) => {
      await db.get(key);
      await sleep(700);
      startClock();
      await db.get(key);
    },
  },
  'batch of 3 gets': { keys: 3, run: ({ db, keys }) => db.batch(keys.map((key) => ({ op: 'get', key }))) },
  'getMany, readOnly': { keys: 3, run: ({ db, keys }) => db.transaction((tx) => tx.getMany(keys), { readOnly: true }) },
  list: { keys: 3, run: ({ db, prefix }) => db.listPage({ prefix }) },
  create: { keys: 0, run: ({ db, prefix, value }) => db.create(prefix, value()) },
  put: { keys: 1, run: ({ db, key, value }) => db.put(key, value()) },
  increment: { keys: 1, run: ({ db, key }) => db.increment(key) },
  update: { keys: 1, run: ({ db, key, value }) => db.update(key, value) },
  'transaction, 1 read': { keys: 1, run: readInTurnAndWrite },
  'transaction, 2 at once': {
    keys: 2,
    run: ({ db, keys }) =>
      db.transaction(async (tx) => {
        await tx.getMany(keys);
        for (const key of keys) tx.put(key, 2);
      }),
  },
  'transaction, 3 in turn': { keys: 3, run: readInTurnAndWrite },
  'transaction, no write': { keys: 1, run: ({ db, key }) => db.transaction((tx) => tx.get(key)) },
  transact: {
    keys: 2,
    run: ({ db, keys }) => db.transact(keys.map((key) => ({ op: 'increment', key, increment: 1 }))),
  },
  'transact, refused': {
    keys: 2,
    run: ({ db, keys }) =>
      rejects(db.transact(keys.map((key) => ({ op: 'increment', key, increment: -5, min: 0 }))), {
        code: 'CONDITION_FAILED',
      }),
  },
  lock: { keys: 'lock', run: ({ db, prefix, stopClock }) => db.lock(prefix, stopClock) },
  'its release': { keys: 'lock', run: ({ db, prefix, startClock }) => db.lock(prefix, startClock) },
  'WATCH, GET, MULTI': {
    keys: 1,
    run: async ({ redis, key }) => {
      const value = String(await redis(['WATCH', key], ['GET', key]));
      await succeeds(redis(['MULTI'], ['SET', key, value], ['EXEC']));
    },
  },
  'MULTI of 2 INCR': {
    keys: 2,
    run: ({ redis, keys }) => succeeds(redis(['MULTI'], ...keys.map((key) => ['INCR', key]), ['EXEC'])),
  },
  'script, 1 key': { keys: 1, run: ({ redis, key }) => succeeds(redis(['EVAL', COPY, '1', key])) },
  'script, 2 keys': { keys: 2, run: ({ redis, keys }) => succeeds(redis(['EVAL', SWAP, '2', ...keys])) },
  'script, no write': { keys: 1, run: ({ redis, key }) => succeeds(redis(['EVAL', LOOK, '1', key])) },
} as const satisfies Record<string, Call>;

function readInTurnAndWrite({ db, keys, value }: Scene): Promise<unknown> {
  return db.transaction(async (tx) => {
    for (const key of keys) await tx.get(key);
    for (const key of keys) tx.put(key, value());
  });
}

async function succeeds(sent: ReturnType<Scene['redis']>): Promise<void> {
  const reply = await sent;
  notStrictEqual(reply, null, 'EXEC was refused');
  ok(!String(reply).startsWith('-'), String(reply));
}
