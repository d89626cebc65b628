import { type Mutation, scenario, seeds } from './mutation.ts';

const BATCH = 'packages/server/src/node/kv/batching/update-batch.ts';
const QUEUES = 'packages/server/src/node/kv/batching/update-queues.ts';
const RESOLVER = 'packages/server/src/node/strong/transactions/intent-resolver.ts';
const RESPONSE = 'packages/server/src/node/kv/batching/uncommitted-result.ts';

/** Updates of the same strong keys share a commit, and each ends as it would alone. */
export const BURST_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'burst-not-batched': {
    rule: 'updates that wait for a key share the next commit',
    edits: [{ file: QUEUES, find: 'needsOwnCommit = !mayShare(options)', replacement: 'needsOwnCommit = true' }],
    foundBy: scenario('bursts', 'aRateLimiterInOneRegion'),
  },
  'queue-needs-same-keys': {
    rule: 'updates that lock a common key share a commit',
    edits: [
      { file: QUEUES, find: 'lockedKeys.map((key) => prefix + key)', replacement: '[prefix + lockedKeys.toSorted()]' },
    ],
    foundBy: scenario('bursts', 'usersAndAGlobalKeyInOneRegion'),
  },
  'queue-follows-chain': {
    rule: 'all updates of a queue lock a common key',
    edits: [
      {
        file: QUEUES,
        find: 'queue.names = common;',
        replacement: 'queue.names = names;\nfor (const name of names) this.#queues.set(name, queue);',
      },
    ],
    foundBy: scenario('bursts', 'aChainOfKeysIsNotOneQueue'),
  },
  'batch-exceeds-transaction': {
    rule: 'the keys of a batch fit into one transaction',
    edits: [{ file: QUEUES, find: '!fitsIntoTransaction([...read, ...added])', replacement: 'false' }],
    foundBy: scenario('bursts', 'batchesKeepTheLimitsOfATransaction'),
  },
  'batch-skips-lock': {
    rule: 'an update joins a batch only if the batch holds all its locks',
    edits: [{ file: QUEUES, find: '!update.lockedKeys.every((key) => locked.has(key))', replacement: 'false' }],
    foundBy: scenario('bursts', 'aLateUpdateTakesItsOwnLocks'),
  },
  'batch-shares-unavailable-key': {
    rule: 'a key that cannot be read fails only the updates that use it',
    edits: [{ file: BATCH, find: ' || this.#mayBeDueToOneKey(error)', replacement: '' }],
    foundBy: scenario('bursts', 'anUnavailableKeyFailsOnlyItsUpdate'),
  },
  'batch-first-tries-without-turn': {
    rule: 'a batch on a hot key asks for a reservation at once',
    edits: [{ file: QUEUES, find: 'batch?.readKeys.some(isHot) === true', replacement: 'false' }],
    foundBy: scenario('bursts', 'aSlidingWindowOnBusyNodes'),
  },
  'loser-retries-alone': {
    rule: 'an update that loses a conflict shares its next attempt with those that wait',
    edits: [{ file: QUEUES, find: 'isRequeued = !expectsConflict &&', replacement: 'isRequeued = false &&' }],
    foundBy: scenario('bursts', 'aSlidingWindowOnBusyNodes'),
  },
  'hot-key-resolved-anywhere': {
    rule: 'the markers of a hot key are resolved at its meeting node',
    edits: [{ file: RESOLVER, find: 'this.#hotKeys.isHot(call.key) &&', replacement: 'false &&' }],
    foundBy: scenario('bursts', 'aSlidingWindowOnBusyNodes'),
  },
  'batch-mixes-up-keys': {
    rule: 'each update of a batch gets its values in the order of its own keys',
    edits: [{ file: BATCH, find: 'readResults = readKeys.map(', replacement: 'readResults = this.readKeys.map(' }],
    foundBy: scenario('bursts', 'aSlidingWindowInOneRegion'),
  },
  'batch-forgets-earlier-writes': {
    rule: 'a batch commits the last write of each key, whichever update has made it',
    edits: [
      {
        file: BATCH,
        find: 'const writes = writesOf(outcome);',
        replacement: 'const writes = writesOf(outcome);\nlastWrites.clear();',
      },
    ],
    foundBy: scenario('bursts', 'aScriptThatFailsOnItsSecondKey'),
  },
  'queue-mixes-locks': {
    rule: 'updates share a queue only if they leave the same keys unlocked',
    edits: [{ file: QUEUES, find: '[readKeys.length === 1, exempt]', replacement: '[readKeys.length === 1]' }],
    foundBy: scenario('bursts', 'aReadOnlyKeyIsNotWaitedForBehindOthers'),
  },
  'batch-runs-on-read-value': {
    rule: 'each update of a batch runs on the value that the one before it has left',
    edits: [{ file: BATCH, find: 'this.#run(update, found,', replacement: 'this.#run(update, read,' }],
    foundBy: seeds('bursts+calm+plain'),
  },
  'batch-responds-before-commit': {
    rule: 'an update that writes nothing gets its result only once the batch is committed',
    edits: [
      {
        file: BATCH,
        find: 'outcomes.push(outcome);',
        replacement:
          "outcomes.push(outcome);\nif ('result' in outcome && writes.length === 0) update.resolve(outcome.result);",
      },
    ],
    foundBy: seeds('bursts+calm+plain'),
  },
  'batch-repeated-after-unknown-outcome': {
    rule: 'an update whose commit may still take effect does not run again',
    edits: [{ file: BATCH, find: '(hasWritten.includes(true) ? !hasWritten[at] : at > 0)', replacement: 'at > 0' }],
    foundBy: scenario('bursts', 'anUnknownOutcomeIsThatOfTheWriters'),
  },
  'batch-shares-failed-read': {
    rule: 'a read that fails for the first update of a batch does not fail the others',
    edits: [{ file: BATCH, find: ': at > 0)', replacement: ': false)' }],
    foundBy: scenario('bursts', 'aReadThatFailsForItsCaller'),
  },
  'batch-shares-rejection': {
    rule: 'after a rejected commit, each update of the batch runs alone',
    edits: [{ file: BATCH, find: 'if (isContentRejection(error) || ', replacement: 'if (' }],
    foundBy: scenario('bursts', 'aRejectedCommitFailsOnlyItsCause'),
  },
  'batch-checks-quota-once': {
    rule: 'each update of a batch must fit into the quota',
    edits: [{ file: BATCH, find: 'rejection ? { error: rejection } : ', replacement: '' }],
    foundBy: scenario('bursts', 'failuresStayWithTheirCallers'),
  },
  'batch-keeps-etag': {
    rule: 'WATCH sees the writes of earlier updates of its batch',
    edits: [{ file: RESPONSE, find: '...UNCOMMITTED,', replacement: '...UNCOMMITTED, etag: before.head.etag,' }],
    foundBy: scenario('bursts', 'watchSeesTheScriptsBeforeIt'),
  },
  'batch-creates-and-deletes': {
    rule: 'a batch does not delete a key that it has created',
    edits: [{ file: BATCH, find: '!hasValue(read, key)', replacement: 'false' }],
    foundBy: scenario('bursts', 'watchSeesAKeyThatCameAndWent'),
  },
  'batch-takes-overdue-update': {
    rule: 'an update that has waited longer than its timeout does not run',
    edits: [{ file: QUEUES, find: 'update.deadline.spentMs > update.deadline.timeoutMs', replacement: 'false' }],
    foundBy: scenario('bursts', 'anUpdateThatHasWaitedTooLong'),
  },
  'batch-retries-overdue-update': {
    rule: 'an update takes part in no further attempt after its own deadline',
    edits: [{ file: BATCH, find: 'if (this.#lastOutcomes) this.#rejectOverdue();', replacement: '' }],
    foundBy: scenario('bursts', 'eachUpdateHasItsOwnDeadline'),
  },
  'batch-waits-for-long-script': {
    rule: 'a script has its full time only as the first of a batch',
    edits: [{ file: BATCH, find: 'isOptimistic || !isFirst', replacement: 'isOptimistic' }],
    foundBy: scenario('bursts', 'slowScriptsDoNotDelayEarlierOnes'),
  },
  'batch-without-time-limit': {
    rule: 'a batch begins no further update once its time is over',
    edits: [{ file: BATCH, find: 'deciding.isOver || ', replacement: '' }],
    foundBy: scenario('bursts', 'slowScriptsDoNotDelayEarlierOnes'),
  },
  'batch-without-byte-limit': {
    rule: 'a batch begins no further update once it has written many bytes',
    edits: [{ file: BATCH, find: ' || writtenBytes > WRITTEN_BYTES_MAX', replacement: '' }],
    foundBy: scenario('bursts', 'batchesAreBounded'),
  },
  'batch-shows-expired-value': {
    rule: 'no update runs on an uncommitted value that is about to expire',
    edits: [{ file: BATCH, find: 'this.#expiresSoon(found.get(key) as KeyReadResult)', replacement: 'false' }],
    foundBy: scenario('bursts', 'valuesThatExpireWithinABatch'),
  },
  'batch-commits-expired-value': {
    rule: 'an update whose value is about to expire does not fail the ones before it',
    edits: [
      {
        file: BATCH,
        find: '!isFirst && next.some((readResult) => this.#expiresSoon(readResult))',
        replacement: 'false',
      },
    ],
    foundBy: scenario('bursts', 'valuesThatExpireWithinABatch'),
  },
  'batch-drops-options': {
    rule: 'an update with conditions or a session has a commit of its own',
    edits: [{ file: QUEUES, find: 'needsOwnCommit = !mayShare(options)', replacement: 'needsOwnCommit = false' }],
    foundBy: scenario('bursts', 'anIdempotencyKeyBelongsToOneUpdate'),
  },
};
