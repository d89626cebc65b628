// A store has rows of keys that it no longer holds, and they are the last copies. None may be erased.

import { ok } from 'node:assert';
import { namespaceIdOf } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { optionsOf, type Passes } from '@meridian/server/node/cluster.testing';
import type { Operator } from '../changes/operator.ts';
import { afterHistory, CHANGE_MS, GONE, LATE } from './old-copies.testing.ts';
import { isolate, KEYS } from './staging.testing.ts';

const withoutStreamsTo =
  (store: string): Passes =>
  (_from, to, message) =>
    to !== store || message.kind !== 'replicationBatch';

function withOneReplica(history: (operator: Operator) => Promise<void>): Promise<void> {
  return afterHistory({ us: 3 }, { us: 1 }, history);
}

export function newReplicaIsSlow(): Promise<void> {
  return withOneReplica(async (operator) => {
    operator.cluster.passes = withoutStreamsTo('us-4');
    await operator.beginAsEarlierRelease({ add: 'us-4' });
    await operator.wait(CHANGE_MS);
    operator.cluster.passes = () => true;
    await operator.settle();
  });
}

/** The namespace `default` has three replicas, which reveal that us-4 has lost its rows. */
export function newReplicaHasLostRows(): Promise<void> {
  return withOneReplica(async (operator) => {
    const { cluster } = operator;
    await operator.leaveOldCopies({ add: 'us-4' });
    for (const key of KEYS) await cluster.put('us-1', key, 'value', { level: 'quorum' });
    // No store accuses another before it has been compared with all.
    await operator.wait(CHANGE_MS);
    cluster.crash('us-4');
    cluster.disk('us-4').loseRows((key) => namespaceIdOf(key) !== CATALOG_NAMESPACE);
    await operator.restart('us-4');
    await operator.node.service.storeComparison.compareRegions(undefined, undefined, optionsOf());
    await operator.until('the report', () => cluster.node('us-4').metrics().isIncomplete);
    for (const store of ['us-1', 'us-2', 'us-3']) await operator.restart(store);
    await operator.refill('us-4');
  });
}

async function writeWhileCutOff(operator: Operator, store: string): Promise<void> {
  isolate(operator.cluster, store);
  ok((await operator.application.putLocally(store, LATE)) > 0, 'the store has accepted no write');
  operator.cluster.crash(store);
  operator.cluster.heal();
}

export function retiredStoreHasUnreplicatedWritesOfMovedKeys(): Promise<void> {
  return afterHistory({ us: 4, eu: 1, ap: 1 }, { us: 1, eu: 1, ap: 1 }, async (operator) => {
    await writeWhileCutOff(operator, 'us-4');
    await operator.retire('us-4');
    await operator.changeOnline({ add: 'us-5' });
    await operator.restart('us-4');
  });
}

/**
 * us-1 has handed its newer values over to us-2, and erased them. The rolled-back store reads us-1 first, and so claims
 * writes that it has yet to get from the others.
 */
async function rollBackAfterHandover(operator: Operator, handOver: () => Promise<void>): Promise<void> {
  const { cluster } = operator;
  const snapshot = cluster.disk('eu-1').copy();
  await operator.application.put(GONE, 'us-1');
  await operator.wait(1_000);
  await handOver();
  await operator.wait(CHANGE_MS);
  cluster.passes = (from, to, message) => from === 'us-1' || withoutStreamsTo('eu-1')(from, to, message);
  const restarted = operator.restart('eu-1', snapshot);
  await operator.wait(8_000);
  cluster.passes = () => true;
  await restarted;
}

export function snapshotFromBeforeOfflineChange(): Promise<void> {
  return afterHistory({ us: 1, eu: 1, ap: 1 }, { us: 1, eu: 1, ap: 1 }, (operator) =>
    rollBackAfterHandover(operator, () => operator.changeAsEarlierRelease({ add: 'us-2' })),
  );
}

export function snapshotFromBeforeOnlineChange(): Promise<void> {
  return afterHistory({ us: 1, eu: 1, ap: 1 }, { us: 1, eu: 1, ap: 1 }, (operator) =>
    rollBackAfterHandover(operator, () => operator.changeOnline({ add: 'us-2' })),
  );
}
