// Preserves the other values of a key when a write replaces only one of them (rule 8 of docs/internals/changes.md).
//
// X and Y are siblings, and an edit sets the field `paid`. That change (CRDT entry) shows in both. A client now
// replaces X, and with it the change, but Y must still show `paid`. So the write either *folds* the change into Y
// (stores Y with `paid` applied, under Y's dot), or *rewrites* Y under a new dot.
//
// Changes set fields, or are *counts* (one store's sum of increments) or *marks* (how much of a count was replaced).
// A field change lists in `seenValueDots` the dots of the stored values whose field it overwrites.
// If concurrent writes set `size` to 1 and 2, the object is read as two *versions*, one with each of these *rivals*.
// A *root* is the path prefix shared by all changes that apply to one type of value: JSON object, hash, set or number.
// A value's `sources` are the stored siblings behind it. A value that edits alone have created has none.
// A stored sibling's `causal.seen` covers the writes that its writer had seen.
// The *target* is the value that the client replaces. `RecordWriter` carries out the plans that this file returns.

import { sameBytes } from '../../base/bytes.ts';
import { type Context, SELECT_BY_DOT } from '../causality/context.ts';
import { type Dot, sameDot } from '../causality/dot.ts';
import { covers, descends, type VersionVector } from '../causality/version-vector.ts';
import { lastMarkOf, liveCounts } from '../entries/counts.ts';
import { type Count, type CrdtEntry, type FieldEntry, groupByPath } from '../entries/crdt-entry.ts';
import { decodePageChanges } from '../entries/crdt-table.ts';
import { type Sibling, withChanges } from '../entries/record.ts';
import { isOrdinarySibling } from '../legacy/sibling-kinds.ts';
import { originalContentType } from '../values/compressed-value.ts';
import { EMPTY_OBJECT, isObject } from '../values/json-members.ts';
import { collectionTypeOf, legacyCollectionTypeOf } from '../values/object-types.ts';
import { KEY_PATH, type Path } from '../values/paths.ts';
import { digestOfValue } from '../view/contexts.ts';
import { sameLosingVersion } from '../view/losing-party.ts';
import { KeyView, type VisibleValue } from '../view/shown-key.ts';
import { versionPreferringPut, versionsOf, type WholeValue } from '../view/whole-values.ts';
import { seenTotalOf } from './seen-counts.ts';

/** A stored value that keeps its dot, and its new content with the changes folded in. */
export interface FoldedSibling {
  readonly sibling: Sibling;
  readonly foldedValue: WholeValue;
  /** If false, no change applies to the value, and only its expiry time may differ from the stored one. */
  readonly hasChanges: boolean;
}

/** The plan for preserving the values other than the target. */
export interface OtherValues {
  /** Specifies which changes the write replaces. Without a context, it replaces all. */
  readonly context: Context | undefined;
  /** Whether the target is still visible. */
  readonly isTargetFound: boolean;
  /** Whether the store cannot determine which version of the target the client means, so that all versions are kept. */
  readonly isTargetAmbiguous?: boolean;
  readonly folded: readonly FoldedSibling[];
  /** The values that get new dots, winner first. */
  readonly rewritten: readonly WholeValue[];
}

/**
 * Whether values can keep their dots. They cannot under last-writer-wins, where they go to the ledger,
 * or in the formats of release 0.3.0, whose siblings hold more than plain values.
 */
export function canFold({ record, viewOptions }: KeyView): boolean {
  return (
    !viewOptions.isLww &&
    record.siblings.every((one) => isOrdinarySibling(one) && !legacyCollectionTypeOf(originalContentType(one)))
  );
}

/**
 * Plans a write that replaces all changes. Its target is the value with the digest `shownAs`. There is no target if
 * `shownAs` is unset, or is the constant `SELECT_BY_DOT` instead of a digest. `mayFold` is the result of `canFold`.
 */
export function planOtherValuesByDigest(key: KeyView, shownAs: number | undefined, mayFold: boolean): OtherValues {
  const versions = new Map(key.values.map((value) => [value, versionsOf(value)]));
  const hasDigest = (one: WholeValue): boolean => digestOfValue(one, key.viewOptions.decompress) === shownAs;
  const replacedValue =
    shownAs === undefined || shownAs === SELECT_BY_DOT ? undefined : [...versions.values()].flat().find(hasDigest);
  const replacedSibling = replacedValue && key.values.find((value) => versions.get(value)?.includes(replacedValue));
  const others = key.values.filter((value) => value !== replacedSibling);
  const valuesToFold = mayFold ? selectValuesToFold(key, others, new Set()) : [];
  return {
    context: undefined,
    isTargetFound: replacedValue !== undefined,
    ...buildValueLists(
      valuesToFold,
      [...versions].flatMap(([value, all]) =>
        valuesToFold.includes(value) ? [] : all.filter((one) => one !== replacedValue),
      ),
    ),
  };
}

/**
 * Plans a write whose context identifies the target by its dot, `context.extraDot` (`SELECT_BY_DOT`). The write
 * replaces the changes that the client has seen, and the remaining changes still apply to all values.
 * Without `extraDot`, the target is the object that edits alone have created. `isPut` is false for a delete.
 */
export function planOtherValuesByDot(currentKey: KeyView, context: Context, isPut: boolean): OtherValues {
  const key = withoutUnseenRivals(currentKey, context);
  const matchingValues = key.values.filter(({ dot, object, sources }) =>
    context.extraDot ? sameDot(dot, context.extraDot) : object && sources.length === 0,
  );
  const targetValue = matchingValues.length === 1 ? matchingValues[0] : undefined;
  const versions =
    targetValue && !mayShowUnreadChanges(key, targetValue, context)
      ? otherVersions(currentKey, key, targetValue, context)
      : undefined;
  const replacedValue = versions && targetValue;

  // `key` has only the increments that the client has seen, so the write replaces all its counts. The context's vector
  // may not cover them: the client may know a count only from a mark that reached its store before the count did.
  const replacedChanges = decodePageChanges(key.record.changes?.pages ?? []).filter(
    ({ dot, kind }) => kind === 'count' || (kind === 'field' && covers(context.vector, dot)),
  );
  const isUntouched = (value: VisibleValue): boolean =>
    !replacedChanges.some(({ path }) => path.slice(0, 1) === rootOfChanges(key, value));
  // No other value has to be rewritten to save the changes that apply to these values. Either the write replaces none
  // of those changes, or it stores them anyway: in the client's new value, or in the target's other versions.
  const valuesPreservingChanges = [
    ...key.values.filter(isUntouched),
    ...(replacedValue && (isPut || versions.length > 0) ? [replacedValue] : []),
  ];
  // A value that consists only of unseen changes survives without being rewritten.
  const others = key.values.filter(
    (one) => one !== replacedValue && (one.sources.length > 0 || !isUntouched(one) || covers(context.vector, one.dot)),
  );
  const roots = valuesPreservingChanges
    .filter((value) => showsAllChanges(key, value))
    .map((value) => rootOfChanges(key, value));
  const valuesToFold = selectValuesToFold(key, others, new Set(roots));
  return {
    context,
    isTargetFound: replacedValue !== undefined,
    isTargetAmbiguous: targetValue !== replacedValue,
    ...buildValueLists(valuesToFold, [
      ...(versions ?? []),
      ...others.filter((value) => !valuesToFold.includes(value)).flatMap(versionsOf),
    ]),
  };
}

/**
 * Builds the lists of folded and rewritten values. A version of a hash or set that has lost all its entries is omitted:
 * an empty collection counts as absent, but would be visible if it were stored as a value.
 */
function buildValueLists(
  valuesToFold: readonly VisibleValue[],
  rewritten: readonly WholeValue[],
): Pick<OtherValues, 'folded' | 'rewritten'> {
  const isEmpty = ({ contentType, body }: WholeValue): boolean =>
    collectionTypeOf(contentType) !== undefined && sameBytes(body, EMPTY_OBJECT);
  return {
    folded: valuesToFold.map(foldValue).filter(({ foldedValue, hasChanges }) => !(hasChanges && isEmpty(foldedValue))),
    rewritten: rewritten.filter((one) => !(one.version && isEmpty(one))),
  };
}

/**
 * Selects the values that can be folded, and so keep their dots. Say that `paid` is folded into Y. A concurrent write
 * that has seen only the old Y still replaces Y, and `paid` with it. So under each root, one value must carry the
 * changes under a new dot, and only the rest are folded. `preservedRoots` holds the roots that already have one.
 */
function selectValuesToFold(
  key: KeyView,
  values: readonly VisibleValue[],
  preservedRoots: Set<Path | undefined>,
): readonly VisibleValue[] {
  return values.filter((value) => {
    const root = rootOfChanges(key, value);
    const isSaved = root === undefined || preservedRoots.has(root);
    if (showsAllChanges(key, value)) preservedRoots.add(root);
    return isSaved && value.sources.length > 0;
  });
}

/**
 * Whether a value reflects all field changes under its root. It may not if the client that put the value had already
 * read one of those changes at another store: the put supersedes that change.
 */
function showsAllChanges({ parts }: KeyView, { object, sources: [source] }: VisibleValue): boolean {
  const seen = source?.causal?.seen;
  if (!object || !seen?.size) return true;
  return !decodePageChanges(parts.table.pagesOfFields(object.root.path)).some(
    ({ kind, dot }) => kind === 'field' && covers(seen, dot),
  );
}

/** The root of the changes that apply to a value: `KEY_PATH` for an incremented number, `undefined` if none apply. */
function rootOfChanges(key: KeyView, value: VisibleValue): Path | undefined {
  return value.object?.root.path ?? (key.counts.length > 0 && key.amountOf(value) !== undefined ? KEY_PATH : undefined);
}

function foldValue(value: VisibleValue): FoldedSibling {
  const sibling = value.sources[0] as Sibling;
  return {
    sibling,
    foldedValue: versionPreferringPut(value),
    hasChanges: value.object !== undefined || value.body !== sibling.body,
  };
}

/**
 * Whether the value may show changes here that the client did not see in it. Say that a put at store A absorbed the
 * change `paid` into a new sibling Y, and the client then read X at A, without `paid`. This store lacks Y, so its X
 * still shows `paid`. Replacing the change along with X would make `paid` invisible until Y arrives.
 * The context's `inherited` covers what the writers of siblings such as Y had seen.
 */
function mayShowUnreadChanges(
  { record, parts }: KeyView,
  { object }: VisibleValue,
  { vector, inherited }: Context,
): boolean {
  if (!object || !inherited || descends(record.vector, vector)) return false;
  const isMovedToSibling = (dot: Dot): boolean => covers(inherited, dot) && covers(vector, dot);
  // A count sums its store's increments from the sequence `start` on. Those up to `markedUpTo` are replaced already.
  const isPartlyMovedToSibling = ({ dot: { store }, start }: Count, group: readonly CrdtEntry[]): boolean => {
    const markedUpTo = lastMarkOf(store, group)?.upTo ?? 0;
    if (markedUpTo < start) return isMovedToSibling({ store, sequence: start });
    const seenHere = record.siblings.map(({ causal }) => causal?.seen.get(store) ?? 0);
    return (inherited.get(store) ?? 0) > Math.max(markedUpTo, ...seenHere);
  };
  return [...groupByPath(parts.table.below(object.root.path))].some(
    (group) =>
      group.some(({ kind, dot }) => kind === 'field' && isMovedToSibling(dot)) ||
      liveCounts(group).some((count) => isMovedToSibling(count.dot) || isPartlyMovedToSibling(count, group)),
  );
}

/**
 * The versions of `value` that must become separate values. Say that the client read one version with `size` 1 and one
 * with `size` 2, and replaces the first. Its write removes both rivals, so the version with 2 must be rewritten.
 * Returns `undefined` if the store cannot find the client's version: the winner here may be a version that had lost at
 * the store where the client read. `key` is `currentKey` after `withoutUnseenRivals`.
 * `versionDigest` identifies the client's version, if it read several. A version's `loser` is unset for the winner.
 */
function otherVersions(
  currentKey: KeyView,
  key: KeyView,
  value: VisibleValue,
  { vector, versionDigest }: Context,
): readonly WholeValue[] | undefined {
  if (versionDigest === undefined) return [];
  const { record, viewOptions } = key;
  const seenChanges = record.changes?.filter(({ dot, kind }) => kind !== 'field' || covers(vector, dot));
  const readVersions = versionsOfSameDot(new KeyView(withChanges(record, seenChanges), viewOptions), value).flatMap(
    (one) => one.version ?? [],
  );
  const clientVersion = readVersions.find(({ digest }) => digest === versionDigest);
  const all = versionsOf(value);
  if (clientVersion?.loser !== undefined)
    return all.filter((one) => !sameLosingVersion(one.version?.loser, clientVersion.loser));
  if (clientVersion) {
    const losers = all
      .slice(1)
      .filter((one) => readVersions.some(({ loser }) => sameLosingVersion(loser, one.version?.loser)));
    // The client replaces the winner that it read. But an unseen change may have made a losing version the winner.
    const isReversed = losers.length < Math.min(readVersions.length, all.length) - 1;
    return isReversed ? [all[0] as WholeValue, ...losers] : losers;
  }
  return isConflictResolved(currentKey, key, value, vector) ? [] : undefined;
}

/**
 * Whether later edits have resolved the conflict that the client read, for example by setting `size` to 3 after seeing
 * both 1 and 2. It is not enough that only one version is left: a put, a delete or a removal may have replaced just
 * one of the rivals, and the remaining version may then be one that the client did not mean to replace.
 * The result is also false for a value that has ever been folded (`foldedMs`).
 */
function isConflictResolved(
  currentKey: KeyView,
  key: KeyView,
  value: VisibleValue,
  readVector: VersionVector,
): boolean {
  const { vector, siblings } = key.record;
  if (
    !descends(vector, readVector) ||
    siblings.some(({ dot }) => !covers(readVector, dot)) ||
    value.sources[0]?.causal?.foldedMs
  )
    return false;
  const isSeen = ({ dot }: CrdtEntry): boolean => covers(readVector, dot);
  const isSeenValue = (one: CrdtEntry): boolean =>
    one.kind === 'field' && isSeen(one) && !!one.value && !isObject(one.value);
  const seen = [...groupByPath(decodePageChanges(key.parts.table.pagesOfFields()))].flatMap((group) => [
    ...group.filter(isSeenValue),
    ...liveCounts(group),
  ]);
  const edits = decodePageChanges(currentKey.parts.table.pagesOfFields()).filter(
    (one): one is FieldEntry => one.kind === 'field' && !isSeen(one),
  );
  // The stored value may be one of the rivals.
  const [stored] = value.sources;
  if (stored && !edits.every(({ seenValueDots }) => seenValueDots.some((dot) => sameDot(dot, stored.dot))))
    return false;
  return (
    versionsOfSameDot(currentKey, value).length === 1 && !hasPathWithin(seen, edits) && !hasPathWithin(edits, seen)
  );
}

/** Whether one of `inner` is at or below the path of one of `outer`. Both are sorted by path. */
function hasPathWithin(inner: readonly CrdtEntry[], outer: readonly CrdtEntry[]): boolean {
  let at = 0;
  return outer.some(({ path }) => {
    while (at < inner.length && (inner[at] as CrdtEntry).path < path) at++;
    return inner[at]?.path.startsWith(path);
  });
}

function versionsOfSameDot(key: KeyView, value: VisibleValue): readonly WholeValue[] {
  return key.values.filter(({ dot }) => sameDot(dot, value.dot)).flatMap(versionsOf);
}

/**
 * Rewinds the key, as far as possible, to what the client read. This removes unseen increments, and the unseen rivals
 * of changes that the client has seen. Two kinds of unseen field change must stay:
 * - one on a field without seen changes, because the content that it replaced is no longer known;
 * - a rival that alone overwrites a stored value's field, because that field may have been erased to a placeholder.
 */
function withoutUnseenRivals({ record, parts, viewOptions }: KeyView, context: Context): KeyView {
  const isSeen = ({ dot }: CrdtEntry): boolean => covers(context.vector, dot);
  const unseen = [...groupByPath(decodePageChanges(parts.table.pages))].flatMap((group) => {
    const seen = group.filter((one): one is FieldEntry => one.kind === 'field' && isSeen(one));
    const isHidden = (value: Dot): boolean =>
      seen.some(({ seenValueDots }) => seenValueDots.some((dot) => sameDot(dot, value))) ||
      !record.siblings.some(({ dot }) => sameDot(dot, value));
    const isRival = (one: CrdtEntry): boolean =>
      one.kind === 'field' && seen.length > 0 && one.seenValueDots.every(isHidden);
    return group.filter((one) => !isSeen(one) && (one.kind === 'count' || isRival(one)));
  });
  const seenPartsOfCounts = unseen.flatMap((count) => {
    const seen = count.kind === 'count' && seenTotalOf(count, context);
    return seen && seen.sequence >= count.start
      ? { ...count, dot: { ...count.dot, sequence: seen.sequence }, total: seen.total }
      : [];
  });
  return new KeyView(withChanges(record, parts.table.with(new Set(unseen), seenPartsOfCounts)), viewOptions);
}
