import { type Mutation, scenario } from './mutation.ts';

const BACKUPS = 'packages/server/src/node/backup/backups.ts';
const CHECKS = 'packages/server/src/node/backup/backup-checks.ts';
const ALL_STORES = 'packages/server/src/node/backup/all-stores.ts';
const STORED_CUTS = 'packages/server/src/node/backup/stored-cuts.ts';

/** Bugs in making cuts beside a slow target, and in the age that a backup is said to have. */
export const SLOW_BACKUP_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'hold-waits-for-target': {
    rule: 'a store is read for a cut without a call of the target',
    edits: [
      {
        file: BACKUPS,
        find: 'await copy.cutBuffer.bufferCut(',
        replacement: "await copy.openedBackup?.target.has('any');\n await copy.cutBuffer.bufferCut(",
      },
    ],
    foundBy: scenario('slow-backups', 'cutWithSlowTarget'),
  },
  'age-of-last-upload': {
    rule: 'with transactions, a backup is as old as its last usable cut',
    edits: [
      { file: BACKUPS, find: 'copy.lastSegment, this.snapshots.needsCuts)', replacement: 'copy.lastSegment, false)' },
    ],
    foundBy: scenario('slow-backups', 'cutThatIsNotStored'),
  },
  'own-part-makes-a-cut': {
    rule: 'a cut is usable only once the target has the parts of enough stores',
    edits: [{ file: STORED_CUTS, find: 'cut.isUsable ||= ', replacement: 'cut.isUsable ||= cut.stores.size > 0 || ' }],
    foundBy: scenario('slow-backups', 'cutThatIsNotStored'),
  },
  'old-cut-is-not-late': {
    rule: 'a backup is late if its last usable cut is old, although its copies are not',
    edits: [{ file: CHECKS, find: '(isCutLate ? LATE_CUT', replacement: '(isCutLate && !copy ? LATE_CUT' }],
    foundBy: scenario('slow-backups', 'cutThatIsNotStored'),
  },
  'request-ends-with-earlier-cut': {
    rule: 'a requested copy goes on after the pages that a cut had read before the request',
    edits: [{ file: BACKUPS, find: 'copy.isRequestedAgain || isRepeated)', replacement: 'copy.isRequestedAgain)' }],
    foundBy: scenario('slow-backups', 'requestBehindACut'),
  },
  'restart-forgets-transactions': {
    rule: 'a store whose backup has had a transaction needs cuts, also after a restart before the first',
    edits: [
      {
        file: 'packages/server/src/node/backup/snapshots.ts',
        find: 'if (!wereNeeded && this.needsCuts)',
        replacement: 'if (wereNeeded && !this.needsCuts)',
      },
    ],
    foundBy: scenario('slow-backups', 'restartBeforeFirstCut'),
  },
  'age-ignores-absent-store': {
    rule: 'the age of a backup is known only if the stores that respond have all keys',
    edits: [
      {
        file: ALL_STORES,
        find: 'storesCoverNamespaces(namespaces, stores,',
        replacement: 'storesCoverNamespaces([], stores,',
      },
    ],
    foundBy: scenario('slow-backups', 'ageWithStoreDown'),
  },
};
