// Applies puts and deletes to keys that have changes (CRDT entries). merge/update.ts handles keys without changes.
// A change applies to one field, or is *key-level*, like a TTL or the key's own counter, and has the path `KEY_PATH`.
// A *count* is one store's sum of increments. If A's count is 5 and the client saw a *total* of 3, its put leaves a
// *mark* of 3. Readers subtract the mark, so 2 survive. If a field's count has not arrived here yet, the put leaves an
// *early mark*, which names the field only by the digest of its path.
// If the write replaces only one sibling, the others must still show the changes that it removes. So they are
// *folded*: stored again with those changes applied.
// Release 0.3.0 stored a TTL as a sibling, with the content type `LIFETIME`. It also wrapped a value or tombstone that
// overwrote a counter, which `unwrapOverwrite` undoes.

import { invariant } from '../../base/invariant.ts';
import { EARLIEST_INCARNATION, EMPTY_DIGEST_LIST } from '../causality/causal-metadata.ts';
import { type Context, coveringVector, hasSeen, restrictContextTo, SELECT_BY_DOT } from '../causality/context.ts';
import { sameDot } from '../causality/dot.ts';
import { covers, descends, EMPTY_VECTOR, join, type VersionVector } from '../causality/version-vector.ts';
import { type CrdtEntry, groupByPath, neverToNull } from '../entries/crdt-entry.ts';
import { decodePageChanges } from '../entries/crdt-table.ts';
import { earlyMarkPathOf } from '../entries/early-marks.ts';
import type { Sibling } from '../entries/record.ts';
import { LIFETIME, unwrapOverwrite } from '../legacy/sibling-kinds.ts';
import { effectiveContext, type NewValue, type WriteStamp } from '../merge/update.ts';
import { PUT_PARTY } from '../objects/shown-object.ts';
import { KEY_PATH, type Path } from '../values/paths.ts';
import { losersOf } from '../view/hidden-values.ts';
import { isMainLosingVersionOf } from '../view/losing-party.ts';
import type { KeyView } from '../view/shown-key.ts';
import { type WholeValue, wholeValuesOf } from '../view/whole-values.ts';
import { Draft, storedFormOf, type WriteRules, type WrittenRecord } from './draft.ts';
import type { FoldedSibling } from './other-values.ts';
import { isFullyReplaced, seenCountsNotYetReceived, seenTotalOf, seenTotalsAt } from './seen-counts.ts';

/**
 * Writes a value or a tombstone that replaces the values and changes that `context` has seen, or all of
 * them if there is no context. If `folded` is given, the values in it are the only old siblings that stay.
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
  // Under last-writer-wins, say that a put's client had read write W, which this store lacked. When W arrives, the put
  // only hides it. A delete of that put must remove W too, or W would become visible. The tombstone's `causal.seen`
  // covers W, because it includes the writes that the put had seen.
  const seenByDelete = key.viewOptions.isLww && !value.body ? value.causal?.seen : undefined;
  const replaced = seenByDelete ? { ...seen, vector: join(seen.vector, seenByDelete) } : seen;
  const draft = new Draft(key, writing, rules, key.viewOptions.isLww ? replacedLosers(key, context, replaced) : []);
  const { dot } = draft.writeStamp;

  const fieldChanges = decodePageChanges(key.parts.table.pagesOfFields());
  const allChanges = [...draft.keyLevelChanges, ...fieldChanges];
  // The client may have read a write W that this store lacks, and W may have replaced this record's marks with new
  // ones. Merging W would then drop both sets: the old marks as replaced by W, and W's as replaced by this write.
  // Readers would add the replaced increments to the value again. So the old marks get this write's dot.
  if (!descends(key.record.vector, seen.vector)) draft.renewMarks(allChanges);
  if (seenByDelete) draft.drop(allChanges.filter((one) => covers(seenByDelete, one.dot)));
  replaceAt(draft, KEY_PATH, draft.keyLevelChanges, seen);
  for (const group of groupByPath(fieldChanges)) replaceAt(draft, (group[0] as CrdtEntry).path, group, seen);
  for (const [digest, store, total] of context ? seenCountsNotYetReceived(key.record.vector, context) : [])
    draft.addMark(earlyMarkPathOf(digest), store, total);

  // Tombstones are dropped even if the context has not seen them, as in `updateRecord`.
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
 * The stored form of a folded value. Its causal metadata is kept, except for two fields: `seen` now also covers the
 * `replaced` writes, and `foldedMs` rises with each fold, so that merges keep the latest form.
 * The numbered rules are those of docs/internals/changes.md.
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

/** Drops the changes at one path that the client has seen, and marks the parts of counts that it has seen. */
function replaceAt(draft: Draft, path: Path, changes: readonly CrdtEntry[], seen: Context): void {
  const isReplaced = (change: CrdtEntry): boolean =>
    covers(seen.vector, change.dot) || (change.kind === 'count' && isFullyReplaced(change, seen));
  draft.drop(changes.filter(isReplaced));
  if (path !== KEY_PATH && changes.every(({ kind }) => kind === 'field')) return;
  for (const [store, total] of seenTotalsAt(path, seen) ?? []) {
    // A total that the client has seen is marked even if its count has not arrived here, with two exceptions:
    // - the count of a field, which gets an early mark instead;
    // - the key's own counter, if the client replaces only one object (`SELECT_BY_DOT`), of which that counter is no
    //   part.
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
 * never have seen it. If fields of an object conflict, each losing writer has its own `version` of the object. The
 * put that stored the object can be such a writer (`PUT_PARTY`). Its version is also replaced if `seen` covers that
 * put's dot, `version.baseDot`.
 */
function replacedLosers(key: KeyView, context: Context | undefined, seen: Context): readonly WholeValue[] {
  const { record, values, parts } = key;
  const [winner] = values;
  if (!winner) return [];
  const isWinnerKnown = !context || (hasSeen(context, winner.dot) && descends(record.vector, coveringVector(context)));
  // Each field edit leaves a *stamp*. Without one, no fields can be in conflict.
  if (isWinnerKnown && values.length === 1 && parts.stamps.length === 0) return [];
  const allValues = wholeValuesOf(key);
  return [...allValues.slice(0, isWinnerKnown ? 0 : 1), ...losersOf(key, allValues)].filter(
    ({ dot, version }) =>
      hasSeen(seen, dot) ||
      (version && isMainLosingVersionOf(PUT_PARTY, version.loser) && hasSeen(seen, version.baseDot)),
  );
}

/**
 * When the key would have expired without the delete, or `null` for never. Increments that the delete has not seen
 * expire at that time too. A winner without `sources` has no stored value, and consists only of changes.
 */
function formerExpiryOf({ parts, values }: KeyView): number | null {
  const [winner] = values;
  if (winner) return winner.expiresAtMs ?? (winner.sources.length === 0 ? impliedExpiryIn(parts.changes) : null);
  return parts.expiryTimes.length > 0 ? neverToNull(Math.max(...parts.expiryTimes)) : null;
}

/**
 * The latest expiry time of the key's *implied* TTLs, if it has no other TTL. An implied TTL (`isDefaultTtl`) is a
 * fallback that any explicit TTL overrides.
 * Setting the TTL of a deleted key stores such a TTL, for concurrent edits that survive the delete
 * (`touch-deleted.ts`). A further delete must carry that time forward.
 */
function impliedExpiryIn(changes: readonly CrdtEntry[]): number | null {
  const ttls = changes.filter((change) => change.kind === 'ttl');
  const ends = ttls.flatMap(({ endMs }) => neverToNull(endMs) ?? []);
  return ends.length > 0 && ttls.every(({ isDefaultTtl }) => isDefaultTtl) ? Math.max(...ends) : null;
}
