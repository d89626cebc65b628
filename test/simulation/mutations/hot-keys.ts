import { type Mutation, scenario } from './mutation.ts';

const STRONG = 'packages/server/src/node/strong';

/** The meeting region of a hot key. */
export const HOT_KEY_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'busy-key-leaves-its-region': {
    rule: 'a key that only one region uses meets there',
    edits: [{ file: `${STRONG}/contention/hot-keys.ts`, find: 'region === preferred', replacement: 'false' }],
    foundBy: scenario('busy-keys-by-region', 'writeAfterARaceTakesOneTrip'),
  },
  'neighbour-counts-as-region': {
    rule: 'a loss to another store of the same region does not make a key shared',
    edits: [
      {
        file: `${STRONG}/contention/hot-keys.ts`,
        find: ' || peers.bestNodeOfStore(store)?.region === self.region',
        replacement: '',
      },
    ],
    foundBy: scenario('busy-keys-by-region', 'transactionsAtTwoStoresKeepTheHome'),
  },
  'own-database-counts-as-region': {
    rule: 'a loss to another node of the same store does not make a key shared',
    edits: [
      {
        file: `${STRONG}/contention/hot-keys.ts`,
        find: 'return store === self.store || peers',
        replacement: 'return store !== self.store && peers',
      },
    ],
    foundBy: scenario('busy-keys-by-region', 'writesAtOneDatabaseKeepTheHome'),
  },
  'users-not-told': {
    rule: 'a node says which hot keys it uses',
    edits: [
      { file: `${STRONG}/contention/hot-keys.ts`, find: 'this.#notices.announceUsed(key, sharedMs);', replacement: '' },
    ],
    foundBy: scenario('busy-keys-by-region', 'regionJoinsAndLeavesUpdates'),
  },
  'key-stays-shared': {
    rule: 'a region that has stopped counts as a user no longer',
    edits: [
      { file: `${STRONG}/contention/key-users.ts`, find: 'if (region !== this.#latest) this', replacement: 'this' },
    ],
    foundBy: scenario('busy-keys-by-region', 'regionJoinsAndLeavesUpdates'),
  },
  'turns-stay-behind': {
    rule: 'a node ends its reservations on a key that has moved to another region',
    edits: [
      { file: `${STRONG}/contention/hot-keys.ts`, find: 'this.#reservations.releaseKey(key);', replacement: ';' },
    ],
    foundBy: scenario('busy-keys-by-region', 'regionJoinsAndLeavesUpdates'),
  },
  'move-home-unheeded': {
    rule: 'a key has moved once its only region says so',
    edits: [
      { file: `${STRONG}/contention/key-users.ts`, find: 'if (sharedMs === 0) this', replacement: 'if (false) this' },
    ],
    foundBy: scenario('busy-keys-by-region', 'washingtonLeavesTheKeyToTokyo'),
  },
  'other-keys-stay-at-home': {
    rule: 'the hot keys of a transaction are shared if one of them is',
    edits: [{ file: `${STRONG}/contention/hot-keys.ts`, find: '...hot.map(', replacement: '...hot.slice(-1).map(' }],
    foundBy: scenario('busy-keys-by-region', 'transactionTakesItsOtherKeysAlong'),
  },
  'unheard-user-not-corrected': {
    rule: 'a node that has not heard of another user is told',
    edits: [
      {
        file: `${STRONG}/contention/hot-keys.ts`,
        find: 'this.#notices.announceUsed(key, heat.users.remainingSharedMs(nowMs));',
        replacement: ';',
      },
    ],
    foundBy: scenario('busy-keys-by-region', 'regionsThatMissEachOthersNoticesMeet'),
  },
  'waiting-region-forgotten': {
    rule: 'a region whose request waits for a reservation counts as a user',
    edits: [
      {
        file: `${STRONG}/contention/hot-keys.ts`,
        find: 'new Set(this.#reservations.nodesInQueue(key))',
        replacement: '[]',
      },
    ],
    foundBy: scenario('busy-keys-by-region', 'regionThatWaitsCountsAsAUser'),
  },
  'outside-region-forgotten': {
    rule: 'a region without a replica counts as a user',
    edits: [
      {
        file: `${STRONG}/transactions/transaction-routing.ts`,
        find: 'if (sender && !catalog',
        replacement: 'if (false && !catalog',
      },
    ],
    foundBy: scenario('busy-keys-by-region', 'regionWithoutAReplicaCountsAsAUser'),
  },
  'long-turn-left-behind': {
    rule: 'a write stays with its reservation when the key has cooled down',
    edits: [
      {
        file: `${STRONG}/registers/register-requests.ts`,
        find: '&& this.#local.hasReservation(call)',
        replacement: '&& false',
      },
    ],
    foundBy: scenario('busy-keys-by-region', 'writeAfterALongTurnEndsIt'),
  },
  'line-of-lock-moves': {
    rule: 'a lock with waiters counts as shared',
    edits: [
      { file: `${STRONG}/contention/hot-keys.ts`, find: 'this.onUsed([key], REGION_USE_TTL_MS);', replacement: '' },
    ],
    foundBy: scenario('busy-keys-by-region', 'lineOfALockKeepsItsOrderWhenRegionsJoin'),
  },
  'neighbours-compared-by-jitter': {
    rule: 'the nodes of one region count as equally far',
    edits: [
      {
        file: `${STRONG}/contention/hot-keys.ts`,
        find: 'Math.floor(distanceMs / BAD_STEP_MS) - 1',
        replacement: 'Math.floor(distanceMs / DISTANCE_STEP_MS) - 100',
      },
    ],
    foundBy: scenario('busy-keys-by-region', 'nodesOfOneRegionMeetAtOneOfThem'),
  },
  'moved-key-competes-with-its-past': {
    rule: 'transactions on a key that has moved wait for those at its former node',
    edits: [
      {
        file: `${STRONG}/transactions/transaction-routing.ts`,
        find: 'await this.#afterForwarded(keys, call);',
        replacement: ';',
      },
    ],
    foundBy: scenario('slow-parts', 'busyKeysMoveBackWithoutConflict'),
  },
  'former-node-cleans-up': {
    rule: 'a node leaves the markers of a key that has moved to its new region',
    edits: [
      {
        file: `${STRONG}/transactions/intent-resolver.ts`,
        find: ' || this.#hotKeys.isUsedOnlyInOtherRegion(key)',
        replacement: '',
      },
      {
        file: `${STRONG}/transactions/intent-resolver.ts`,
        find: 'this.#hotKeys.isHot(call.key) &&',
        replacement: 'false &&',
      },
    ],
    foundBy: scenario('slow-parts', 'busyKeysMoveBackWithoutConflict'),
  },
  'key-moves-unnoticed': {
    rule: 'a key that moves to its only region is marked as hot again',
    edits: [
      {
        file: `${STRONG}/contention/hot-keys.ts`,
        find: 'if (heat.lastUseNotice?.isShared && !isShared) this.markHot(key);',
        replacement: '',
      },
    ],
    foundBy: scenario('slow-parts', 'busyKeysMoveBackWithoutConflict'),
  },
};
