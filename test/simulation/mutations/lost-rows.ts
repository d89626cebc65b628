import { type Mutation, scenario, seeds } from './mutation.ts';

const NODE = 'packages/server/src/node';

export const LOST_ROW_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'current-store-drops-absent': {
    rule: 'a current store keeps a value that a peer lacks',
    edits: [{ file: `${NODE}/repair/missing-rows.ts`, find: 'bootstrap.mayHaveMissedDeletes', replacement: 'true' }],
    foundBy: seeds('lost-rows+counters+calm+plain'),
  },
  'own-loss-unnoticed': {
    rule: 'a store finds its lost rows in its own comparison',
    edits: [
      {
        file: `${NODE}/repair/missing-rows.ts`,
        find: 'keys.length === 0 || incompleteStores.includesThisStore',
        replacement: 'true',
      },
    ],
    foundBy: scenario('lost-rows', 'storeLosesAllRows'),
  },
  'incomplete-not-told': {
    rule: 'every node hears of an incomplete store',
    edits: [
      { file: `${NODE}/heartbeat/heartbeat.ts`, find: 'learnIncompleteStores(this.#context, ping);', replacement: '' },
    ],
    foundBy: scenario('lost-rows', 'storeLosesAllRows'),
  },
  'refill-without-peer': {
    rule: 'a refill begins only while all other stores vote',
    edits: [{ file: `${NODE}/repair/refills.ts`, find: 'throw mustWaitFor(missing)', replacement: 'return' }],
    foundBy: scenario('lost-rows', 'storeLosesAllRows'),
  },
  'digests-never-rechecked': {
    rule: 'a comparison rereads some rows of a database',
    edits: [
      { file: `${NODE}/store/chunks/store-chunks.ts`, find: 'bytes < SPOT_CHECK.bytesMax', replacement: 'false' },
    ],
    foundBy: scenario('lost-rows', 'databaseLosesRowsWhileNodesRun'),
  },
  'bootstrap-trusts-own-claims': {
    rule: 'a bootstrap takes back writes that the store claims but lacks',
    edits: [{ file: `${NODE}/store/rows/merge-rows.ts`, find: ' || isCopying ?', replacement: ' ?' }],
    foundBy: scenario('lost-rows', 'olderCopyLacksRows'),
  },
  'lost-row-taken-for-removed': {
    rule: 'a store drops no incoming value that it cannot have removed',
    edits: [{ file: `${NODE}/store/rows/merge-rows.ts`, find: 'removedOf(row.key)', replacement: 'applied' }],
    foundBy: scenario('lost-rows', 'lostKeyIsUpdatedElsewhere'),
  },
  'incomplete-store-trims-updates': {
    rule: 'an incomplete store takes updated records whole',
    edits: [{ file: `${NODE}/store/local-store.ts`, find: 'this.#hooks.isIncomplete()', replacement: 'false' }],
    foundBy: scenario('lost-rows', 'lostKeyIsUpdatedElsewhere'),
  },
  'incomplete-witness-in-bootstrap': {
    rule: 'an incomplete store proves no delete to a bootstrap',
    edits: [
      {
        file: `${NODE}/repair/missing-rows.ts`,
        find: 'this.#context.incompleteStores.has(absence.id)',
        replacement: 'false',
      },
    ],
    foundBy: scenario('lost-rows', 'incompleteStoreIsNoWitness'),
  },
  'incomplete-witness-in-read': {
    rule: 'an incomplete store hides no value from a read',
    edits: [
      { file: `${NODE}/routing/replica-reads.ts`, find: 'context.incompleteStores.has(store)', replacement: 'false' },
    ],
    foundBy: scenario('lost-rows', 'incompleteStoreIsNoWitness'),
  },
  'incomplete-witness-of-register': {
    rule: 'an incomplete store proves no removal of a register',
    edits: [
      { file: `${NODE}/gc/removed-elsewhere.ts`, find: 'context.incompleteStores.has(id)', replacement: 'false' },
    ],
    foundBy: scenario('lost-rows', 'incompleteStoreIsNoWitness'),
  },
  'new-id-ends-incomplete': {
    rule: 'a store stays incomplete under a precautionary new id',
    edits: [{ file: `${NODE}/store/identity/identity.ts`, find: 'incompleteStores.has(id)', replacement: 'false' }],
    foundBy: scenario('lost-rows', 'incompleteStoreIsNoWitness'),
  },
  'refill-drops-own-rows': {
    rule: 'a refill keeps the rows that the store had',
    edits: [
      { file: `${NODE}/repair/missing-rows.ts`, find: 'row.sequence > refillStartSequence', replacement: 'true' },
    ],
    foundBy: scenario('lost-rows', 'wrongStoreIsRefilled'),
  },
  'refill-drops-own-registers': {
    rule: 'a refill keeps the registers that the store had',
    edits: [{ file: `${NODE}/gc/removed-elsewhere.ts`, find: '!isCurrent(row)', replacement: 'true' }],
    foundBy: scenario('lost-rows', 'wrongStoreIsRefilled'),
  },
  'refill-keeps-late-value': {
    rule: 'a refill removes a deleted value that a late message has brought',
    edits: [
      { file: `${NODE}/repair/missing-rows.ts`, find: 'row.sequence > refillStartSequence', replacement: 'false' },
    ],
    foundBy: scenario('lost-rows', 'refillMeetsSecondLossAndLateMessage'),
  },
  'lost-key-written-blindly': {
    rule: 'an incomplete store fetches a missing key before it writes it',
    edits: [{ file: `${NODE}/eventual/read-before-write.ts`, find: '[row], true', replacement: '[row]' }],
    foundBy: scenario('lost-rows', 'incompleteStoreWritesLostKeys'),
  },
  'two-refills-at-once': {
    rule: 'two stores are never refilled at once',
    edits: [
      { file: `${NODE}/repair/refills.ts`, find: 'this.#starting || !status.mayVote', replacement: '!status.mayVote' },
    ],
    foundBy: scenario('lost-rows', 'twoStoresLoseDifferentRows'),
  },
  'one-source-proves-delete': {
    rule: 'a gained key stays while any old replica has it',
    edits: [{ file: `${NODE}/eventual/absent-records.ts`, find: 'removableKeys.delete(key)', replacement: 'continue' }],
    foundBy: scenario('lost-rows', 'namespaceMovesFromIncompleteStore'),
  },
  'unchecked-bootstrap-trusted': {
    rule: 'a store whose bootstrap had no witness removes its deleted values later',
    edits: [{ file: `${NODE}/repair/compare-stores.ts`, find: 'unchecked.length > 0', replacement: 'false' }],
    foundBy: scenario('lost-rows', 'bootstrapEndsWithoutWitness'),
  },
  'expired-value-taken-for-lost': {
    rule: 'a value that expired while a retired store extended it is no lost row',
    edits: [{ file: `${NODE}/repair/missing-rows.ts`, find: 'retired.length === 0', replacement: 'true' }],
    foundBy: scenario('lost-rows', 'retiredStoreExtendsRemovedValue'),
  },
  'outdated-store-reports-peer': {
    rule: 'a store reports a peer only once it has caught up with it',
    edits: [
      {
        file: `${NODE}/repair/missing-rows.ts`,
        find: 'descends(appliedSequences.claimsIncludingOwn(), ofBoth)',
        replacement: 'true',
      },
    ],
    foundBy: scenario('lost-rows', 'retiredStoreReportsNobody'),
  },
  'incomplete-store-ready': {
    rule: 'no machine is replaced while a store awaits its refill',
    edits: [{ file: 'packages/core/src/cluster/node-status.ts', find: ' && !awaitsRefill', replacement: '' }],
    foundBy: scenario('last-good-copy', 'incompleteStoreHoldsUpReplacements'),
  },
  'all-incomplete-stores-unready': {
    rule: 'one of several incomplete stores stays ready',
    edits: [{ file: `${NODE}/store/health/live-facts.ts`, find: 'name < self.store', replacement: 'true' }],
    foundBy: scenario('last-good-copy', 'oneIncompleteStoreStaysReady'),
  },
  'unready-when-refill-starts': {
    rule: 'a node stays ready when a refill starts',
    edits: [
      {
        file: `${NODE}/store/identity/identity.ts`,
        find: 'close(cause.currentUpTo !== undefined || cause.isCleared)',
        replacement: 'close()',
      },
    ],
    foundBy: scenario('last-good-copy', 'incompleteStoreHoldsUpReplacements'),
  },
  'last-copy-lost-silently': {
    rule: 'a new disk reports that only an incomplete replica is left',
    edits: [
      {
        file: `${NODE}/repair/lost-majority.ts`,
        find: 'isBootstrappingWithoutData(context) || bootstrap',
        replacement: 'bootstrap',
      },
    ],
    foundBy: scenario('last-good-copy', 'lastGoodCopyIsReplaced'),
  },
  'refill-hides-lost-rows': {
    rule: 'a store names its incomplete id until its refill has ended',
    edits: [{ file: `${NODE}/heartbeat/loss-reports.ts`, find: ' || isRefilled(id)', replacement: '' }],
    foundBy: scenario('last-good-copy', 'lastGoodCopyIsReplacedDuringRefill'),
  },
  'refill-without-source-succeeds': {
    rule: 'a refill reports the keys that have no other replica left',
    edits: [
      {
        file: `${NODE}/repair/lost-majority.ts`,
        find: ' || bootstrap.refillStartSequence !== undefined',
        replacement: '',
      },
    ],
    foundBy: scenario('last-good-copy', 'storeIsRefilledWithoutRetiredOne'),
  },
  'witness-never-settled': {
    rule: 'a store is current again once it has been compared',
    edits: [
      {
        file: `${NODE}/repair/compare-stores.ts`,
        find: 'wasBootstrapped && counts.inconclusive === 0',
        replacement: 'false',
      },
    ],
    foundBy: scenario('lost-rows', 'bootstrapEndsWithoutWitness'),
  },
  'record-of-older-disk-kept': {
    rule: 'a new disk keeps no deleted record that it has copied from an older one',
    edits: [{ file: `${NODE}/gc/gc.ts`, find: 'mayHaveReadRolledBackPeer(context.store)', replacement: 'false' }],
    foundBy: scenario('old-copies', 'newDiskReadsSnapshotOfCleanStore'),
  },
};
