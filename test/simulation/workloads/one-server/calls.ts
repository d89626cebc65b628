// The calls that race for one key, and what each would do on a single server. The key holds a number, or nothing.

import { type MeridianClient, MeridianRequestError } from '@meridian/client';
import { failureOf } from '../client/outcomes.ts';
import { type FrontEnds, isFailure } from '../mixed/operation.ts';

export type State = number | null;

export interface Caller {
  readonly db: MeridianClient;
  readonly redis: FrontEnds['redis'];
}

/** `number` is different in each call, and so large that no sum of earlier ones gives it. */
export interface Call {
  send(caller: Caller, key: string, number: number): Promise<unknown>;
  /** The result, and the key's next state. */
  onOneServer(state: State, number: number): readonly [result: unknown, next: State];
}

/** A call that got no result. */
export class Failure extends Error {
  readonly isInDoubt: boolean;

  constructor(message: string, isInDoubt: boolean) {
    super(message);
    this.isInDoubt = isInDoubt;
  }
}

/** @throws any error that is neither the client's nor a `Failure` */
export function asFailure(error: unknown): Failure {
  if (error instanceof Failure) return error;
  const { type, error: message = '' } = failureOf(error);
  return new Failure(message, type === 'info');
}

async function ask({ redis }: Caller, ...commands: (string | number)[][]): Promise<unknown> {
  const reply = await redis(...commands.map((words) => words.map(String)));
  if (isFailure(reply)) throw new Failure(String(reply), reply === '-OUTCOME_UNKNOWN');
  return reply;
}

const numberIn = (value: unknown): State => (value === null || value === undefined ? null : Number(value));
const addsOne: Call['onOneServer'] = (state) => [(state ?? 0) + 1, (state ?? 0) + 1];
const creates: Call['onOneServer'] = (state, number) => [state === null, state ?? number];
const deletes: Call['onOneServer'] = (state) => [state !== null, null];
const reads: Call['onOneServer'] = (state) => [state, state];

class Missing extends Error {}

/** Turns these rejections into the result `false`. */
function unless(...codes: string[]): (error: unknown) => false {
  return (error) => {
    if (error instanceof Missing || (error instanceof MeridianRequestError && codes.includes(error.code))) return false;
    throw error;
  };
}

export const WRITES: Readonly<Record<string, Call>> = {
  put: {
    send: async ({ db }, key, number) => (await db.put(key, number)).isNew,
    onOneServer: (state, number) => [state === null, number],
  },
  'put at quorum': {
    send: async ({ db }, key, number) => (await db.put(key, number, { consistency: 'quorum' })).isNew,
    onOneServer: (state, number) => [state === null, number],
  },
  batch: {
    send: async ({ db }, key, value) => {
      const { status, code = '' } = (await db.batch([{ op: 'put', key, value }]))[0]!;
      if (status >= 400) throw new Failure(code, code === 'OUTCOME_UNKNOWN');
      return status === 201;
    },
    onOneServer: (state, number) => [state === null, number],
  },
  create: {
    send: ({ db }, key, number) => db.create(key, number).then(() => true, unless('KEY_EXISTS')),
    onOneServer: creates,
  },
  delete: { send: async ({ db }, key) => (await db.delete(key)).existed, onOneServer: deletes },
  increment: { send: ({ db }, key) => db.increment(key), onOneServer: addsOne },
  update: {
    send: ({ db }, key, number) => {
      const add = (value: unknown): unknown => {
        if (value === undefined) throw new Missing();
        return typeof value === 'string' ? String(Number(value) + number) : Number(value) + number;
      };
      return db.update(key, add, { whole: true }).then(() => true, unless('KEY_NOT_FOUND'));
    },
    onOneServer: (state, number) => [state !== null, state === null ? null : state + number],
  },
  SET: {
    send: (caller, key, number) => ask(caller, ['SET', key, number]),
    onOneServer: (_state, number) => ['+OK', number],
  },
  SETNX: {
    send: async (caller, key, number) => (await ask(caller, ['SETNX', key, number])) === 1,
    onOneServer: creates,
  },
  GETSET: {
    send: async (caller, key, number) => numberIn(await ask(caller, ['GETSET', key, number])),
    onOneServer: (state, number) => [state, number],
  },
  DEL: { send: async (caller, key) => (await ask(caller, ['DEL', key])) === 1, onOneServer: deletes },
  INCR: { send: (caller, key) => ask(caller, ['INCR', key]), onOneServer: addsOne },
  MULTI: {
    send: async (caller, key) =>
      ((await ask(caller, ['MULTI'], ['INCR', key], ['INCR', `${key}+`], ['EXEC'])) as unknown[])[0],
    onOneServer: addsOne,
  },
};

export const READS: Readonly<Record<string, Call>> = {
  get: {
    send: async ({ db }, key) => {
      const entry = await db.get(key);
      return entry?.conflict ? 'siblings' : numberIn(entry?.value);
    },
    onOneServer: reads,
  },
  GET: { send: async (caller, key) => numberIn(await ask(caller, ['GET', key])), onOneServer: reads },
  MGET: {
    send: async (caller, key) => numberIn(((await ask(caller, ['MGET', key, `${key}+`])) as unknown[])[0]),
    onOneServer: reads,
  },
};
