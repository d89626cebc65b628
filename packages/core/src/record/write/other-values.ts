// Plans a write that replaces only one of a key's values, the *target*, so that the other values stay as they read.
// `RecordWriter` carries out the plan. See "Replacing one of several values" in docs/internals/changes.md.
//
// A record holds stored values (siblings), and *changes*: CRDT entries from edits, which readers apply to those values.
// A change sets a field, or is a *count*: the sum of one store's increments. Say that X and Y are siblings, and a
// change sets the field `paid`, which then shows in both. A write that replaces X also replaces the change, but Y must
// still show `paid`. So Y is stored again with `paid` applied: either *folded*, under its old dot, or *rewritten*,
// under a new dot. Folding is preferred, because if two regions each replace X and rewrite Y, the key has Y twice.
//
// Changes can conflict too. If concurrent changes set `size` to 1 and 2, they are *rivals*, and readers see two
// *versions* of the object, one with each. The target may be just one version. The other versions are then rewritten.
//
// A `VisibleValue` is a value as readers see it. Its `sources` are the siblings behind it: none if edits alone have
// created it. Its *root* is the path under which its changes lie. JSON objects, hashes, sets and numbers each have one.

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
import { KeyView, type VisibleValue } from '../view/key-view.ts';
import { sameLosingVersion } from '../view/losing-version.ts';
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
  /** Covers the changes that the write replaces. If `undefined`, it replaces all. */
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
 * Whether the key's values may be folded. They may not under last writer wins, where they go to the ledger, or in the
 * formats of release 0.3.0, whose siblings hold more than plain values.
 */
export function canFold({ record, viewOptions }: KeyView): boolean {
  return (
    !viewOptions.isLww &&
    record.siblings.every((one) => isOrdinarySibling(one) && !legacyCollectionTypeOf(originalContentType(one)))
  );
}

/**
 * Plans a write that replaces all changes. `shownAs` is the digest of the target's bytes. If it is `undefined` or
 * `SELECT_BY_DOT`, there is no target, and every value is kept. `mayFold` is the result of `canFold`.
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
 * Plans a write that replaces only the changes that its client has seen. The remaining changes still apply to all
 * values. The target is the value with the dot `context.extraDot` or, if that is unset, the object that edits alone
 * have created. `isPut` is false for a delete.
 */
export function planOtherValuesByDot(currentKey: KeyView, context: Context, isPut: boolean): OtherValues {
  const key = withoutUnseenRivals(currentKey, context);
  const matchingValues = key.values.filter(({ dot, object, sources }) =>
    context.extraDot ? sameDot(dot, context.extraDot) : object && sources.length === 0,
  );
  const targetValue = matchingValues.length === 1 ? matchingValues[0] : undefined;
  // The target's other versions. `undefined` if the target is missing or in doubt: then every value is kept.
  const versions =
    targetValue && !mayShowUnreadChanges(key, targetValue, context)
      ? otherVersions(currentKey, key, targetValue, context)
      : undefined;
  const replacedValue = versions && targetValue;

  // Every count in `key` is replaced, because `withoutUnseenRivals` has left only the increments that the client saw.
  // The context's vector cannot decide that: it may lack the dot of a count whose total the client knows.
  const replacedChanges = decodePageChanges(key.record.changes?.pages ?? []).filter(
    ({ dot, kind }) => kind === 'count' || (kind === 'field' && covers(context.vector, dot)),
  );
  const isUntouched = (value: VisibleValue): boolean =>
    !replacedChanges.some(({ path }) => path.slice(0, 1) === rootOfChanges(key, value));
  // The changes of these values survive the write without a rewrite. Either the write replaces none of them, or they
  // end up under a new dot anyway: in the client's new value, or in the target's other versions.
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
 * Selects the values to fold. Folding alone could lose a change: if `paid` is folded into Y, a concurrent write that
 * has seen only the old Y replaces Y, and `paid` with it. So for each root, the first value that shows all the root's
 * changes is rewritten, which *saves* the changes under a new dot. Only the values after it are folded.
 * `preservedRoots` holds the roots whose changes are already saved.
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
 * Whether every field change under a value's root applies to the value. A change does not apply if the client that put
 * the value had already seen the change (`causal.seen`), because the put then supersedes it.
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
 * Whether the target may show a change in this store that it did not show where the client read it.
 * Say that a put at store A replaced the change `paid` with a new sibling Y, which includes `paid`. The client then
 * read X at A, without `paid`. This store has not received Y, so it still has the change. If the write replaced the
 * change along with X, no value here would show `paid` until Y arrives.
 * Such a change has *moved to a sibling*. The context's `inherited` vector reveals that: it covers the writes that the
 * writers of the other siblings had seen.
 */
function mayShowUnreadChanges(
  { record, parts }: KeyView,
  { object }: VisibleValue,
  { vector, inherited }: Context,
): boolean {
  if (!object || !inherited || descends(record.vector, vector)) return false;
  const isMovedToSibling = (dot: Dot): boolean => covers(inherited, dot) && covers(vector, dot);
  // A sibling may have taken only the first increments of a count. A *mark* says that a store's increments up to the
  // sequence `upTo` are already replaced here, so only later ones matter.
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
 * The versions of the target `value` other than the client's. Say that the client read one version with `size` 1 and
 * one with `size` 2, and replaces the first. Its write removes both rivals, so the version with 2 must be rewritten.
 * `versionDigest` identifies the client's version, and is unset if the client read only one. Returns `undefined` if
 * this store cannot find that version, unless later edits have resolved the conflict. Replacing the local winner
 * instead would be wrong, because it may be a version that the client means to keep.
 * `key` is `currentKey` after `withoutUnseenRivals`.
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
  // `loser` identifies a losing version, and is unset for the winner.
  if (clientVersion?.loser !== undefined)
    return all.filter((one) => !sameLosingVersion(one.version?.loser, clientVersion.loser));
  if (clientVersion) {
    const losers = all
      .slice(1)
      .filter((one) => readVersions.some(({ loser }) => sameLosingVersion(loser, one.version?.loser)));
    // The client replaces the version that it saw win. If a version that it saw lose is missing from `losers`, an
    // unseen change may have made that version the winner, `all[0]`, which must then be kept too.
    const isReversed = losers.length < Math.min(readVersions.length, all.length) - 1;
    return isReversed ? [all[0] as WholeValue, ...losers] : losers;
  }
  return isConflictResolved(currentKey, key, value, vector) ? [] : undefined;
}

/**
 * Whether later edits have resolved the conflict that the client read, for example by setting `size` to 3 after seeing
 * both 1 and 2. It is not enough that only one version is left: a put, a delete or a removal may have replaced just one
 * rival, and the remaining version may be one that the client means to keep.
 */
function isConflictResolved(
  currentKey: KeyView,
  key: KeyView,
  value: VisibleValue,
  readVector: VersionVector,
): boolean {
  const { vector, siblings } = key.record;
  // This store must have all that the client read, and no sibling that the client missed. The value must never have
  // been folded, because the write that folded it may have replaced a rival.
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
  // The stored value's own field may be one of the rivals, so every later edit must have seen that value.
  const [stored] = value.sources;
  if (stored && !edits.every(({ seenValueDots }) => seenValueDots.some((dot) => sameDot(dot, stored.dot))))
    return false;
  // An edit replaces the changes that it has seen. So if a change that the client saw remains on an overlapping path,
  // the edit was concurrent with that change, and has not resolved it.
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
 * Rewinds the key, as far as possible, to what the client read. It drops the increments that the client has not seen,
 * and the unseen rivals of changes that the client has seen. An unseen field change stays if the field's earlier
 * content cannot be recovered:
 * - The field has no seen change to fall back on.
 * - The change overrides the field in a sibling (`seenValueDots`), and no seen change does. Without the change, the
 *   sibling's own field would show, but the store may have blanked that field when it was overridden.
 */
function withoutUnseenRivals({ record, parts, viewOptions }: KeyView, context: Context): KeyView {
  const isSeen = ({ dot }: CrdtEntry): boolean => covers(context.vector, dot);
  const unseen = [...groupByPath(decodePageChanges(parts.table.pages))].flatMap((group) => {
    const seen = group.filter((one): one is FieldEntry => one.kind === 'field' && isSeen(one));
    // Whether the sibling with this dot cannot show its own field: a seen change overrides it, or the sibling is gone.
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
