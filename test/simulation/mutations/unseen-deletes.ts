import { type Mutation, scenario } from './mutation.ts';

const NODE = 'packages/server/src/node';
const NEXT_RECORD = `${NODE}/store/writes/next-record.ts`;

/** Bugs in the deletes of keys that have no value, under last writer wins. */
export const UNSEEN_DELETE_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'delete-of-missing-key-stores-nothing': {
    rule: 'under last writer wins, a delete stores a tombstone even if it finds no value',
    edits: [{ file: NEXT_RECORD, find: ' && stored.isReplicated;', replacement: ' && false;' }],
    foundBy: scenario('unseen-deletes', 'laterOfPutAndDeleteWins'),
  },
  'only-replica-stores-tombstone': {
    rule: "a key's only replica stores no tombstone for a missing key",
    edits: [{ file: NEXT_RECORD, find: ' && stored.isReplicated;', replacement: ';' }],
    foundBy: scenario('unseen-deletes', 'needlessTombstonesAreNotStored'),
  },
  'tombstone-removed-before-earlier-put': {
    rule: 'a tombstone stays until the writes that its replicas made before they had it have arrived',
    edits: [{ file: 'packages/core/src/replication/gc.ts', find: ' && descends(merged, claims);', replacement: ';' }],
    foundBy: scenario('unseen-deletes', 'tombstoneWaitsForEarlierPut'),
  },
  'watchers-get-blind-deletes': {
    rule: 'watchers get no event for a key that had no value',
    edits: [
      {
        file: `${NODE}/watch/source.ts`,
        find: 'this.#context.localStore.blindDeletes.has(row.key, row.record)',
        replacement: 'false',
      },
    ],
    foundBy: scenario('unseen-deletes', 'deletesOfMissingKeysLeaveNoTrace'),
  },
  'blind-delete-hides-replaced-tombstone': {
    rule: 'watchers get a blind tombstone that has replaced the tombstone of a value',
    edits: [
      {
        file: `${NODE}/store/rows/blind-deletes.ts`,
        find: '!replaced || this.has(key, replaced)',
        replacement: 'true',
      },
    ],
    foundBy: scenario('unseen-deletes', 'watcherLearnsOfReplacedTombstone'),
  },
};
