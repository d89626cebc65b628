import type { Mutation } from '../mutation.ts';

function bug(rule: string, file: string, find: string, replacement: string, knownSeed = 1): Mutation {
  const edits = [{ file: `packages/core/src/${file}`, find, replacement }];
  return { rule, edits, module: 'test/simulation/laws/run.ts', seedsMax: 60, knownSeed };
}

/** Harmful rules of merging. An oracle that restated them would pass, so the laws have to find them. */
export const LAW_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'lives-never-end': bug(
    'a life that showed nothing when the next began is over',
    'shown/key-parts.ts',
    '? beforeMs : fromMs',
    '? fromMs : fromMs',
  ),
  'later-life-wins': bug(
    'keys that were alive together are one',
    'shown/key-parts.ts',
    '? beforeMs : fromMs',
    '? beforeMs : beforeMs',
  ),
  'life-by-clock-alone': bug(
    'a new life follows the former one, whatever the clock says',
    'changes/write-notes.ts',
    'former.lastMs + 1',
    '0',
    3,
  ),
  'notes-wait-for-own-upgrade': bug(
    'a record with notes gets notes, also at a node that has not heard of the upgrade',
    'changes/record-writer.ts',
    '&& hasNotes(current)',
    '&& false',
  ),
  'put-compared-with-last-change': bug(
    'the first change that a put has not seen tells what its client had read',
    'objects/shown-object.ts',
    'firstUnseen(change, seen)?.was',
    'change.was',
    11,
  ),
  'field-set-back-is-left-alone': bug(
    'a put that sets its own earlier change back has not left the field alone',
    'changes/write-notes.ts',
    'unseen.filter(isDisputed)',
    '[]',
  ),
  'other-values-get-new-dots': bug(
    'the values that a write keeps also keep their dots',
    'changes/other-values.ts',
    'isSaved && value.sources.length > 0',
    'false',
    2,
  ),
  'any-version-is-replaced': bug(
    'a store that cannot find the version that a client has read keeps all',
    'changes/other-values.ts',
    'vector) ? [] : undefined',
    'vector) ? [] : []',
    6,
  ),
  'early-marks-ignored': bug(
    'a write replaces the increments that its client has read in another region',
    'changes/early-marks.ts',
    'return isNews ?',
    'return false ?',
  ),
  'delete-takes-unknown-counts': bug(
    'a delete is refused if it would take increments that its client has not seen',
    'changes/record-writer.ts',
    'const isUnknown = ',
    'const isUnknown = value.body && ',
    3,
  ),
};
