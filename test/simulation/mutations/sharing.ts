import { type Mutation, scenario, seeds } from './mutation.ts';

/** Bugs in what requests share: calls, the claims of streams, batches, and decoded records. */
export const SHARING_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'any-claim-confirms': {
    rule: 'a claim confirms only the writes up to it',
    edits: [
      {
        file: 'packages/server/src/node/eventual/awaited-claims.ts',
        find: 'write.sequence > claim',
        replacement: 'claim < 0',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'one-claim-is-enough': {
    rule: 'a write waits for the claims of a whole quorum',
    edits: [
      {
        file: 'packages/server/src/node/eventual/awaited-claims.ts',
        find: 'confirmed.push(peer) === write.needed',
        replacement: 'confirmed.push(peer) === 1',
      },
    ],
    foundBy: scenario('quorums', 'quorumWriteReachesTwoOfFive'),
  },
  'late-claim-confirms': {
    rule: 'a write that the streams have not confirmed in time is sent by calls',
    edits: [
      {
        file: 'packages/server/src/node/eventual/awaited-claims.ts',
        find: 'else finish(waiter, undefined);',
        replacement: 'else finish(waiter, peers);',
      },
    ],
    foundBy: seeds('eventual+usual-faults+plain'),
  },
  'batch-forgets-held-rows': {
    rule: 'a batch has all rows that were held for it',
    edits: [
      {
        file: 'packages/server/src/node/replication/sender.ts',
        find: '    for (const row of wanted) follower.bufferedRows.push(row);',
        replacement: '    if (wanted.length > 0) follower.bufferedRows = [...wanted];',
      },
    ],
    foundBy: seeds('eventual+sessions+calm+plain'),
  },
  'signed-read-is-not-compared': {
    rule: 'the signed context of a read is used again only for the same versions',
    edits: [
      {
        file: 'packages/server/src/node/kv/tokens.ts',
        find: 'known && sameVector(known.vector, vector)',
        replacement: 'known',
      },
    ],
    foundBy: seeds('eventual+sessions+calm+plain'),
  },
  'second-reply-is-not-decoded': {
    rule: 'a quorum read merges replies that differ',
    edits: [
      {
        file: 'packages/server/src/node/eventual/quorum-reads.ts',
        find: 'sameBytes(first.bytes, bytes) ?',
        replacement: 'sameBytes(bytes, bytes) ?',
      },
    ],
    foundBy: seeds('hot-key+unheard-writes+plain'),
  },
  'shared-answers-are-mixed-up': {
    rule: 'each question of a shared call gets its own reply',
    edits: [
      {
        file: 'packages/server/src/node/cluster/shared-calls.ts',
        find: 'resolve(results[at] ??',
        replacement: 'resolve(results[at - at] ??',
      },
    ],
    foundBy: seeds('mixed+calm+two-stores+plain'),
  },
};
