import { type Coroutine, toCoroutine } from '@meridian/core/base/coroutine';
import type { Client } from '../client.ts';
import { fixedReplyWork } from '../execution/work.ts';
import { RedisError, Rejection, type Reply, unsupported } from '../protocol/replies.ts';
import { type Command, keylessCommand, quoted } from './command.ts';

/** The Redis commands that Meridian rejects, grouped by reason. A test compares docs/guide/redis.md with this table. */
export const UNSUPPORTED: Readonly<Record<string, string>> = {
  'Meridian has no lists':
    'blmove blmpop blpop brpop brpoplpush lindex linsert llen lmove lmpop lpop lpos lpush lpushx lrange lrem lset ltrim rpop rpoplpush rpush rpushx sort sort_ro',
  'Meridian has no sorted sets':
    'bzmpop bzpopmax bzpopmin zadd zcard zcount zdiff zdiffstore zincrby zinter zintercard zinterstore zlexcount zmpop zmscore zpopmax zpopmin zrandmember zrange zrangebylex zrangebyscore zrangestore zrank zrem zremrangebylex zremrangebyrank zremrangebyscore zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan zscore zunion zunionstore',
  'Meridian has no streams':
    'xack xackdel xadd xautoclaim xclaim xdel xdelex xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange xsetid xtrim',
  'Meridian has no bitmaps, HyperLogLogs or geospatial indexes':
    'bitcount bitfield bitfield_ro bitop bitpos getbit setbit pfadd pfcount pfmerge geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore',
  'Meridian cannot move keys between databases': 'move swapdb',
  'only whole keys have a TTL':
    'hexpire hexpireat hexpiretime hgetex hpersist hpexpire hpexpireat hpexpiretime hpttl hsetex httl',
  'Meridian has no Redis functions; use EVAL': 'fcall fcall_ro',
  'acknowledged writes are already on disk; to wait for other regions too, use a strong namespace': 'wait waitaof',
  'Meridian has no Redis admin commands; use the meridian command line':
    'acl bgrewriteaof bgsave commandlog debug dump failover lastsave latency memory migrate monitor object psync replicaof restore save shutdown slaveof slowlog sync',
  'each node serves all keys, so clients connect to it as to a single server': 'asking cluster sentinel',
  'it is not implemented': 'delex delifeq digest hgetdel hrandfield lcs msetex randomkey sintercard',
};

export const NO_MODULES = 'Meridian has no modules';

const REASONS: ReadonlyMap<string, string> = new Map(
  Object.entries(UNSUPPORTED).flatMap(([reason, names]) => names.split(' ').map((name) => [name, reason] as const)),
);

/** `undefined` for a name that is not a Redis command either, as far as Meridian knows. */
export function whyUnsupported(name: string): string | undefined {
  // Module commands have names such as JSON.SET.
  return name.includes('.') ? NO_MODULES : REASONS.get(name);
}

/**
 * These commands are rejected with Redis's own `ERR` code, because clients send them to detect the kind of server, and
 * expect that code. `other` stands for all commands that Redis also lacks.
 */
const PROBES: ReadonlySet<string> = new Set(['asking', 'cluster', 'sentinel', 'other']);

/**
 * Counts the rejection, and returns its error. The message says "unknown command" as in Redis, because clients match on these
 * words. `metricLabel` must be a name from the code, so that clients cannot make the metric's cardinality unbounded.
 */
export function rejectUnsupported(
  { frontEnd }: Client,
  metricLabel: string,
  reason: string,
  sentName = metricLabel.toUpperCase(),
): RedisError {
  frontEnd.unsupportedCommandCounts.set(metricLabel, (frontEnd.unsupportedCommandCounts.get(metricLabel) ?? 0) + 1);
  const detail = `unknown command ${quoted(sentName)}: ${reason}.`;
  return PROBES.has(metricLabel) ? new Rejection(metricLabel, `ERR ${detail}`) : unsupported(metricLabel, detail);
}

/**
 * Clients try these subcommands of `CLIENT` on each connection, and work without them. So their rejections are not counted.
 * `maint_notifications` asks for a `MOVING` notice before a restart. Nodes send none, because node-redis would continue on a
 * new connection without its `WATCH` and `SELECT`.
 */
const OPTIONAL_SUBCOMMANDS: readonly string[] = ['capa', 'maint_notifications'];

/** @throws RedisError unless `sentName` is one of the `subcommands` of the command `name` */
export function checkSubcommand(client: Client, name: string, subcommands: readonly string[], sentName: string): void {
  const word = sentName.toLowerCase();
  if (subcommands.includes(word)) return;
  if (OPTIONAL_SUBCOMMANDS.includes(word)) throw new RedisError(`ERR unknown subcommand ${quoted(sentName)}`);
  throw rejectUnsupported(
    client,
    name,
    `Meridian has only ${subcommands.join(', ').toUpperCase()}`,
    `${name.toUpperCase()} ${sentName}`,
  );
}

type Subcommand = (args: readonly string[], client: Client) => Reply | Coroutine<Reply>;

/** A command such as `CLIENT`, whose first argument is a subcommand. */
export function withSubcommands(name: string, subcommands: Readonly<Record<string, Subcommand>>): Command {
  const names = Object.keys(subcommands);
  return {
    ...keylessCommand(-2, function* ([sentName = '', ...args], client) {
      checkSubcommand(client, name, names, sentName);
      return fixedReplyWork(yield* toCoroutine((subcommands[sentName.toLowerCase()] as Subcommand)(args, client)));
    }),
    subcommands: names,
  };
}
