import { type Mutation, scenario, seeds } from './mutation.ts';

/** Bugs in copying stores to a backup, and in restoring them. */
export const BACKUP_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'removal-overtakes-copy': {
    rule: 'a deleted record stays in its store until the backup has it, so that the store is not copied afresh',
    edits: [
      {
        file: 'packages/server/src/node/gc/garbage-collector.ts',
        find: 'old.filter(({ sequence }) => sequence <= upTo)',
        replacement: 'old.filter(() => upTo >= 0)',
      },
    ],
    foundBy: seeds('backups'),
  },
  'copy-continues-after-removal': {
    rule: 'a store is copied afresh if it has removed deletions that the backup lacks',
    edits: [
      {
        file: 'packages/server/src/node/backup/find-copy.ts',
        find: ' && !hasRemovedUncopiedTombstones(last, context)',
        replacement: '',
      },
    ],
    foundBy: seeds('backups'),
  },
  'copy-continues-in-another-layout': {
    rule: 'a store is copied afresh after a change of the layout',
    edits: [
      {
        file: 'packages/server/src/node/backup/find-copy.ts',
        find: '(epoch === last.epoch || isChanging)',
        replacement: '(epoch >= 0 || isChanging)',
      },
    ],
    foundBy: seeds('backups'),
  },
  'copy-misses-removal': {
    rule: 'if a removal did not wait for a copy, this starts afresh',
    edits: [
      {
        file: 'packages/server/src/node/gc/garbage-collector.ts',
        find: 'old.filter(({ sequence }) => sequence <= upTo)',
        replacement: 'old.filter(() => upTo >= 0)',
      },
      {
        file: 'packages/server/src/node/backup/copy-store.ts',
        find: 'if (hasRemovedUncopiedTombstones(',
        replacement: 'if (after < 0 && hasRemovedUncopiedTombstones(',
      },
    ],
    foundBy: seeds('backups'),
  },
  'copy-builds-on-nothing': {
    rule: 'a store is copied afresh if the target was emptied',
    edits: [
      {
        file: 'packages/server/src/node/backup/copy-store.ts',
        find: 'target.has(segmentName(lastSegment))',
        replacement: 'target !== undefined',
      },
      {
        file: 'packages/server/src/node/backup/copy-store.ts',
        find: 'return isWhole ?',
        replacement: 'return isWhole || target ?',
      },
    ],
    foundBy: seeds('backups'),
  },
  'copy-by-key-misses-changes': {
    rule: 'what is written during a copy by key is read by sequence afterwards',
    edits: [
      {
        file: 'packages/server/src/node/backup/pages-to-copy.ts',
        find: '  for (;;) {',
        replacement: '  if (key !== undefined) upTo = store.sequence;\n  for (;;) {',
      },
    ],
    foundBy: seeds('backups'),
  },
  'segments-overtake': {
    rule: 'a segment is written once the backup has the one before',
    edits: [
      {
        file: 'packages/server/src/node/backup/copy-store.ts',
        find: 'if (writing) await pace.waitFor(',
        replacement: 'if (!target) await pace.waitFor(',
      },
    ],
    foundBy: seeds('backups'),
  },
  'pack-is-not-confirmed': {
    rule: 'segments go only once their pack is in the target',
    edits: [
      {
        file: 'packages/server/src/node/backup/maintain-backup.ts',
        find: 'if (await writePack(target, run))',
        replacement: 'if (await writePack(target, run).catch(() => true))',
      },
    ],
    foundBy: seeds('backups'),
  },
  'older-disk-continues-copy': {
    rule: 'a disk that was rolled back does not continue the copy of its later self',
    edits: [
      {
        file: 'packages/server/src/node/backup/own-segments.ts',
        find: 'return found && { ...segment, beganAt: found.beganAt, landmarks: found.landmarks };',
        replacement: 'return { ...segment, beganAt: found?.beganAt ?? segment.upTo, landmarks: found?.landmarks };',
      },
    ],
    foundBy: seeds('operators', 80),
  },
  'interrupted-copy-starts-over': {
    rule: 'removals from before a full copy began do not keep it from being resumed',
    edits: [
      {
        file: 'packages/server/src/node/backup/find-copy.ts',
        find: '!hasRemovedUncopiedTombstones(last, context)',
        replacement: '!hasRemovedUncopiedTombstones({ ...last, beganAt: NO_SEQUENCE }, context)',
      },
    ],
    foundBy: seeds('operators', 80),
  },
  'older-copy-revives-keys': {
    rule: 'a key that later copies have removed is not restored from an older one',
    edits: [
      {
        file: 'packages/server/src/restore/merge/outdated-rows.ts',
        find: 'copies.length < 2',
        replacement: 'copies.length > 0',
      },
    ],
    foundBy: seeds('operators', 80),
  },
  'removed-key-counts-as-missed': {
    rule: 'a store that lists a strong key as removed has not just missed it',
    edits: [
      {
        file: 'packages/server/src/restore/merge/outdated-rows.ts',
        find: 'latest.keys.includes(shortKeyHash(xxh3Hashes, key))',
        replacement: 'latest.keys.includes(-shortKeyHash(xxh3Hashes, key))',
      },
    ],
    foundBy: scenario('lacking-keys', 'removedKeyStaysInDoubt'),
  },
  'removals-before-restart-forgotten': {
    rule: 'the list of removed keys says nothing about the rounds from before it began',
    edits: [
      {
        file: 'packages/server/src/restore/merge/outdated-rows.ts',
        find: 'round <= latest.aboveRound',
        replacement: 'false',
      },
    ],
    foundBy: scenario('lacking-keys', 'removedKeyStaysInDoubtAfterRestart'),
  },
  'empty-disk-hides-keys': {
    rule: 'the keys of a lost disk are restored from its last copy',
    edits: [
      {
        file: 'packages/server/src/restore/losses/lost-disks.ts',
        find: 'summary?.losses ?? []',
        replacement: 'summary?.losses.slice(0, 0) ?? []',
      },
    ],
    foundBy: seeds('operators', 80),
  },
  'restore-joins-copies-of-two-times': {
    rule: 'after a loss, a namespace with transactions is restored only as it was at a cut',
    edits: [
      {
        file: 'packages/server/src/restore/losses/before-loss.ts',
        find: 'await flagWritesSinceCut(id, rows, before, found.disks);',
        replacement: '',
      },
    ],
    foundBy: scenario('recoveries', 'restoreJoinsNoHalfTransfers'),
  },
  'restore-mixes-two-histories': {
    rule: 'lost writes are not restored beside those with which clients went on',
    edits: [
      {
        file: 'packages/server/src/restore/losses/lost-disks.ts',
        find: "markWritesOmitted(id, 'written-since-loss');\n      continue;",
        replacement: "markWritesOmitted(id, 'written-since-loss');",
      },
    ],
    foundBy: scenario('recoveries', 'latestMomentRestoresBesideLostWrites'),
  },
  'rewritten-keys-hide-lost-writes': {
    rule: 'a restore names lost writes also after their keys were written again',
    edits: [
      {
        file: 'packages/server/src/restore/losses/overwritten-rows.ts',
        find: ' && version <= mark',
        replacement: '',
      },
    ],
    foundBy: scenario('recoveries', 'rewrittenAccountsHideNoLostTransfers'),
  },
  'harmless-loss-is-told': {
    rule: 'a restore names no write as lost that a surviving disk has had',
    edits: [
      {
        file: 'packages/server/src/restore/losses/overwritten-rows.ts',
        find: 'if (count > 0)',
        replacement: 'if (count < 0)',
      },
    ],
    foundBy: scenario('recoveries', 'rewrittenAccountsShowNoHarmlessLoss'),
  },
  'packs-hide-the-cut-before-a-loss': {
    rule: 'the search for the last cut before a loss begins at that loss',
    edits: [
      {
        file: 'packages/server/src/restore/read/cut-points.ts',
        find: 'firstMsOf(one) <= untilMs',
        replacement: 'firstMsOf(one) <= Number.POSITIVE_INFINITY',
      },
    ],
    foundBy: scenario('recoveries', 'snapshotBeforeLossIsFoundAmongPacks'),
  },
  'pruning-hides-a-loss': {
    rule: 'a restore warns of a loss for as long as the namespace has its remains',
    edits: [
      {
        file: 'packages/server/src/restore/losses/before-loss.ts',
        find: 'lossesKnownTo(rows.copies)',
        replacement: 'lossesKnownTo([])',
      },
    ],
    foundBy: scenario('recoveries', 'halfTransferIsToldAfterPruning'),
  },
  'restore-mixes-with-live-transactions': {
    rule: 'a restore among the live keys of a namespace with transactions warns',
    edits: [
      {
        file: 'packages/server/src/restore/plan/split-transactions.ts',
        find: '(await hasLiveKeys()) === false',
        replacement: '(await hasLiveKeys()) === true',
      },
    ],
    foundBy: scenario('recoveries', 'restoreJoinsNoHalfTransfers'),
  },
  'loss-stays-in-doubt': {
    rule: 'a key that a disk still had after a loss was not lost',
    edits: [
      {
        file: 'packages/server/src/restore/read/merge-copies.ts',
        find: 'copy.isComplete ? findCopiesSinceLoss(',
        replacement: '!copy.isComplete ? findCopiesSinceLoss(',
      },
    ],
    foundBy: scenario('recoveries', 'restoreForgetsHarmlessLoss'),
  },
  'refusal-names-no-time': {
    rule: 'a rejection prints the time that works',
    edits: [
      {
        file: 'packages/server/src/restore/plan/alternatives.ts',
        find: 'seen.size < TIMES_MAX',
        replacement: 'seen.size < 0',
      },
    ],
    foundBy: scenario('recoveries', 'slowOperatorIsToldTheTime'),
  },
  'resume-skips-any-keys': {
    rule: 'a resumed restore skips only the namespaces that have the keys of the backup',
    edits: [
      {
        file: 'packages/server/src/restore/plan/occupied-namespaces.ts',
        find: 'values.length > 0 && !haveSameValues(',
        replacement: 'values.length < 0 && !haveSameValues(',
      },
    ],
    foundBy: seeds('operators', 120),
  },
  'restore-moves-namespace-back': {
    rule: 'a restore keeps the placement of the live namespace',
    edits: [
      {
        file: 'packages/server/src/restore/plan/plan-restore.ts',
        find: 'asked ?? kept ?? fitted',
        replacement: 'asked ?? fitted',
      },
    ],
    foundBy: seeds('operators', 80),
  },
  'restore-stops-at-damage': {
    rule: 'a restore continues past a corrupt object',
    edits: [
      {
        file: 'packages/server/src/restore/merge/merged-rows.ts',
        find: 'if (!rows) copy.corruptUpTo = Math.max(copy.corruptUpTo, segment.upTo, 1);',
        replacement: 'if (!rows) break;',
      },
    ],
    foundBy: scenario('damaged-backups', 'restoreReadsPastDamagedObject'),
  },
  'copy-ends-too-early': {
    rule: 'a copy has what the store held when it was asked for, even if it was under way',
    edits: [
      {
        file: 'packages/server/src/node/backup/backups.ts',
        find: 'before.isRequestedAgain = true',
        replacement: 'before.isRequestedAgain = false',
      },
    ],
    foundBy: seeds('backups'),
  },
  'restore-forgets-idempotency-keys': {
    rule: 'a restored key remembers the requests that its value includes',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/restored-requests.ts',
        find: '[...renewed, ...added]',
        replacement: '[...renewed, ...added.slice(0, 0)]',
      },
    ],
    foundBy: seeds('restores'),
  },
  'restore-counts-twice': {
    rule: 'a restored sum is written only where its increments have arrived',
    edits: [
      {
        file: 'packages/server/src/node/admin/restore.ts',
        find: '(isLive ? includes : undefined)',
        replacement: '(isLive ? undefined : includes)',
      },
    ],
    foundBy: seeds('restores'),
  },
  'restored-keys-count-from-one': {
    rule: 'keys that are restored into a namespace that was created anew get higher versions than they had',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/restored-requests.ts',
        find: 'Math.max(past.version, versionByClock(wallMs))',
        replacement: 'past.version',
      },
    ],
    foundBy: scenario('registers', 'fencingTokensRiseAfterRestoreIntoNewCluster'),
  },
  'restore-swaps-winner': {
    rule: 'the winner among concurrent values stays the winner',
    edits: [{ file: 'packages/server/src/node/admin/restore.ts', find: 'alive.toReversed()', replacement: 'alive' }],
    foundBy: seeds('backup-months'),
  },
  'restored-versions-begin-anew': {
    rule: 'a restored namespace gives out higher versions than the one before',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/change.ts',
        find: 'floor), versionBase)',
        replacement: 'floor), 0 * versionBase)',
      },
    ],
    foundBy: seeds('backup-months'),
  },
  'undo-lowers-versions': {
    rule: 'a namespace that is restored gives out higher versions than the one that it replaces',
    edits: [
      {
        file: 'packages/core/src/cluster/definitions/namespace-changes.ts',
        find: 'drop.generation === definition.generation',
        replacement: '!drop.isFilling',
      },
    ],
    foundBy: seeds('backup-months'),
  },
  'copy-from-the-future-never-ends': {
    rule: 'a store is copied afresh each week, also after a clock was ahead',
    edits: [
      {
        file: 'packages/server/src/node/backup/find-copy.ts',
        find: '> COPY_AGAIN_MS);',
        replacement: '> Number.POSITIVE_INFINITY);',
      },
    ],
    foundBy: seeds('backup-months'),
  },
  'wrong-clock-prunes': {
    rule: 'only a node that knows the time of the cluster removes old objects',
    edits: [
      {
        file: 'packages/server/src/node/backup/maintain-backup.ts',
        find: 'clusterClock.knowsMajorityOfClocks ?',
        replacement: 'clusterClock ?',
      },
    ],
    foundBy: seeds('backup-months'),
  },
  'plan-hides-removed-keys': {
    rule: 'a plan counts the live keys that the restore removes',
    edits: [
      {
        file: 'packages/server/src/restore/plan/key-changes.ts',
        find: "'kept' : 'removed'",
        replacement: "'kept' : 'kept'",
      },
    ],
    foundBy: scenario('restore-plans', 'planCountsLiveKeys'),
  },
  'repair-ignores-next-point': {
    rule: 'a restore of keys has the changes between the restore point and the wanted time',
    edits: [
      { file: 'packages/server/src/restore/plan/state-at-time.ts', find: "verdict === 'later'", replacement: 'false' },
    ],
    foundBy: seeds('repairs'),
  },
  'repair-hides-uncertain-keys': {
    rule: 'a restore of keys names those whose state it cannot know',
    edits: [
      {
        file: 'packages/server/src/restore/plan/state-at-time.ts',
        find: "verdict === 'uncertain'",
        replacement: 'false',
      },
    ],
    foundBy: seeds('repairs', 100),
  },
  'repair-hides-kept-keys': {
    rule: 'a restore of keys names those that keep another value',
    edits: [
      { file: 'packages/server/src/restore/write/unrepaired-keys.ts', find: 'kept.has(key)', replacement: 'false' },
    ],
    foundBy: seeds('repairs'),
  },
  'resident-data-in-unknown-target': {
    rule: 'a target of unknown location gets no resident namespace',
    edits: [
      {
        file: 'packages/core/src/cluster/placement/residency.ts',
        find: 'region !== undefined && residency.includes(region)',
        replacement: 'region === undefined || residency.includes(region)',
      },
    ],
    foundBy: seeds('residency'),
  },
  'admitted-namespace-joins-running-backup': {
    rule: 'a namespace that is admitted to a target gets a full copy',
    edits: [
      {
        file: 'packages/server/src/node/backup/find-copy.ts',
        find: 'last.omitted?.some((id) => belongsInTarget(last.region, id, context))',
        replacement: 'false',
      },
    ],
    foundBy: seeds('residency'),
  },
  'restore-ignores-omissions': {
    rule: 'a restore rejects a copy that has left out rows of its namespace',
    edits: [
      {
        file: 'packages/server/src/restore/read/read-backup.ts',
        find: 'const omitting = storesOmitting(id);',
        replacement: 'const omitting: StoreName[] = [];',
      },
    ],
    foundBy: seeds('residency', 100),
  },
  'excluded-namespace-stays-in-backup': {
    rule: 'a target that a residency excludes gets a full copy without the namespace',
    edits: [
      {
        file: 'packages/server/src/node/backup/find-copy.ts',
        find: '!new Set(exclusionsOf(last.region, context)).isSubsetOf(new Set(last.exclusions))',
        replacement: 'false',
      },
    ],
    foundBy: seeds('residency'),
  },
  'move-overtakes-residency': {
    rule: 'a move and a narrower residency cannot both succeed',
    edits: [
      {
        file: 'packages/server/src/node/namespaces/namespaces.ts',
        find: 'if (change.residency && !isNew) await',
        replacement: 'if (false) await',
      },
    ],
    foundBy: seeds('residency', 100),
  },
  'cancel-leaves-residency': {
    rule: 'a move into a residency cannot be cancelled',
    edits: [
      {
        file: 'packages/server/src/node/layout/rebalance/layout-changes.ts',
        find: '      this.#rejectCancelThatLeavesResidency();\n',
        replacement: '',
      },
    ],
    foundBy: seeds('residency', 100),
  },
  'new-disk-hides-writes': {
    rule: 'a restore names the writes that only the backup of a replaced disk has',
    edits: [
      {
        file: 'packages/server/src/restore/read/read-backup.ts',
        find: 'await flagReplacedDisks(reading, rows);',
        replacement: '',
      },
    ],
    foundBy: scenario('restore-plans', 'planNamesWritesOfReplacedDisk'),
  },
  'deleted-key-counts-as-unreplicated': {
    rule: 'a write that a replica had merged was not lost with a replaced disk',
    edits: [
      {
        file: 'packages/server/src/restore/read/replaced-disks.ts',
        find: 'if (wasMerged) continue;',
        replacement: '',
      },
    ],
    foundBy: scenario('restore-plans', 'planNamesWritesOfReplacedDisk'),
  },
  'restore-picks-a-writer': {
    rule: 'a restore never chooses between two writers of one store',
    edits: [
      {
        file: 'packages/server/src/restore/points/chosen-writers.ts',
        find: 'pairs.length > 0',
        replacement: 'pairs.length < 0',
      },
    ],
    foundBy: scenario('cloned-machines', 'cloneFromOlderSnapshot'),
  },
  'idle-store-misses-clone': {
    rule: 'a restore has idle stores check for a second writer',
    edits: [
      {
        file: 'packages/server/src/restore/plan/alternatives.ts',
        find: 'await context.cluster?.checkForSecondWriters?.();',
        replacement: '',
      },
    ],
    foundBy: scenario('cloned-machines', 'cloneOfIdleMachine'),
  },
  'clones-share-a-copy': {
    rule: 'a store leaves a copy that a second writer has used',
    edits: [
      {
        file: 'packages/server/src/node/backup/writer-watch.ts',
        find: 'this.#avoided.has(copyKey(copy))',
        replacement: 'this.#avoided.has(copy.store)',
      },
    ],
    foundBy: scenario('cloned-machines', 'cloneOfIdleMachine'),
  },
  'pack-joins-two-writers': {
    rule: 'a pack with the segments of two writers is taken apart',
    edits: [
      {
        file: 'packages/server/src/restore/points/chosen-writers.ts',
        find: 'segments, continuesFrom.atMs)',
        replacement: 'segments, -continuesFrom.atMs)',
      },
    ],
    foundBy: scenario('cloned-machines', 'cloneOutlivesItsOriginal'),
  },
  'sibling-counts-as-clone': {
    rule: 'the nodes of a shared store are one writer',
    edits: [
      {
        file: 'packages/server/src/node/backup/writer-watch.ts',
        find: '!ownIds.has(id)',
        replacement: 'ownIds.has(id)',
      },
    ],
    foundBy: scenario('cloned-machines', 'nodesOfOneDatabaseAreNoClones'),
  },
  'rollback-counts-as-clone': {
    rule: 'a writer that had ended before this one began is no second writer',
    edits: [
      {
        file: 'packages/server/src/node/backup/writer-watch.ts',
        find: '!this.#seen.has(id) && atMs >= fromMs',
        replacement: '(id || atMs >= fromMs)',
      },
    ],
    foundBy: scenario('cloned-machines', 'movedOrRolledBackDiskIsNoClone'),
  },
  'replaced-machine-backs-up': {
    rule: 'a disk that takes no writes stays out of a backup that another disk has continued',
    edits: [
      {
        file: 'packages/server/src/node/backup/superseded-disk.ts',
        find: 'segments.length === 0',
        replacement: 'segments.length >= 0',
      },
    ],
    foundBy: scenario('cloned-machines', 'replacedMachineStaysOutOfBackup'),
  },
  'isolated-store-stops-backup': {
    rule: 'a store that restarts without its peers is still backed up',
    edits: [
      {
        file: 'packages/server/src/node/backup/superseded-disk.ts',
        find: ' || !(await isSuperseded(context, target, targetName))',
        replacement: '',
      },
    ],
    foundBy: scenario('cloned-machines', 'storeRestartedAloneIsBackedUp'),
  },
  'first-exclusion-wins': {
    rule: 'excluding the other writer reverses an exclusion',
    edits: [
      { file: 'packages/server/src/node/backup/writer-log.ts', find: '.findLast((fork)', replacement: '.find((fork)' },
    ],
    foundBy: scenario('cloned-machines', 'exclusionEndsConflict'),
  },
  'exclusion-hides-replaced-disk': {
    rule: 'an excluded disk still counts for the time before its replacement',
    edits: [
      { file: 'packages/server/src/restore/points/chosen-writers.ts', find: '? kept.atMs : 0', replacement: '? 0 : 0' },
    ],
    foundBy: scenario('cloned-machines', 'excludedMachineKeepsItsEarlierBackups'),
  },
  'backup-needs-writer-log': {
    rule: 'a backup continues if its credentials do not cover the log of writers',
    edits: [{ file: 'packages/server/src/node/backup/writer-log.ts', find: "=== 'DENIED'", replacement: "=== 'FULL'" }],
    foundBy: scenario('cloned-machines', 'backupWorksWithoutLogOfWriters'),
  },
  'lost-rows-hide-backup': {
    rule: 'a copy that lacks a key hides no value of a store that had merged all its deletes',
    edits: [
      {
        file: 'packages/server/src/node/backup/summarize-store.ts',
        find: 'descends(claims, seen)',
        replacement: '!descends(claims, seen)',
      },
    ],
    foundBy: scenario('incomplete-backups', 'lostRowsAreRestoredFromOtherStores'),
  },
  'backup-omits-incomplete-store': {
    rule: 'a backup records which stores have lost rows',
    edits: [
      {
        file: 'packages/server/src/node/backup/backups.ts',
        find: 'incompleteStores.ids()',
        replacement: 'incompleteStores.ids().slice(0, 0)',
      },
    ],
    foundBy: scenario('incomplete-backups', 'restoreWarnsOfRowsWithoutReplica'),
  },
};
