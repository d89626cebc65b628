import { type Mutation, scenario, seeds } from './mutation.ts';

/** Bugs in changes in place, and in how they meet other operations. */
export const MIXED_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'replaced-change-returns': {
    rule: 'a merge drops a change that the other side has seen and replaced',
    edits: [
      {
        file: 'packages/core/src/record/merge/merge-changes.ts',
        find: '(own && theirs) || !(own ? incoming : local).hasSeen(change)',
        replacement: "(own && theirs) || !(own ? incoming : local).hasSeen(change) || change.kind === 'ttl'",
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'ended-changes-stay': {
    rule: 'a write drops the changes that the key no longer shows',
    edits: [
      { file: 'packages/core/src/record/write/draft.ts', find: '    this.#dropEndedChanges();', replacement: '' },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'ended-values-stay': {
    rule: 'a write drops the values that the key no longer shows',
    edits: [{ file: 'packages/core/src/record/write/draft.ts', find: '    this.#dropEndedValues();', replacement: '' }],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'hidden-value-not-in-ledger': {
    rule: 'an edit moves the values that have lost to the ledger',
    edits: [
      {
        file: 'packages/core/src/record/write/draft.ts',
        find: 'this.#hide(losers);',
        replacement: '',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'field-loser-not-in-ledger': {
    rule: 'the losers of a field go to the ledger when it is written again',
    edits: [
      {
        file: 'packages/core/src/record/write/field-writes.ts',
        find: 'losersOf(key, values)',
        replacement: '[]',
      },
    ],
    foundBy: scenario('late-changes', 'loserOfFieldStaysInLedger'),
  },
  'members-outlive-their-object': {
    rule: 'setting a field replaces the changes below it',
    edits: [
      { file: 'packages/core/src/record/write/field-writes.ts', find: 'draft.drop(below);', replacement: 'void 0;' },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'put-replaces-unseen-changes': {
    rule: 'a put replaces only the changes that its context has seen',
    edits: [
      {
        file: 'packages/core/src/record/write/overwrite.ts',
        find: 'covers(seen.vector, change.dot) || (',
        replacement: "covers(seen.vector, change.dot) || change.kind === 'field' || (",
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'count-replaced-without-mark': {
    rule: 'whoever replaces the count of another store leaves a mark',
    edits: [
      {
        file: 'packages/core/src/record/write/draft.ts',
        find: "change.kind === 'count' && store !== this.writeStamp.dot.store",
        replacement: 'false',
      },
    ],
    foundBy: seeds('laws', 60),
  },
  'totals-of-context-ignored': {
    rule: 'a write replaces just the part of a count that its context has seen',
    edits: [
      {
        file: 'packages/core/src/record/write/seen-counts.ts',
        find: 'path === KEY_PATH ? totals :',
        replacement: 'path === KEY_PATH ? undefined :',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'mark-of-earlier-count': {
    rule: 'a mark is subtracted only from the count that it has seen',
    edits: [
      {
        file: 'packages/core/src/record/entries/counts.ts',
        find: 'mark && mark.upTo >= start ?',
        replacement: 'mark ?',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'merge-outlives-delete': {
    rule: 'a delete wins over a plain merge',
    edits: [
      {
        file: 'packages/core/src/record/write/edit-record.ts',
        find: "createsKey(edit) ? 'creation' : 'stamp'",
        replacement: "'creation'",
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'creation-only-of-missing-key': {
    rule: 'an edit that may create a key outlives a delete, even if the key was there',
    edits: [
      {
        file: 'packages/core/src/record/write/edit-record.ts',
        find: "createsKey(edit) ? 'creation' : 'stamp'",
        replacement: "winner ? 'stamp' : 'creation'",
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'latest-lifetime-wins': {
    rule: 'of concurrent TTLs the longest counts',
    edits: [
      {
        file: 'packages/core/src/record/view/key-parts.ts',
        find: 'lastEnd(named.length > 0 ? named : ttls)',
        replacement: 'lastEnd(named.length > 0 ? named.slice(0, 1) : ttls)',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'implied-lifetime-competes': {
    rule: 'an implied TTL gives way to any other',
    edits: [
      {
        file: 'packages/core/src/record/view/key-parts.ts',
        find: 'named.length > 0 ? named : ttls',
        replacement: 'ttls',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'lifetime-shortens-unseen-value': {
    rule: 'a TTL does not shorten the TTL of a value that it has not seen',
    edits: [
      {
        file: 'packages/core/src/record/view/key-parts.ts',
        find: 'Math.max(ownEndMs, this.#ttlEndMs)',
        replacement: 'this.#ttlEndMs',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'delete-forgets-end': {
    rule: 'what outlives a delete ends when the deleted key would have ended',
    edits: [
      {
        file: 'packages/core/src/record/write/overwrite.ts',
        find: 'value.body ? value.expiresAtMs : formerExpiryOf(key)',
        replacement: 'value.expiresAtMs',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'later-removal-wins': {
    rule: 'a set wins over a concurrent removal',
    edits: [
      {
        file: 'packages/core/src/record/objects/resolved-object.ts',
        find: 'if (rivals.length === 0) rivals.push(rivalOf(latest, undefined));',
        replacement:
          'if (rivals.length === 0 || fields[0]?.value === null) rivals.unshift(rivalOf(latest, undefined));',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'untouched-field-competes': {
    rule: 'a put competes only for the fields that it has changed',
    edits: [{ file: 'packages/core/src/record/objects/resolved-object.ts', find: 'isUnchanged || ', replacement: '' }],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'put-never-competes': {
    rule: 'a put that has changed a field competes with a concurrent change of it',
    edits: [
      {
        file: 'packages/core/src/record/objects/resolved-object.ts',
        find: 'if (isPutChanged && !isShared) {',
        replacement: 'if (isPutChanged && !isShared && fields.length === 0) {',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'one-version-replaces-all': {
    rule: 'a write with the context of one version keeps the others',
    edits: [
      {
        file: 'packages/core/src/record/write/record-writer.ts',
        find: 'ofOthers, folded);',
        replacement: 'ofOthers, []);',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'creations-pile-up': {
    rule: 'the fields bound the changes of a record',
    edits: [
      {
        file: 'packages/core/src/record/write/edit-record.ts',
        find: "(one.kind === 'stamp' || stamp.kind === 'creation')",
        replacement: "one.kind === 'stamp'",
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'update-after-another-write': {
    rule: 'an update writes only if its store has not written the key since the read',
    edits: [
      {
        file: 'packages/server/src/node/store/writes/next-record.ts',
        find: ' || hasWrittenSince(storedRecord, context, writer.regionalWriters)',
        replacement: '',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'update-of-vanished-value': {
    rule: 'an update writes only if the key still has or lacks a value',
    edits: [
      {
        file: 'packages/server/src/node/store/writes/next-record.ts',
        find: 'hadValue !== update.hadValue || ',
        replacement: '',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'edit-without-majority': {
    rule: 'an edit at level quorum first merges what a majority has',
    edits: [
      {
        file: 'packages/server/src/node/eventual/read-before-write.ts',
        find: "mutation?.kind !== 'put')",
        replacement: "mutation?.kind !== 'put' && mutation?.kind !== 'edit')",
      },
    ],
    foundBy: scenario('quorums', 'quorumEditAtAReplicaThatLags'),
  },
  'forwarded-put-ends-later': {
    rule: 'a value that is written back keeps its end when the write is forwarded',
    edits: [
      {
        file: 'packages/core/src/protocol/mutation-fields.ts',
        find: 'value: { body, contentType, ttlMs, expiresAtMs }',
        replacement: 'value: { body, contentType, ttlMs }',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'forwarded-touch-ends-later': {
    rule: 'a touch that names an end keeps it when it is forwarded',
    edits: [
      {
        file: 'packages/core/src/protocol/edit-fields.ts',
        find: 'return { kind, ttlMs, expiresAtMs };',
        replacement: 'return { kind, ttlMs };',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'overlap-overlooks-merges': {
    rule: "a write that rejects overlaps is rejected after a merge in its client's region",
    edits: [
      {
        file: 'packages/core/src/record/write/unseen-writes.ts',
        find: "kind === 'field' && dot.store === store",
        replacement: 'false',
      },
    ],
    foundBy: scenario('updates', 'updateSurvivesRestartOfItsNode'),
  },
  'context-is-no-condition': {
    rule: 'a write with a context is rejected after a write in its region, unless it asks to keep both',
    edits: [
      {
        file: 'packages/server/src/node/kv/context-rules.ts',
        find: "kind === 'edit' || areInForce(upgrade) ?",
        replacement: "kind === 'edit' ?",
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'context-rejects-every-write': {
    rule: "by default, neither an increment nor another region's write rejects a write with a context",
    edits: [
      {
        file: 'packages/server/src/node/kv/context-rules.ts',
        find: "? 'region' :",
        replacement: "? 'all' :",
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'put-guesses-expiry': {
    rule: 'a put with the context of a value that expires must state its expiry',
    edits: [
      {
        file: 'packages/server/src/node/kv/context-rules.ts',
        find: 'seenMs === undefined ||',
        replacement: 'seenMs !== 0 ||',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'expired-key-asks-for-expiry': {
    rule: 'a read of an expired key has no expiry',
    edits: [
      {
        file: 'packages/server/src/node/kv/result-heads.ts',
        find: ': contextOfAbsentKey(record)',
        replacement: ': contextOfWholeRecord(record)',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
  'put-refuses-overlap-unasked': {
    rule: 'a write that asks to keep overlapping writes is not rejected for them',
    edits: [
      {
        file: 'packages/server/src/node/store/writes/next-record.ts',
        find: 'Boolean(rejectsOverlap)',
        replacement: '!update',
      },
    ],
    foundBy: seeds('mixed+usual-faults+long-splits'),
  },
};
