import type { Mutation } from '../mutation.ts';
import { COMPANY_SEEDS } from './seeds.ts';

const CORE = 'packages/core/src';
const NODE = 'packages/server/src/node';
const SEEDS_MAX = 60;

/** `knownSeed` counts from `COMPANY_SEEDS`. */
function bug(rule: string, file: string, find: string, replacement: string, knownSeed = 1): Mutation {
  return {
    rule,
    edits: [{ file, find, replacement }],
    firstSeed: COMPANY_SEEDS + 1,
    seedsMax: COMPANY_SEEDS + SEEDS_MAX,
    knownSeed: COMPANY_SEEDS + knownSeed,
  };
}

/** Bugs against the rules of docs/internals/changes.md, in their order, and in the way that edits take through a node. */
export const COMPANY_MUTATIONS: Readonly<Record<string, Mutation>> = {
  'replaced-change-returns': bug(
    'a merge drops a change that the other side has seen and replaced',
    `${CORE}/changes/merge-changes.ts`,
    '(own && theirs) || !(own ? incoming : local).hasSeen(change)',
    "(own && theirs) || !(own ? incoming : local).hasSeen(change) || change.kind === 'lifetime'",
  ),
  'ended-changes-stay': bug(
    'a write drops the changes that the key no longer shows',
    `${CORE}/changes/draft.ts`,
    '    this.#dropEndedChanges();',
    '',
  ),
  'ended-values-stay': bug(
    'a write drops the values that the key no longer shows',
    `${CORE}/changes/draft.ts`,
    '    this.#dropEndedValues();',
    '',
  ),
  'hidden-value-not-in-ledger': bug(
    'an edit moves the values that have lost to the ledger',
    `${CORE}/changes/draft.ts`,
    'if (key.showing.isLww) this.hide(hiddenSiblings(key));',
    '',
    2,
  ),
  'field-loser-not-in-ledger': bug(
    'the losers of a field go to the ledger when it is written again',
    `${CORE}/changes/field-writes.ts`,
    'hideLosersAt(draft, object.type, sets);',
    'void 0;',
    9,
  ),
  'members-outlive-their-object': bug(
    'setting a field replaces the changes below it',
    `${CORE}/changes/field-writes.ts`,
    'draft.drop(below);',
    'void 0;',
  ),
  'put-replaces-unseen-changes': bug(
    'a put replaces only the changes that its context has seen',
    `${CORE}/changes/overwrite.ts`,
    'covers(seen.vector, change.dot) || (',
    "covers(seen.vector, change.dot) || change.kind === 'field' || (",
  ),
  'count-replaced-without-mark': bug(
    'whoever replaces the count of another store leaves a mark',
    `${CORE}/changes/draft.ts`,
    "change.kind === 'count' && store !== this.writing.dot.store",
    'false',
    1,
  ),
  'totals-of-context-ignored': bug(
    'a write replaces just the part of a count that its context has seen',
    `${CORE}/changes/seen-counts.ts`,
    'path === KEY_PATH ? totals :',
    'path === KEY_PATH ? undefined :',
  ),
  'mark-of-earlier-count': bug(
    'a mark is subtracted only from the count that it has seen',
    `${CORE}/changes/counts.ts`,
    'mark && mark.upTo >= start ?',
    'mark ?',
  ),
  'merge-outlives-delete': bug(
    'a delete wins over a plain merge',
    `${CORE}/changes/edit-record.ts`,
    "createsKey(edit) ? 'creation' : 'stamp'",
    "'creation'",
    2,
  ),
  'creation-only-of-missing-key': bug(
    'an edit that may create a key outlives a delete, even if the key was there',
    `${CORE}/changes/edit-record.ts`,
    "createsKey(edit) ? 'creation' : 'stamp'",
    "winner ? 'stamp' : 'creation'",
  ),
  'latest-lifetime-wins': bug(
    'of concurrent lifetimes the longest counts',
    `${CORE}/shown/key-parts.ts`,
    'lastEnd(named.length > 0 ? named : lifetimes)',
    'lastEnd(named.length > 0 ? named.slice(0, 1) : lifetimes)',
    2,
  ),
  'implied-lifetime-competes': bug(
    'an implied lifetime gives way to any other',
    `${CORE}/shown/key-parts.ts`,
    'named.length > 0 ? named : lifetimes',
    'lifetimes',
    4,
  ),
  'lifetime-shortens-unseen-value': bug(
    'a lifetime does not shorten the life of a value that it has not seen',
    `${CORE}/shown/key-parts.ts`,
    'Math.max(ownEndMs, this.#lifeEndMs)',
    'this.#lifeEndMs',
  ),
  'delete-forgets-end': bug(
    'what outlives a delete ends when the deleted key would have ended',
    `${CORE}/changes/overwrite.ts`,
    'value.body ? value.expiresAtMs : formerExpiryOf(key)',
    'value.expiresAtMs',
    4,
  ),
  'later-removal-wins': bug(
    'a set wins over a concurrent removal',
    `${CORE}/objects/shown-object.ts`,
    'if (rivals.length === 0) rivals.push(rivalOf(latest, undefined));',
    'if (rivals.length === 0 || fields[0]?.value === null) rivals.unshift(rivalOf(latest, undefined));',
    4,
  ),
  'untouched-field-competes': bug(
    'a put competes only for the fields that it has changed',
    `${CORE}/objects/shown-object.ts`,
    'isLeftAlone || ',
    '',
    5,
  ),
  'put-never-competes': bug(
    'a put that has changed a field competes with a concurrent change of it',
    `${CORE}/objects/shown-object.ts`,
    'if (isPutChanged && !isShared) {',
    'if (isPutChanged && !isShared && fields.length === 0) {',
  ),
  'one-version-replaces-all': bug(
    'a write with the context of one version keeps the others',
    `${CORE}/changes/record-writer.ts`,
    'ofOthers, folded);',
    'ofOthers, []);',
    7,
  ),
  'creations-pile-up': bug(
    'the fields bound the changes of a record',
    `${CORE}/changes/edit-record.ts`,
    "(one.kind === 'stamp' || stamp.kind === 'creation')",
    "one.kind === 'stamp'",
  ),
  'update-after-another-write': bug(
    'an update writes only if its store has not written the key since the read',
    `${NODE}/store/next-record.ts`,
    ' || hasWrittenSince(held, context, store)',
    '',
    4,
  ),
  'update-of-vanished-value': bug(
    'an update writes only if the key still has or lacks a value',
    `${NODE}/store/next-record.ts`,
    'hadValue !== update.hadValue || ',
    '',
    3,
  ),
  'edit-without-majority': bug(
    'an edit at level quorum first merges what a majority has',
    `${NODE}/eventual/read-before-write.ts`,
    "change?.kind !== 'put')",
    "change?.kind !== 'put' && change?.kind !== 'edit')",
    2,
  ),
  'forwarded-put-ends-later': bug(
    'a value that is written back keeps its end when the write is forwarded',
    `${CORE}/wire/change-entries.ts`,
    'expiresAtMs: expiresAtMs ?? undefined',
    'expiresAtMs: undefined',
    2,
  ),
  'forwarded-touch-ends-later': bug(
    'a touch that names an end keeps it when it is forwarded',
    `${CORE}/wire/edit-entries.ts`,
    'expiresAtMs: expiresAtMs ?? undefined',
    'expiresAtMs: undefined',
  ),
};
