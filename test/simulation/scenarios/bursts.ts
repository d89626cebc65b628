// Many scripts arrive for the same strong keys at once, with the demo's delays. They share commits, and each must end as it would alone.

import { deepStrictEqual, ok } from 'node:assert';
import { permissionsOf } from '@meridian/core/cluster/access/permissions';
import { AccessLog } from '@meridian/server/node/access/access-log';
import { guardedService } from '@meridian/server/node/access/guarded-service';
import type { Updater } from '@meridian/server/node/service/key-values';
import type { RequestOptions } from '@meridian/server/node/service/request';
import type { Service } from '@meridian/server/node/service/service';
import {
  type KeysUpdater,
  type KeyUpdateWrite,
  OptimisticReadDeclined,
} from '@meridian/server/node/service/several-keys';
import { codeOf, type TestCluster, valuesOf } from '../../../packages/server/src/node/cluster.testing.ts';
import { isAccept } from '../../../packages/server/src/node/strong/registers/register-messages.testing.ts';
import { NODES, strongOptions } from '../../../packages/server/src/node/strong/registers/strong-cluster.testing.ts';
import {
  inBank,
  msOf,
  rttMs,
  withDemoDelays,
} from '../../../packages/server/src/node/strong/transactions/transactions.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { connectToRedis } from '../workloads/mixed/redis-front-end.ts';

type Command = readonly string[];

const TRIP_MS = rttMs('ap-1', 'us-1');
const QUIET = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

const inDemo = (play: (cluster: TestCluster) => Promise<void>, settings = {}) => inBank(play, settings, withDemoDelays);
const optionsOf = (more: Partial<RequestOptions> = {}) => strongOptions({ timeoutMs: 5_000, ...more });
const times = <Item>(length: number, make: (at: number) => Item) => Array.from({ length }, (_none, at) => make(at));
const multi = (...commands: readonly Command[]): readonly Command[] => [['MULTI'], ...commands, ['EXEC']];
const stored = async (cluster: TestCluster) => (await cluster.get('us-1', 'k', { in: 'bank', level: 'strong' }))[0];

function connect(cluster: TestCluster, node = 'ap-1') {
  return connectToRedis(cluster.node(node), new SeededRandom(1), 'bank', optionsOf());
}

/** Its result is the new text. */
function appending(letter: string, ttlSeconds?: number): Updater<string> {
  return {
    decide: (found) => {
      const result = (valuesOf(found)[0] ?? '') + letter;
      const value = { body: Buffer.from(result), contentType: 'text/plain', ttlSeconds };
      return { result, mutation: { kind: 'put', value } };
    },
  };
}

const READING: Updater<string> = { decide: (found) => ({ result: valuesOf(found)[0] ?? '' }) };

/** The result of an update in Tokyo, or the code of its error. */
async function update(
  cluster: TestCluster,
  updater: Updater<string>,
  options: Partial<RequestOptions> = {},
  { keyValues }: Service = cluster.node('ap-1').service,
): Promise<unknown> {
  const updating = keyValues.update('bank', 'k', updater, optionsOf(options));
  return updating.catch(() => codeOf(updating));
}

/** Begins the calls in their order while an update that writes nothing holds the key, so that all of them queue up. */
async function inOneBurst(cluster: TestCluster, calls: readonly (() => Promise<unknown>)[]): Promise<unknown[]> {
  const holding = update(cluster, READING);
  const results = await Promise.all(calls.map((call, at) => cluster.time.sleep(1 + at).then(call)));
  await holding;
  return results;
}

function updatesInOneBurst(cluster: TestCluster, updaters: readonly Updater<string>[]): Promise<unknown[]> {
  return inOneBurst(
    cluster,
    updaters.map((updater) => () => update(cluster, updater)),
  );
}

async function countAt(cluster: TestCluster, nodes: readonly string[], tripsMax: number): Promise<void> {
  const counts: unknown[] = [];
  const count = async (node: string) =>
    counts.push(await connect(cluster, node)(...multi(['INCR', 'k'], ['EXPIRE', 'k', '60'])));
  const ms = await msOf(cluster, () => Promise.all(nodes.flatMap((node) => times(60, () => count(node)))));
  const expected = times(60 * nodes.length, (at) => String([at + 1, 1]));
  deepStrictEqual(new Set(counts.map(String)), new Set(expected));
  ok(ms < tripsMax * TRIP_MS, `the burst takes ${ms} ms`);
  deepStrictEqual(await stored(cluster), String(expected.length));
  ok(Number(await connect(cluster)(['TTL', 'k'])) > 50, 'the TTL is lost');
}

export function aRateLimiterInOneRegion(): Promise<void> {
  return inDemo((cluster) => countAt(cluster, ['ap-1'], 4));
}

export function aRateLimiterInAllRegions(): Promise<void> {
  return inDemo((cluster) => countAt(cluster, NODES, 16));
}

/** Each request reads the counter of the last window, and increments that of the present one. Every other one names them in reverse. */
async function slideAt(cluster: TestCluster, nodes: readonly string[], tripsMax: number): Promise<void> {
  const script = "return redis.call('GET', ARGV[1]) / 2 + redis.call('INCR', ARGV[2])";
  await connect(cluster)(['SET', 'last', '2000']);
  const counts: unknown[] = [];
  const count = async (node: string, keys: readonly string[]) =>
    counts.push(await connect(cluster, node)(['EVAL', script, '2', ...keys, 'last', 'k']));
  const burst = (node: string) => times(60, (at) => count(node, at % 2 ? ['k', 'last'] : ['last', 'k']));
  const ms = await msOf(cluster, () => Promise.all(nodes.flatMap(burst)));
  deepStrictEqual(new Set(counts), new Set(times(60 * nodes.length, (at) => 1001 + at)));
  deepStrictEqual(await stored(cluster), String(counts.length));
  ok(ms < tripsMax * TRIP_MS, `the burst takes ${ms} ms`);
}

export function aSlidingWindowInOneRegion(): Promise<void> {
  return inDemo((cluster) => slideAt(cluster, ['ap-1'], 3));
}

export function aSlidingWindowInAllRegions(): Promise<void> {
  return inDemo((cluster) => slideAt(cluster, NODES, 20));
}

/** Increments the first of its keys, and returns that count or the code of its error. Each run takes 20 ms, as a script on a busy node can. */
function countSlowly(
  { time }: TestCluster,
  { severalKeys }: Service,
  read: readonly string[],
  options: Partial<RequestOptions> = {},
): Promise<unknown> {
  const decide: KeysUpdater<number>['decide'] = async ([found]) => {
    await time.sleep(20);
    const result = Number(valuesOf(found!)[0] ?? 0) + 1;
    const value = { body: Buffer.from(String(result)), contentType: 'text/plain' };
    return { result, writes: [{ key: read[0]!, mutation: { kind: 'put', value } }] };
  };
  const updating = severalKeys.update('bank', { read }, { decide }, optionsOf(options));
  return updating.catch(() => codeOf(updating));
}

/** Messages and syncs are slow too. A batch ends before all waiting scripts have run, so each region needs several commits. */
export function aSlidingWindowOnBusyNodes(): Promise<void> {
  return inDemo(async (cluster) => {
    const { network } = cluster.simulated;
    network.delayMs = (from, to) => rttMs(from, to) / 2 + 10;
    network.weather = { ...network.weather, jitterMs: 10 };
    for (const node of NODES) cluster.disk(node).slowness = 3;
    for (let round = 0; round < 8; round++) {
      const keys = [`present ${round}`, `last ${round}`];
      const burst = (node: string) => times(20, () => countSlowly(cluster, cluster.node(node).service, keys));
      const counts: unknown[] = [];
      const ms = await msOf(cluster, async () => counts.push(...(await Promise.all(NODES.flatMap(burst)))));
      deepStrictEqual(new Set(counts), new Set(times(60, (at) => at + 1)));
      ok(ms < 3_700, `round ${round} takes ${ms} ms`);
    }
  });
}

/** Each request increments the counter of its user and a global one, by a script or a MULTI. One user's counter is no number. */
async function countUsersAt(
  cluster: TestCluster,
  nodes: readonly string[],
  users: readonly string[],
  tripsMax: number,
): Promise<void> {
  const script = "return {redis.call('INCR', KEYS[1]), redis.call('INCR', KEYS[2])}";
  const broken = users[6]!;
  await cluster.put('ap-1', broken, 'text', { in: 'bank' });
  const count = (user: string, at: number) =>
    connect(
      cluster,
      nodes[at % nodes.length],
    )(...(at % 2 ? multi(['INCR', user], ['INCR', 'k']) : [['EVAL', script, '2', user, 'k']]));
  const replies: unknown[] = [];
  const ms = await msOf(cluster, async () => replies.push(...(await Promise.all(users.map(count)))));
  deepStrictEqual(replies.splice(6, 1), ['-ERR']);
  deepStrictEqual(new Set(replies.map(String)), new Set(times(users.length - 1, (at) => `1,${at + 1}`)));
  ok(ms < tripsMax * TRIP_MS, `the burst takes ${ms} ms`);
  const counts = await Promise.all(users.map((user) => connect(cluster, 'eu-1')(['GET', user])));
  deepStrictEqual(
    counts,
    users.map((user) => (user === broken ? 'text' : '1')),
  );
}

/** They are more than one transaction may have keys. */
export function usersAndAGlobalKeyInOneRegion(): Promise<void> {
  return inDemo((cluster) =>
    countUsersAt(
      cluster,
      ['ap-1'],
      times(110, (at) => `user ${at}`),
      6,
    ),
  );
}

export function usersAndAGlobalKeyInAllRegions(): Promise<void> {
  return inDemo((cluster) =>
    countUsersAt(
      cluster,
      NODES,
      times(30, (at) => `user ${at}`),
      12,
    ),
  );
}

/** The version of the global key counts its commits: the first update, and then as many as fit into a transaction. */
export function batchesKeepTheLimitsOfATransaction(): Promise<void> {
  return inDemo(async (cluster) => {
    const version = async () =>
      Number((await cluster.node('ap-1').service.keyValues.get('bank', 'k', optionsOf())).head.version);
    const commitsOf = async (users: readonly string[]): Promise<number> => {
      const before = await version();
      await Promise.all(users.map((user) => connect(cluster)(...multi(['INCR', 'k'], ['GET', user]))));
      return (await version()) - before;
    };
    await connect(cluster)(['SET', 'k', '0']);
    deepStrictEqual(await commitsOf(times(101, String)), 3);
    deepStrictEqual(await commitsOf(times(20, (at) => String(at).padEnd(1_000, '.'))), 3);
    deepStrictEqual(await stored(cluster), '121');
  });
}

/** The second update overlaps with the first and the third, but these two have no key in common. */
export function aChainOfKeysIsNotOneQueue(): Promise<void> {
  return inDemo(async (cluster) => {
    const { service } = cluster.node('ap-1');
    const decide = () => cluster.time.sleep(3_000).then(() => ({ result: '', writes: [] }));
    const slow = service.severalKeys.update('bank', { read: ['a', 'b'] }, { decide }, optionsOf());
    const waiting = countSlowly(cluster, service, ['b', 'c']);
    for (const keys of [
      ['c', 'd'],
      ['e', 'c'],
    ]) {
      const ms = await msOf(cluster, () => countSlowly(cluster, service, keys));
      ok(ms < 1_000, `an unrelated update has waited for ${ms} ms`);
    }
    deepStrictEqual(await Promise.all([slow, waiting]), ['', 1]);
  });
}

/** The second update arrives while its queue waits for `k`. It must not run before the update that holds its other key has ended. */
export function aLateUpdateTakesItsOwnLocks(): Promise<void> {
  return inDemo(async (cluster) => {
    const { service } = cluster.node('ap-1');
    const holding = (key: string, ms: number) => {
      const decide = () => cluster.time.sleep(ms).then(() => ({ result: '' }));
      return service.keyValues.update('bank', key, { decide }, optionsOf());
    };
    const held = Promise.all([holding('k', 100), holding('m', 3_000)]);
    const waits = async (key: string) => (await msOf(cluster, () => countSlowly(cluster, service, ['k', key]))) > 3_000;
    deepStrictEqual(await Promise.all([waits('l'), waits('m')]), [false, true]);
    await held;
  });
}

/** Two of the three replicas of one user's key are down. */
export function anUnavailableKeyFailsOnlyItsUpdate(): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const { service } = cluster.node('ap-1');
    const storesOf = async (key: string) =>
      (await service.inspection.inspect('bank', key, optionsOf())).replicas.map(({ store }) => store);
    const down = (await storesOf('lost')).filter((store) => store !== 'ap-1');
    const available: string[] = [];
    for (let at = 0; available.length < 4; at++)
      if (!(await storesOf(`k${at}`)).some((store) => down.includes(store))) available.push(`k${at}`);
    const [global = '', ...users] = available;
    for (const store of down) cluster.crash(store);
    await cluster.settle();
    const keys = [users[0]!, users[1]!, 'lost', users[2]!];
    const counts = await Promise.all(keys.map((key) => countSlowly(cluster, service, [global, key])));
    deepStrictEqual(counts, [1, 2, 'QUORUM_UNAVAILABLE', 3]);
  };
  const placement = { us: 1, eu: 1, ap: 1 };
  return inBank(play, { placement }, withDemoDelays, { us: 2, eu: 2, ap: 1 });
}

/** Each pair of keys overlaps with both others, and their orders form a cycle. */
export function multiOnOverlappingKeys(): Promise<void> {
  const sets = [['k', 'l'], ['l', 'm'], ['m', 'k'], ['m', 'l', 'k'], ['k']];
  return inDemo(async (cluster) => {
    const counts: string[] = [];
    const count = async (keys: readonly string[]) => {
      const reply = await connect(cluster)(...multi(...keys.map((key) => ['INCR', key])));
      ok(Array.isArray(reply), `EXEC has returned ${String(reply)}`);
      counts.push(...keys.map((key, at) => `${key} ${reply[at]}`));
    };
    await Promise.all(times(20, () => sets.map(count)).flat());
    const expected = Object.entries({ k: 80, l: 60, m: 60 }).flatMap(([key, n]) =>
      times(n, (at) => `${key} ${at + 1}`),
    );
    deepStrictEqual(counts.sort(), expected.sort());
  });
}

/** Appends a letter to `k`, and does `more` to other keys. Its result is the new text, or the code of its error. */
function updateBoth(
  cluster: TestCluster,
  letter: string,
  more: readonly KeyUpdateWrite[] = [],
  options: Partial<RequestOptions> = {},
): Promise<unknown> {
  const decide: KeysUpdater<string>['decide'] = async ([found], namespace) => {
    const { result, mutation } = await appending(letter).decide(found!, namespace);
    return { result, writes: [{ key: 'k', mutation }, ...more] };
  };
  const { severalKeys } = cluster.node('ap-1').service;
  const updating = severalKeys.update('bank', { read: ['k', 'l'] }, { decide }, optionsOf(options));
  return updating.catch(() => codeOf(updating));
}

export function aScriptThatFailsOnItsSecondKey(): Promise<void> {
  return inDemo(
    async (cluster) => {
      await cluster.put('ap-1', 'l', 'text', { in: 'bank' });
      const value = { body: Buffer.alloc(20_000), contentType: 'text/plain' };
      const calls = [
        () => updateBoth(cluster, 'a'),
        () => updateBoth(cluster, 'x', [{ key: 'l', edits: [{ kind: 'increment', by: 1 }] }]),
        () => updateBoth(cluster, 'y', [{ key: 'l', mutation: { kind: 'put', value } }]),
        () => updateBoth(cluster, 'b', [{ key: 'l', mutation: { kind: 'delete' } }]),
        () => updateBoth(cluster, 'c'),
      ];
      deepStrictEqual(await inOneBurst(cluster, calls), ['a', 'WRONG_TYPE', 'QUOTA_EXCEEDED', 'ab', 'abc']);
      deepStrictEqual(await connect(cluster, 'eu-1')(['MGET', 'k', 'l']), ['abc', null]);
    },
    { quotaBytes: 10_000 },
  );
}

/** A client that may only read `l` takes no lock on it. Another client, which may write `l`, must not share its queue and skip that lock. */
export function onlyAReadOnlyKeyIsNotWaitedFor(): Promise<void> {
  return inDemo(async (cluster) => {
    const { time } = cluster;
    const decide = () => time.sleep(3_000).then(() => ({ result: '' }));
    const holding = cluster.node('ap-1').service.keyValues.update('bank', 'l', { decide }, optionsOf());
    const waits = async (options: Partial<RequestOptions>) =>
      (await msOf(cluster, () => updateBoth(cluster, 'a', [], options))) > 3_000;
    deepStrictEqual(await Promise.all([waits({ readOnlyKeys: ['l'] }), waits({})]), [false, true]);
    deepStrictEqual(await stored(cluster), 'aa');
    await holding;
  });
}

/** Nor must the client that may only read `a` queue up behind one that waits for it. */
export function aReadOnlyKeyIsNotWaitedForBehindOthers(): Promise<void> {
  return inDemo(async (cluster) => {
    const { service } = cluster.node('ap-1');
    const decide = () => cluster.time.sleep(3_000).then(() => ({ result: '' }));
    const holding = service.keyValues.update('bank', 'a', { decide }, optionsOf());
    const count = (options: Partial<RequestOptions>) => countSlowly(cluster, service, ['k', 'a'], options);
    deepStrictEqual(await Promise.all([count({}), count({ readOnlyKeys: ['a'] })]), [2, 1]);
    await holding;
  });
}

export function aScriptThatHasWaitedTooLongForOneKey(): Promise<void> {
  return inDemo(async (cluster) => {
    const slow = update(cluster, { decide: () => cluster.time.sleep(6_000).then(() => ({ result: '' })) });
    const early = updateBoth(cluster, 'early');
    await cluster.time.sleep(3_000);
    deepStrictEqual(await Promise.all([early, updateBoth(cluster, 'late')]), ['RATE_LIMITED', 'late']);
    await slow;
  });
}

export function scriptsOnAHash(): Promise<void> {
  const script = "redis.call('HSET', KEYS[1], ARGV[1], 1) return redis.call('HLEN', KEYS[1])";
  return inDemo(async (cluster) => {
    const adding = times(40, (at) => () => connect(cluster)(['EVAL', script, '1', 'k', `field-${at}`]));
    deepStrictEqual(
      await inOneBurst(cluster, adding),
      times(40, (at) => at + 1),
    );
    deepStrictEqual(await connect(cluster, 'eu-1')(['HLEN', 'k']), 40);
  });
}

export function failuresStayWithTheirCallers(): Promise<void> {
  return inDemo(
    async (cluster) => {
      const permissions = permissionsOf([{ verbs: ['read', 'write'], namespace: 'bank', prefix: '' }]);
      const log = new AccessLog(QUIET, cluster.member('ap-1').process!.clock, 'enforce');
      const client = { name: 'writer', roles: [], isAuthenticated: true, permissions };
      const mayNotDelete = guardedService(cluster.node('ap-1').service, client, 'enforce', log);
      const failing = [
        () => update(cluster, { decide: () => ({ result: '', mutation: { kind: 'delete' } }) }, {}, mayNotDelete),
        () => update(cluster, { decide: () => ({ result: '', edits: [{ kind: 'increment', by: 1 }] }) }),
        () => update(cluster, appending('x'.repeat(20_000))),
        () => connect(cluster)(['EVAL', "error('broken')", '1', 'k']),
      ];
      const calls = failing.flatMap((fail) => [() => update(cluster, appending('a')), fail]);
      const results: unknown[] = [];
      const ms = await msOf(cluster, async () => results.push(...(await inOneBurst(cluster, calls))));
      deepStrictEqual(results, ['a', 'FORBIDDEN', 'aa', 'WRONG_TYPE', 'aaa', 'QUOTA_EXCEEDED', 'aaaa', '-ERR']);
      ok(ms < 4 * TRIP_MS, `the burst takes ${ms} ms`);
      deepStrictEqual(await stored(cluster), 'aaaa');
    },
    { quotaBytes: 10_000 },
  );
}

/** The quota is lowered after the second update has been checked against it. */
export function aRejectedCommitFailsOnlyItsCause(): Promise<void> {
  return inDemo(async (cluster) => {
    const { namespaces } = cluster.node('ap-1').service;
    const lowering: Updater<string> = {
      decide: async (found, namespace) => {
        await namespaces.put('bank', { mode: 'strong', quotaBytes: 10_000 }, optionsOf());
        return READING.decide(found, namespace);
      },
    };
    const results = await updatesInOneBurst(cluster, [appending('a'), appending('x'.repeat(20_000)), lowering]);
    deepStrictEqual(results, ['a', 'QUOTA_EXCEEDED', 'a']);
  });
}

export function aReadThatFailsForItsCaller(): Promise<void> {
  return inDemo(async (cluster) => {
    const withoutMemory = { ...appending('x'), schedule: () => Promise.reject(new Error('no memory')) };
    const caught = () =>
      cluster.node('ap-1').service.keyValues.update('bank', 'k', withoutMemory, optionsOf()).catch(String);
    const results = await inOneBurst(cluster, [caught, () => update(cluster, appending('a')), caught]);
    deepStrictEqual(results, ['Error: no memory', 'a', 'Error: no memory']);
  });
}

export function watchSeesTheScriptsBeforeIt(): Promise<void> {
  return inDemo(async (cluster) => {
    await cluster.put('ap-1', 'k', 'old', { in: 'bank' });
    const clients = times(3, () => connect(cluster));
    for (const redis of clients) await redis(['WATCH', 'k']);
    const setting = clients.map((redis, at) => () => redis(...multi(['SET', 'k', `new ${at}`])));
    deepStrictEqual(await inOneBurst(cluster, setting), [['+OK'], null, null]);
  });
}

export function watchSeesAKeyThatCameAndWent(): Promise<void> {
  return inDemo(async (cluster) => {
    const redis = connect(cluster);
    await redis(['WATCH', 'k']);
    const deleting: Updater<string> = { decide: () => ({ result: 'deleted', mutation: { kind: 'delete' } }) };
    deepStrictEqual(await updatesInOneBurst(cluster, [appending('a'), deleting]), ['a', 'deleted']);
    deepStrictEqual(await redis(...multi(['SET', 'k', 'mine'])), null);
  });
}

/** Only Tokyo's own store accepts the commit, so it may or may not take effect. */
export function anUnknownOutcomeIsThatOfTheWriters(): Promise<void> {
  return inDemo(async (cluster) => {
    cluster.passes = (from, _to, message) => from !== 'ap-1' || !isAccept(message);
    const results = await updatesInOneBurst(cluster, [appending('a'), READING, appending('b')]);
    deepStrictEqual(results, ['OUTCOME_UNKNOWN', 'RATE_LIMITED', 'OUTCOME_UNKNOWN']);
    cluster.passes = () => true;
    await cluster.settle();
    ok([undefined, 'ab'].includes(await stored(cluster)), 'a part of the batch was applied');
  });
}

export function anUpdateThatHasWaitedTooLong(): Promise<void> {
  return inDemo(async (cluster) => {
    const slow = update(cluster, { decide: () => cluster.time.sleep(6_000).then(() => ({ result: '' })) });
    const early = update(cluster, appending('early'));
    await cluster.time.sleep(3_000);
    deepStrictEqual(await Promise.all([early, update(cluster, appending('late'))]), ['RATE_LIMITED', 'late']);
    await slow;
  });
}

/** Another region writes during each attempt, until the first of two updates has run out of time. */
export function eachUpdateHasItsOwnDeadline(): Promise<void> {
  return inDemo(async (cluster) => {
    const { time } = cluster;
    const slow = update(cluster, { decide: () => time.sleep(4_000).then(() => ({ result: '' })) });
    const untilMs = time.nowMs + 5_000;
    const early = update(cluster, appending('early'));
    await time.sleep(3_000);
    const overtaken: Updater<string> = {
      decide: async (found, namespace) => {
        while (time.nowMs < untilMs) await cluster.put('us-1', 'k', 'theirs ', { in: 'bank' });
        return appending('late').decide(found, namespace);
      },
    };
    deepStrictEqual(await Promise.all([early, update(cluster, overtaken)]), ['RATE_LIMITED', 'theirs late']);
    await slow;
  });
}

export function slowScriptsDoNotDelayEarlierOnes(): Promise<void> {
  return inDemo(async (cluster) => {
    const { time } = cluster;
    const { severalKeys } = cluster.node('ap-1').service;
    // As a long Lua script does, it gives up on an optimistic read.
    const script = (ms: number) => () => {
      const decide: KeysUpdater<string>['decide'] = async (_found, _namespace, isOptimistic) => {
        if (isOptimistic) throw new OptimisticReadDeclined();
        return time.sleep(ms).then(() => ({ result: 'done', writes: [] }));
      };
      return severalKeys.update('bank', { read: ['k'] }, { decide }, optionsOf());
    };
    const slow: Updater<string> = { decide: () => time.sleep(200).then(() => ({ result: 'slow' })) };
    const timed = () => msOf(cluster, () => update(cluster, appending('a'))).then((ms) => ms < 1_500);
    deepStrictEqual(await inOneBurst(cluster, [script(1), timed, script(2_000)]), ['done', true, 'done']);
    const results = await inOneBurst(cluster, [timed, ...times(10, () => () => update(cluster, slow))]);
    deepStrictEqual(results, [true, ...times(10, () => 'slow')]);
  });
}

export function valuesThatExpireWithinABatch(): Promise<void> {
  return inDemo(async (cluster) => {
    const slowly = (updater: Updater<string>): Updater<string> => ({
      decide: (found, namespace) => cluster.time.sleep(20).then(() => updater.decide(found, namespace)),
    });
    deepStrictEqual(await updatesInOneBurst(cluster, [appending('a', 0.001), slowly(READING), READING]), ['a', '', '']);
    const value = { body: Buffer.from('x'), contentType: 'text/plain', expiresAtMs: 1 };
    const expired: Updater<string> = { decide: () => ({ result: '', mutation: { kind: 'put', value } }) };
    deepStrictEqual(await updatesInOneBurst(cluster, [appending('b'), expired]), ['b', 'RATE_LIMITED']);
  });
}

/** The version of a key counts its commits. */
export function batchesAreBounded(): Promise<void> {
  return inDemo(async (cluster) => {
    const version = async () =>
      Number((await cluster.node('ap-1').service.keyValues.get('bank', 'k', optionsOf())).head.version);
    const commitsOf = async (count: number, updater: Updater<string>): Promise<number> => {
      const before = await version();
      await Promise.all([update(cluster, READING), ...times(count, () => update(cluster, updater))]);
      return (await version()) - before;
    };
    await update(cluster, appending('a'));
    deepStrictEqual(await commitsOf(600, appending('a')), 3);
    const value = { body: Buffer.alloc(400_000, 'a'), contentType: 'text/plain' };
    deepStrictEqual(await commitsOf(6, { decide: () => ({ result: '', mutation: { kind: 'put', value } }) }), 2);
  });
}

export function anIdempotencyKeyBelongsToOneUpdate(): Promise<void> {
  return inDemo(async (cluster) => {
    const conditions = { idempotencyKey: 'once' };
    const value = { body: Buffer.from('set'), contentType: 'text/plain' };
    const setting = () =>
      update(cluster, { decide: () => ({ result: '', mutation: { kind: 'put', value } }) }, { conditions });
    await inOneBurst(cluster, [() => update(cluster, appending('a')), setting, () => update(cluster, appending('b'))]);
    await setting();
    deepStrictEqual(await stored(cluster), 'setb');
  });
}

export function aPlainWriteGetsItsTurn(): Promise<void> {
  return inDemo(async (cluster) => {
    const endMs = cluster.time.nowMs + 3_000;
    const streams = times(4, async (at) => {
      await cluster.time.sleep(50 * at);
      while (cluster.time.nowMs < endMs) await update(cluster, appending('a'));
    });
    await cluster.time.sleep(500);
    const ms = await msOf(cluster, () => connect(cluster)(['SET', 'k', 'plain']));
    ok(ms < 3 * TRIP_MS, `a write has waited for ${ms} ms`);
    await Promise.all(streams);
  });
}
