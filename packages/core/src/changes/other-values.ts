// Rule 8 of docs/internals/changes.md. The values of a key share its changes. So a write that replaces changes, but not all values, has to
// save what those changes did to the others.

import { BY_DOT, type Context } from '../causality/context.ts';
import { sameDot } from '../causality/dot.ts';
import { type Sibling, withChanges } from '../causality/record.ts';
import { covers } from '../causality/version-vector.ts';
import { releasedCollectionOf } from '../objects/object-types.ts';
import { KEY_PATH, type Path } from '../objects/paths.ts';
import { isPlain } from '../released/sibling-kinds.ts';
import { digestOfValue } from '../shown/contexts.ts';
import { ShownKey, type ShownValue } from '../shown/shown-key.ts';
import { ownVersionOf, versionsOf, type WholeValue } from '../shown/whole-values.ts';
import { typeOfValue } from '../wire/packed-value.ts';
import { changesIn } from './change-table.ts';
import { byPath, type RecordChange } from './record-change.ts';
import { seenTotalOf } from './seen-counts.ts';

/** A stored value that keeps its dot, and what it holds from now on. */
export interface Folded {
  readonly sibling: Sibling;
  readonly shown: WholeValue;
  readonly hasChanges: boolean;
}

export interface OtherValues {
  /** Which changes the write replaces. Without a context, it replaces all. */
  readonly context: Context | undefined;
  /** Whether the key still shows the value that the client means to replace. */
  readonly isFound: boolean;
  readonly folded: readonly Folded[];
  /** The values that get new dots, the winner first. */
  readonly rewritten: readonly WholeValue[];
}

/** Whether values can keep their dots. The ledger takes them where the last writer wins, and the forms of 0.3.0 are more than values. */
export function canFold({ record, showing }: ShownKey): boolean {
  return !showing.isLww && record.siblings.every((one) => isPlain(one) && !releasedCollectionOf(typeOfValue(one)));
}

/** For a write that replaces all changes, and the value with the digest `shownAs` if there is one. */
export function othersByDigest(key: ShownKey, shownAs: number | undefined, mayFold: boolean): OtherValues {
  const versions = new Map(key.values.map((value) => [value, versionsOf(value)]));
  const isNamed = (one: WholeValue): boolean => digestOfValue(one, key.showing.unpack) === shownAs;
  const named = shownAs === undefined || shownAs === BY_DOT ? undefined : [...versions.values()].flat().find(isNamed);
  const owner = named && key.values.find((value) => versions.get(value)?.includes(named));
  const others = key.values.filter((value) => value !== owner);
  const kept = mayFold ? keepingDots(key, others, new Set()) : [];
  return {
    context: undefined,
    isFound: named !== undefined,
    folded: kept.map(foldedOf),
    rewritten: [...versions].flatMap(([value, all]) =>
      kept.includes(value) ? [] : all.filter((one) => one !== named),
    ),
  };
}

/** For a write whose context is `BY_DOT`. It replaces the changes that the client has seen, and the others stay on top of all values. */
export function othersByDot(present: ShownKey, context: Context, isPut: boolean): OtherValues {
  const key = withoutUnseenRivals(present, context);
  const { record, showing } = key;
  const seenChanges = record.changes?.filter(({ dot, kind }) => kind !== 'field' || covers(context.vector, dot));
  const asRead = new ShownKey(withChanges(record, seenChanges), showing);

  const matching = key.values.filter(({ dot, object, sources }) =>
    context.own ? sameDot(dot, context.own) : object && sources.length === 0,
  );
  const named = matching.length === 1 ? matching[0] : undefined;
  // The conflicts in fields that the client has seen end with their changes, so their losers become values.
  const seenLosers = asRead.values.flatMap((one) => (named && sameDot(one.dot, named.dot) ? losersOf(one) : []));
  const losers = named ? losersOf(named).filter(({ writer }) => seenLosers.some((one) => one.writer === writer)) : [];

  const replaced = changesIn(record.changes?.pages ?? []).filter(
    ({ dot, kind }) => (kind === 'field' || kind === 'count') && covers(context.vector, dot),
  );
  const isUntouched = (value: ShownValue): boolean =>
    !replaced.some(({ path }) => path.slice(0, 1) === rootOfChanges(key, value));
  const saved = [...key.values.filter(isUntouched), ...(named && (isPut || losers.length > 0) ? [named] : [])];
  // A value that only unseen changes make stays by itself.
  const others = key.values.filter(
    (one) => one !== named && (one.sources.length > 0 || !isUntouched(one) || covers(context.vector, one.dot)),
  );
  const kept = keepingDots(key, others, new Set(saved.map((value) => rootOfChanges(key, value))));
  return {
    context,
    isFound: named !== undefined,
    folded: kept.map(foldedOf),
    rewritten: [...losers, ...others.filter((value) => !kept.includes(value)).flatMap(versionsOf)],
  };
}

/**
 * The values that keep their dots. A concurrent write can replace such a value without having seen the changes in it. So the changes under
 * each root must also live on in one value with a new dot. `saved` has the roots for which that is settled.
 */
function keepingDots(
  key: ShownKey,
  values: readonly ShownValue[],
  saved: Set<Path | undefined>,
): readonly ShownValue[] {
  return values.filter((value) => {
    const root = rootOfChanges(key, value);
    const isSaved = root === undefined || saved.has(root);
    saved.add(root);
    return isSaved && value.sources.length > 0;
  });
}

/** How the paths of the changes that apply to a value begin. `undefined` if none apply. */
function rootOfChanges(key: ShownKey, value: ShownValue): Path | undefined {
  return value.object?.root.path ?? (key.counts.length > 0 && key.amountOf(value) !== undefined ? KEY_PATH : undefined);
}

function foldedOf(value: ShownValue): Folded {
  const sibling = value.sources[0] as Sibling;
  return { sibling, shown: ownVersionOf(value), hasChanges: value.object !== undefined || value.body !== sibling.body };
}

function losersOf(value: ShownValue): readonly WholeValue[] {
  return versionsOf(value).slice(1);
}

/**
 * The key without the increments that the client has not seen, and without new rivals of the changes that it has seen. Other unseen changes
 * stay, because what they have replaced is no longer known.
 */
function withoutUnseenRivals({ record, parts, showing }: ShownKey, context: Context): ShownKey {
  const isSeen = ({ dot }: RecordChange): boolean => covers(context.vector, dot);
  const unseen = [...byPath(changesIn(parts.table.pages))].flatMap((group) => {
    const hasSeenField = group.some((one) => one.kind === 'field' && isSeen(one));
    return group.filter((one) => !isSeen(one) && (one.kind === 'count' || (one.kind === 'field' && hasSeenField)));
  });
  const seenParts = unseen.flatMap((count) => {
    const seen = count.kind === 'count' && seenTotalOf(count, context);
    return seen && seen.sequence >= count.start
      ? { ...count, dot: { ...count.dot, sequence: seen.sequence }, total: seen.total }
      : [];
  });
  return new ShownKey(withChanges(record, parts.table.with(new Set(unseen), seenParts)), showing);
}
