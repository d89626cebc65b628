// Computes the object that readers see. A record holds a *base*, the whole object as "the put" wrote it, and *changes*
// (CRDT entries) that set, remove or increment single fields. Each field is resolved on its own, by rule 7 of
// docs/internals/changes.md. A change that sets or removes a field relates to the put in one of three ways:
// - The change *overwrites* the put: its writer had seen the put. The put's value for the field no longer counts.
// - The put *supersedes* the change: the put's vector `causal.seen` covers it. The change cannot win.
// - They are *concurrent*. The put competes with the change, but only if the put's client modified the field.
//
// A put does not say which fields its client modified, so each change records a digest of the content that it replaced.
// Say that a change sets `status` from `new` to `paid`. If a concurrent put has `new`, its client left the field alone,
// and `paid` shows. If the put has `cancelled`, the two are *rivals*. Readers then get several *versions* of the
// object: one with all winning values, and others with the losing values.
//
// Increments are applied last, on top of the field's winner. Each store keeps their sum in a *count*. A write that
// replaces a count leaves a *mark*, which says how much of the count no longer applies.

import type { StoreId } from '../../base/ids.ts';
import { invariant } from '../../base/invariant.ts';
import { compareDots, type Dot, dotText, sameDot } from '../causality/dot.ts';
import { covers, EMPTY_VECTOR, type VersionVector } from '../causality/version-vector.ts';
import { lastMarkOf, liveCounts, sumUnreplacedIncrements } from '../entries/counts.ts';
import { type Count, type CrdtEntry, type FieldEntry, groupByPath } from '../entries/crdt-entry.ts';
import type { CrdtTable } from '../entries/crdt-table.ts';
import type { Sibling } from '../entries/record.ts';
import { estimatedReadDigest } from '../legacy/unchanged-fields.ts';
import type { Amount } from '../values/amount.ts';
import { digestOfJson, digestOfText, NO_DIGEST, UNKNOWN_DIGEST } from '../values/digests.ts';
import { encodeFieldAmount, parseFieldAmount } from '../values/field-amounts.ts';
import { isObject } from '../values/json-members.ts';
import { JsonBase, type MemberChanges, MembersBase, type ObjectBase } from '../values/object-base.ts';
import type { ObjectType } from '../values/object-types.ts';
import { childNameInPath, type Path, type QuotedName, rootPathOf } from '../values/paths.ts';

/** The put that wrote the base of an object. */
export type BaseWrite = Pick<Sibling, 'dot' | 'timeMs' | 'causal'>;

/** An object that has changes below its path, and has not been serialized to JSON yet. */
export interface ObjectNode {
  readonly path: Path;
  readonly base: ObjectBase;
  /** The changes below the object's path, in order. They can be iterated more than once. */
  readonly nestedChanges: Iterable<CrdtEntry>;
}

/** A field's visible value: JSON, an object with changes, or nothing. */
export type FieldValue = Uint8Array | ObjectNode | undefined;

/** One of the writes that compete for a field. */
export interface Rival {
  readonly value: FieldValue;
  /**
   * Who wrote this value: `PUT_PARTY` for the put, or the id of the store that made the change. The losing values of
   * one party are shown together in one version of the object.
   */
  readonly party: string;
  readonly writer: StoreId;
  readonly timeMs: number;
  /**
   * The dot that identifies a version in which this rival is shown as a loser. A change uses its own dot. The put
   * borrows the dot of the change that it competes with, because its own dot already identifies the winning version.
   */
  readonly dot: Dot;
}

/** A write that has removed the field at `path`, or deleted the key. Reads report the removals that lost a conflict. */
export type Removal = Pick<CrdtEntry, 'path' | 'dot' | 'timeMs'>;

/** Picks the rival that one version of the object shows. `rivals` have different values, and the winner comes first. */
export type ConflictResolver = (path: Path, rivals: readonly Rival[]) => Rival;

const PICK_WINNER: ConflictResolver = (_path, rivals) => rivals[0] as Rival;
export const PUT_PARTY = '';
/** Chooses the put's value wherever the put is one of the rivals. */
export const PREFER_PUT: ConflictResolver = (path, rivals) =>
  rivals.find(({ party }) => party === PUT_PARTY) ?? PICK_WINNER(path, rivals);
const NO_DOT = { store: '', sequence: 0 } as Dot;
const NONE: readonly CrdtEntry[] = [];

/**
 * A base with its changes applied. A field depends only on the changes at its own path (`here`, `ownChanges`), at the
 * paths inside it (`below`, `nestedChanges`) and at its parents, so looking up one field decodes few changes.
 */
export class ResolvedObject {
  readonly type: ObjectType;
  readonly root: ObjectNode;
  readonly changes: CrdtTable;
  /** Whether the put may supersede any of `changes`. `#listSupersededRivals` explains how such changes remain. */
  readonly mayHaveSupersededChanges: boolean;
  readonly #put: BaseWrite | undefined;

  /** `put` is `undefined` if the object consists only of changes. Its base is then empty. */
  constructor(type: ObjectType, base: ObjectBase, put: BaseWrite | undefined, changes: CrdtTable) {
    this.type = type;
    this.changes = changes;
    this.#put = put;
    this.mayHaveSupersededChanges = (put?.causal?.seen.size ?? 0) > 0;
    this.root = { path: rootPathOf(type), base, nestedChanges: new ChangesBelow(changes, rootPathOf(type)) };
  }

  /** The visible values of the named members of an object. */
  members(object: ObjectNode, names: readonly QuotedName[]): readonly FieldValue[] {
    const baseMembers = object.base.find(names);
    return names.map((name) => {
      const path = object.path + name;
      return this.#resolveField(
        path,
        baseMembers.get(name),
        this.changes.at(path),
        this.type === 'json' ? new ChangesBelow(this.changes, path) : NONE,
        PICK_WINNER,
      );
    });
  }

  /** The object that a field holds, or `undefined` if its visible value is not an object. */
  objectAt(path: Path, value: FieldValue): ObjectNode | undefined {
    if (!(value instanceof Uint8Array)) return value;
    return isObject(value) ? { path, base: new JsonBase(value), nestedChanges: [] } : undefined;
  }

  /** Whether the visible value of the field at this path is an object. */
  hasObjectAt(path: Path): boolean {
    let object: ObjectNode | undefined = this.root;
    while (object && object.path !== path) {
      const name = childNameInPath(object.path, path);
      object = this.objectAt(object.path + name, this.members(object, [name])[0]);
    }
    return object !== undefined;
  }

  jsonOf(value: FieldValue, choose = PICK_WINNER, lost?: Removal[]): Uint8Array | undefined {
    return value === undefined || value instanceof Uint8Array ? value : this.json(choose, value, lost);
  }

  /** Serializes the version that `choose` selects. Appends to `lost` the removals whose fields are still visible. */
  json(choose = PICK_WINNER, object = this.root, lost?: Removal[]): Uint8Array {
    return object.base.with(this.changedMembers(object, choose, lost));
  }

  /** The members in which an object differs from its base, in the order in which they were added. */
  changedMembers(object: ObjectNode, choose = PICK_WINNER, lost?: Removal[]): MemberChanges {
    const { path, base, nestedChanges: below } = object;
    const members = [...groupByMember(path, below)].sort((one, other) => one.place - other.place);
    const changed = new Map<QuotedName, Uint8Array | undefined>();
    if (members.length === 0) return changed;
    const baseMembers = base.find(members.map(({ name }) => name));
    for (const member of members) {
      const { name, ownChanges, nestedChanges } = member;
      const baseValue = baseMembers.get(name);
      const value = this.jsonOf(
        this.#resolveField(path + name, baseValue, ownChanges, nestedChanges ?? NONE, choose),
        choose,
        lost,
      );
      if (lost && value) this.#addLostRemovals(lost, object, member, baseValue);
      if (value !== baseValue) changed.set(name, value);
    }
    return changed;
  }

  /**
   * Adds to `lost` the removals of a field that is still visible. A removal has not lost if only increments keep the
   * field visible, because they are applied on top of it.
   */
  #addLostRemovals(lost: Removal[], parent: ObjectNode, member: MemberGroup, baseValue: Uint8Array | undefined): void {
    const { name, ownChanges, nestedChanges = NONE } = member;
    // Set only if the put stored the parent object without this field. A parent that changes created has the `EMPTY`
    // base.
    const put = baseValue || parent.base === MembersBase.EMPTY ? undefined : this.#put;
    // A put that omits a field which its client had read counts as a removal of that field.
    const isRemovedByPut = put?.causal && this.#wasThereBeforePut(ownChanges, nestedChanges);
    if (!isRemovedByPut && !ownChanges.some(isRemoval)) return;
    const path = parent.path + name;
    if (this.#resolveWithoutCounts(path, baseValue, ownChanges, nestedChanges, PICK_WINNER) === undefined) return;
    const removals = ownChanges.filter((one) => isRemoval(one) && !this.#isSeenByPut(one));
    for (const { dot, timeMs } of isRemovedByPut ? [...removals, put] : removals) lost.push({ path, dot, timeMs });
  }

  /** Whether concurrent changes prove that a field existed when the client of the put read the key. */
  #wasThereBeforePut(here: readonly CrdtEntry[], below: readonly CrdtEntry[]): boolean {
    let isWritten = false;
    for (const one of here) {
      if (one.kind !== 'field') continue;
      isWritten = true;
      const read = this.#isConcurrentWithPut(one) ? this.#digestReadByPut(one) : NO_DIGEST;
      if (read !== NO_DIGEST && read !== UNKNOWN_DIGEST) return true;
    }
    // If `a` is missing, setting `a.x` also writes a change that creates `a`. So a concurrent change of `a.x`, with no
    // change of `a` itself, proves that `a` already existed.
    return !isWritten && below.some((one) => one.kind === 'field' && this.#isConcurrentWithPut(one));
  }

  #isConcurrentWithPut(change: FieldEntry): boolean {
    return !this.#overwritesPut(change) && !this.#isSeenByPut(change);
  }

  /** Resolves one field, including its increments. `baseValue` is the field's value in the base. */
  #resolveField(
    path: Path,
    baseValue: Uint8Array | undefined,
    here: readonly CrdtEntry[],
    below: Iterable<CrdtEntry>,
    choose: ConflictResolver,
  ): FieldValue {
    const [onlyChange] = here;
    // Most fields have one change and no rival, or no change at all.
    if (below === NONE && !onlyChange) return baseValue;
    if (
      below === NONE &&
      here.length === 1 &&
      onlyChange?.kind === 'field' &&
      (baseValue ? this.#overwritesPut(onlyChange) : !this.#isSeenByPut(onlyChange))
    )
      return onlyChange.value ?? undefined;
    const value = this.#resolveWithoutCounts(path, baseValue, here, below, choose);
    const counts = liveCounts(here);
    const [latest] = counts;
    if (!latest) return value;
    const sum = sumUnreplacedIncrements(counts, here);
    const start = this.#amountOf(value);
    if (start !== undefined) {
      const total = encodeFieldAmount(this.type, start + sum);
      // An inexact mark may hide increments that its writer never saw, so the whole count is shown as a losing rival.
      // The winning total has no single writer, and is listed under `PUT_PARTY`.
      const inexactCounts = choose === PICK_WINNER ? [] : counts.filter((count) => hasInexactMark(count, here));
      if (inexactCounts.length === 0) return total;
      const countRivals = inexactCounts.map((count) => rivalOf(count, encodeFieldAmount(this.type, count.total)));
      return this.#chooseValue(path, [{ ...rivalOf(latest, total), party: PUT_PARTY }, ...countRivals], choose);
    }
    // The increments cannot be added to `value`, so their sum becomes a losing rival, unless the winning version shows
    // them already. If the winner is 10 and `choose` has picked the loser `"ten"`, this version shows just `"ten"`.
    if (
      choose !== PICK_WINNER &&
      this.#amountOf(this.#resolveWithoutCounts(path, baseValue, here, below, PICK_WINNER)) !== undefined
    )
      return value;
    const countsRival = rivalOf(latest, encodeFieldAmount(this.type, sum));
    return choose(path, [{ ...countsRival, party: PUT_PARTY, value }, countsRival]).value;
  }

  /** The number that counts are added to, or `undefined` if the field's value is not a number. */
  #amountOf(value: FieldValue): Amount | undefined {
    if (value === undefined) return 0n;
    return value instanceof Uint8Array ? parseFieldAmount(this.type, value) : undefined;
  }

  /** Resolves a field as if it had no counts. */
  #resolveWithoutCounts(
    path: Path,
    baseValue: Uint8Array | undefined,
    here: readonly CrdtEntry[],
    below: Iterable<CrdtEntry>,
    choose: ConflictResolver,
  ): FieldValue {
    const fields = here.filter((change) => change.kind === 'field');
    const rivals = this.#listRivals(path, baseValue, fields, below);
    if (!this.mayHaveSupersededChanges) return this.#chooseValue(path, rivals, choose);
    return this.#chooseValue(path, [...rivals, ...this.#listSupersededRivals(path, fields, below, rivals)], choose);
  }

  /**
   * Lists the superseded changes as losing rivals, to follow the field's `others`. Say that a client reads the key at
   * store A, which has the change `paid`, and puts at B, which lacks `paid` and so cannot remove it. When `paid`
   * arrives, it must not win. But it stays visible: had it lost a conflict at A, the client may never have seen it.
   * The changes of nested fields need an object to show in. If `others` has none, they form one more rival.
   */
  #listSupersededRivals(
    path: Path,
    fields: readonly FieldEntry[],
    below: Iterable<CrdtEntry>,
    others: readonly Rival[],
  ): readonly Rival[] {
    const rivals = fields.flatMap((one) =>
      this.#isSeenByPut(one) && !(one.value && isObject(one.value)) ? rivalOf(one, one.value ?? undefined) : [],
    );
    const hasObject = others.some(({ value }) => value && !(value instanceof Uint8Array));
    const objectCreator = !hasObject && latestWithValue(below, true);
    return objectCreator
      ? [...rivals, rivalOf(objectCreator, { path, base: MembersBase.EMPTY, nestedChanges: below })]
      : rivals;
  }

  /**
   * Lists a field's rivals, winner first, without superseded changes. Among changes, an object wins over any other
   * value, a later value over an earlier one, and any value over a removal. The put, if it competes, is first or last.
   */
  #listRivals(
    path: Path,
    baseValue: Uint8Array | undefined,
    changesOfField: readonly FieldEntry[],
    below: Iterable<CrdtEntry>,
  ): readonly Rival[] {
    const fields = this.mayHaveSupersededChanges
      ? changesOfField.filter((one) => !this.#isSeenByPut(one))
      : changesOfField;
    const baseObject =
      baseValue && isObject(baseValue) ? { path, base: new JsonBase(baseValue), nestedChanges: below } : undefined;
    if (fields.length === 0 && baseObject) return [unopposedRival(baseObject)];
    const hasRival = fields.length > 0 || baseValue !== undefined;
    const unseenBelow = this.mayHaveSupersededChanges ? [...below].filter((one) => !this.#isSeenByPut(one)) : below;
    // The change that makes the field an object: it sets the field to `{}`, or gives a nested field a value. Its time
    // matters only if the object has a rival.
    const objectCreator =
      fields.find(({ value }) => value && isObject(value)) ?? latestWithValue(unseenBelow, hasRival);
    const latest = fields[0] ?? objectCreator;
    if (!latest) return [unopposedRival(baseValue)];
    invariant(latest.timeMs >= (fields[1]?.timeMs ?? 0), 'rule 7 of merging: the latest change of a field comes first');

    // The put competes only if no change has overwritten its value, and if its client modified the field.
    const putDigest =
      baseValue && !fields.some((field) => this.#overwritesPut(field))
        ? this.#digestOfPut(baseValue, baseObject)
        : undefined;
    const isPutChanged = putDigest !== undefined && !fields.some((field) => this.#agreesWithPut(field, putDigest));
    // If a change and the put each created an object in a missing field, they do not conflict, but share the object: it
    // has the members of both.
    const isShared =
      isPutChanged &&
      baseObject &&
      fields.some((one) => one.value && isObject(one.value) && this.#digestReadByPut(one) === NO_DIGEST);
    const rivals = fields.flatMap((field) =>
      field.value && !isObject(field.value) ? rivalOf(field, field.value) : [],
    );
    if (objectCreator)
      rivals.unshift(
        rivalOf(objectCreator, isShared ? baseObject : { path, base: MembersBase.EMPTY, nestedChanges: below }),
      );
    if (rivals.length === 0) rivals.push(rivalOf(latest, undefined));
    invariant(
      rivals[0]?.value !== undefined || fields.every(({ value }) => value === null),
      'rule 7 of merging: a change that sets a field wins over a removal',
    );
    if (isPutChanged && !isShared) {
      const { dot, timeMs, causal } = this.#put as BaseWrite;
      const put = { value: baseObject ?? baseValue, party: PUT_PARTY, writer: dot.store, timeMs, dot: latest.dot };
      // A put that has missed one change competes by time. A put that has also missed an `earlier` change of the field
      // is stale, and loses: `cancelled` must not undo both `paid` and its successor `shipped`. A put of a release
      // before 0.5.0 has no `causal`, and is stale if it still has the content that an `earlier` change replaced.
      const isStale = fields.some(({ earlier }) =>
        earlier.some((one) => (causal ? !covers(causal.seen, one.dot) : one.previousDigest === putDigest)),
      );
      const matchesWinAgainst = (changeDot: Dot) => (win: number) =>
        win === UNKNOWN_DIGEST || win === digestOfWin(path, putDigest, changeDot);
      // Say that a previous put's `cancelled` won against `paid`, and this put merely wrote `cancelled` back. The
      // previous put would be stale once `shipped` arrives, so this put loses too. `causal.winDigests` records such
      // inherited wins, and has `UNKNOWN_DIGEST` if any field may hold one.
      const isInheritedWin = fields.some(({ earlier }) =>
        earlier.some((one) => causal?.winDigests.some(matchesWinAgainst(one.dot))),
      );
      const isLater = (timeMs - latest.timeMs || compareDots(dot, latest.dot)) > 0;
      const putWins = !isStale && !isInheritedWin && isLater;
      rivals.splice(putWins ? 0 : rivals.length, 0, put);
    }
    return rivals;
  }

  /**
   * Whether the put, whose field has `digest`, left the field unchanged or wrote the same value as the change. A field
   * in `disputedPathDigests` only looks unchanged: a previous put modified it, and this put set it back.
   */
  #agreesWithPut(change: FieldEntry, digest: number): boolean {
    const isUnchanged =
      this.#digestReadByPut(change) === digest &&
      !this.#put?.causal?.disputedPathDigests.includes(digestOfText(change.path));
    return isUnchanged || digestOfJson(change.value ?? undefined) === digest;
  }

  /**
   * The digest of the content that the put's client had read in this change's field. It is `NO_DIGEST` if the field was
   * missing, and `UNKNOWN_DIGEST` if the change no longer remembers that far back.
   */
  #digestReadByPut(change: FieldEntry): number | undefined {
    const seen = this.#put?.causal?.seen;
    return seen ? firstUnseen(change, seen)?.previousDigest : estimatedReadDigest(change);
  }

  #digestOfPut(baseValue: Uint8Array, baseObject: ObjectNode | undefined): number {
    // To save space, a replica may erase a member's content from the base once a change has overwritten it, so bases
    // can differ between replicas. With the overwriting changes applied, all replicas compute the same digest.
    const overwrites =
      baseObject && [...baseObject.nestedChanges].filter((one) => one.kind === 'field' && this.#overwritesPut(one));
    return digestOfJson(overwrites ? this.json(PICK_WINNER, { ...baseObject, nestedChanges: overwrites }) : baseValue);
  }

  /** Whether the put supersedes the change. */
  #isSeenByPut({ kind, dot }: CrdtEntry): boolean {
    return this.mayHaveSupersededChanges && kind === 'field' && covers(this.#put?.causal?.seen ?? EMPTY_VECTOR, dot);
  }

  #overwritesPut({ seenValueDots }: FieldEntry): boolean {
    return seenValueDots.some((dot) => this.#put && sameDot(dot, this.#put.dot));
  }

  /** The value that `choose` selects. Rivals with equal content count as one, because they do not conflict. */
  #chooseValue(path: Path, rivals: readonly Rival[], choose: ConflictResolver): FieldValue {
    if (rivals.length === 1 || choose === PICK_WINNER) return rivals[0]?.value;
    const digests = rivals.map(({ value, party }) =>
      digestOfJson(this.jsonOf(value, party === PUT_PARTY ? PREFER_PUT : PICK_WINNER)),
    );
    const distinct = rivals.filter((_rival, at) => digests.indexOf(digests[at] as number) === at);
    return (distinct.length === 1 ? distinct[0] : choose(path, distinct))?.value;
  }
}

class ChangesBelow implements Iterable<CrdtEntry> {
  readonly #changes: CrdtTable;
  readonly #path: Path;

  constructor(changes: CrdtTable, path: Path) {
    this.#changes = changes;
    this.#path = path;
  }

  [Symbol.iterator](): Iterator<CrdtEntry> {
    return this.#changes.below(this.#path);
  }
}

/**
 * The first change of a field that a put has not seen. Its `previousDigest` is the content that the put's client had
 * read.
 */
export function firstUnseen(change: FieldEntry, seen: VersionVector): FieldEntry['earlier'][number] | undefined {
  return [...change.earlier, change].find(({ dot }) => !covers(seen, dot));
}

/** An entry of `causal.winDigests`: at `path`, a put's content with this `digest` won against the change `loser`. */
export function digestOfWin(path: Path, digest: number, loser: Dot): number {
  return digestOfText(`${path} ${digest} ${dotText(loser)}`);
}

function isRemoval(change: CrdtEntry): boolean {
  return change.kind === 'field' && change.value === null;
}

/**
 * Whether a write has replaced part of this count without knowing exactly how much of it the client had read. A mark
 * that ends (`upTo`) before the count's first increment (`start`) belongs to an earlier count of the same store.
 */
function hasInexactMark({ dot, start }: Count, here: readonly CrdtEntry[]): boolean {
  const mark = lastMarkOf(dot.store, here);
  return mark?.isInexact === true && mark.upTo >= start;
}

/** The stored value of a field that no change competes for. It cannot lose, so its writer need not be known. */
function unopposedRival(value: FieldValue): Rival {
  return { value, party: PUT_PARTY, writer: NO_DOT.store, timeMs: 0, dot: NO_DOT };
}

function rivalOf({ dot, timeMs }: CrdtEntry, value: FieldValue): Rival {
  return { value, party: dot.store, writer: dot.store, timeMs, dot };
}

/**
 * The latest of the changes that give a field a value. Without `isExact`, returns any such change, so that fewer
 * changes have to be decoded.
 */
function latestWithValue(changes: Iterable<CrdtEntry>, isExact: boolean): CrdtEntry | undefined {
  let latest: CrdtEntry | undefined;
  for (const group of groupByPath(changes)) {
    for (const change of [...group.filter((one) => one.kind === 'field' && one.value), ...liveCounts(group)])
      if (!latest || (change.timeMs - latest.timeMs || compareDots(change.dot, latest.dot)) > 0) latest = change;
    if (latest && !isExact) break;
  }
  return latest;
}

interface MemberGroup {
  readonly name: QuotedName;
  /** The changes at the member's path. `nestedChanges` has the changes below that path. */
  readonly ownChanges: CrdtEntry[];
  nestedChanges: CrdtEntry[] | undefined;
  /** The member's position in insertion order, counted from 1. It is 0 if no change records a position. */
  place: number;
}

/** Groups the changes below an object by the member that they belong to. */
function* groupByMember(parent: Path, changes: Iterable<CrdtEntry>): Generator<MemberGroup> {
  let group: MemberGroup | undefined;
  let path = parent;
  for (const change of changes) {
    // All paths start with `parent`. Comparing that prefix again at each level would take time quadratic in the depth.
    if (!group || !change.path.startsWith(group.name, parent.length)) {
      if (group) yield group;
      group = { name: childNameInPath(parent, change.path), ownChanges: [], nestedChanges: undefined, place: 0 };
      path = parent + group.name;
    }
    if (change.path.length === path.length) group.ownChanges.push(change);
    else if (group.nestedChanges) group.nestedChanges.push(change);
    else group.nestedChanges = [change];
    if ('place' in change && change.place > 0) group.place = Math.min(group.place || change.place, change.place);
  }
  if (group) yield group;
}
