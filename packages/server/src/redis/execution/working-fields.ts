import { type Coroutine, Pace } from '@meridian/core/base/coroutine';
import type { Edit } from '@meridian/core/record/edits/edit';
import type { CollectionFields } from '@meridian/core/record/objects/collection-fields';
import { type Amount, amountOf, bodyOfAmount, isInRange } from '@meridian/core/record/values/amount';
import { jsonOfEntry, quotedOfBinary } from '@meridian/core/record/values/collection-text';
import { JSON_NULL, objectOfMembers } from '@meridian/core/record/values/json-members';
import type { Collection } from '@meridian/core/record/values/object-types';
import { tooLarge } from '../protocol/parser.ts';

/** The changes that commands have made to one entry. */
interface Entry {
  /** `undefined` if the entry was removed. */
  readonly value: string | undefined;
  /** The value that commands set, before any increments were added. */
  readonly set?: string | undefined;
  /** The sum of the increments since the value was read or set. */
  readonly step?: Amount | undefined;
}

/**
 * The entries of a Redis hash or set as they were read, with what commands have changed since. The changes are written
 * as *edits*: partial updates that merge with those of other regions. An `Amount` is an exact decimal number.
 */
export class WorkingFields {
  readonly #type: Collection;
  readonly #storedFields: CollectionFields | undefined;
  readonly #changedEntries = new Map<string, Entry>();
  /** How many more entries there are than were read. */
  #growth = 0;

  constructor(type: Collection, read: CollectionFields | undefined) {
    this.#type = type;
    this.#storedFields = read;
  }

  /** Returns an independent copy of the entries. */
  copy(): WorkingFields {
    const copy = new WorkingFields(this.#type, this.#storedFields);
    for (const [name, entry] of this.#changedEntries) copy.#changedEntries.set(name, entry);
    copy.#growth = this.#growth;
    return copy;
  }

  get size(): number {
    return (this.#storedFields?.size ?? 0) + this.#growth;
  }

  /** Faster than computing `size`. */
  hasMoreThan(count: number): boolean {
    return count < this.#growth || (this.#storedFields?.hasMoreThan(count - this.#growth) ?? false);
  }

  has(name: string): boolean {
    const entry = this.#changedEntries.get(name);
    return entry ? entry.value !== undefined : (this.#storedFields?.has(name) ?? false);
  }

  get(name: string): string | undefined {
    const entry = this.#changedEntries.get(name);
    return entry ? entry.value : this.#storedFields?.get(name);
  }

  /** All entries, in the order in which they were added. */
  *all(): Coroutine<Map<string, string>> {
    const all = new Map<string, string>();
    const pace = new Pace();
    for (const [name, value] of this.#storedFields?.entries() ?? []) {
      all.set(name, value);
      if (pace.isDue(name.length + value.length)) yield;
    }
    for (const [name, { value }] of this.#changedEntries) {
      if (value === undefined) all.delete(name);
      else all.set(name, value);
      if (pace.isDue(name.length)) yield;
    }
    return all;
  }

  *names(): Coroutine<readonly string[]> {
    return [...(yield* this.all()).keys()];
  }

  /** Returns whether the entry is new. */
  set(name: string, value: string): boolean {
    return this.#change(name, { value, set: value }) > 0;
  }

  /** Adds to the number in a field, which the command has checked. `sum` is the result. */
  count(name: string, by: Amount, sum: string): void {
    const entry = this.#changedEntries.get(name);
    const step = (entry?.step ?? 0n) + by;
    // A field that an earlier command removed must count from 0, and not from its stored value.
    const set = entry && entry.value === undefined ? '0' : entry?.set;
    this.#change(name, canCount(this.get(name), by, step) ? { value: sum, set, step } : { value: sum, set: sum });
  }

  /** Returns whether the entry existed. */
  delete(name: string): boolean {
    return this.has(name) && this.#change(name, { value: undefined }) < 0;
  }

  /** Returns the change in the number of entries. */
  #change(name: string, entry: Entry): number {
    const growth = Number(entry.value !== undefined) - Number(this.has(name));
    this.#growth += growth;
    this.#changedEntries.set(name, entry);
    return growth;
  }

  /**
   * The edits that apply these changes. Removals come last, so that the collection is never empty in between, which would clear its TTL.
   * @throws RedisError if the collection would grow beyond `bytesMax`
   */
  *edits(bytesMax: number): Coroutine<readonly Edit[]> {
    const type = this.#type;
    const [sets, steps, removals]: [Member[], Member[], Member[]] = [[], [], []];
    const pace = new Pace();
    let addedBytes = 0;
    for (const [name, { value, set, step }] of this.#changedEntries) {
      const json = value === undefined ? JSON_NULL : jsonOfEntry(type, set ?? value);
      const quoted = quotedOfBinary(name);
      if (value === undefined) removals.push([quoted, json]);
      if (set !== undefined) sets.push([quoted, json]);
      if (step !== undefined) steps.push([quoted, bodyOfAmount(step)]);
      if (value !== undefined) addedBytes += quoted.length + json.length;
      if (pace.isDue(name.length + json.length)) yield;
    }
    if (addedBytes > 0) this.#ensureRoom(addedBytes, bytesMax);
    const edits: Edit[] = [];
    if (sets.length > 0) edits.push({ kind: 'merge', patch: objectOfMembers(sets), create: true, type });
    if (steps.length > 0) edits.push({ kind: 'increment-fields', steps: objectOfMembers(steps), type });
    if (removals.length > 0) edits.push({ kind: 'merge', patch: objectOfMembers(removals), type });
    return edits;
  }

  #ensureRoom(addedBytes: number, bytesMax: number): void {
    const read = this.#storedFields;
    if ((read?.storedBytes ?? 0) + addedBytes <= bytesMax) return;
    let growth = addedBytes;
    for (const name of this.#changedEntries.keys()) {
      const oldValue = read?.get(name);
      if (oldValue !== undefined) growth -= quotedOfBinary(name).length + jsonOfEntry(this.#type, oldValue).length;
    }
    if (growth > 0 && (read?.whole().body.length ?? 0) + growth > bytesMax) throw tooLarge('A value', bytesMax);
  }
}

type Member = readonly [quotedName: string, json: Uint8Array];

/**
 * Whether the node's counters can add `by` to this text, if all increments add up to `step`. Redis also accepts
 * numbers such as `+.5` and `1e300`. For those, the sum is written in place of the text.
 */
export function canCount(text: string | null | undefined, by: Amount, step: Amount): boolean {
  const before = amountOf(text ?? '0');
  return before !== undefined && [before, before + by, step].every(isInRange);
}
