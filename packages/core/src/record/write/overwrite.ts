// Applies a put or a delete to a record that has *changes*: the CRDT entries that partial updates store alongside the
// siblings. A change belongs to one field or to the key itself (`KEY_PATH`), as a TTL does. merge/update.ts handles the
// simple case without changes. docs/internals/changes.md has the numbered rules.
//
// The write replaces the siblings and changes that its client has seen, usually by dropping them. Two cases need more:
// - Counters (rule 4). A *count* is the sum of one store's increments, and may have grown since the client read it. Say
//   that A's count is 5, and the client saw a *total* of 3. The write keeps the count and adds a *mark* of 3, which
//   readers subtract, so 2 survive.
// - Replacing only one sibling (rule 8). X and Y are siblings, and both show the change `paid`. A put that replaces X
//   drops `paid`, but Y must still show it. So the change is *folded* into Y: Y is stored again with `paid` applied.

import { invariant } from '../../base/invariant.ts';
import { EARLIEST_INCARNATION, EMPTY_DIGEST_LIST } from '../causality/causal-metadata.ts';
import { type Context, coveringVector, hasSeen, restrictContextTo, SELECT_BY_DOT } from '../causality/context.ts';
import { sameDot } from '../causality/dot.ts';
import { covers, descends, EMPTY_VECTOR, join, type VersionVector } from '../causality/version-vector.ts';
import { type CrdtEntry, groupByPath, NEVER, neverToNull } from '../entries/crdt-entry.ts';
import { decodePageChanges } from '../entries/crdt-table.ts';
import { earlyMarkPathOf } from '../entries/early-marks.ts';
import type { Sibling } from '../entries/record.ts';
import { LIFETIME, unwrapOverwrite } from '../legacy/sibling-kinds.ts';
import { effectiveContext, type NewValue, type WriteStamp } from '../merge/update.ts';
import { PUT_PARTY } from '../objects/resolved-object.ts';
import { KEY_PATH, type Path } from '../values/paths.ts';
import { losersOf } from '../view/hidden-values.ts';
import type { KeyView } from '../view/key-view.ts';
import { isMainLosingVersionOf } from '../view/losing-version.ts';
import { type WholeValue, wholeValuesOf } from '../view/whole-values.ts';
import { Draft, storedFormOf, type WriteRules, type WrittenRecord } from './draft.ts';
import type { FoldedSibling } from './other-values.ts';
import { isFullyReplaced, seenCountsNotYetReceived, seenTotalOf, seenTotalsAt } from './seen-counts.ts';

/**
 * Writes `value`, a tombstone if it has no body, over the record in `key`. It replaces what `context` has seen, or
 * everything if there is no context. `writing` has the write's dot and time.
 * A write that replaces only one sibling passes `folded`: the other siblings that stay, with the changes folded in.
 */
export function overwrite(
  key: KeyView,
  context: Context | undefined,
  value: NewValue,
  writing: WriteStamp,
  rules: WriteRules,
  folded?: readonly FoldedSibling[],
): WrittenRecord {
  // A write that replaces only one sibling must not replace siblings that have yet to arrive here. So its context is
  // limited to the writes that this record has. `effectiveContext` does the same under last-writer-wins.
  const seen =
    folded && context
      ? restrictContextTo(context, key.record.vector)
      : effectiveContext(key.record, context, key.viewOptions.isLww);
  // Under last-writer-wins, a delete also replaces what the deleted value's writer had seen (the tombstone's
  // `causal.seen`). Say that a client read write W elsewhere, and made a put here before W arrived. That put does not
  // replace W, but only wins over it. If a delete removed just the put, W would become visible.
  const seenByDelete = key.viewOptions.isLww && !value.body ? value.causal?.seen : undefined;
  const replaced = seenByDelete ? { ...seen, vector: join(seen.vector, seenByDelete) } : seen;
  const draft = new Draft(key, writing, rules, key.viewOptions.isLww ? replacedLosers(key, context, replaced) : []);
  const { dot } = draft.writeStamp;

  const fieldChanges = decodePageChanges(key.parts.table.pagesOfFields());
  const allChanges = [...draft.keyLevelChanges, ...fieldChanges];
  // If the client has read a write W that this store lacks, the record's marks get this write's dot. W may have
  // replaced them with marks of its own, and merging W would then drop both sets: the record's as replaced by W, and
  // W's as replaced by this write. The replaced increments would be counted again.
  if (!descends(key.record.vector, seen.vector)) draft.renewMarks(allChanges);
  if (seenByDelete) draft.drop(allChanges.filter((one) => covers(seenByDelete, one.dot)));
  replaceAt(draft, KEY_PATH, draft.keyLevelChanges, seen);
  for (const group of groupByPath(fieldChanges)) replaceAt(draft, (group[0] as CrdtEntry).path, group, seen);
  // The client may have seen field counts that have not arrived here. Its context has only a digest of each field's
  // path, so such a count gets an *early mark*, stored under the digest.
  for (const [digest, store, total] of context ? seenCountsNotYetReceived(key.record.vector, context) : [])
    draft.addMark(earlyMarkPathOf(digest), store, total);

  // Unseen siblings stay, except tombstones, as in `updateRecord`. Two forms from release 0.3.0 can occur: a `LIFETIME`
  // sibling is a TTL, and a value or tombstone that overwrote a counter is wrapped.
  const keptSiblings =
    folded?.map((one) => foldedSibling(draft, one, seen.vector)) ??
    draft.siblings.filter(
      (sibling) =>
        !hasSeen(replaced, sibling.dot) && (sibling.contentType === LIFETIME || unwrapOverwrite(sibling).body !== null),
    );
  const expiresAtMs = value.body ? value.expiresAtMs : formerExpiryOf(key);
  draft.siblings = [{ dot, timeMs: draft.timeMs, ...value, expiresAtMs }, ...keptSiblings];
  return { record: draft.buildRecord(seen.vector), dot };
}

/**
 * The sibling that stores a folded value. It keeps its dot and its causal metadata, except for two fields: `seen` now
 * also covers the `replaced` writes, and `foldedMs` rises, because a merge keeps the form that was folded last.
 */
function foldedSibling(
  { rules, timeMs }: Draft,
  { sibling, foldedValue, hasChanges }: FoldedSibling,
  replaced: VersionVector,
): Sibling {
  invariant(sameDot(foldedValue.dot, sibling.dot), 'rule 8 of merging: a value that a write keeps also keeps its dot');
  invariant(!rules.ledgerPolicy, 'rule 8 of merging: changes are not folded where the last writer wins');
  const { expiresAtMs } = foldedValue;
  if (!hasChanges && expiresAtMs === sibling.expiresAtMs) return sibling;
  const {
    incarnation = EARLIEST_INCARNATION,
    seen = EMPTY_VECTOR,
    disputedPathDigests = EMPTY_DIGEST_LIST,
    winDigests = EMPTY_DIGEST_LIST,
    foldedMs = 0,
  } = sibling.causal ?? {};
  const causal = {
    incarnation,
    seen: join(seen, replaced),
    disputedPathDigests,
    winDigests,
    foldedMs: Math.max(timeMs, foldedMs + 1),
  };
  return { ...sibling, ...storedFormOf(foldedValue, rules.compression), expiresAtMs, causal };
}

/** Replaces the changes at one path: drops those that the client has seen, and marks the counts that it saw in part. */
function replaceAt(draft: Draft, path: Path, changes: readonly CrdtEntry[], seen: Context): void {
  const isReplaced = (change: CrdtEntry): boolean =>
    covers(seen.vector, change.dot) || (change.kind === 'count' && isFullyReplaced(change, seen, changes));
  draft.drop(changes.filter(isReplaced));
  if (path !== KEY_PATH && changes.every(({ kind }) => kind === 'field')) return;
  for (const [store, total] of seenTotalsAt(path, seen) ?? []) {
    // Mark each total that the client has seen. Its increments need not have arrived here, except:
    // - for a field, because `overwrite` otherwise leaves an early mark;
    // - for the key's own counter, if the client replaces only one object (`SELECT_BY_DOT`). That counter is no part of
    //   the object.
    const needsCount = path !== KEY_PATH || seen.valueSelector === SELECT_BY_DOT;
    if (!needsCount || covers(draft.key.record.vector, { store, ...total })) draft.addMark(path, store, total);
  }
  for (const change of changes) {
    const total = change.kind === 'count' && !isReplaced(change) ? seenTotalOf(change, seen) : undefined;
    if (total) draft.addMark(path, change.dot.store, total);
  }
}

/**
 * The replaced values that go to the ledger: those that had lost a conflict, and also the winner if the client may
 * never have seen it.
 * If fields of an object conflict, each writer that lost has a `version` of the object with its own field values. The
 * put that stored the object can be such a writer (`PUT_PARTY`). Its version also counts as replaced if `seen` covers
 * the put's own dot, `version.baseDot`.
 */
function replacedLosers(key: KeyView, context: Context | undefined, seen: Context): readonly WholeValue[] {
  const { record, values, parts } = key;
  const [winner] = values;
  if (!winner) return [];
  const isWinnerKnown = !context || (hasSeen(context, winner.dot) && descends(record.vector, coveringVector(context)));
  // A single value has no losers unless its fields were edited, which leaves an entry in `stamps`.
  if (isWinnerKnown && values.length === 1 && parts.stamps.length === 0) return [];
  const allValues = wholeValuesOf(key);
  return [...allValues.slice(0, isWinnerKnown ? 0 : 1), ...losersOf(key, allValues)].filter(
    ({ dot, version }) =>
      hasSeen(seen, dot) ||
      (version && isMainLosingVersionOf(PUT_PARTY, version.loser) && hasSeen(seen, version.baseDot)),
  );
}

/**
 * The expiry time for a delete's tombstone: when the key would have expired, or `null` for never. Increments that
 * survive the delete expire then (rule 6). A winner without `sources` consists only of changes.
 */
function formerExpiryOf({ parts, values, viewOptions }: KeyView): number | null {
  const [winner] = values;
  if (winner) return winner.expiresAtMs ?? (winner.sources.length === 0 ? impliedExpiryIn(parts.changes) : null);
  if (parts.expiryTimes.length > 0) return neverToNull(Math.max(...parts.expiryTimes));
  // Under last writer wins, a deleted key can be deleted again. That must not extend the life of the survivors.
  return viewOptions.isLww ? neverToNull(parts.changesExpiryMs([], true) || NEVER) : null;
}

/**
 * The latest expiry time of the key's TTLs, if all are *implied* (`isDefaultTtl`): fallbacks that any explicit TTL
 * overrides. Setting the TTL of a deleted key leaves such a TTL for the concurrent edits that survive the delete
 * (`touch-deleted.ts`), and a further delete must keep its time.
 */
function impliedExpiryIn(changes: readonly CrdtEntry[]): number | null {
  const ttls = changes.filter((change) => change.kind === 'ttl');
  const ends = ttls.flatMap(({ endMs }) => neverToNull(endMs) ?? []);
  return ends.length > 0 && ttls.every(({ isDefaultTtl }) => isDefaultTtl) ? Math.max(...ends) : null;
}
