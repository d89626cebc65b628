import type { Collection } from '@meridian/core/record/values/object-types';
import { type Expected, like, type Reply } from './operation.ts';
import { type Draft, Rejection } from './oracle/draft.ts';
import { canonical, type Fields, NEVER, numberIn, text } from './oracle/values.ts';

/** What a Redis command on one key does, by the documentation of Redis. `told` is the reply, for commands that choose at random. */
type Model = (draft: Draft, args: readonly [string, string, ...string[]], told: unknown) => Expected;

/** The text of the key, or `null`. A JSON object is a string to Redis. */
export function stringIn({ winner }: Draft): string | null {
  if (!winner) return null;
  if (winner.value.type === 'text') return winner.value.text;
  if (winner.value.type !== 'json') throw new Rejection('WRONG_TYPE');
  return winner.spelling ?? canonical(winner.value.fields);
}

export function entriesIn({ winner }: Draft, type: Collection): Fields {
  if (!winner) return {};
  if (winner.value.type !== type) throw new Rejection('WRONG_TYPE');
  return winner.value.fields;
}

export function inAnyOrder(items: readonly string[], width = 1): Expected {
  const sorted = (list: readonly Reply[]) =>
    JSON.stringify(list.flatMap((_item, at) => (at % width === 0 ? list.slice(at, at + width).join('=') : [])).sort());
  return like(items, (reply) => Array.isArray(reply) && sorted(reply) === sorted(items));
}

/** Writes a text, and keeps the end of the key. */
function rewrite(draft: Draft, to: string): number {
  draft.take({ kind: 'put', value: text(to), endMs: draft.winner?.endMs ?? draft.defaultEndMs, context: 'read' });
  return to.length;
}

const UNITS: Readonly<Record<string, (time: number, nowMs: number) => number>> = {
  EX: (time, nowMs) => nowMs + 1_000 * time,
  PX: (time, nowMs) => nowMs + time,
  EXAT: (time) => 1_000 * time,
  PXAT: (time) => time,
};

function endIn(options: readonly string[], { nowMs }: Draft): number | undefined {
  const at = options.findIndex((word) => word in UNITS);
  return UNITS[options[at] ?? '']?.(Number(options[at + 1]), nowMs);
}

function set(draft: Draft, to: string, options: readonly string[]): Reply {
  const old = options.includes('GET') ? stringIn(draft) : undefined;
  if (options.includes(draft.winner ? 'NX' : 'XX')) return old ?? null;
  const keptMs = options.includes('KEEPTTL') ? draft.winner?.endMs : undefined;
  const endMs = endIn(options, draft) ?? keptMs ?? draft.defaultEndMs;
  if (endMs > draft.nowMs) draft.take({ kind: 'put', value: text(to), endMs, context: 'read' });
  else remove(draft);
  return old === undefined ? '+OK' : old;
}

function remove(draft: Draft): number {
  const existed = Number(draft.winner !== undefined);
  draft.isDeleteRequested = true;
  draft.take({ kind: 'delete', context: 'read' });
  return existed;
}

function expire(draft: Draft, endMs: number, condition?: string): number {
  const heldMs = draft.winner?.endMs;
  if (heldMs === undefined && !condition) draft.missedTouch = { kind: 'touch', endMs };
  if (heldMs === undefined) return 0;
  const holds = { NX: heldMs === NEVER, XX: heldMs !== NEVER, GT: endMs > heldMs, LT: endMs < heldMs };
  if (condition && !holds[condition as keyof typeof holds]) return 0;
  draft.take({ kind: 'touch', endMs });
  return 1;
}

const expiring =
  (unit: string): Model =>
  (draft, [time, condition]) => {
    const endMs = endIn([unit, time], draft) as number;
    const deletesUnseen = draft.isLww && !draft.winner && !condition && endMs <= draft.nowMs;
    return deletesUnseen ? remove(draft) : expire(draft, endMs, condition);
  };

const telling =
  (unitMs: number, isAbsolute: boolean): Model =>
  ({ winner, nowMs }) => {
    if (!winner) return -2;
    return winner.endMs === NEVER ? -1 : Math.round((winner.endMs - (isAbsolute ? 0 : nowMs)) / unitMs);
  };

function increment(draft: Draft, by: number, needsWhole: boolean): number {
  const counter = draft.counter(needsWhole);
  const number = counter ? numberIn(counter.value) : 0;
  if (number === undefined || (needsWhole && !Number.isInteger(number))) {
    stringIn(draft);
    throw new Rejection('ERR');
  }
  draft.take({ kind: 'increment', by, needsWhole });
  return number + by;
}

function incrementField(draft: Draft, name: string, by: number, needsWhole: boolean): number {
  const number = numberIn(text(String((entriesIn(draft, 'hash')[name] as string | number | undefined) ?? 0)));
  if (number === undefined || (needsWhole && !Number.isInteger(number))) throw new Rejection('ERR');
  draft.take({ kind: 'count', type: 'hash', patch: { [name]: by }, creates: true });
  return number + by;
}

function add(draft: Draft, type: Collection, patch: Fields): number {
  const entries = entriesIn(draft, type);
  draft.take({ kind: 'merge', type, patch, creates: true });
  return Object.keys(patch).filter((name) => !(name in entries)).length;
}

function pairsIn(args: readonly string[]): Fields {
  return Object.fromEntries(args.flatMap((name, at) => (at % 2 === 0 ? [[name, args[at + 1] as string]] : [])));
}

/** To take the last entry is to delete the key. */
function takeOut(draft: Draft, type: Collection, names: readonly string[]): number {
  const entries = Object.keys(entriesIn(draft, type));
  const taken = entries.filter((name) => names.includes(name));
  if (taken.length === 0) return 0;
  if (taken.length === entries.length) draft.take({ kind: 'delete', context: 'read' });
  else
    draft.take({ kind: 'merge', type, patch: Object.fromEntries(taken.map((name) => [name, null])), creates: false });
  return taken.length;
}

/** The member that the product has chosen, if it could. */
function chosen(draft: Draft, told: unknown): string | null {
  const members = Object.keys(entriesIn(draft, 'set'));
  return members.find((member) => member === told) ?? members[0] ?? null;
}

const hash = (draft: Draft) => entriesIn(draft, 'hash') as Readonly<Record<string, string>>;
const members = (draft: Draft) => Object.keys(entriesIn(draft, 'set'));
const range: Model = (draft, [start, end]) => (stringIn(draft) ?? '').slice(Number(start), Number(end) + 1);
const exists: Model = ({ winner }) => Number(winner !== undefined);

export const REDIS_MODEL: Readonly<Record<string, Model>> = {
  GET: stringIn,
  STRLEN: (draft) => stringIn(draft)?.length ?? 0,
  GETRANGE: range,
  SUBSTR: range,
  SET: (draft, [to, ...options]) => set(draft, to, options),
  SETEX: (draft, [time, to]) => set(draft, to, ['EX', time]),
  PSETEX: (draft, [time, to]) => set(draft, to, ['PX', time]),
  SETNX: (draft, [to]) => Number(set(draft, to, ['NX']) !== null),
  GETSET: (draft, [to]) => set(draft, to, ['GET']),
  GETDEL: (draft) => {
    const old = stringIn(draft);
    if (old !== null || draft.isLww) remove(draft);
    return old;
  },
  GETEX: (draft, options) => {
    const old = stringIn(draft);
    const endMs = endIn(options, draft) ?? NEVER;
    if (endMs !== draft.winner?.endMs) expire(draft, endMs);
    return old;
  },
  APPEND: (draft, [more]) => rewrite(draft, (stringIn(draft) ?? '') + more),
  SETRANGE: (draft, [_atZero, part]) => rewrite(draft, part + (stringIn(draft) ?? '').slice(part.length)),

  INCR: (draft) => increment(draft, 1, true),
  DECR: (draft) => increment(draft, -1, true),
  INCRBY: (draft, [by]) => increment(draft, Number(by), true),
  DECRBY: (draft, [by]) => increment(draft, -Number(by), true),
  INCRBYFLOAT: (draft, [by]) => String(increment(draft, Number(by), false)),

  EXPIRE: expiring('EX'),
  PEXPIRE: expiring('PX'),
  EXPIREAT: expiring('EXAT'),
  PEXPIREAT: expiring('PXAT'),
  PERSIST: (draft) => expire(draft, NEVER, 'XX'),
  TTL: telling(1_000, false),
  PTTL: telling(1, false),
  EXPIRETIME: telling(1_000, true),
  PEXPIRETIME: telling(1, true),

  DEL: remove,
  UNLINK: remove,
  EXISTS: exists,
  TOUCH: exists,
  TYPE: ({ winner }) => `+${winner?.value.type.replace(/text|json/, 'string') ?? 'none'}`,

  HSET: (draft, args) => add(draft, 'hash', pairsIn(args)),
  HMSET: (draft, args) => {
    add(draft, 'hash', pairsIn(args));
    return '+OK';
  },
  HSETNX: (draft, args) => (args[0] in hash(draft) ? 0 : add(draft, 'hash', pairsIn(args))),
  HDEL: (draft, names) => takeOut(draft, 'hash', names),
  HINCRBY: (draft, [name, by]) => incrementField(draft, name, Number(by), true),
  HINCRBYFLOAT: (draft, [name, by]) => String(incrementField(draft, name, Number(by), false)),
  HGET: (draft, [name]) => hash(draft)[name] ?? null,
  HMGET: (draft, names) => names.map((name) => hash(draft)[name] ?? null),
  HGETALL: (draft) => inAnyOrder(Object.entries(hash(draft)).flat(), 2),
  HKEYS: (draft) => inAnyOrder(Object.keys(hash(draft))),
  HVALS: (draft) => inAnyOrder(Object.values(hash(draft))),
  HLEN: (draft) => Object.keys(hash(draft)).length,
  HEXISTS: (draft, [name]) => Number(name in hash(draft)),
  HSTRLEN: (draft, [name]) => hash(draft)[name]?.length ?? 0,
  HSCAN: (draft) => ['0', inAnyOrder(Object.entries(hash(draft)).flat(), 2)],

  SADD: (draft, names) => add(draft, 'set', Object.fromEntries(names.map((name) => [name, true]))),
  SREM: (draft, names) => takeOut(draft, 'set', names),
  SPOP: (draft, _args, told) => {
    const member = chosen(draft, told);
    if (member !== null) takeOut(draft, 'set', [member]);
    return member;
  },
  SRANDMEMBER: (draft, _args, told) => chosen(draft, told),
  SMEMBERS: (draft) => inAnyOrder(members(draft)),
  SCARD: (draft) => members(draft).length,
  SISMEMBER: (draft, [name]) => Number(members(draft).includes(name)),
  SMISMEMBER: (draft, names) => names.map((name) => Number(members(draft).includes(name))),
  SSCAN: (draft) => ['0', inAnyOrder(members(draft))],
};
