// Parses and merges Redis hashes and sets in the format of release 0.3.0, which stores and backups may still contain.
// A *version* is one stored copy of the whole map. An *entry* is one value or one increment of a field.

import { type Coroutine, PauseBudget } from '../../base/coroutine.ts';
import type { Sequence, StoreId } from '../../base/ids.ts';
import { parseLists } from '../../base/json/lists.ts';
import { compareDots, type Dot, sameDot } from '../causality/dot.ts';
import { covers, type VersionVector } from '../causality/version-vector.ts';

/**
 * Limits on the entries of a map. They are needed because a client can write any value over HTTP and label it as a Redis hash. They leave
 * room for several entries per field: one for each concurrent value, and one for each store that has incremented the field.
 */
export const FIELD_ENTRIES_MAX = 250_000;
const ENTRIES_OF_FIELD_MAX = 1_000;
const SEEN_STORES_MAX = 10_000;

/**
 * A hash or set as release 0.3.0 stored it, whose concurrent versions are merged field by field. It is an
 * observed-remove map without tombstones (Bieniusa et al., *An optimized conflict-free replicated set*, 2012).
 * Invariant: each field identifies the write that set it, and each version lists the writes that its writer had seen.
 * Suppose that write W set the field `x`, and a version lacks `x`. If that version lists W, its writer removed `x`.
 * Otherwise W was concurrent, and `x` stays.
 * Stores keep concurrent versions as siblings, as for any other key. Readers merge them.
 */
export class FieldMap {
  #fields = new Map<string, readonly Entry[]>();

  /**
   * Merges the concurrent versions of a key.
   * @throws SyntaxError, TypeError for a corrupt version; RangeError for too many entries
   */
  static *merged(versions: Iterable<FieldVersion>): Coroutine<FieldMap> {
    const collector = new EntryCollector();
    for (const version of versions) yield* collector.add(version);
    const map = new FieldMap();
    const pace = new PauseBudget();
    map.#fields = collector.fields;
    // Only another version can have removed an entry. `collector.seen` has one vector per version.
    const hasOneVersion = collector.seen.length === 1;
    for (const [name, entries] of collector.fields) {
      const kept = hasOneVersion ? entries : entries.filter((entry) => !collector.isRemoved(entry));
      if (kept.length === 0) map.#fields.delete(name);
      else if (entries.length > 1) map.#fields.set(name, compacted(kept));
      if (pace.shouldPauseAfter(name.length + ENTRY_LENGTH * entries.length)) yield;
    }
    return map;
  }

  names(): readonly string[] {
    return [...this.#fields.keys()];
  }

  /** Returns the value of a field. Among concurrent values, the latest wins. If it is an integer, all increments are added to it. */
  get(name: string): string | undefined {
    const entries = this.#fields.get(name);
    if (!entries) return undefined;
    const value = entries.find(({ isCount }) => !isCount)?.value ?? '0';
    const counts = entries.filter(({ isCount }) => isCount);
    if (counts.length === 0 || !INTEGER.test(value)) return value;
    return String(counts.reduce((sum, count) => sum + BigInt(count.value), BigInt(value)));
  }
}

export interface LegacyFieldWrite extends Dot {
  readonly timeMs: number;
}

export interface FieldVersion {
  /** The JSON of the stored form. */
  readonly text: string;
  /** The write that stored this version. `undefined` if the key cannot have concurrent versions. */
  readonly write: LegacyFieldWrite | undefined;
}

interface Entry {
  readonly value: string;
  /** Whether `value` is an increment to add to the field, rather than a value that was set. */
  readonly isCount: boolean;
  /**
   * The write that made this entry. It is missing in a new entry, because a write gets its dot only after the map is serialized. Readers
   * fill it in from `FieldVersion.write`.
   */
  readonly write?: LegacyFieldWrite | undefined;
}

/**
 * The last three elements identify the entry's write, whose store is the one at `indexInSeen` in `StoredFieldMap.seen`.
 * They are omitted if that is the write that stored this version.
 */
type StoredEntry = readonly [name: string, value: string, indexInSeen?: number, sequence?: number, timeMs?: number];

/** The JSON form of a map. Stores and backups contain this form, so later releases must still be able to read it. */
interface StoredFieldMap {
  readonly values: StoredEntry[];
  /** The increments. */
  readonly counts: StoredEntry[];
  /** The version vector of the writes that this version's writer had seen. */
  readonly seen: readonly (readonly [StoreId, Sequence])[];
}

/** An entry with the bookkeeping that a merge needs to decide whether it was removed. */
interface TrackedEntry extends Entry {
  /** How many concurrent versions of the map kept this entry: their writer had seen it, and they still contain it. */
  keepingVersionCount: number;
  /**
   * Which version of the map (counted from 1) last contained this entry. This prevents a version from counting twice in
   * `keepingVersionCount`.
   */
  lastVersionNumber: number;
}

const INTEGER = /^(?:0|-?[1-9]\d{0,29})$/;
/**
 * When deciding whether to pause for other work (`PauseBudget`), handling one entry counts as much as reading this many
 * characters.
 */
const ENTRY_LENGTH = 32;

/** Collects the distinct entries of all versions during a merge. */
class EntryCollector {
  readonly fields = new Map<string, TrackedEntry[]>();
  /** For each version, the writes that its writer had seen. */
  readonly seen: VersionVector[] = [];
  #count = 0;

  *add({ text, write: versionWrite }: FieldVersion): Coroutine<void> {
    const { values, counts, seen } = (yield* parseLists(text, FIELD_ENTRIES_MAX)) as StoredFieldMap;
    if (seen.length > SEEN_STORES_MAX) throw tooManyEntriesError();
    this.seen.push(new Map(seen));
    const pace = new PauseBudget();
    for (const entries of [values, counts]) {
      const isCount = entries === counts;
      for (const [name, value, indexInSeen, sequence = 0, timeMs = 0] of entries) {
        const write =
          indexInSeen === undefined
            ? versionWrite
            : { store: seen[indexInSeen]![0], sequence: sequence as Sequence, timeMs };
        if (
          typeof name !== 'string' ||
          typeof value !== 'string' ||
          (isCount && !INTEGER.test(value)) ||
          isCorrupt(write)
        )
          throw new TypeError(
            'a JSON field that an earlier release stored is corrupt; overwrite the key, or restore it from a backup',
          );
        const entryCount = this.#recordEntry(name, {
          value,
          isCount,
          write,
          keepingVersionCount: 0,
          lastVersionNumber: 0,
        });
        if (pace.shouldPauseAfter(name.length + ENTRY_LENGTH * entryCount)) yield;
      }
    }
  }

  /** Records that the current version contains this entry. Returns how many entries the field has. */
  #recordEntry(name: string, entry: TrackedEntry): number {
    const entries = this.fields.get(name);
    const existingEntry = entries?.find((other) => isSame(other, entry));
    if (!entries) this.fields.set(name, [entry]);
    else if (!existingEntry && entries.push(entry) > ENTRIES_OF_FIELD_MAX) throw tooManyEntriesError();
    if (!existingEntry && ++this.#count > FIELD_ENTRIES_MAX) throw tooManyEntriesError();
    const trackedEntry = existingEntry ?? entry;
    const version = this.seen.length;
    if (
      trackedEntry.lastVersionNumber < version &&
      entry.write &&
      covers(this.seen[version - 1] as VersionVector, entry.write)
    )
      trackedEntry.keepingVersionCount += 1;
    trackedEntry.lastVersionNumber = version;
    return entries?.length ?? 1;
  }

  /** Whether the entry was removed: some version of the map lacks it, although the writer of that version had seen it. */
  isRemoved({ write, keepingVersionCount }: TrackedEntry): boolean {
    return !!write && this.seen.reduce((count, seen) => count + Number(covers(seen, write)), 0) > keepingVersionCount;
  }
}

/** A store id longer than this indicates a corrupt version. Real ids are far shorter. */
const STORE_LENGTH_MAX = 256;

function isCorrupt(write: LegacyFieldWrite | undefined): boolean {
  if (!write) return false;
  const { store, sequence, timeMs } = write;
  return (
    typeof store !== 'string' ||
    store.length > STORE_LENGTH_MAX ||
    typeof sequence !== 'number' ||
    typeof timeMs !== 'number'
  );
}

function tooManyEntriesError(): RangeError {
  return new RangeError(
    `the JSON value needs more than ${FIELD_ENTRIES_MAX} CRDT entries for its fields; split it across several keys`,
  );
}

/**
 * Whether two entries of a field are duplicates. Normally that means that the same write made both. If neither has a
 * `write`, two values are duplicates, because `get` returns only the first. Two increments are not: they add up.
 */
function isSame(one: Entry, other: Entry): boolean {
  if (one.isCount !== other.isCount) return false;
  return one.write && other.write ? sameDot(one.write, other.write) : !one.isCount && one.write === other.write;
}

/**
 * Compacts the entries of a field. Its values are sorted, the latest first. Each store's increments are summed into one entry, under the
 * dot of the last of them. That is safe because whoever has seen a write of a store has also seen that store's earlier writes.
 */
function compacted(entries: readonly Entry[]): readonly Entry[] {
  const sorted = entries.toSorted(({ write: one }, { write: other }) =>
    one && other ? other.timeMs - one.timeMs || compareDots(other, one) : Number(!other) - Number(!one),
  );
  const counts = new Map<StoreId | undefined, Entry>();
  for (const entry of sorted.filter(({ isCount }) => isCount)) {
    const other = counts.get(entry.write?.store);
    const last = other && (other.write?.sequence ?? 0) > (entry.write?.sequence ?? 0) ? other : entry;
    counts.set(entry.write?.store, { ...last, value: String(BigInt(entry.value) + BigInt(other?.value ?? 0)) });
  }
  return [...sorted.filter(({ isCount }) => !isCount), ...counts.values()];
}
