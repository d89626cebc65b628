import { type Mutation, scenario, seeds } from './mutation.ts';

export const RETRY_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'copy-is-applied-again': {
    rule: 'rule 1 of retries: a copy of an applied write gets its result',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/client-writes.ts',
        find: 'return last.result;',
        replacement: 'return undefined;',
      },
    ],
    foundBy: seeds('client+crashes+two-stores+plain'),
  },
  'rejected-retry-is-not-stored': {
    rule: 'rule 2 of retries: no copy is applied after a retry was rejected',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/change.ts',
        find: "!== 'changed' && !write.isRetry",
        replacement: "!== 'changed'",
      },
    ],
    foundBy: scenario('retries', 'stalledDeleteSparesLaterValue'),
  },
  'retry-is-rejected-by-a-read': {
    rule: 'rule 2 of retries: a retry is always proposed',
    edits: [
      {
        file: 'packages/server/src/node/strong/registers/local-requests.ts',
        find: ' && !clientWrite?.isRetry',
        replacement: '',
      },
    ],
    foundBy: scenario('retries', 'stalledCreateStaysRejected'),
  },
  'copy-of-an-earlier-call-is-applied': {
    rule: 'rule 3 of retries: a lane takes no write below its last one',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/client-writes.ts',
        find: 'last.sequence >= write.sequence',
        replacement: 'false',
      },
    ],
    foundBy: seeds('client+crashes+two-stores+plain'),
  },
  'forwarded-write-loses-its-id': {
    rule: 'a forwarded write keeps its id',
    edits: [
      {
        file: 'packages/core/src/protocol/calls/strong.ts',
        find: '...CONDITION_FIELDS,\n  clientWrite: extra(90, clientWrite),',
        replacement: '...CONDITION_FIELDS,',
      },
      {
        file: 'packages/core/src/protocol/calls/strong.ts',
        find: '_MAX)),\n  clientWrite: extra(90, clientWrite),',
        replacement: '_MAX)),',
      },
    ],
    foundBy: seeds('client+crashes+two-stores+plain'),
  },
  'transaction-drops-client-writes': {
    rule: 'a transaction keeps the results that its keys store',
    edits: [
      {
        file: 'packages/core/src/consensus/transactions/markers.ts',
        find: 'clientWrites, markers }',
        replacement: 'markers }',
      },
    ],
    foundBy: seeds('client+crashes+two-stores+plain'),
  },
  'node-applies-duplicate-again': {
    rule: 'a node recognizes a duplicate in an eventual namespace',
    edits: [
      {
        file: 'packages/server/src/node/kv/recent-writes.ts',
        find: 'if (entry.result && !writeId.isRetry) return entry.result;',
        replacement: '',
      },
    ],
    foundBy: seeds('client+crashes+two-stores+plain'),
  },
  'tombstone-goes-before-its-results': {
    rule: 'rule 4 of retries: a tombstone stays while a copy can be applied',
    edits: [
      {
        file: 'packages/core/src/consensus/paxos/client-writes.ts',
        find: 'newestSentAtMs(encoded) + RESULT_KEEP_MS',
        replacement: '0',
      },
    ],
    foundBy: scenario('retries', 'lateCopyRevivesNoDeletedKey'),
  },
  'ticket-of-a-replaced-namespace': {
    rule: 'rule 6 of retries: a ticket holds for one generation of a namespace',
    edits: [{ file: 'packages/server/src/node/kv/write-ids.ts', find: 'now?.epoch !== epoch', replacement: '!now' }],
    foundBy: scenario('retries', 'retryEntersNoReplacedNamespace'),
  },
};
