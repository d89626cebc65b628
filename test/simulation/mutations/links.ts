import { type Mutation, scenario, seeds } from './mutation.ts';

export const LINK_MUTATIONS: Readonly<Record<string, Mutation>> = {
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
  'known-value-not-put-back': {
    rule: 'a value that a reply leaves out is the one that the proposer has named',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/known-values.ts',
        find: 'value: decodeEncodedValue(base)',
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
        file: 'packages/server/src/node/wiring/heartbeat.ts',
        find: '!stepsAside(this.#context) && ',
        replacement: '',
      },
    ],
    foundBy: scenario('links', 'stalledDiskIsAvoidedUntilItRecovers'),
  },
};
