// Computes the object that readers see: a stored base value with the field changes (CRDT entries)
// applied and per-field conflicts resolved.

import type { StoreId } from '../../base/ids.ts';
import { invariant } from '../../base/invariant.ts';
import { compareDots, type Dot, dotText, sameDot } from '../causality/dot.ts';
import { covers, EMPTY_VECTOR, type VersionVector } from '../causality/version-vector.ts';
import { lastMarkOf, liveCounts, sumOf } from '../entries/counts.ts';
import { byPath, type Count, type CrdtEntry, type FieldEntry } from '../entries/crdt-entry.ts';
import type { CrdtTable } from '../entries/crdt-table.ts';
import type { Sibling } from '../entries/record.ts';
import { estimatedReadDigest } from '../legacy/unchanged-fields.ts';
import type { Amount } from '../values/amount.ts';
import { digestOfJson, digestOfText, NO_DIGEST, UNKNOWN_DIGEST } from '../values/digests.ts';
import { amountInField, fieldOfAmount } from '../values/field-amounts.ts';
import { isObject } from '../values/json-members.ts';
import { JsonBase, type MemberChanges, MembersBase, type ObjectBase } from '../values/object-base.ts';
import type { ObjectType } from '../values/object-types.ts';
import { nameBelow, type Path, type QuotedName, rootOf } from '../values/paths.ts';

/** The put that wrote the base of an object. */
export type BaseWrite = Pick<Sibling, 'dot' | 'timeMs' | 'causal'>;

/** An object that has changes below its path, and has not been serialized to JSON yet. */
export interface ObjectNode {
  readonly path: Path;
  readonly base: ObjectBase;
  /** The changes below the object's path, in order. They can be iterated more than once. */
  readonly below: Iterable<CrdtEntry>;
}

/** A field's visible value: JSON, an object with changes, or nothing. */
export type FieldValue = Uint8Array | ObjectNode | undefined;

/** One of the writes that compete for a field. */
export interface Rival {
  readonly value: FieldValue;
  /**
   * Rivals with the same party are shown together in one version of the object. The party identifies the
   * put, or the store that made a change.
   */
  readonly party: string;
  readonly writer: StoreId;
  readonly timeMs: number;
  /**
   * The dot of a change that is part of the conflict. For the put, this is the competing change's dot,
   * because the put's own dot identifies the winning version.
   */
  readonly dot: Dot;
}

/** A write that has removed the field at `path`, or deleted the key. */
export type Removal = Pick<CrdtEntry, 'path' | 'dot' | 'timeMs'>;

/** Resolves the conflict at a field. `rivals` have different values, and the winner comes first. */
export type Choose = (path: Path, rivals: readonly Rival[]) => Rival;

const WINNER: Choose = (_path, rivals) => rivals[0] as Rival;
export const PUT_PARTY = '';
/** Chooses the put's value wherever the put is one of the rivals. */
export const AS_PUT: Choose = (path, rivals) => rivals.find(({ party }) => party === PUT_PARTY) ?? WINNER(path, rivals);
const NO_DOT = { store: '', sequence: 0 } as Dot;
const NONE: readonly CrdtEntry[] = [];

/**
 * An object with the changes of its fields applied, by rule 7 of docs/internals/changes.md. A field depends only
 * on the changes above, at and below its path, so looking up one field decodes few changes.
 */
export class ShownObject {
  readonly type: ObjectType;
  readonly root: ObjectNode;
  readonly changes: CrdtTable;
  /**
   * Whether the table may still contain changes that the put's client had seen, either directly or
   * through a value that the put replaced, even an expired value.
   */
  readonly mayHaveSeenChanges: boolean;
  readonly #put: BaseWrite | undefined;

  /** `put` is `undefined` if the object consists only of changes. Its base is then empty. */
  constructor(type: ObjectType, base: ObjectBase, put: BaseWrite | undefined, changes: CrdtTable) {
    this.type = type;
    this.changes = changes;
    this.#put = put;
    this.mayHaveSeenChanges = (put?.causal?.seen.size ?? 0) > 0;
    this.root = { path: rootOf(type), base, below: new ChangesBelow(changes, rootOf(type)) };
  }

  /** The visible values of the named members of an object. */
  members(object: ObjectNode, names: readonly QuotedName[]): readonly FieldValue[] {
    const held = object.base.find(names);
    return names.map((name) => {
      const path = object.path + name;
      return this.#field(
        path,
        held.get(name),
        this.changes.at(path),
        this.type === 'json' ? new ChangesBelow(this.changes, path) : NONE,
        WINNER,
      );
    });
  }

  /** The object that a field holds, or `undefined` if its visible value is not an object. */
  objectAt(path: Path, value: FieldValue): ObjectNode | undefined {
    if (!(value instanceof Uint8Array)) return value;
    return isObject(value) ? { path, base: new JsonBase(value), below: [] } : undefined;
  }

  /** Whether the visible value of the field at this path is an object. */
  hasObjectAt(path: Path): boolean {
    let object: ObjectNode | undefined = this.root;
    while (object && object.path !== path) {
      const name = nameBelow(object.path, path);
      object = this.objectAt(object.path + name, this.members(object, [name])[0]);
    }
    return object !== undefined;
  }

  jsonOf(value: FieldValue, choose = WINNER, lost?: Removal[]): Uint8Array | undefined {
    return value === undefined || value instanceof Uint8Array ? value : this.json(choose, value, lost);
  }

  /** Serializes the object. `lost` collects the removals that lost, because their fields are still in the result. */
  json(choose = WINNER, object = this.root, lost?: Removal[]): Uint8Array {
    return object.base.with(this.changedMembers(object, choose, lost));
  }

  /** The members in which an object differs from its base, in the order in which they were added. */
  changedMembers(object: ObjectNode, choose = WINNER, lost?: Removal[]): MemberChanges {
    const { path, base, below } = object;
    const members = [...byMember(path, below)].sort((one, other) => one.place - other.place);
    const changed = new Map<QuotedName, Uint8Array | undefined>();
    if (members.length === 0) return changed;
    const held = base.find(members.map(({ name }) => name));
    for (const member of members) {
      const { name, here, deeper } = member;
      const before = held.get(name);
      const value = this.jsonOf(this.#field(path + name, before, here, deeper ?? NONE, choose), choose, lost);
      if (lost && value) this.#addLostRemovals(lost, object, member, before);
      if (value !== before) changed.set(name, value);
    }
    return changed;
  }

  /**
   * Adds to `lost` the removals of a field that is still visible. An increment of the field does not
   * defeat a removal, because the increment is applied on top of the removal.
   */
  #addLostRemovals(lost: Removal[], parent: ObjectNode, member: MemberGroup, held: Uint8Array | undefined): void {
    const { name, here, deeper = NONE } = member;
    const put = held || parent.base === MembersBase.EMPTY ? undefined : this.#put;
    const isLeftOut = put?.causal && this.#wasThereBeforePut(here, deeper);
    if (!isLeftOut && !here.some(isRemoval)) return;
    const path = parent.path + name;
    if (this.#withoutCounts(path, held, here, deeper, WINNER) === undefined) return;
    const removals = here.filter((one) => isRemoval(one) && !this.#isSeenByPut(one));
    for (const { dot, timeMs } of isLeftOut ? [...removals, put] : removals) lost.push({ path, dot, timeMs });
  }

  /** Whether concurrent changes prove that a field existed when the client of the put read the key. */
  #wasThereBeforePut(here: readonly CrdtEntry[], below: readonly CrdtEntry[]): boolean {
    let isWritten = false;
    for (const one of here) {
      if (one.kind !== 'field') continue;
      isWritten = true;
      const read = this.#isConcurrentWithPut(one) ? this.#readByPut(one) : NO_DIGEST;
      if (read !== NO_DIGEST && read !== UNKNOWN_DIGEST) return true;
    }
    // An edit that finds no parent object for its field creates one.
    return !isWritten && below.some((one) => one.kind === 'field' && this.#isConcurrentWithPut(one));
  }

  #isConcurrentWithPut(change: FieldEntry): boolean {
    return !this.#hasSeenPut(change) && !this.#isSeenByPut(change);
  }

  /**
   * Resolves one field. `held` is the base's value for the field, `here` are the changes at its path,
   * and `below` are the changes at deeper paths.
   */
  #field(
    path: Path,
    held: Uint8Array | undefined,
    here: readonly CrdtEntry[],
    below: Iterable<CrdtEntry>,
    choose: Choose,
  ): FieldValue {
    const [only] = here;
    // Most fields have one change and no rival, or no change at all.
    if (below === NONE && !only) return held;
    if (
      below === NONE &&
      here.length === 1 &&
      only?.kind === 'field' &&
      (held ? this.#hasSeenPut(only) : !this.#isSeenByPut(only))
    )
      return only.value ?? undefined;
    const value = this.#withoutCounts(path, held, here, below, choose);
    const counts = liveCounts(here);
    const [latest] = counts;
    if (!latest) return value;
    const sum = sumOf(counts, here);
    const start = this.#amountOf(value);
    if (start !== undefined) {
      const total = fieldOfAmount(this.type, start + sum);
      const inexact = choose === WINNER ? [] : counts.filter((count) => isMarkedInexactly(count, here));
      if (inexact.length === 0) return total;
      const alone = inexact.map((count) => rivalOf(count, fieldOfAmount(this.type, count.total)));
      return this.#chosen(path, [{ ...rivalOf(latest, total), party: PUT_PARTY }, ...alone], choose);
    }
    // Counts that were added to the winner have not lost, and must not displace a value that has lost.
    if (choose !== WINNER && this.#amountOf(this.#withoutCounts(path, held, here, below, WINNER)) !== undefined)
      return value;
    const counted = rivalOf(latest, fieldOfAmount(this.type, sum));
    return choose(path, [{ ...counted, party: PUT_PARTY, value }, counted]).value;
  }

  /** The number that counts are added to, or `undefined` if the field's value is not a number. */
  #amountOf(value: FieldValue): Amount | undefined {
    if (value === undefined) return 0n;
    return value instanceof Uint8Array ? amountInField(this.type, value) : undefined;
  }

  #withoutCounts(
    path: Path,
    held: Uint8Array | undefined,
    here: readonly CrdtEntry[],
    below: Iterable<CrdtEntry>,
    choose: Choose,
  ): FieldValue {
    const fields = here.filter((change) => change.kind === 'field');
    const rivals = this.#rivals(path, held, fields, below);
    if (!this.mayHaveSeenChanges) return this.#chosen(path, rivals, choose);
    return this.#chosen(path, [...rivals, ...this.#replacedRivals(path, fields, below, rivals)], choose);
  }

  /**
   * A store cannot replace changes that it lacks, even if a put's client has read them. Such changes never win when they
   * arrive. But they are kept as losers, because that client may have read a version in which they had lost.
   */
  #replacedRivals(
    path: Path,
    fields: readonly FieldEntry[],
    below: Iterable<CrdtEntry>,
    others: readonly Rival[],
  ): readonly Rival[] {
    const rivals = fields.flatMap((one) =>
      this.#isSeenByPut(one) && !(one.value && isObject(one.value)) ? rivalOf(one, one.value ?? undefined) : [],
    );
    const hasObject = others.some(({ value }) => value && !(value instanceof Uint8Array));
    const makesObject = !hasObject && latestWithValue(below, true);
    return makesObject ? [...rivals, rivalOf(makesObject, { path, base: MembersBase.EMPTY, below })] : rivals;
  }

  /** Lists the writes that compete for a field, winner first. */
  #rivals(
    path: Path,
    held: Uint8Array | undefined,
    all: readonly FieldEntry[],
    below: Iterable<CrdtEntry>,
  ): readonly Rival[] {
    const fields = this.mayHaveSeenChanges ? all.filter((one) => !this.#isSeenByPut(one)) : all;
    const heldObject = held && isObject(held) ? { path, base: new JsonBase(held), below } : undefined;
    if (fields.length === 0 && heldObject) return [alone(heldObject)];
    const hasRival = fields.length > 0 || held !== undefined;
    const unseenBelow = this.mayHaveSeenChanges ? [...below].filter((one) => !this.#isSeenByPut(one)) : below;
    const makesObject = fields.find(({ value }) => value && isObject(value)) ?? latestWithValue(unseenBelow, hasRival);
    const latest = fields[0] ?? makesObject;
    if (!latest) return [alone(held)];
    invariant(latest.timeMs >= (fields[1]?.timeMs ?? 0), 'rule 7 of merging: the latest change of a field comes first');

    const putDigest =
      held && !fields.some((field) => this.#hasSeenPut(field)) ? this.#digestOfPut(held, heldObject) : undefined;
    const isPutChanged = putDigest !== undefined && !fields.some((field) => this.#agreesWithPut(field, putDigest));
    // A merge and a put that each created an object where there was none do not conflict: the object has the members of both.
    const isShared =
      isPutChanged &&
      heldObject &&
      fields.some((one) => one.value && isObject(one.value) && this.#readByPut(one) === NO_DIGEST);
    const rivals = fields.flatMap((field) =>
      field.value && !isObject(field.value) ? rivalOf(field, field.value) : [],
    );
    if (makesObject)
      rivals.unshift(rivalOf(makesObject, isShared ? heldObject : { path, base: MembersBase.EMPTY, below }));
    if (rivals.length === 0) rivals.push(rivalOf(latest, undefined));
    invariant(
      rivals[0]?.value !== undefined || fields.every(({ value }) => value === null),
      'rule 7 of merging: a change that sets a field wins over a removal',
    );
    if (isPutChanged && !isShared) {
      const { dot, timeMs, causal } = this.#put as BaseWrite;
      const put = { value: heldObject ?? held, party: PUT_PARTY, writer: dot.store, timeMs, dot: latest.dot };
      // A put that has missed several changes of the field does not win, however late its timestamp. Without
      // causal metadata, this is inferred from the put's content.
      const isStale = fields.some(({ earlier }) =>
        earlier.some((one) => (causal ? !covers(causal.seen, one.dot) : one.was === putDigest)),
      );
      const mayHaveWon = (against: Dot) => (win: number) =>
        win === UNKNOWN_DIGEST || win === digestOfWin(path, putDigest, against);
      const isCarried = fields.some(({ earlier }) => earlier.some((one) => causal?.wins.some(mayHaveWon(one.dot))));
      const isLater = (timeMs - latest.timeMs || compareDots(dot, latest.dot)) > 0;
      const putWins = !isStale && !isCarried && isLater;
      rivals.splice(putWins ? 0 : rivals.length, 0, put);
    }
    return rivals;
  }

  /**
   * Whether the put has left the field unchanged, or has written the same value as the change. `digest` is the digest of the put's field.
   */
  #agreesWithPut(change: FieldEntry, digest: number): boolean {
    const isUnchanged =
      this.#readByPut(change) === digest && !this.#put?.causal?.disputed.includes(digestOfText(change.path));
    return isUnchanged || digestOfJson(change.value ?? undefined) === digest;
  }

  /** The digest of the content that the put's client had read in this change's field. */
  #readByPut(change: FieldEntry): number | undefined {
    const seen = this.#put?.causal?.seen;
    return seen ? firstUnseen(change, seen)?.was : estimatedReadDigest(change);
  }

  #digestOfPut(held: Uint8Array, heldObject: ObjectNode | undefined): number {
    // Changes that had seen the put may have blanked members of its object, on some replicas only. Applying them makes all forms equal.
    const after = heldObject && [...heldObject.below].filter((one) => one.kind === 'field' && this.#hasSeenPut(one));
    return digestOfJson(after ? this.json(WINNER, { ...heldObject, below: after }) : held);
  }

  #isSeenByPut({ kind, dot }: CrdtEntry): boolean {
    return this.mayHaveSeenChanges && kind === 'field' && covers(this.#put?.causal?.seen ?? EMPTY_VECTOR, dot);
  }

  #hasSeenPut({ over }: FieldEntry): boolean {
    return over.some((dot) => this.#put && sameDot(dot, this.#put.dot));
  }

  #chosen(path: Path, rivals: readonly Rival[], choose: Choose): FieldValue {
    if (rivals.length === 1 || choose === WINNER) return rivals[0]?.value;
    const digests = rivals.map(({ value, party }) =>
      digestOfJson(this.jsonOf(value, party === PUT_PARTY ? AS_PUT : WINNER)),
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

/** The first change of a field that a put has not seen. Its `was` is the content that the put's client had read. */
export function firstUnseen(change: FieldEntry, seen: VersionVector): FieldEntry['earlier'][number] | undefined {
  return [...change.earlier, change].find(({ dot }) => !covers(seen, dot));
}

/** The digest that records that a put has won the field at `path`, with the content that has `digest`, against the change `loser`. */
export function digestOfWin(path: Path, digest: number, loser: Dot): number {
  return digestOfText(`${path} ${digest} ${dotText(loser)}`);
}

function isRemoval(change: CrdtEntry): boolean {
  return change.kind === 'field' && change.value === null;
}

function isMarkedInexactly({ dot, start }: Count, here: readonly CrdtEntry[]): boolean {
  const mark = lastMarkOf(dot.store, here);
  return mark?.isInexact === true && mark.upTo >= start;
}

/** The stored value of a field that no change competes for. It cannot lose a conflict, so its writer need not be known. */
function alone(value: FieldValue): Rival {
  return { value, party: PUT_PARTY, writer: NO_DOT.store, timeMs: 0, dot: NO_DOT };
}

function rivalOf({ dot, timeMs }: CrdtEntry, value: FieldValue): Rival {
  return { value, party: dot.store, writer: dot.store, timeMs, dot };
}

/**
 * The latest of the changes that give a field a value. If its time does not matter (`isExact` is
 * false), returns any such change, which reads fewer pages.
 */
function latestWithValue(changes: Iterable<CrdtEntry>, isExact: boolean): CrdtEntry | undefined {
  let latest: CrdtEntry | undefined;
  for (const group of byPath(changes)) {
    for (const change of [...group.filter((one) => one.kind === 'field' && one.value), ...liveCounts(group)])
      if (!latest || (change.timeMs - latest.timeMs || compareDots(change.dot, latest.dot)) > 0) latest = change;
    if (latest && !isExact) break;
  }
  return latest;
}

interface MemberGroup {
  readonly name: QuotedName;
  readonly here: CrdtEntry[];
  deeper: CrdtEntry[] | undefined;
  place: number;
}

/** Groups the changes below an object by the member that they belong to. */
function* byMember(parent: Path, changes: Iterable<CrdtEntry>): Generator<MemberGroup> {
  let group: MemberGroup | undefined;
  let path = parent;
  for (const change of changes) {
    // All paths start with `parent`. Comparing that prefix again at each level would take time quadratic in the depth.
    if (!group || !change.path.startsWith(group.name, parent.length)) {
      if (group) yield group;
      group = { name: nameBelow(parent, change.path), here: [], deeper: undefined, place: 0 };
      path = parent + group.name;
    }
    if (change.path.length === path.length) group.here.push(change);
    else if (group.deeper) group.deeper.push(change);
    else group.deeper = [change];
    if ('place' in change && change.place > 0) group.place = Math.min(group.place || change.place, change.place);
  }
  if (group) yield group;
}
