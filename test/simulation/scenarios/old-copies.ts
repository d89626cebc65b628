// A store has rows of keys that it no longer holds, and the keys are deleted. They must stay deleted.

import { deepStrictEqual } from 'node:assert';
import type { LayoutPhase } from '@meridian/core/cluster/placement/layout-phases';
import { carries } from '@meridian/core/protocol/messages.testing';
import { codeOf, THREE_REGIONS } from '@meridian/server/node/cluster.testing';
import { CLEAN_ENTRY } from '@meridian/server/node/store/metadata/layout-metadata';
import type { Operator } from '../changes/operator.ts';
import { SimulatedDisk } from '../ports/simulated-store.ts';
import { afterHistory, CHANGE_MS, GONE, LATE } from './old-copies.testing.ts';
import { isolate, withoutStream } from './staging.testing.ts';

const ONE_EACH = { us: 1, eu: 1, ap: 1 };

/** Under an earlier release, us-3 has taken over keys from its neighbours, and some of them were then deleted. */
function afterEarlierRelease(history: (operator: Operator) => Promise<void>): Promise<void> {
  return afterHistory({ us: 2, eu: 1, ap: 1 }, ONE_EACH, async (operator) => {
    await operator.leaveOldCopies({ add: 'us-3' });
    await operator.deleteForGood(GONE);
    await history(operator);
  });
}

async function storesWithOldCopies({ node }: Operator): Promise<readonly string[]> {
  return (await node.service.status.health()).layout.oldCopies;
}

function rowsOfDeletedKeys({ cluster }: Operator): readonly string[] {
  const keys = cluster.simulated.members.flatMap(({ disk }) => [...disk.durableRows()].map(([key]) => key));
  return keys.filter((key) => key.includes('gone'));
}

export function oldCopiesAreNotListed(): Promise<void> {
  return afterHistory({ us: 3 }, { us: 3 }, async (operator) => {
    await operator.leaveOldCopies({ add: 'us-4' });
    await operator.deleteForGood(GONE);
  });
}

export function newDiskAfterOfflineChange(): Promise<void> {
  return afterHistory(THREE_REGIONS, ONE_EACH, async (operator) => {
    await operator.changeAsEarlierRelease({ add: 'us-2' });
    await operator.deleteForGood(GONE);
    await operator.restart('eu-1', new SimulatedDisk());
  });
}

export function upgradeErasesOldCopies(): Promise<void> {
  return afterEarlierRelease(async (operator) => {
    deepStrictEqual(await storesWithOldCopies(operator), ['ap-1', 'eu-1', 'us-1', 'us-2', 'us-3']);
    for (const { name } of operator.cluster.simulated.members) await operator.restart(name);
    deepStrictEqual([await storesWithOldCopies(operator), rowsOfDeletedKeys(operator)], [[], []]);
    await operator.changeOnline({ add: 'eu-2' });
  });
}

export function databaseOfTwoNodesHasOldCopies(): Promise<void> {
  return afterHistory({ us: { sharing: 2 }, eu: 1, ap: 1 }, ONE_EACH, async (operator) => {
    await operator.leaveOldCopies({ add: 'us-3' });
    await operator.deleteForGood(GONE);
    await operator.restartAll();
    await operator.until('the removal of old copies', () => rowsOfDeletedKeys(operator).length === 0);
  });
}

export function storeRegainsItsOldCopiesOnline(): Promise<void> {
  return afterEarlierRelease((operator) => operator.changeOnline({ remove: 'us-3' }));
}

export function newDiskReadsOldCopies(): Promise<void> {
  return afterEarlierRelease(async (operator) => {
    const { cluster } = operator;
    cluster.wipe('us-3');
    // The bootstrap could otherwise end before it has met the stores with the old copies.
    cluster.passes = withoutStream('eu-1', 'us-3');
    await cluster.start('us-3');
    await operator.wait(2_000);
    cluster.passes = () => true;
    await operator.untilBootstrapped();
    // A later comparison would remove them too.
    deepStrictEqual(
      [...cluster.disk('us-3').durableKeys()].filter((key) => key.includes('gone')),
      [],
    );
    await operator.settle();
  });
}

/** While a store is gaining the keys, it does not take their rows for old copies, but it is not clean either. */
export function newDiskReadsOldCopiesDuringChange(): Promise<void> {
  return afterEarlierRelease((operator) =>
    operator.changeOnline({ remove: 'us-3' }, () =>
      operator.pauseIn('announced', async () => {
        await operator.restartAll();
        await operator.settle();
        await operator.restart('eu-1', new SimulatedDisk());
      }),
    ),
  );
}

export function snapshotFromBeforeOnlineChange(): Promise<void> {
  return afterHistory({ us: 3 }, { us: 3 }, async (operator) => {
    const snapshot = operator.cluster.disk('us-3').copy();
    await operator.changeOnline({ add: 'us-4' });
    await operator.restart('us-3', snapshot);
    await operator.deleteForGood(GONE);
    deepStrictEqual(rowsOfDeletedKeys(operator), []);
    await operator.changeOnline({ remove: 'us-4' });
  });
}

/** us-3 takes a new id and becomes clean before it learns of the change. Its bootstrap then keeps that id. */
export function snapshotIsCleanBeforeItLearnsOfChange(): Promise<void> {
  return afterHistory({ us: 3 }, { us: 3 }, async (operator) => {
    const { cluster } = operator;
    const snapshot = cluster.disk('us-3').copy();
    // A volume snapshot does not look like a copy.
    snapshot.birth = cluster.disk('us-3').birth;
    await operator.application.put(LATE, 'us-3');
    await operator.changeOnline({ add: 'us-4' });
    cluster.simulated.replaceDisk(cluster.member('us-3'), snapshot);
    isolate(cluster, 'us-3');
    await cluster.start('us-3');
    // Only a write makes an isolated store take a new id. This one cannot reach a majority.
    await codeOf(cluster.put('us-3', 'key', 'value'));
    await operator.wait(CHANGE_MS);
    const id = cluster.storeId('us-3');
    deepStrictEqual(cluster.disk('us-3').durableNote(CLEAN_ENTRY)?.split(' ')[0], id);
    cluster.heal();
    await operator.settle();
    deepStrictEqual(cluster.storeId('us-3'), id);
    await operator.deleteForGood(GONE);
    deepStrictEqual(rowsOfDeletedKeys(operator), []);
  });
}

/** The new disk copies deleted values from eu-1, which has dropped them and is clean before that bootstrap ends. */
export function newDiskReadsSnapshotOfCleanStore(): Promise<void> {
  return afterHistory({ us: 1, eu: 1, ap: 1, sa: 1, af: 1 }, 'all', async (operator) => {
    const { cluster } = operator;
    const snapshot = cluster.disk('eu-1').copy();
    await operator.deleteForGood(GONE);
    cluster.simulated.replaceDisk(cluster.member('eu-1'), snapshot);
    cluster.wipe('us-1');
    const copied = operator.until('the copy', () => rowsOfDeletedKeys(operator).length > 2 * GONE.length + 10);
    const isClean = operator.wait(7_000);
    cluster.simulated.network.heldUntil = (from, to, message) => {
      if (from === 'eu-1' && carries(message, 'absent')) return copied;
      return withoutStream('ap-1', 'us-1')(from, to, message) ? undefined : isClean;
    };
    await cluster.start('eu-1');
    await operator.wait(2_000);
    await cluster.start('us-1');
    await operator.settle();
  });
}

async function retire(operator: Operator, store: string): Promise<void> {
  operator.cluster.crash(store);
  await operator.retire(store);
}

export function retiredStoreMissesChangeAndRegainsKeys(): Promise<void> {
  return afterHistory({ us: 4 }, { us: 3 }, async (operator) => {
    await retire(operator, 'us-4');
    await operator.changeOnline({ add: 'us-5' });
    await operator.restart('us-4');
    await operator.deleteForGood(GONE);
    await operator.changeOnline({ remove: 'us-5' });
  });
}

function returnWhileRemoved(phase: LayoutPhase): Promise<void> {
  return afterHistory({ us: 4 }, { us: 3 }, async (operator) => {
    await retire(operator, 'us-4');
    await operator.deleteForGood(GONE);
    await operator.changeOnline({ remove: 'us-4' }, () =>
      operator.pauseIn(phase, () => operator.cluster.start('us-4').then(() => operator.wait(15_000))),
    );
  });
}

export const retiredStoreReturnsInAnnounced = (): Promise<void> => returnWhileRemoved('announced');
export const retiredStoreReturnsInCopying = (): Promise<void> => returnWhileRemoved('copying');
export const retiredStoreReturnsInBoth = (): Promise<void> => returnWhileRemoved('both');
export const retiredStoreReturnsInRewriting = (): Promise<void> => returnWhileRemoved('rewriting');
export const retiredStoreReturnsInSwitched = (): Promise<void> => returnWhileRemoved('switched');

/** us-5 sends its stale rows to us-1, which is gaining them. It removes its own, and then compares with us-1 again. */
export function staleRowReturnsFromGainer(): Promise<void> {
  return afterHistory({ us: 4 }, { us: 3 }, async (operator) => {
    const { network } = operator.cluster.simulated;
    await operator.changeOnline({ add: 'us-5' });
    await retire(operator, 'us-5');
    await operator.deleteForGood(GONE);
    const comeBack = async (): Promise<void> => {
      const { promise: never } = Promise.withResolvers<void>();
      network.heldUntil = (from, to, message) =>
        from === 'us-5' && to !== 'us-1' && carries(message, 'scan') ? never : undefined;
      await operator.cluster.start('us-5');
      await operator.wait(6_000);
      operator.cluster.crash('us-5');
      network.heldUntil = (from, to, message) =>
        from === 'us-5' && to === 'us-1' && carries(message, 'scan') ? operator.wait(1_000) : undefined;
      await operator.cluster.start('us-5');
      await operator.wait(25_000);
    };
    await operator.changeOnline({ remove: 'us-5' }, () => operator.pauseIn('announced', comeBack));
  });
}

/** The change needs the vote of us-2, whose old disk knows us-4 under an id that it no longer has. */
export function addedStoreKnowsFormerIdOfRetiredOne(): Promise<void> {
  return afterHistory({ us: 4 }, { us: 3 }, async (operator) => {
    const disk = operator.cluster.disk('us-2');
    await operator.changeAsEarlierRelease({ remove: 'us-2' });
    await operator.restart('us-4', new SimulatedDisk());
    await retire(operator, 'us-4');
    await operator.changeOnline({ add: 'us-2', disk });
  });
}

/** The new store has compared its records, but cannot finish its bootstrap until the retired store has sent it stale ones. */
export function retiredStoreReturnsAtEndOfBootstrap(): Promise<void> {
  return afterHistory(THREE_REGIONS, ONE_EACH, async (operator) => {
    const { network } = operator.cluster.simulated;
    await retire(operator, 'ap-1');
    await operator.deleteForGood(GONE);
    await operator.changeOnline({ add: 'ap-2' });
    const { promise: hasReturned, resolve } = Promise.withResolvers<void>();
    let isAtLastStep = false;
    network.heldUntil = (from, _to, message) => {
      if (from !== 'ap-3' || !carries(message, 'removed')) return undefined;
      isAtLastStep = true;
      return hasReturned;
    };
    await operator.changeOnline({ add: 'ap-3' }, async () => {
      await operator.until('the last step', () => isAtLastStep);
      await operator.cluster.start('ap-1');
      await operator.wait(3_000);
      resolve();
    });
    await operator.welcomeBack('ap-1');
  });
}

/**
 * ap-2 is added, and `meanwhile` runs when it has read all stores but eu-1. The retired store ap-1 then returns before
 * ap-2 has compared itself with all stores, so only its inherited claims tell ap-2 that ap-1's values are old.
 */
function afterAddingBesideRetiredStore(meanwhile: (operator: Operator) => Promise<void>) {
  return afterHistory({ us: 2, eu: 1, ap: 1 }, { us: 2, ap: 1 }, async (operator) => {
    const { cluster } = operator;
    await operator.application.put(GONE, 'ap-1');
    await operator.wait(2_000);
    await retire(operator, 'ap-1');
    await operator.deleteForGood(GONE);
    const isBootstrapped = (): boolean => cluster.member('ap-2').process!.node.isBootstrapped;
    cluster.passes = withoutStream('eu-1', 'ap-2');
    await operator.changeOnline({ add: 'ap-2' }, () =>
      operator.pauseIn('copying', async () => {
        await operator.wait(3_000);
        await meanwhile(operator);
        cluster.passes = (from, to, message) =>
          !(from === 'ap-2' && to === 'us-1' && carries(message, 'digests') && isBootstrapped());
        await operator.until('the bootstrap', isBootstrapped);
        await cluster.start('ap-1');
        await operator.wait(10_000);
        cluster.passes = () => true;
      }),
    );
    await operator.welcomeBack('ap-1');
  });
}

export function addedStoreRestartsBesideRetiredStore(): Promise<void> {
  return afterAddingBesideRetiredStore(async ({ cluster }) => {
    cluster.crash('ap-2');
    await cluster.start('ap-2');
  });
}

/** ap-1 greets ap-2 under its retired id, and stops before it has taken a new one. */
export function addedStoreMeetsRetiredStore(): Promise<void> {
  return afterAddingBesideRetiredStore(async (operator) => {
    const { promise: hasGreeted, resolve } = Promise.withResolvers<void>();
    operator.cluster.simulated.network.heldUntil = (from, to, { kind }) => {
      if (from === 'ap-1' && to === 'ap-2' && kind === 'hello') resolve();
      return undefined;
    };
    await operator.cluster.start('ap-1');
    await hasGreeted;
    operator.cluster.crash('ap-1');
  });
}

export function retiredStoreReturnsInCancelledMove(): Promise<void> {
  return afterHistory({ us: 4 }, { us: 3 }, async (operator) => {
    await retire(operator, 'us-4');
    await operator.deleteForGood(GONE);
    const comeBack = async (): Promise<void> => {
      if (!operator.cluster.member('us-4').process) await operator.cluster.start('us-4');
      await operator.wait(10_000);
    };
    await operator.move({ us: 4 }, () => operator.pauseIn('announced', comeBack, 'cancel'), ['strong', 'eventual']);
    await operator.welcomeBack('us-4');
  });
}

/** us-3 keeps running, and streams its own strong writes to a store that gains their keys before it learns of its retirement. */
export function storeReturnsUnawareOfItsRetirement(): Promise<void> {
  return afterHistory({ us: 3, eu: 1 }, { us: 3 }, async (operator) => {
    await operator.application.put(GONE, 'us-3');
    isolate(operator.cluster, 'us-3');
    await operator.retire('us-3');
    await operator.deleteForGood(GONE);
    const reconnect = (): Promise<void> => {
      operator.cluster.heal();
      return operator.wait(15_000);
    };
    await operator.move({ us: 3, eu: 1 }, () => operator.pauseIn('announced', reconnect), ['strong', 'eventual']);
    await operator.welcomeBack('us-3');
  });
}

/** The disk has taken part in no online change, and still has all its keys. */
export function removedStoreIsAddedAgain(): Promise<void> {
  return afterHistory({ us: 4 }, { us: 3 }, async (operator) => {
    const disk = operator.cluster.disk('us-4');
    operator.cluster.crash('us-4');
    await operator.changeAsEarlierRelease({ remove: 'us-4' });
    await operator.deleteForGood(GONE);
    await operator.changeOnline({ add: 'us-4', disk });
  });
}

/** After the change, no store claims the writes of the removed us-4, nor those of the first disk of us-1. */
export function deadRowsOfGoneStoresAreRemoved(): Promise<void> {
  return afterHistory({ us: 4 }, { us: 3 }, async (operator) => {
    const { application, cluster } = operator;
    await application.put(GONE.slice(0, 10), 'us-1');
    await application.put(GONE.slice(10), 'us-4');
    await operator.wait(1_000);
    await operator.restart('us-1', new SimulatedDisk());
    await operator.changeAsEarlierRelease({ remove: 'us-4' });
    // Only stores that all start with an outdated bootstrap cannot inherit claims from each other.
    for (const { process } of cluster.simulated.alive)
      await process!.store.setMetadataEntry('filled-under-layout', 'another');
    await operator.restartAll();
    await operator.settle();
    const bootstraps = (): number =>
      cluster.simulated.log.filter((line) => line.includes('bootstrap.restarted')).length;
    const bootstrapsBefore = bootstraps();
    await operator.deleteForGood(GONE);
    await operator.untilNoDeadRows();
    deepStrictEqual(bootstraps(), bootstrapsBefore);
  });
}
