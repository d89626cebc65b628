// A quorum combines replies from different moments. Here a deleted key is removed between the first reply and the last.

import { deepStrictEqual } from 'node:assert';
import type { CallKind } from '@meridian/core/protocol/calls';
import type { Message } from '@meridian/core/protocol/messages';
import {
  onCluster,
  optionsOf,
  type Regions,
  type TestCluster,
  THREE_REGIONS,
} from '../../../packages/server/src/node/cluster.testing.ts';
import { createNamespace, removeSoon, until, untilRemoved } from './staging.testing.ts';

const STRONG = { in: 'bank', level: 'strong', timeoutMs: 30_000 } as const;
const LATE = 'ap-1';
const CATCH_UP_MS = 50;

const isCall = (message: Message, kinds: readonly CallKind[]): boolean =>
  message.kind === 'request' && kinds.includes(message.call.kind);

/**
 * ap-1 misses the delete of a key that holds 100, and begins `request`. Its questions are held until it has caught up, and until the others
 * have removed the key and `afterRemoval` has run.
 */
function whileRemoved(
  mode: 'strong' | 'eventual',
  regions: Regions,
  request: (cluster: TestCluster) => Promise<void>,
  afterRemoval?: (cluster: TestCluster) => Promise<unknown>,
): Promise<void> {
  const play = async (cluster: TestCluster): Promise<void> => {
    const { network, members } = cluster.simulated;
    await createNamespace(cluster, STRONG.in, { mode });
    await cluster.put('us-1', 'key', '100', STRONG);
    // This puts the ballots of ap-1 above those of the others.
    await Promise.all(Array.from({ length: 50 }, (_, at) => cluster.put(LATE, `other-${at}`, '1', STRONG)));
    await cluster.settle();
    const [news, questions] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const removers = new Set<string>();
    let isAsking = false;
    network.heldUntil = (from, to, message) => {
      const isNews =
        message.kind === 'chosen' || message.kind === 'replicationBatch' || isCall(message, ['register', 'merge']);
      if (to === LATE && isNews) return news.promise;
      if (to === LATE && isCall(message, ['tombstones'])) {
        removers.add(from);
        return news.promise.then(() => cluster.time.sleep(CATCH_UP_MS));
      }
      if (from !== LATE || !isCall(message, ['register', 'read', 'readMany', 'scan'])) return undefined;
      isAsking = true;
      return questions.promise;
    };
    await cluster.node('us-1').service.keyValues.delete(STRONG.in, 'key', undefined, optionsOf(STRONG));
    if (mode === 'eventual') await cluster.settle();
    else await until(cluster, 'all others ask to remove the key', () => removers.size === members.length - 1);
    const answered = request(cluster);
    await until(cluster, `${LATE} asks the others`, () => isAsking);
    news.resolve();
    await untilRemoved(
      cluster,
      members.map(({ name }) => name).filter((name) => name !== LATE),
      'key',
    );
    await afterRemoval?.(cluster);
    questions.resolve();
    await answered;
  };
  return onCluster(regions, play, (cluster) => {
    removeSoon(cluster);
    cluster.simulated.removeEveryMs = 100;
  });
}

async function expectAbsent(cluster: TestCluster): Promise<void> {
  deepStrictEqual(await cluster.get(LATE, 'key', STRONG), [], 'a strong read shows a deleted value');
}

async function expectUnlisted(cluster: TestCluster, level: 'quorum' | 'strong'): Promise<void> {
  const { items } = await cluster
    .node(LATE)
    .service.listing.list(STRONG.in, { prefix: 'key', limit: 10 }, optionsOf({ ...STRONG, level }));
  deepStrictEqual(
    items.map(({ key }) => key),
    [],
    'a listing from a majority shows a deleted key',
  );
}

export function registerIsReadWhileRemoved(): Promise<void> {
  return whileRemoved('strong', THREE_REGIONS, expectAbsent);
}

export function registerIsChangedWhileRemoved(): Promise<void> {
  return whileRemoved('strong', { ...THREE_REGIONS, sa: 1 }, async (cluster) => {
    await cluster
      .node(LATE)
      .service.keyValues.edit(STRONG.in, 'key', { kind: 'increment', by: '1' }, optionsOf(STRONG));
    deepStrictEqual(await cluster.get('us-1', 'key', STRONG), ['1'], 'an increment has built on a deleted value');
  });
}

/** A second delete leaves rows that have only a promise. */
export function registerIsListedWhileRemoved(): Promise<void> {
  const deleteAgain = (cluster: TestCluster) =>
    cluster.node('eu-1').service.keyValues.delete(STRONG.in, 'key', undefined, optionsOf(STRONG));
  return whileRemoved(
    'strong',
    THREE_REGIONS,
    (cluster) => expectUnlisted(cluster, 'strong'),
    async (cluster) => {
      await untilRemoved(cluster, [LATE], 'key');
      await deleteAgain(cluster);
    },
  );
}

export function recordIsReadWhileRemoved(): Promise<void> {
  return whileRemoved('eventual', THREE_REGIONS, expectAbsent);
}

export function recordIsListedWhileRemoved(): Promise<void> {
  return whileRemoved('eventual', THREE_REGIONS, (cluster) => expectUnlisted(cluster, 'quorum'));
}
