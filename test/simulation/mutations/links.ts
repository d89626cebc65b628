import { type Mutation, scenario, seeds } from './mutation.ts';

export const LINK_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'neighbour-finishes-crossing-value': {
    rule: 'a large proposal is left to its proposer while that is up in the same region',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/chosen/unfinished-proposals.ts',
        find: ' || this.#isOfLiveNeighbour(key, unsettled)',
        replacement: '',
      },
    ],
    foundBy: scenario('links', 'largeStrongValueLeavesRegionOnce'),
  },
  'timeout-ignores-progress': {
    rule: 'nothing is sent again while it is still moving',
    edits: [
      {
        file: 'packages/server/src/node/cluster/calls.ts',
        find: 'if (this.#mayStillCome(pending)) {',
        replacement: 'if (false) {',
      },
    ],
    foundBy: seeds('large-values+calm+plain'),
  },
  'bulk-without-window': {
    rule: 'bulk data never fills the link',
    edits: [
      {
        file: 'packages/server/src/node/links/bulk-sender.ts',
        find: 'this.#sentBytes - this.#receivedBytes >= this.#windowBytes || ',
        replacement: '',
      },
    ],
    foundBy: seeds('large-values+calm+plain'),
  },
  'loss-taken-for-a-queue': {
    rule: 'bulk data gets most of a link that loses packets',
    edits: [
      {
        file: 'packages/server/src/node/links/send-window.ts',
        find: 'isLossy = sample.arrivedAtMs < this.#lossyUntilMs',
        replacement: 'isLossy = false',
      },
    ],
    foundBy: scenario('lossy-links', 'importFillsLossyLink'),
  },
  'pacing-taken-for-a-queue': {
    rule: 'bulk data gets most of a link whose TCP paces it',
    edits: [
      {
        file: 'packages/server/src/node/links/send-window.ts',
        find: 'this.#shortestMs - this.#shortestUrgentMs > QUEUE_MS / 4',
        replacement: 'false',
      },
    ],
    foundBy: scenario('lossy-links', 'importFillsPacedLink'),
  },
  'queue-ignored-under-loss': {
    rule: 'bulk data does not fill a link that loses packets either',
    edits: [
      {
        file: 'packages/server/src/node/links/send-window.ts',
        find: 'queueMs = this.#routerQueueMs',
        replacement: 'queueMs = 0',
      },
    ],
    foundBy: scenario('lossy-links', 'importOverThinLossyLinkHoldsUpNobody'),
  },
  'nothing-sent-ahead': {
    rule: 'a backlog does not hold back the small writes of other namespaces',
    edits: [
      {
        file: 'packages/server/src/node/replication/sender.ts',
        find: 'if (this.#hasBacklog(follower))',
        replacement: 'if (false)',
      },
    ],
    foundBy: scenario('links', 'importHoldsUpNobodyElse'),
  },
  'large-row-not-overtaken': {
    rule: 'small writes pass a large value',
    edits: [
      {
        file: 'packages/server/src/node/replication/sender.ts',
        find: 'onTick(this.#heldUpAt(follower))',
        replacement: 'onTick(undefined)',
      },
    ],
    foundBy: scenario('small-writes', 'smallWritesPassALargeValue'),
  },
  'former-stream-still-crosses': {
    rule: 'a new stream does not wait for the batches of the one before',
    edits: [
      {
        file: 'packages/server/src/node/replication/sender.ts',
        find: 'transfer.cancel();',
        replacement: 'void transfer;',
      },
    ],
    foundBy: scenario('small-writes', 'smallWritesPassWhileCatchingUp'),
  },
  'stream-keeps-no-bases': {
    rule: 'a small change costs little while several regions write the key',
    edits: [
      {
        file: 'packages/server/src/node/replication/shorten-rows.ts',
        find: 'this.#sent.get(stream, key)',
        replacement: 'undefined',
      },
    ],
    foundBy: scenario('small-writes', 'changesOfThreeRegionsCostLittle'),
  },
  'lag-begins-at-the-start': {
    rule: 'the lag is the age of the backlog, also after a restart',
    edits: [
      {
        file: 'packages/server/src/node/replication/sender.ts',
        find: 'Math.max(oldMs, ',
        replacement: 'Math.max(0, ',
      },
    ],
    foundBy: scenario('links', 'lagOutlastsRestarts'),
  },
  'known-value-not-put-back': {
    rule: 'a value that a reply leaves out is the one that the proposer has named',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/known-values.ts',
        find: 'value: decodeValueLazily(base)',
        replacement: 'value: null',
      },
    ],
    foundBy: scenario('links', 'smallChangeOfLargeValueCostsLittle'),
  },
  'each-replica-gets-whole-rows': {
    rule: 'a row crosses to a region once',
    edits: [
      {
        file: 'packages/server/src/node/replication/row-sources.ts',
        find: 'replicas.length < 2 ||',
        replacement: 'true ||',
      },
    ],
    foundBy: scenario('links', 'dataCrossesOnceToARegion'),
  },
  'stalled-store-serves': {
    rule: 'a store whose syncs stall stops serving',
    edits: [
      {
        file: 'packages/core/src/cluster/node-status.ts',
        find: ' && !(this.isStoreStalled && this.#facts.hasStandIn)',
        replacement: '',
      },
    ],
    foundBy: scenario('links', 'stalledDiskIsAvoidedUntilItRecovers'),
  },
};
