import type { Mutation } from './mutation.ts';

const COPY = 'packages/server/src/node/backup/copy-store.ts';

const seeds = (knownSeed: number) => ({ module: 'test/simulation/backups.ts', seedsMax: 20, knownSeed });

const REMOVAL_WITHOUT_WAITING = {
  file: 'packages/server/src/node/removal/removal.ts',
  find: 'old.filter(({ sequence }) => sequence <= upTo)',
  replacement: 'old.filter(() => upTo >= 0)',
};

/** Bugs in copying stores to a backup. */
export const BACKUP_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'removal-overtakes-copy': {
    rule: 'a deleted record stays in its store until the backup has it, so that the store is not copied afresh',
    edits: [REMOVAL_WITHOUT_WAITING],
    ...seeds(6),
  },
  'copy-continues-after-removal': {
    rule: 'a store is copied afresh if it has removed deletions that the backup lacks',
    edits: [{ file: COPY, find: ' && !hasRemovedSince(last, context)', replacement: '' }],
    ...seeds(1),
  },
  'copy-continues-in-another-layout': {
    rule: 'a store is copied afresh after a change of the layout',
    edits: [{ file: COPY, find: '(epoch === last.epoch || isChanging)', replacement: '(epoch >= 0 || isChanging)' }],
    ...seeds(1),
  },
  'copy-misses-removal': {
    rule: 'if a removal did not wait for a copy, this starts afresh',
    edits: [
      REMOVAL_WITHOUT_WAITING,
      {
        file: COPY,
        find: 'if (removedUpTo(context) > Math.max(covered, removedBefore)',
        replacement: 'if (covered < 0',
      },
    ],
    ...seeds(1),
  },
  'copy-builds-on-nothing': {
    rule: 'a store is copied afresh if the target was emptied',
    edits: [
      { file: COPY, find: '(await target.has(segmentName(last)))', replacement: 'target !== undefined' },
      { file: COPY, find: 'if (!isWhole) return', replacement: 'if (!isWhole && !target) return' },
    ],
    ...seeds(2),
  },
  'copy-by-key-misses-changes': {
    rule: 'what is written during a copy by key is read by sequence afterwards',
    edits: [
      {
        file: 'packages/server/src/node/backup/pages-to-copy.ts',
        find: '  for (;;) {',
        replacement: "  if (after === 'all') upTo = store.sequence;\n  for (;;) {",
      },
    ],
    ...seeds(1),
  },
  'segments-overtake': {
    rule: 'a segment is written once the backup has the one before',
    edits: [{ file: COPY, find: 'await writing;\n    ensureGoingOn();', replacement: 'ensureGoingOn();' }],
    ...seeds(1),
  },
  'pack-is-not-confirmed': {
    rule: 'segments go only once their pack is in the target',
    edits: [
      {
        file: 'packages/server/src/node/backup/tidy-backup.ts',
        find: 'if (await writePack(target, run))',
        replacement: 'if (await writePack(target, run).catch(() => true))',
      },
    ],
    ...seeds(6),
  },
  'restore-stops-at-damage': {
    rule: 'a restore goes on past a damaged object',
    edits: [
      {
        file: 'packages/server/src/backup/merged-rows.ts',
        find: 'if (!found) merged.brokenStores.add(storeNameOf(segment.store));',
        replacement: 'if (!found) break;',
      },
    ],
    ...seeds(9),
    // It shows only if the damaged object belongs to the store that is read first.
    seedsMax: 80,
  },
  'copy-ends-too-early': {
    rule: 'a copy has what the store held when it was asked for, even if it was under way',
    edits: [
      {
        file: 'packages/server/src/node/backup/backups.ts',
        find: 'before.isAskedAgain = true',
        replacement: 'before.isAskedAgain = false',
      },
    ],
    ...seeds(1),
  },
};

const months = (knownSeed: number) => ({ module: 'test/simulation/backup-months.ts', seedsMax: 20, knownSeed });
const restores = (knownSeed: number) => ({ module: 'test/simulation/restores.ts', seedsMax: 20, knownSeed });
const PAST = 'packages/core/src/coordination/paxos/restored-requests.ts';
const CHANGES = 'packages/core/src/definitions/namespace-changes.ts';

/** Bugs that show only after months, or in a restore. */
export const RESTORE_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'restore-forgets-idempotency-keys': {
    rule: 'a restored key remembers the requests that its value includes',
    edits: [{ file: PAST, find: '[...kept, ...added]', replacement: '[...kept, ...added.slice(0, 0)]' }],
    ...restores(4),
  },
  'restore-counts-twice': {
    rule: 'a restored sum is written only where its increments have arrived',
    edits: [
      {
        file: 'packages/server/src/node/requests/restore.ts',
        find: '(isLive ? includes : undefined)',
        replacement: '(isLive ? undefined : includes)',
      },
    ],
    ...restores(9),
  },
  'restored-keys-count-from-one': {
    rule: 'keys that are restored into a namespace that was created anew get higher versions than they had',
    edits: [{ file: PAST, find: 'Math.max(past.version, versionByClock(wallMs))', replacement: 'past.version' }],
    ...restores(9),
  },
  'restore-swaps-winner': {
    rule: 'the winner among concurrent values stays the winner',
    edits: [{ file: 'packages/server/src/node/requests/restore.ts', find: 'alive.toReversed()', replacement: 'alive' }],
    ...months(3),
  },
  'restored-versions-begin-anew': {
    rule: 'a restored namespace gives out higher versions than the one before',
    edits: [
      {
        file: 'packages/core/src/coordination/paxos/change.ts',
        find: 'floor), versionBase)',
        replacement: 'floor), 0 * versionBase)',
      },
    ],
    ...months(1),
  },
  'undo-lowers-versions': {
    rule: 'a namespace that is put back gives out higher versions than the one that it replaces',
    edits: [{ file: CHANGES, find: 'drop.generation === definition.generation', replacement: '!drop.isFilling' }],
    ...months(1),
  },
  'copy-from-the-future-never-ends': {
    rule: 'a store is copied afresh each week, also after a clock was ahead',
    edits: [{ file: COPY, find: '> COPY_AGAIN_MS);', replacement: '> Number.POSITIVE_INFINITY);' }],
    ...months(2),
  },
  'wrong-clock-prunes': {
    rule: 'only a node that knows the time of the cluster removes old objects',
    edits: [
      {
        file: 'packages/server/src/node/backup/tidy-backup.ts',
        find: 'clusterClock.isAgreed ?',
        replacement: 'clusterClock ?',
      },
    ],
    ...months(2),
  },
};
