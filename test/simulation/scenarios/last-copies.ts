// A store has rows of keys that it no longer holds, and they are the last copies. None may be erased.

import { ok } from 'node:assert';
import { namespaceIdOf } from '@meridian/core/base/ids';
import { CATALOG_NAMESPACE } from '@meridian/core/cluster/definitions/namespace-definition';
import { announcedLosses, EXTRA, readExtraField } from '@meridian/core/protocol/extra-fields';
import { KIND } from '@meridian/core/protocol/message-fields';
import { REPLICATION_BATCH } from '@meridian/core/protocol/messages';
import { optionsOf, type Passes } from '@meridian/server/node/cluster.testing';
import type { Operator } from '../changes/operator.ts';
import {
  afterHistory,
  CHANGE_MS,
  changeHampered,
  GONE,
  LATE,
  withCapacity,
  withoutConsensus,
} from './old-copies.testing.ts';
import { isolate, KEYS } from './staging.testing.ts';

const withoutStreamsTo =
  (store: string): Passes =>
  (_from, to, message) =>
    to !== store || message[KIND] !== REPLICATION_BATCH;

function withOneReplica(history: (operator: Operator) => Promise<void>): Promise<void> {
  return afterHistory({ us: 3 }, { us: 1 }, history);
}

export function onlyCopiesAreHandedOver(): Promise<void> {
  return withOneReplica((operator) => operator.changeOffline({ add: 'us-4' }));
}

export function newReplicaIsSlow(): Promise<void> {
  return withOneReplica(async (operator) => {
    await changeHampered(operator, operator.fileAfter({ add: 'us-4' }), withoutStreamsTo('us-4'));
    await operator.settle();
  });
}

/** All stores have copied their keys, but the change never takes effect. The operator gives it up, and the new store with it. */
export function fileIsRevertedBeforeAgreement(): Promise<void> {
  return withOneReplica(async (operator) => {
    const file = operator.cluster.simulated.layout;
    await changeHampered(operator, operator.fileAfter({ add: 'us-4' }), withoutConsensus);
    await operator.restartAll({ file });
    await operator.settle();
  });
}

/** us-2 has read us-3 under the first file, and needs other keys of it under the second. */
export function fileIsChangedAgainDuringBootstrap(): Promise<void> {
  return withOneReplica(async (operator) => {
    const [first, second] = [withCapacity(operator, 'us-1', 2), withCapacity(operator, 'us-2', 4)];
    const passes: Passes = (from, to, message) => from !== 'us-1' || withoutStreamsTo(to)(from, to, message);
    await changeHampered(operator, first, passes);
    // Otherwise us-2 would read us-3 again, once that store has finished.
    await changeHampered(
      operator,
      second,
      (from, to, message) => from !== 'us-1' || withoutStreamsTo('us-3')(from, to, message),
    );
    await operator.settle();
  });
}

/** us-2 never gets the keys that the first change gives it, so their absence there is no sign of a delete. */
export function secondChangeBeforeFirstIsComplete(): Promise<void> {
  return withOneReplica(async (operator) => {
    await operator.deleteForGood(GONE);
    await changeHampered(operator, withCapacity(operator, 'us-2', 4), withoutStreamsTo('us-2'));
    await operator.restartAll({ add: 'us-4' });
    await operator.settle();
  });
}

/** The wrong file omits us-3, and moves keys to two new stores, which the previous file lacks. */
export function fileIsRevertedAfterLoss(): Promise<void> {
  return withOneReplica(async (operator) => {
    const [file, disk] = [operator.cluster.simulated.layout, operator.cluster.disk('us-3')];
    const wrongFile = operator.fileAfter({ add: 'us-5' }, operator.fileAfter({ add: 'us-4', remove: 'us-3' }));
    await changeHampered(operator, wrongFile, () => true);
    await operator.restartAll({ add: 'us-3', disk, file });
    await operator.acceptLoss();
  });
}

/** The other stores have removed later keys, which makes the stranded ones look deleted. */
export function strandedKeysReturnAfterLossWasAccepted(): Promise<void> {
  return withOneReplica(async (operator) => {
    const disk = operator.cluster.disk('us-3');
    await changeHampered(operator, operator.fileAfter({ remove: 'us-3' }), () => true);
    await operator.acceptLoss();
    await operator.application.put(LATE);
    await operator.deleteForGood(LATE);
    // Only the first pings of a connection tell of an accepted loss.
    operator.cluster.passes = (_from, _to, message) => !readExtraField(message, EXTRA.losses, announcedLosses);
    await operator.changeOffline({ add: 'us-3', disk });
  });
}

/** The namespace `default` has three replicas, which reveal that us-4 has lost its rows. */
export function newReplicaHasLostRows(): Promise<void> {
  return withOneReplica(async (operator) => {
    const { cluster } = operator;
    await operator.changeOfflineKeepingOldCopies({ add: 'us-4' });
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

export function removedStoreReturnsWithUnreplicatedWrites(): Promise<void> {
  return afterHistory({ us: 2, eu: 1, ap: 1 }, { us: 1, eu: 1, ap: 1 }, async (operator) => {
    const disk = operator.cluster.disk('us-2');
    await writeWhileCutOff(operator, 'us-2');
    await operator.changeOffline({ remove: 'us-2' });
    await operator.deleteForGood(GONE);
    await operator.changeOffline({ add: 'us-2', disk });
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
  await operator.wait(3_000);
  cluster.passes = () => true;
  await restarted;
}

export function snapshotFromBeforeOfflineChange(): Promise<void> {
  return afterHistory({ us: 1, eu: 1, ap: 1 }, { us: 1, eu: 1, ap: 1 }, (operator) =>
    rollBackAfterHandover(operator, () => operator.changeOffline({ add: 'us-2' })),
  );
}

export function snapshotFromBeforeOnlineChange(): Promise<void> {
  return afterHistory({ us: 1, eu: 1, ap: 1 }, { us: 1, eu: 1, ap: 1 }, (operator) =>
    rollBackAfterHandover(operator, () => operator.changeOnline({ add: 'us-2' })),
  );
}
