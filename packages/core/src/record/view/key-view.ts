// Computes what readers see of an eventual key. A put stores a value. An *edit* (a partial update) leaves the stored
// values alone, and adds *changes* (CRDT entries) to the record. Readers see the values with the changes applied:
// - A *count* is the sum of one store's increments. A stored 10 with the counts 2 and 3 reads as 15.
// - A field change sets or removes one field of an object, and a TTL change sets the key's expiry.
// - A *stamp* records the time and writer of an object's last edit.
// - A *creation* is a stamp that makes the object exist without a stored value, as after `HSET` on a new key.
//
// docs/internals/changes.md has the rules. An `endMs` is an expiry time, or infinity for never. *Legacy* data is in the
// format of release 0.3.0, and must read as it does in that release.

import type { StoreId } from '../../base/ids.ts';
import { JSON_MEDIA } from '../../base/media-types.ts';
import { type Incarnation, incarnationOf } from '../causality/causal-metadata.ts';
import { compareDots, type Dot } from '../causality/dot.ts';
import { EMPTY_VECTOR } from '../causality/version-vector.ts';
import { sumUnreplacedIncrements } from '../entries/counts.ts';
import { type Count, neverToNull, nullToNever } from '../entries/crdt-entry.ts';
import type { Sibling, VersionedRecord } from '../entries/record.ts';
import { parseCollectionBase, type UnreadableReason } from '../objects/collection-base.ts';
import { hasMoreEntriesThan } from '../objects/collection-size.ts';
import { ResolvedObject } from '../objects/resolved-object.ts';
import { type Amount, bodyOfAmount, parseAmountBytes, parseIntegerAmountBytes } from '../values/amount.ts';
import { type Decompress, decompressed, originalContentType } from '../values/compressed-value.ts';
import { EMPTY_OBJECT, isObject, isValidObject } from '../values/json-members.ts';
import { JsonBase, MembersBase } from '../values/object-base.ts';
import { collectionTypeOf, contentTypeFor, legacyCollectionTypeOf, type ObjectType } from '../values/object-types.ts';
import { OBJECT_TYPES, rootPathOf } from '../values/paths.ts';
import { isLegacyChange, KeyParts } from './key-parts.ts';

/** What readers need to know besides the record. */
export interface ViewOptions {
  readonly nowMs: number;
  /** Whether the namespace uses last-writer-wins. */
  readonly isLww: boolean;
  readonly decompress: Decompress;
}

export type StoredValue = Sibling & { readonly body: Uint8Array };

/**
 * One of the live values of a key, with counts added and TTLs applied. If `object` is set, it holds the current fields,
 * and `body` lacks the field changes. The dot is the stored value's dot, or a change's dot if there is no stored value.
 */
export interface VisibleValue extends StoredValue {
  /** The store that last changed the value. */
  readonly writer: StoreId;
  /**
   * The stored values that this value is derived from. Only a legacy hash or set has several,
   * and a value that consists only of changes has none.
   */
  readonly sources: readonly StoredValue[];
  /** Set for an object with changes, and for a legacy hash or set. */
  readonly object?: ResolvedObject | undefined;
}

/**
 * The reader's view of a key at one moment. Reads and writes both use this class, so they agree. Objects are not
 * serialized here, because many readers want only one field: see `whole-values.ts`.
 */
export class KeyView {
  readonly record: VersionedRecord;
  readonly viewOptions: ViewOptions;
  /** The record, split into siblings and kinds of change, with their expiry times. It does not depend on `nowMs`. */
  readonly parts: KeyParts;
  /** The counts that have not expired. */
  readonly counts: readonly Count[];
  /** The live values, winner first. Under last-writer-wins, readers get only the first. */
  readonly values: readonly VisibleValue[];

  constructor(record: VersionedRecord, viewOptions: ViewOptions, parts = new KeyParts(record, viewOptions.isLww)) {
    const { nowMs, isLww } = viewOptions;
    this.record = record;
    this.viewOptions = viewOptions;
    this.parts = parts;
    this.counts = this.parts.counts.filter((count) => this.parts.countExpiryMs(count, isLww) > nowMs);
    const storedValues = this.#storedValues();
    const isLive = ({ expiresAtMs }: VisibleValue): boolean => expiresAtMs === null || expiresAtMs > nowMs;
    const liveValues = storedValues.filter((value) => isLive(value) && !this.#isEmptyCollection(value));
    const values = [
      ...this.#withCounts(liveValues),
      ...this.#objectsWithoutValue(storedValues, liveValues).filter(isLive),
    ];
    this.values = values.length > 1 ? values.sort((one, other) => this.#compare(one, other)) : values;
  }

  /** The same key with all its siblings, including those that lose under last-writer-wins. */
  withLosers(): KeyView {
    return new KeyView(this.record, { ...this.viewOptions, isLww: false }, this.withLateChanges().parts);
  }

  /**
   * The same key with its *late changes* shown. Say that a client reads a field change at store A, and deletes the key
   * at store B, which lacks the change. When the change reaches B, it is late: the delete has already replaced it.
   * Under last-writer-wins, `KeyParts` hides such changes unless its last argument is false.
   */
  withLateChanges(): KeyView {
    const { record, viewOptions, parts } = this;
    if (parts.lateChanges.length === 0) return this;
    return new KeyView(record, viewOptions, new KeyParts(record, viewOptions.isLww, undefined, false));
  }

  /**
   * The *incarnation* to which the next write belongs. An incarnation is one lifetime of the key. It starts, at
   * `firstMs`, when a write finds the key absent.
   *
   * A record without changes can show a value of an earlier incarnation: a node with a fast clock took the value for
   * expired and started a new one, but by this node's clock the value is still live. `firstMs` then covers both.
   */
  get incarnation(): Incarnation {
    const { incarnation } = this.parts;
    if (this.record.changes) return incarnation;
    return {
      ...incarnation,
      firstMs: Math.min(incarnation.firstMs, ...this.values.map((value) => incarnationOf(value).firstMs)),
    };
  }

  /** The fields of a value, if it is an object. For a hash or set that cannot be parsed, returns the reason. */
  objectOf(value: VisibleValue): ResolvedObject | UnreadableReason | undefined {
    if (value.object || value.sources.length === 0) return value.object;
    const type = collectionTypeOf(originalContentType(value));
    if (!type) return this.#jsonObjectOf(value);
    const base = parseCollectionBase(value.sources, this.viewOptions.decompress);
    return typeof base === 'string' ? base : new ResolvedObject(type, base, value.sources[0], this.parts.table);
  }

  /** The numeric value of a value, if it can be incremented. */
  amountOf({ body, object }: VisibleValue, requiresInteger = false): Amount | undefined {
    if (object) return undefined;
    return requiresInteger ? parseIntegerAmountBytes(body) : parseAmountBytes(body);
  }

  /**
   * Orders values latest first: by `timeMs`, then by the time of their puts (`sources[0]`), then by dot.
   *
   * The second step keeps an edit from changing the winner. If two siblings were put at 1:00 and 2:00, an edit at 3:00
   * gives both the `timeMs` 3:00, and the put of 2:00 must still win. The step applies only if both values have an
   * `object`, or the key has a count that is not legacy. Other ties go straight to the dot, as in release 0.3.0.
   */
  #compare(left: VisibleValue, right: VisibleValue): number {
    const [one, other] = [left, right].map(({ object, sources }) =>
      object || !this.counts.every(isLegacyChange) ? sources[0] : undefined,
    );
    return (
      right.timeMs - left.timeMs || (one && other ? other.timeMs - one.timeMs : 0) || compareDots(right.dot, left.dot)
    );
  }

  #jsonObjectOf(value: VisibleValue): ResolvedObject | undefined {
    const { body, contentType } = decompressed(value, this.viewOptions.decompress);
    // JSON was validated when it was written. A value of any other content type may hold an object too.
    if (!(contentType === JSON_MEDIA ? isObject(body) : isValidObject(body))) return undefined;
    return new ResolvedObject('json', new JsonBase(body), value.sources[0], this.parts.table);
  }

  /** The stored values that are part of the key, expired or not, with their field changes. */
  #storedValues(): readonly VisibleValue[] {
    const { parts } = this;
    const usedSiblings = new Set<Sibling>();
    return (parts.values(this.viewOptions.isLww) as readonly StoredValue[]).flatMap((stored) => {
      if (usedSiblings.has(stored)) return [];
      const contentType = originalContentType(stored);
      const isLegacy = legacyCollectionTypeOf(contentType) !== undefined;
      const sources = isLegacy ? this.#legacyVersionsOf(stored) : [stored];
      for (const source of sources) usedSiblings.add(source);
      const value = {
        ...stored,
        expiresAtMs: neverToNull(parts.valueExpiryMs(stored)),
        writer: stored.dot.store,
        sources,
      };
      const type = collectionTypeOf(contentType) ?? 'json';
      const object = isLegacy || this.#hasFieldEdits(type) ? this.objectOf(value) : undefined;
      if (typeof object !== 'object') return value;
      const stamp = parts.stamps.find((one) => one.type === type && one.timeMs > stored.timeMs) ?? stored;
      return { ...value, object, timeMs: stamp.timeMs, writer: stamp.dot.store };
    });
  }

  /**
   * The siblings that are merged with a legacy hash or set. Release 0.3.0 shows all live versions of it as one value,
   * even under last-writer-wins, so `parts.values` is called with `isLww` false.
   */
  #legacyVersionsOf(version: StoredValue): readonly StoredValue[] {
    const { parts } = this;
    const isLive = (value: Sibling): boolean => parts.valueExpiryMs(value) > this.viewOptions.nowMs;
    if (!isLive(version)) return [version];
    const values = parts.values(false) as readonly StoredValue[];
    return values.filter((other) => originalContentType(other) === originalContentType(version) && isLive(other));
  }

  #hasFieldEdits(type: ObjectType): boolean {
    return this.parts.stamps.some((stamp) => stamp.type === type);
  }

  #isEmptyCollection({ object }: VisibleValue): boolean {
    return object !== undefined && object.type !== 'json' && !hasMoreEntriesThan(object, 0);
  }

  /** Adds the counts to every value that is a number. If no value is a number, the sum of the counts becomes a separate value. */
  #withCounts(values: readonly VisibleValue[]): readonly VisibleValue[] {
    const { counts, parts } = this;
    const [latestCount] = counts;
    if (!latestCount) return values;
    const sum = sumUnreplacedIncrements(counts, parts.changes);
    const endMs = Math.max(...counts.map((count) => parts.countExpiryMs(count, this.viewOptions.isLww)));
    const isLegacy = counts.every(isLegacyChange);
    let isAdded = false;
    const valuesWithCounts = values.map((value) => {
      // Legacy counts are added only to integers.
      const amount = this.amountOf(value, isLegacy);
      if (amount === undefined) return value;
      isAdded = true;
      // A number keeps its own expiry time, unless the counts are legacy and expire later.
      const expiresAtMs = isLegacy ? neverToNull(Math.max(nullToNever(value.expiresAtMs), endMs)) : value.expiresAtMs;
      return {
        ...value,
        body: bodyOfAmount(amount + sum),
        timeMs: Math.max(value.timeMs, latestCount.timeMs),
        expiresAtMs,
      };
    });
    return isAdded
      ? valuesWithCounts
      : [...valuesWithCounts, valueOfChange(latestCount, bodyOfAmount(sum), JSON_MEDIA, endMs)];
  }

  /**
   * The objects that consist only of field changes, because no stored value has their type. Such an object is visible
   * only if it has a creation, or if the key has another live value.
   */
  #objectsWithoutValue(
    storedValues: readonly VisibleValue[],
    liveValues: readonly VisibleValue[],
  ): readonly VisibleValue[] {
    const { parts } = this;
    if (parts.stamps.length === 0) return [];
    const { creations, table } = parts;
    return OBJECT_TYPES.flatMap((type) => {
      const stamp = parts.stamps.find((one) => one.type === type);
      if (!stamp || storedValues.some(({ object }) => object?.type === type)) return [];
      const creationsOfType = creations.filter((creation) => creation.type === type);
      const hasFields = (): boolean =>
        table.pagesOfFields(rootPathOf(type)).some(({ summary }) => summary.fieldsWithValue > 0);
      if (creationsOfType.length === 0 && !(liveValues.length > 0 && hasFields())) return [];
      // Without a creation, these fields are left over from a replaced object. Time 0 keeps them from winning.
      const dotAndTime = creationsOfType.length > 0 ? stamp : { dot: stamp.dot, timeMs: 0 };
      const value = valueOfChange(
        dotAndTime,
        EMPTY_OBJECT,
        contentTypeFor(type),
        parts.changesExpiryMs(creationsOfType, this.viewOptions.isLww),
      );
      return { ...value, object: new ResolvedObject(type, MembersBase.EMPTY, undefined, table) };
    });
  }
}

/** A value that consists only of changes. It has the dot and the time of the given change. */
function valueOfChange(
  { dot, timeMs }: { readonly dot: Dot; readonly timeMs: number },
  body: Uint8Array,
  contentType: string,
  endMs: number,
): VisibleValue {
  return {
    dot,
    timeMs,
    body,
    contentType,
    expiresAtMs: neverToNull(endMs),
    session: EMPTY_VECTOR,
    writer: dot.store,
    sources: [],
  };
}
