// Draws Redis commands: alone, in transactions and in scripts.

import { createHash } from 'node:crypto';
import { CHANNEL_NAME_BYTES_MAX, CHANNELS_COUNTED_MAX, STEP_KEYS_MAX } from '@meridian/core/base/request-limits';
import { TRANSACTION_KEYS_MAX } from '@meridian/core/consensus/transactions/transaction';
import { TIME_MS_MAX } from '@meridian/core/record/causality/hybrid-clock';
import * as values from './boundaries.ts';
import { type Boundaries, times } from './draws.ts';
import { drawKey, type Scope, type StepSource } from './scope.ts';
import type { RedisCommand, Text } from './steps.ts';

const INT64_MAX = String(2n ** 63n - 1n);
const INTEGERS: Boundaries<string> = {
  within: ['1', '-7', '0', String(values.SAFE_MAX), '9007199254740993', INT64_MAX, `-${INT64_MAX}`],
  beyond: ['1.5', String(2n ** 63n)],
};
const DECIMALS: Boundaries<string> = {
  ...values.AMOUNTS,
  within: [...values.AMOUNTS.within, '+.5', '1e300', `${'9'.repeat(400)}.${'9'.repeat(400)}`],
};
const MILLISECONDS: Boundaries<string> = {
  within: ['1', '999', '1001', '3600001', String(TIME_MS_MAX), String(values.SAFE_MAX + 1)],
  beyond: ['0', '-1', INT64_MAX],
};
const SECONDS: Boundaries<string> = {
  within: ['1', '3600', '9000000000000000'],
  beyond: ['0', '-1', INT64_MAX],
};
const OFFSETS: Boundaries<string> = { within: ['0', '3', '-1', '2000'], beyond: [INT64_MAX] };
const KEY_COUNTS: Boundaries<number> = {
  within: [0, 1, 2],
  large: [TRANSACTION_KEYS_MAX - 1, TRANSACTION_KEYS_MAX, 300, STEP_KEYS_MAX - 1, STEP_KEYS_MAX],
};
const PATTERNS: Boundaries<string> = { within: ['*', 'n*', '?'.repeat(2_048), `${'n'.repeat(2_000)}*`, '\xff*'] };
const CHANNELS: Boundaries<string> = {
  within: ['news', '', '\xff'.repeat(CHANNEL_NAME_BYTES_MAX)],
  beyond: ['c'.repeat(CHANNEL_NAME_BYTES_MAX + 1)],
};
const CHANNEL_COUNTS: Boundaries<number> = { within: [0, 2], large: [CHANNELS_COUNTED_MAX - 1, CHANNELS_COUNTED_MAX] };

const binary = (text: string): string => Buffer.from(text).toString('latin1');

/** Draws the next words of a command. */
type Words = (scope: Scope) => readonly Text[];

const one =
  (boundaries: Boundaries<string>): Words =>
  ({ draws }) => [binary(draws.from(boundaries))];
const oneOf =
  (...choices: readonly (string | readonly (string | Words)[])[]): Words =>
  (scope) =>
    [scope.draws.deal(choices)].flat().flatMap((part) => (typeof part === 'string' ? part : part(scope)));
const timeIn =
  (unitMs: number): Words =>
  ({ draws }) => {
    const time = draws.from(values.EXPIRY_TIMES);
    return [(seen) => String(Math.floor(time(seen) / unitMs))];
  };
const withValues =
  (names: Words): Words =>
  (scope) =>
    names(scope).flatMap((name, at) => [name, at === 0 ? scope.draws.from(values.TEXTS) : 'v']);

const [text, field, integer, decimal] = [one(values.TEXTS), one(values.FIELD_NAMES), one(INTEGERS), one(DECIMALS)];
const [seconds, milliseconds, offset] = [one(SECONDS), one(MILLISECONDS), one(OFFSETS)];
const pattern: Words = ({ draws }) => [draws.from(PATTERNS)];
const otherKey: Words = (scope) => [binary(drawKey(scope, 'missing'))];
const otherSet: Words = (scope) => [binary(drawKey(scope, 'set'))];
const moreKeys: Words = (scope) =>
  times(scope.draws.from(KEY_COUNTS), (at) => (at < 2 ? binary(drawKey(scope)) : `further${at}`));
const fields: Words = (scope) => [
  ...(scope.draws.chance(0.3) ? ['a'] : field(scope)),
  ...times(scope.draws.from(values.FIELD_COUNTS) - 1, (at) => `field${at}`),
];
const expiries = [
  ['EX', seconds],
  ['PX', milliseconds],
  ['EXAT', timeIn(1_000)],
  ['PXAT', timeIn(1)],
] as const;
const expiryCondition = oneOf([], [], 'NX', 'XX', 'GT', 'LT');
const scanOptions = oneOf([], ['MATCH', pattern], ['COUNT', '1']);
/** Fewer members than the set has would be a random choice. */
const allMembers = oneOf('0', '100000');

/** The commands that begin with a key: the type of key that suits them, and their further words. */
const ON_KEYS: Readonly<Record<string, readonly [values.Holding, ...Words[]]>> = {
  get: ['text'],
  set: ['text', text, oneOf([], [], 'NX', 'XX'), oneOf([], 'GET'), oneOf([], 'KEEPTTL', ...expiries)],
  setex: ['text', seconds, text],
  psetex: ['text', milliseconds, text],
  setnx: ['missing', text],
  getset: ['text', text],
  getdel: ['text'],
  getex: ['text', oneOf([], 'PERSIST', ...expiries)],
  mget: ['text', moreKeys],
  mset: ['text', text, withValues(moreKeys)],
  msetnx: ['missing', text, withValues(moreKeys)],
  append: ['text', text],
  strlen: ['text'],
  getrange: ['text', offset, offset],
  substr: ['text', offset, offset],
  setrange: ['text', offset, text],
  incr: ['number'],
  decr: ['number'],
  incrby: ['number', integer],
  decrby: ['number', integer],
  incrbyfloat: ['number', decimal],
  expire: ['text', seconds, expiryCondition],
  pexpire: ['text', milliseconds, expiryCondition],
  expireat: ['text', timeIn(1_000), expiryCondition],
  pexpireat: ['text', timeIn(1), expiryCondition],
  persist: ['text'],
  ttl: ['text'],
  pttl: ['text'],
  expiretime: ['text'],
  pexpiretime: ['text'],
  del: ['text', moreKeys],
  unlink: ['text', moreKeys],
  exists: ['text', moreKeys],
  touch: ['text', moreKeys],
  type: ['hash'],
  rename: ['text', otherKey],
  renamenx: ['hash', otherKey],
  copy: ['set', otherKey, oneOf([], 'REPLACE')],
  hset: ['hash', withValues(fields)],
  hmset: ['hash', withValues(fields)],
  hsetnx: ['hash', field, text],
  hdel: ['hash', fields],
  hincrby: ['hash', field, integer],
  hincrbyfloat: ['hash', field, decimal],
  hget: ['hash', field],
  hmget: ['hash', fields],
  hgetall: ['hash'],
  hkeys: ['hash'],
  hvals: ['hash'],
  hlen: ['hash'],
  hexists: ['hash', field],
  hstrlen: ['hash', field],
  hscan: ['hash', oneOf('0'), scanOptions],
  sadd: ['set', fields],
  srem: ['set', fields],
  spop: ['set', allMembers],
  srandmember: ['set', allMembers],
  smembers: ['set'],
  scard: ['set'],
  sismember: ['set', field],
  smismember: ['set', fields],
  sscan: ['set', oneOf('0'), scanOptions],
  sunion: ['set', otherSet],
  sinter: ['set', otherSet],
  sdiff: ['set', otherKey],
  sunionstore: ['missing', otherSet, otherSet],
  sinterstore: ['missing', otherSet, otherSet],
  sdiffstore: ['missing', otherSet, otherKey],
  smove: ['set', otherKey, oneOf('a', 'absent')],
};

const ON_NAMESPACE: Readonly<Record<string, readonly Words[]>> = {
  scan: [oneOf('0'), oneOf([], ['MATCH', pattern], ['TYPE', 'hash']), oneOf(['COUNT', '1'], ['COUNT', INT64_MAX])],
  keys: [pattern],
  dbsize: [],
  flushdb: [],
  flushall: [],
};

/** Their replies depend on the time or on chance, which the comparison allows for only if they come alone. */
const ONLY_ALONE = new Set(['ttl', 'pttl', 'expiretime', 'pexpiretime', 'spop', 'srandmember']);
const COMBINABLE = Object.keys(ON_KEYS).filter((name) => !ONLY_ALONE.has(name));

function drawCommand(scope: Scope, name: string): { readonly key: string; readonly command: RedisCommand } {
  const [suits, ...words] = ON_KEYS[name] ?? [];
  const key = drawKey(scope, suits);
  return { key, command: [name, binary(key), ...words.flatMap((draw) => draw(scope))] };
}

/** Commands that often share a key, so that their changes are combined into one write. */
function drawCommands(scope: Scope): { readonly key: string; readonly commands: readonly RedisCommand[] } {
  const { draws } = scope;
  const first = draws.deal(COMBINABLE);
  const related = COMBINABLE.filter((name) => ON_KEYS[name]?.[0] === ON_KEYS[first]?.[0]);
  const { key, command } = drawCommand(scope, first);
  const later = times(draws.pick([0, 2, 20]), () => drawCommand(scope, draws.pick(related)).command);
  return { key, commands: [command, ...later] };
}

function combined(wrap: (commands: readonly RedisCommand[], key: string) => readonly RedisCommand[]): StepSource {
  return (scope) => {
    const { key, commands } = drawCommands(scope);
    return [{ kind: 'redis', key, commands: wrap(commands, binary(key)) }];
  };
}

/** Runs the commands in its arguments, each of which follows its number of words. */
const SCRIPT = `local replies, at = {}, 1
while at <= #ARGV do
  local count = tonumber(ARGV[at])
  replies[#replies + 1] = redis.pcall(unpack(ARGV, at + 1, at + count))
  at = at + count + 1
end
return replies`;
const SCRIPT_HASH = createHash('sha1').update(SCRIPT).digest('hex');

function script(name: string, source: string): StepSource {
  return combined((commands, key) => [
    ['script', 'load', SCRIPT],
    [name, source, '1', key, ...commands.flatMap((words) => [String(words.length), ...words])],
  ]);
}

/** Publishes a message to a subscriber on another node, and counts the subscribers. */
function channels(subscribe: string, publish: string, [list, count]: readonly [string, string]): StepSource {
  return (scope) => {
    const { draws } = scope;
    const channel = draws.from(CHANNELS);
    const commands = [
      [publish, channel, ...text(scope)],
      ['pubsub', list, ...pattern(scope)],
      ['pubsub', count, channel, ...times(draws.from(CHANNEL_COUNTS), (at) => `channel${at}`)],
      ['pubsub', 'numpat'],
    ];
    const listensAtEntry = draws.chance(0.5);
    return [{ kind: 'subscribed', key: scope.keys.text, subscribe: [subscribe, channel], commands, listensAtEntry }];
  };
}

const keyEvents: StepSource = (scope) => {
  const key = drawKey(scope);
  const subscribe = ['psubscribe', '__keyevent@0__:set'];
  return [{ kind: 'subscribed', key, subscribe, commands: [['set', binary(key), 'v']], listensAtEntry: true }];
};

/** By the name of a command. Some of them send further commands. */
export const REDIS_COMMANDS: Readonly<Record<string, StepSource>> = {
  ...Object.fromEntries(
    Object.keys(ON_KEYS).map((name): [string, StepSource] => [
      name,
      (scope) => {
        const { key, command } = drawCommand(scope, name);
        return [{ kind: 'redis', key, commands: [command] }];
      },
    ]),
  ),
  ...Object.fromEntries(
    Object.entries(ON_NAMESPACE).map(([name, words]): [string, StepSource] => [
      name,
      (scope) => [{ kind: 'redis', key: scope.keys.text, commands: [[name, ...words.flatMap((draw) => draw(scope))]] }],
    ]),
  ),
  multi: combined((commands) => [['multi'], ...commands, ['exec']]),
  watch: combined((commands, key) => [['watch', key], ['multi'], ...commands, ['exec']]),
  exec: combined((commands, key) => [['watch', key], ...commands.slice(0, 1), ['multi'], ...commands, ['exec']]),
  eval: script('eval', SCRIPT),
  eval_ro: script('eval_ro', SCRIPT),
  evalsha: script('evalsha', SCRIPT_HASH),
  evalsha_ro: script('evalsha_ro', SCRIPT_HASH),
  subscribe: channels('subscribe', 'publish', ['channels', 'numsub']),
  ssubscribe: channels('ssubscribe', 'spublish', ['shardchannels', 'shardnumsub']),
  psubscribe: channels('psubscribe', 'publish', ['channels', 'numsub']),
  'keyspace notifications': keyEvents,
};
