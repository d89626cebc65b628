import { type Mutation, scenario } from './mutation.ts';

const CORE = 'packages/core/src';
const ADAPTERS = 'packages/server/src/adapters';
const SHARED = `${ADAPTERS}/shared-store`;
const NODE = 'packages/server/src/node';

export const REPLACED_RECORD_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'markers-never-differ': {
    rule: 'a state read compares the markers',
    edits: [
      {
        file: `${SHARED}/records-marker.ts`,
        find: 'isMarkerOf(id, inState) && inState !== inRecords',
        replacement: 'false',
      },
    ],
    foundBy: scenario('replaced-records', 'dumpLacksRecords'),
  },
  'marker-stays-on-removal': {
    rule: 'a removal advances the marker',
    edits: [{ file: `${SHARED}/records-marker.ts`, find: 'removed.length > 0 || ', replacement: '' }],
    foundBy: scenario('replaced-records', 'onlyStoreKeepsItsRows'),
  },
  'marker-stays-without-removal': {
    rule: 'the marker advances without removals too',
    edits: [
      {
        file: `${SHARED}/records-marker.ts`,
        find: 'after.version % TRANSACTIONS_PER_MARKER === 0',
        replacement: 'false',
      },
    ],
    foundBy: scenario('replaced-records', 'overwrittenRecordsComeBack'),
  },
  'mismatch-not-recorded': {
    rule: 'a mismatch outlasts the difference of the markers',
    edits: [{ file: `${SHARED}/records-marker.ts`, find: ' || notes.get(MISMATCH_METADATA) === id', replacement: '' }],
    foundBy: scenario('replaced-records', 'mismatchOutlastsNewIdAndSecondRestore'),
  },
  'new-id-ends-mismatch': {
    rule: 'a new id alone ends no mismatch',
    edits: [
      {
        file: `${ADAPTERS}/amendments.ts`,
        find: 'draft.notes.get(MISMATCH_METADATA) === formerId',
        replacement: 'false',
      },
    ],
    foundBy: scenario('replaced-records', 'mismatchOutlastsNewIdAndSecondRestore'),
  },
  'mismatch-reuses-sequences': {
    rule: 'a store continues above the sequences of newer rows',
    edits: [
      {
        file: `${SHARED}/records-marker.ts`,
        find: 'Math.max(draft.sequence, highestRowSequence)',
        replacement: 'draft.sequence',
      },
    ],
    foundBy: scenario('replaced-records', 'recordsAreNewerThanState'),
  },
  'mismatch-unseen-when-idle': {
    rule: 'a poll finds a mismatch without any new transaction',
    edits: [
      { file: `${SHARED}/known-state.ts`, find: 'this.#state = { ...known, markersDiffer: true };', replacement: ';' },
    ],
    foundBy: scenario('replaced-records', 'onlyStoreKeepsItsRows'),
  },
  'mismatch-merges': {
    rule: 'a transaction that finds a mismatch writes no record',
    edits: [
      {
        file: `${SHARED}/transaction-queue.ts`,
        find: 'isMismatched && !request.keys.every(isInCatalog)',
        replacement: 'false',
      },
    ],
    foundBy: scenario('replaced-records', 'mergeMeetsMismatchFirst'),
  },
  'mismatch-is-scanned': {
    rule: 'a store with a mismatch lists no rows',
    edits: [
      { file: `${SHARED}/shared-store.ts`, find: 'this.shared.hasMismatch && !isCatalogOnly', replacement: 'false' },
    ],
    foundBy: scenario('replaced-records', 'onlyStoreKeepsItsRows'),
  },
  'mismatch-is-streamed': {
    rule: 'a store with a mismatch has no change feed',
    edits: [
      {
        file: `${SHARED}/shared-store.ts`,
        find: 'if (this.shared.hasMismatch) throw new StoreMismatchError();',
        replacement: '',
      },
    ],
    foundBy: scenario('replaced-records', 'onlyStoreKeepsItsRows'),
  },
  'mismatch-is-read': {
    rule: 'a store with a mismatch returns no row',
    edits: [
      { file: `${SHARED}/shared-store.ts`, find: 'this.shared.hasMismatch && !isInCatalog(key)', replacement: 'false' },
    ],
    foundBy: scenario('replaced-records', 'onlyStoreKeepsItsRows'),
  },
  'mismatch-vouches': {
    rule: 'a store with a mismatch vouches for no missing row',
    edits: [{ file: `${CORE}/cluster/node-status.ts`, find: ' && !this.hasMismatch', replacement: '' }],
    foundBy: scenario('replaced-records', 'emptiedTableProvesNoDelete'),
  },
  'refill-trusts-old-rows': {
    rule: 'a refill after a mismatch trusts no row',
    edits: [
      {
        file: `${NODE}/store/identity/identity.ts`,
        find: 'keepsRows ? store.sequence : NO_SEQUENCE',
        replacement: 'store.sequence',
      },
    ],
    foundBy: scenario('replaced-records', 'oldRecordsComeBack'),
  },
  'kept-rows-are-dropped': {
    rule: 'keep-rows removes no row',
    edits: [
      {
        file: `${NODE}/store/identity/identity.ts`,
        find: 'keepsRows ? store.sequence : NO_SEQUENCE',
        replacement: 'NO_SEQUENCE',
      },
    ],
    foundBy: scenario('replaced-records', 'storeKeepsOldRows'),
  },
  'old-rows-keep-own-claim': {
    rule: 'a store with old rows takes back its own later writes',
    edits: [
      {
        file: `${NODE}/store/identity/identity.ts`,
        find: "this.#ownWritesIntactUpTo = NO_SEQUENCE;\n    const warning = 'an operator",
        replacement: "const warning = 'an operator",
      },
      // Otherwise the refill merges the newer values of the keys that it has, whatever it claims.
      { file: `${NODE}/store/rows/merge-rows.ts`, find: ' || isCopying ?', replacement: ' || (isCopying && !local) ?' },
    ],
    foundBy: scenario('replaced-records', 'oldRecordsComeBack'),
  },
  'old-rows-are-no-rollback': {
    rule: 'a majority with old rows reports a loss',
    edits: [
      {
        file: `${NODE}/store/identity/identity.ts`,
        find: "rollback: 'proven',\n      // This comes last",
        replacement: '// This comes last',
      },
    ],
    foundBy: scenario('replaced-records', 'twoStoresGetOldRecords'),
  },
  'old-rows-without-witness': {
    rule: 'a refill of old rows remembers the peers that it could not check',
    edits: [{ file: `${NODE}/repair/compare-stores.ts`, find: ' || refillStartSequence === 0', replacement: '' }],
    foundBy: scenario('replaced-records', 'refillOfOldRecordsEndsWithoutWitness'),
  },
  'mismatch-waits-for-bootstrap': {
    rule: 'a refill ends the mismatch of a bootstrapping store',
    edits: [
      {
        file: `${NODE}/repair/refills.ts`,
        find: 'isBootstrapped() && !status.hasMismatch',
        replacement: 'isBootstrapped()',
      },
    ],
    foundBy: scenario('replaced-records', 'olderDumpLacksRecords'),
  },
  'accusation-not-cleared': {
    rule: 'drop-restored clears the accused stores',
    edits: [{ file: `${NODE}/store/identity/identity.ts`, find: '!isCleared && ', replacement: '' }],
    foundBy: scenario('disputed-rows', 'restoredRowsAreDropped'),
  },
  'accused-by-two-cleared': {
    rule: 'a store that a third replica accuses stays incomplete',
    edits: [
      {
        file: `${NODE}/repair/disputes.ts`,
        find: '!accusedByOthers.includes(storeId as StoreId)',
        replacement: 'true',
      },
    ],
    foundBy: scenario('disputed-rows', 'dropKeepsWhatThirdReplicaHas'),
  },
  'drop-believes-one-replica': {
    rule: 'drop-restored keeps a key that a third replica has',
    edits: [
      {
        file: `${NODE}/store/bootstrap/bootstrap.ts`,
        find: 'this.refillStartSequence === undefined;',
        replacement: '!this.refillStartSequence;',
      },
    ],
    foundBy: scenario('disputed-rows', 'dropKeepsKeyOfUnnoticedLoss'),
  },
  'drop-at-store-without-keys': {
    rule: 'drop-restored refills no store that has nothing to erase',
    edits: [{ file: `${NODE}/repair/drop-preview.ts`, find: 'erased === 0 && next === null', replacement: 'false' }],
    foundBy: scenario('disputed-rows', 'dropAtWrongStoreIsRejected'),
  },
  'replaced-only-replica-is-no-loss': {
    rule: 'the refill of a replaced table reports a loss in namespaces without another replica',
    edits: [{ file: `${NODE}/repair/lost-majority.ts`, find: ' || isEveryRowSuspect', replacement: '' }],
    foundBy: scenario('replaced-records', 'refillKeepsOnlyReplica'),
  },
  'drop-without-evidence': {
    rule: 'drop-restored clears no store without evidence',
    edits: [{ file: `${NODE}/repair/disputes.ts`, find: 'if (unexplained) throw', replacement: 'if (false) throw' }],
    foundBy: scenario('disputed-rows', 'dropNeedsEvidence'),
  },
  'preview-ignores-third-replica': {
    rule: 'the preview counts no key that a third replica has',
    edits: [{ file: `${NODE}/repair/drop-preview.ts`, find: ' && !held.has(key)', replacement: '' }],
    foundBy: scenario('disputed-rows', 'dropKeepsWhatThirdReplicaHas'),
  },
  'preview-counts-new-writes': {
    rule: 'the preview counts no write that is still being replicated',
    edits: [{ file: `${NODE}/repair/drop-preview.ts`, find: ' && wasMerged(row)', replacement: '' }],
    foundBy: scenario('disputed-rows', 'dropKeepsUnreplicatedWrite'),
  },
};
