import { type Mutation, seeds } from './mutation.ts';

const OWN_WRITES = seeds('own-writes');

/** Bugs that make a call do something else than it appears to do. */
export const APPLICATION_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'reads-one-of-three': {
    rule: 'a read asks a majority of its region',
    edits: [
      {
        file: 'packages/server/src/node/eventual/record-reads.ts',
        find: 'if (!majority.isNeededToRead(key)) return read();',
        replacement: 'if (majority) return read();',
      },
    ],
    foundBy: OWN_WRITES,
  },
  'writes-over-old-replica': {
    rule: 'a write replaces what its region has acknowledged',
    edits: [
      {
        file: 'packages/server/src/node/eventual/handover.ts',
        find: 'return accesses.some(({ key }) => neighboursOf(this.#context, key).length > 0);',
        replacement: 'return false;',
      },
    ],
    foundBy: OWN_WRITES,
  },
  'put-revives-deleted-value': {
    rule: 'a put fails if the value that its context names has been deleted',
    edits: [
      {
        file: 'packages/core/src/record/write/record-writer.ts',
        find: 'context && value.body && this.isDeletedSince(context)',
        replacement: 'false',
      },
    ],
    foundBy: seeds('laws', 60),
  },
  'writes-overtake': {
    rule: "one client's writes to a key take effect in the order of their calls",
    edits: [
      {
        file: 'packages/client/src/requests/write-order.ts',
        find: 'return !previous || (',
        replacement: 'return true || (',
      },
    ],
    foundBy: seeds('client+plain'),
  },
  'update-drops-siblings': {
    rule: 'an update discards no concurrent value',
    edits: [
      {
        file: 'packages/client/src/calls/update.ts',
        find: "if (typeof merge !== 'function') throw errors.unresolvedConflict(this.#key, siblings);",
        replacement: "if (typeof merge !== 'function') return siblings[0]?.value as Value;",
      },
    ],
    foundBy: seeds('client+plain'),
  },
};
