import { type Mutation, scenario, seeds } from './mutation.ts';

/** Bugs by which a slow part does more harm than a dead one. */
export const SLOW_PART_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'slow-parts-are-trusted': {
    rule: 'work goes to the nodes that deliver',
    edits: [
      {
        file: 'packages/server/src/node/cluster/grade.ts',
        find: 'if (strikes.length < (isRaised ? STRIKES - 1 : STRIKES)) return;',
        replacement: 'if (strikes.length > 0) return;',
      },
    ],
    foundBy: seeds('slow-parts'),
  },
  'databases-never-stall': {
    rule: 'writes avoid a database whose commits stall',
    edits: [
      {
        file: 'packages/server/src/node/store/health/live-facts.ts',
        find: ' && peers.otherStores().length === 0',
        replacement: '',
      },
    ],
    foundBy: scenario('stalled-databases', 'stalledDatabaseIsAvoidedUntilItRecovers'),
  },
  'stalled-database-withdraws': {
    rule: 'a request that needs a stalled database waits for it',
    edits: [
      {
        file: 'packages/server/src/node/store/health/live-facts.ts',
        find: "if (store.shared && this.store === 'stalled') return false;",
        replacement: '',
      },
    ],
    foundBy: scenario('stalled-databases', 'stalledDatabaseCompletesMajority'),
  },
  'queues-serve-the-hopeless': {
    rule: 'a queue rejects requests whose time is nearly over',
    edits: [
      {
        file: 'packages/server/src/node/runtime/waiting.ts',
        find: '3 * leftMs < leftOnArrivalMs',
        replacement: 'leftMs > leftOnArrivalMs',
      },
    ],
    foundBy: scenario('slow-parts', 'transactionsOfTwoRegionsRecoverFromHiccup'),
  },
  'replaced-meeting-node-retries': {
    rule: 'a meeting node that has lost to its successor gives its transactions back',
    edits: [
      {
        file: 'packages/server/src/node/strong/transactions/transaction-routing.ts',
        find: ' || (isRetry && isReplaced())',
        replacement: '',
      },
    ],
    foundBy: scenario('slow-parts', 'replacedMeetingNodeStopsCompeting'),
  },
  'misdirected-transaction-runs': {
    rule: 'a node hands back what a badly linked node sends to it instead of the meeting node',
    edits: [
      {
        file: 'packages/server/src/node/strong/transactions/transaction-routing.ts',
        find: 'linkGradeOf(sender) !== WELL &&',
        replacement: 'false &&',
      },
    ],
    foundBy: scenario('half-broken-links', 'badlyLinkedNodeGetsNoSecondMeetingNode'),
  },
  'key-cools-behind-bad-links': {
    rule: 'a key stays hot at a badly linked node that keeps using it',
    edits: [
      {
        file: 'packages/server/src/node/strong/contention/hot-keys.ts',
        find: 'if (peers.ownHealth.links !== WELL) heat.hotAtMs = nowMs;',
        replacement: '',
      },
    ],
    foundBy: scenario('half-broken-links', 'badlyLinkedNodeKeepsItsKeyHot'),
  },
  'replaced-meeting-node-resolves-again': {
    rule: 'a queued clean-up is skipped if another node has done it',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/intents/intent-proposer.ts',
        find: 'if (learned && isEnough(learned)) return learned.value;',
        replacement: '',
      },
    ],
    foundBy: scenario('slow-parts', 'replacedMeetingNodeStopsCompeting'),
  },
  'busy-keys-cool-down': {
    rule: 'a key stays hot while its transactions overlap',
    edits: [
      {
        file: 'packages/server/src/node/strong/transactions/transaction-routing.ts',
        find: 'if (this.#forwarded.has(key)) this.#hotKeys.onHotNotice(key, false);',
        replacement: '',
      },
    ],
    foundBy: scenario('slow-parts', 'busyKeysCoolDownWithoutConflict'),
  },
  'stale-replica-starts-write-back': {
    rule: 'a read waits for a majority of healthy replicas before it writes back',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/proposing/operation-run.ts',
        find: ' + (isEarly ? replicas.farthestMs() : 0)',
        replacement: '',
      },
    ],
    foundBy: scenario('slow-parts', 'staleReplicaStartsNoWriteBack'),
  },
  'rounds-ignore-slow-disks': {
    rule: 'a round waits for a slow replica that it needs',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/proposing/distances.ts',
        find: ' + (peer?.reportedGrades.commitMs ?? 0)',
        replacement: '',
      },
    ],
    foundBy: scenario('slow-parts', 'slowReplicaCompletesMajority'),
  },
};
