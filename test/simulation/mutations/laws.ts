import { type Mutation, scenario, seeds } from './mutation.ts';

/** Harmful rules of merging. An oracle that restated them would pass, so the laws have to find them. */
export const LAW_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'lives-never-end': {
    rule: 'an incarnation that showed nothing when the next began is over',
    edits: [
      {
        file: 'packages/core/src/record/view/key-parts.ts',
        find: '? beforeMs\n      : fromMs',
        replacement: '? fromMs : fromMs',
      },
    ],
    foundBy: seeds('laws', 60),
  },
  'later-life-wins': {
    rule: 'keys that were alive together are one',
    edits: [
      {
        file: 'packages/core/src/record/view/key-parts.ts',
        find: '? beforeMs\n      : fromMs',
        replacement: '? beforeMs : beforeMs',
      },
    ],
    foundBy: seeds('laws', 60),
  },
  'life-by-clock-alone': {
    rule: 'a new incarnation follows the former one, whatever the clock says',
    edits: [{ file: 'packages/core/src/record/write/write-metadata.ts', find: 'former.lastMs + 1', replacement: '0' }],
    foundBy: seeds('laws', 60),
  },
  'put-compared-with-last-change': {
    rule: 'the first change that a put has not seen tells what its client had read',
    edits: [
      {
        file: 'packages/core/src/record/objects/resolved-object.ts',
        find: 'firstUnseen(change, seen)?.previousDigest',
        replacement: 'change.previousDigest',
      },
    ],
    foundBy: seeds('laws', 60),
  },
  'field-set-back-is-left-alone': {
    rule: 'a put that sets its own earlier change back has not left the field alone',
    edits: [
      {
        file: 'packages/core/src/record/write/write-metadata.ts',
        find: 'unseen.filter(isDisputed)',
        replacement: '[]',
      },
    ],
    foundBy: seeds('laws', 60),
  },
  'other-values-get-new-dots': {
    rule: 'the values that a write keeps also keep their dots',
    edits: [
      {
        file: 'packages/core/src/record/write/other-values.ts',
        find: 'isSaved && value.sources.length > 0',
        replacement: 'false',
      },
    ],
    foundBy: seeds('laws', 60),
  },
  'any-version-is-replaced': {
    rule: 'a store that cannot find the version that a client has read keeps all',
    edits: [
      {
        file: 'packages/core/src/record/write/other-values.ts',
        find: 'vector) ? [] : undefined',
        replacement: 'vector) ? [] : []',
      },
    ],
    foundBy: seeds('laws', 60),
  },
  'early-marks-ignored': {
    rule: 'a write replaces the increments that its client has read in another region',
    edits: [
      {
        file: 'packages/core/src/record/entries/early-marks.ts',
        find: 'return isNewer ?',
        replacement: 'return false ?',
      },
    ],
    foundBy: seeds('laws', 60),
  },
  'delete-takes-unknown-counts': {
    rule: 'a delete is rejected if it would take increments that its client has not seen',
    edits: [
      {
        file: 'packages/core/src/record/write/record-writer.ts',
        find: 'const isUnknown =',
        replacement: 'const isUnknown =value.body && ',
      },
    ],
    foundBy: seeds('laws', 60),
  },
  'removal-loses-in-silence': {
    rule: 'a read lists the removals that have lost',
    edits: [
      {
        file: 'packages/core/src/record/objects/resolved-object.ts',
        find: 'if (lost && value)',
        replacement: 'if (false)',
      },
    ],
    foundBy: scenario('overruled', 'removalsThatLoseAreListed'),
  },
  'new-key-overrules-delete': {
    rule: 'a delete has not lost if the key was created again after it',
    edits: [{ file: 'packages/core/src/record/view/overruled.ts', find: 'timeMs <= deletedMs', replacement: 'true' }],
    foundBy: scenario('overruled', 'removalsThatLoseAreListed'),
  },
};
