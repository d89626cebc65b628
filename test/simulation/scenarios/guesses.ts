// Tokyo has not heard of the last write of a key, so its optimistic reads are stale. No caller may notice that.

import { deepStrictEqual, rejects } from 'node:assert';
import { MeridianError } from '@meridian/core/base/errors';
import type { KeyReadResult, UpdaterDecision } from '@meridian/server/node/service/key-values';
import { type Regions, THREE_REGIONS, valuesOf } from '../../../packages/server/src/node/cluster.testing.ts';
import type { NamespaceChange } from '../../../packages/server/src/node/service/namespaces.ts';
import {
  isAccept,
  isChosenNotice,
} from '../../../packages/server/src/node/strong/registers/register-messages.testing.ts';
import {
  acceptedAtUsOnly,
  EXACT,
  onStrongCluster,
  type StrongClients,
  strongOptions,
} from '../../../packages/server/src/node/strong/registers/strong-cluster.testing.ts';
import { SeededRandom } from '../ports/seeded-random.ts';
import { connectToRedis } from '../workloads/mixed/redis-front-end.ts';

const GUESS = { allowsOptimisticRead: true };

/** Tokyo has `old` for the key `k`, which is `new` by now. */
function whileBehind(play: (clients: StrongClients) => Promise<void>, settings: NamespaceChange = {}): Promise<void> {
  return onStrongCluster(THREE_REGIONS, settings, async (clients, cluster) => {
    await clients.put('us-1', 'k', 'old');
    await cluster.time.sleep(1_000);
    cluster.passes = (_from, to, message) => to !== 'ap-1' || !(isAccept(message) || isChosenNotice(message));
    await clients.put('us-1', 'k', 'new');
    deepStrictEqual(await trySeparator(clients, 'ap-1'), 'guess old');
    await play(clients);
  });
}

async function trySeparator(clients: StrongClients, node: string, key = 'k'): Promise<string> {
  const response = await clients.read(node, key, GUESS);
  return `${response.head.isOptimistic ? 'guess' : 'read'} ${valuesOf(response)[0]}`;
}

/** Updates `k` in Tokyo, and returns the result and the values that `decide` has got. */
async function update(
  clients: StrongClients,
  decide: (text: string) => UpdaterDecision<string>,
): Promise<readonly string[]> {
  const seen: string[] = [];
  const noting = (found: KeyReadResult) => {
    seen.push(valuesOf(found)[0] ?? '');
    return decide(seen.at(-1) as string);
  };
  const { keyValues } = clients.cluster.node('ap-1').service;
  return [await keyValues.update(EXACT, 'k', { decide: noting }, strongOptions()), ...seen];
}

function putting(text: string): UpdaterDecision<string> {
  return {
    result: 'written',
    mutation: { kind: 'put', value: { body: Buffer.from(text), contentType: 'text/plain' } },
  };
}

function redisIn({ cluster }: StrongClients, node: string) {
  return connectToRedis(cluster.node(node), new SeededRandom(1), EXACT, strongOptions());
}

export function anUpdateThatWrites(): Promise<void> {
  return whileBehind(async (clients) => {
    deepStrictEqual(await update(clients, (text) => putting(`${text}er`)), ['written', 'old', 'new']);
    deepStrictEqual(await clients.get('us-1', 'k'), 'newer');
  });
}

export function anUpdateThatWritesNothing(): Promise<void> {
  return whileBehind(async (clients) => {
    deepStrictEqual(await update(clients, (result) => ({ result })), ['new', 'old', 'new']);
  });
}

export function anUpdateThatThrows(): Promise<void> {
  return whileBehind(async (clients) => {
    const throwing = (text: string): never => {
      throw new MeridianError('WRONG_TYPE', text);
    };
    await rejects(update(clients, throwing), { message: 'new' });
  });
}

export function anUpdateBeyondTheQuota(): Promise<void> {
  const large = Array.from({ length: 4_000 }, (_none, at) => Math.sin(at)).join();
  return whileBehind(
    async (clients) => {
      const decide = (text: string) => putting(text === 'old' ? large : 'small');
      deepStrictEqual(await update(clients, decide).catch(String), ['written', 'old', 'new']);
      await rejects(
        update(clients, () => putting(large)),
        { code: 'QUOTA_EXCEEDED' },
      );
    },
    { quotaBytes: 10_000 },
  );
}

export function aRightGuessIsDecidedOnce(): Promise<void> {
  return onStrongCluster(THREE_REGIONS, {}, async (clients) => {
    await clients.put('ap-1', 'k', 'one');
    deepStrictEqual(await update(clients, (result) => ({ result })), ['one', 'one']);
  });
}

/**
 * The run on the optimistic read asks for a further key. The run on the true value must not take that for a key which was read, and is
 * empty.
 */
export function aScriptThatFindsItsKeys(): Promise<void> {
  return whileBehind(async (clients) => {
    await clients.put('us-1', 'old', 'there');
    deepStrictEqual(await redisIn(clients, 'ap-1')(['EVAL', "return redis.call('GET', 'old')", '1', 'k']), 'there');
  });
}

export function aWatchThatIsAheadOfTheGuess(): Promise<void> {
  return whileBehind(async (clients) => {
    const redis = redisIn(clients, 'ap-1');
    deepStrictEqual(await redis(['WATCH', 'k'], ['MULTI'], ['APPEND', 'k', 'er'], ['EXEC']), [5]);
  });
}

export function severalKeysOfATransaction(): Promise<void> {
  return whileBehind(async ({ cluster }) => {
    const read = async (...operations: readonly object[]) => {
      const asked = { operations: operations.map((more) => ({ key: 'k', action: 'get' as const, ...more })) };
      const { transactions } = cluster.node('ap-1').service;
      const { results, isOptimistic } = await transactions.run(
        EXACT,
        { ...asked, forUpdate: true },
        strongOptions(GUESS),
      );
      return [isOptimistic, ...valuesOf(results[0] as KeyReadResult)];
    };
    deepStrictEqual(await read({}), [true, 'old']);
    deepStrictEqual(await read({ conditions: { ifMatch: '*' } }), [false, 'new']);
    deepStrictEqual(await read({}, { key: 'other' }), [false, 'new']);
  });
}

export function signsOfAWrongGuess(): Promise<void> {
  return onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
    for (const key of ['k', 'busy', 'changing']) await clients.put('us-1', key, 'one');
    await clients.put('us-1', 'expired', 'one', undefined, { ttlSeconds: 1 });
    await cluster.time.sleep(1_001);
    deepStrictEqual(await trySeparator(clients, 'us-1', 'expired'), 'read undefined');
    deepStrictEqual(await trySeparator(clients, 'us-1', 'absent'), 'guess undefined');
    await clients.read('us-1', 'busy', { reservationName: 'mine' });
    deepStrictEqual(await trySeparator(clients, 'us-1', 'busy'), 'read one');
    await acceptedAtUsOnly(clients, cluster, 'changing', 'two');
    deepStrictEqual((await clients.read('us-1', 'changing', GUESS)).head.isOptimistic, false);
  });
}

export function aReplicaThatIsCutOff(): Promise<void> {
  return onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
    await clients.put('ap-1', 'k', 'one');
    cluster.split('ap-1', 'eu-1');
    await cluster.settle();
    deepStrictEqual(await trySeparator(clients, 'ap-1'), 'guess one');
    cluster.split('ap-1', 'us-1');
    await cluster.settle();
    await rejects(trySeparator(clients, 'ap-1'), { code: 'QUORUM_UNAVAILABLE' });
  });
}

export function aStoreThatIsBootstrapped(): Promise<void> {
  return onStrongCluster(THREE_REGIONS, {}, async (clients, cluster) => {
    await clients.put('us-1', 'k', 'one');
    cluster.wipe('ap-1');
    await cluster.start('ap-1');
    for (let tries = 0; tries < 40; tries++) {
      const told = await trySeparator(clients, 'ap-1').catch(() => 'read one');
      deepStrictEqual(told.split(' ')[1], 'one');
      await cluster.time.sleep(50);
    }
  });
}

export function aRegionWithoutAReplica(): Promise<void> {
  const regions: Regions = { ...THREE_REGIONS, sa: 1 };
  return onStrongCluster(regions, { placement: THREE_REGIONS as Record<string, number> }, async (clients, cluster) => {
    await clients.put('us-1', 'k', 'one');
    await cluster.time.sleep(1_000);
    const { head } = await clients.read('sa-1', 'k', GUESS);
    deepStrictEqual([head.isOptimistic, head.receipt.rounds, head.receipt.level], [true, 1, 'eventual']);
  });
}

/** `behind` misses the last write, and must still return it. */
function readsFromMajority(regions: Regions, behind: string, delayMs: number): Promise<void> {
  return onStrongCluster(
    regions,
    { placement: regions as Record<string, number> },
    async (clients, cluster) => {
      await clients.put('us-1', 'k', 'old');
      await cluster.time.sleep(3_000);
      cluster.passes = (_from, to, message) => to !== behind || !(isAccept(message) || isChosenNotice(message));
      await clients.put('us-1', 'k', 'new');
      deepStrictEqual(await trySeparator(clients, behind), 'read new');
    },
    ({ simulated }) => {
      simulated.network.delayMs = (from, to) => (from === 'ap-1' || to === 'ap-1' ? 80 : delayMs);
    },
  );
}

export function aMajorityInOneRegion(): Promise<void> {
  return readsFromMajority({ us: 3 }, 'us-3', 10);
}

export function aMajorityInNearbyRegions(): Promise<void> {
  return readsFromMajority(THREE_REGIONS, 'eu-1', 1);
}
