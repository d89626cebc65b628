import { type Mutation, scenario } from './mutation.ts';

const NODE = 'packages/server/src/node';
const STATUS = 'packages/core/src/cluster/node-status.ts';
const AWAITED_REFILLS = `${NODE}/layout/rebalance/awaited-refills.ts`;

export const INCOMPLETE_STORE_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'ready-with-old-data': {
    rule: 'a machine is not replaced while another bootstraps after a rollback',
    edits: [{ file: STATUS, find: 'facts.isReplacingOldData', replacement: 'false' }],
    foundBy: scenario('replaced-from-snapshots', 'machinesAreReplacedFromSnapshots'),
  },
  'last-store-yields': {
    rule: 'a rolled-back store stays ready if no other store serves',
    edits: [{ file: STATUS, find: 'isReplacingOldData && facts.hasReadyPeerStore', replacement: 'isReplacingOldData' }],
    foundBy: scenario('replaced-from-snapshots', 'rolledBackStorePassesIfNoOtherServes'),
  },
  'ready-during-refill': {
    rule: 'no machine is replaced while another store is refilled',
    edits: [
      {
        file: `${NODE}/store/health/live-facts.ts`,
        find: '!bootstrap.isBootstrapped() && !bootstrap.isNeverBootstrapped',
        replacement: 'bootstrap.mayHaveMissedDeletes && !bootstrap.isNeverBootstrapped',
      },
    ],
    foundBy: scenario('last-good-copy', 'incompleteStoreHoldsUpReplacements'),
  },
  'listing-from-incomplete-store': {
    rule: 'a listing has the keys that its nearest replica has lost',
    edits: [{ file: `${NODE}/kv/listing/whole-sources.ts`, find: 'lacking.length === 0', replacement: 'true' }],
    foundBy: scenario('incomplete-reads', 'listingsHaveLostKeys'),
  },
  'partial-listing-succeeds': {
    rule: 'a listing fails if only an unreachable replica has all keys',
    edits: [{ file: `${NODE}/kv/listing/whole-sources.ts`, find: 'missing.length === 0', replacement: 'true' }],
    foundBy: scenario('incomplete-reads', 'listingFailsWithoutWholeReplica'),
  },
  'whole-once-refill-begins': {
    rule: 'a store lacks rows until its refill has finished',
    edits: [{ file: `${NODE}/store/losses/lacking-stores.ts`, find: '!store.isBootstrapped', replacement: 'false' }],
    foundBy: scenario('incomplete-reads', 'listingFailsInInterruptedRefill'),
  },
  'partial-listing-is-fresh': {
    rule: 'a listing from an incomplete only replica has an unknown staleness',
    edits: [{ file: `${NODE}/kv/listing/listing.ts`, find: 'mayMissKeys ? null', replacement: 'false ? null' }],
    foundBy: scenario('incomplete-reads', 'onlyReplicaIsStillListed'),
  },
  'listing-from-incomplete-majority': {
    rule: 'a listing from a majority includes a whole replica',
    edits: [
      {
        file: `${NODE}/kv/listing/listed-stores.ts`,
        find: ' ?? findLostRowsError(context, lists, stores)',
        replacement: '',
      },
    ],
    foundBy: scenario('incomplete-reads', 'majorityOfIncompleteStoresIsNotEnough'),
  },
  'read-from-incomplete-majority': {
    rule: 'a majority of incomplete stores does not prove that a key is absent',
    edits: [{ file: `${NODE}/routing/lost-row-reads.ts`, find: 'others.length === 0', replacement: 'true' }],
    foundBy: scenario('incomplete-reads', 'majorityOfIncompleteStoresIsNotEnough'),
  },
  'lost-row-fetched-from-incomplete-store': {
    rule: 'a write fetches a lost row from a whole replica',
    edits: [
      { file: `${NODE}/routing/replica-reads.ts`, find: 'isIncomplete(one) - isIncomplete(other)', replacement: '0' },
    ],
    foundBy: scenario('incomplete-reads', 'deleteFindsKeyAtWholeReplica'),
  },
  'absence-at-incomplete-store': {
    rule: 'a read finds a key that its nearest replica has lost',
    edits: [
      {
        file: `${NODE}/routing/lost-row-reads.ts`,
        find: 'context.incompleteStores.has(outcome.store)',
        replacement: 'false',
      },
    ],
    foundBy: scenario('incomplete-reads', 'readsFindLostKey'),
  },
  'unconfirmed-absence-is-fresh': {
    rule: 'a read with bounded staleness does not trust a missing row',
    edits: [
      { file: `${NODE}/routing/lost-row-reads.ts`, find: '{ ...absence, stalenessMs: null }', replacement: 'absence' },
    ],
    foundBy: scenario('incomplete-reads', 'readsFindLostKey'),
  },
  'remote-absence-is-fresh': {
    rule: "a read with bounded staleness does not trust another store's missing row",
    edits: [{ file: `${NODE}/routing/replica-reads.ts`, find: 'mayBeLost ? null : ', replacement: '' }],
    foundBy: scenario('incomplete-reads', 'boundedReadDoesNotTurnToIncompleteStore'),
  },
  'accused-majority-reads-elsewhere': {
    rule: 'one store with old rows does not bring deleted keys to the reads of the others',
    edits: [{ file: `${NODE}/store/losses/lacking-stores.ts`, find: '<= replicas.length', replacement: '< Infinity' }],
    foundBy: scenario('incomplete-reads', 'accusedMajorityReadsItsOwnRows'),
  },
  'relaxed-read-at-incomplete-store': {
    rule: 'an incomplete store does not read a strong key alone at level eventual',
    edits: [
      {
        file: `${NODE}/strong/registers/relaxed-reads.ts`,
        find: 'this.#context.incompleteStores.includesThisStore',
        replacement: 'false',
      },
    ],
    foundBy: scenario('incomplete-reads', 'localReadsFindLostStrongKey'),
  },
  'leased-read-at-incomplete-store': {
    rule: 'an incomplete store does not read a strong key under a lease',
    edits: [
      {
        file: `${NODE}/strong/registers/leases/leased-reads.ts`,
        find: 'this.#context.incompleteStores.includesThisStore',
        replacement: 'false',
      },
    ],
    foundBy: scenario('incomplete-reads', 'localReadsFindLostStrongKey'),
  },
  'snapshot-from-incomplete-store': {
    rule: 'watchers read a whole replica',
    edits: [{ file: `${NODE}/watch/views.ts`, find: 'lacking.length > 0', replacement: 'false' }],
    foundBy: scenario('incomplete-reads', 'watchersGetLostKeys'),
  },
  'detour-keeps-incomplete-source': {
    rule: 'a watcher leaves a source that turns out to be incomplete',
    edits: [{ file: `${NODE}/watch/views.ts`, find: ' && !this.#context.incompleteStores.has(id)', replacement: '' }],
    foundBy: scenario('incomplete-reads', 'watchersGetLostKeys'),
  },
  'watcher-moves-from-incomplete-store': {
    rule: 'a watcher that has read an incomplete store starts over',
    edits: [
      {
        file: 'packages/core/src/replication/watch/checkpoint.ts',
        find: '.some(view.isIncomplete)',
        replacement: '.some(() => false)',
      },
    ],
    foundBy: scenario('incomplete-reads', 'watchersGetLostKeys'),
  },
  'feed-starts-at-incomplete-store': {
    rule: 'the change feed does not list some keys as if they were all',
    edits: [{ file: `${NODE}/admin/change-feed.ts`, find: 'this.#rejectIfLackingRows();', replacement: ';' }],
    foundBy: scenario('incomplete-reads', 'changeFeedDoesNotStartOver'),
  },
  'erased-beside-incomplete-store': {
    rule: 'an erasure is not reported as done while a store lacks rows',
    edits: [{ file: `${NODE}/gc/erasure.ts`, find: 'lacking.length > 0', replacement: 'false' }],
    foundBy: scenario('incomplete-reads', 'erasureIsNotReportedAsDone'),
  },
  'comparison-hides-incomplete-store': {
    rule: 'a comparison names the stores that it cannot repair',
    edits: [{ file: `${NODE}/repair/compare-stores.ts`, find: 'incompleteStores.length > 0', replacement: 'false' }],
    foundBy: scenario('incomplete-reads', 'comparisonNamesIncompleteStore'),
  },
  'switches-to-incomplete-store': {
    rule: 'a layout change waits for the refill of a store that takes over',
    edits: [{ file: AWAITED_REFILLS, find: 'return takesOver ||', replacement: 'return false ||' }],
    foundBy: scenario('incomplete-moves', 'moveOntoIncompleteStoreWaitsForRefill'),
  },
  'copies-from-incomplete-store': {
    rule: 'a layout change does not copy keys from an incomplete store alone',
    edits: [{ file: AWAITED_REFILLS, find: 'isCopyInUse && isOnlySource', replacement: 'false' }],
    foundBy: scenario('incomplete-moves', 'moveDoesNotCopyFromIncompleteStoreAlone'),
  },
  'cancelled-move-awaits-refill': {
    rule: 'a change that waits for a refill can be cancelled',
    edits: [{ file: AWAITED_REFILLS, find: 'isCopyInUse && isOnlySource', replacement: 'isOnlySource' }],
    foundBy: scenario('incomplete-moves', 'waitingMoveIsCancelled'),
  },
};
