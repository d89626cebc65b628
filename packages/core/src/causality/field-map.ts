import type { Sequence, StoreId } from '../ids.ts';
import { compareDots, type Dot, sameDot } from './dot.ts';
import { covers, EMPTY_VECTOR, join, type VersionVector } from './version-vector.ts';

/**
 * A value that consists of fields, and whose concurrent versions are merged field by field. It is an observed-remove map without tombstones
 * (Bieniusa et al., *An optimized conflict-free replicated set*, 2012). Each field names the write that has set it, and each version says
 * which writes its writer had seen. So if a version lacks a field that its writer had seen, the field was removed.
 *
 * Stores keep the versions as ordinary siblings. Readers merge them, and the next write replaces them all.
 */
export class FieldMap {
  readonly #fields = new Map<string, readonly Entry[]>();
  #seen = EMPTY_VECTOR;
  isChanged = false;

  /** Merges the concurrent versions of a key. `vector`: that of their record. @throws SyntaxError, TypeError for a damaged version */
  static merged(versions: readonly FieldVersion[], vector: VersionVector): FieldMap {
    const parsed = versions.map(parse);
    const map = new FieldMap();
    map.#seen = parsed.map(({ seen }) => seen).reduce(join, vector);
    for (const { fields } of parsed) {
      for (const [name, entries] of fields) {
        const kept = [...(map.#fields.get(name) ?? [])];
        for (const entry of entries)
          if (!kept.some((other) => isSame(other, entry)) && !parsed.some((one) => hasRemoved(one, name, entry)))
            kept.push(entry);
        if (kept.length > 0) map.#fields.set(name, kept);
      }
    }
    for (const [name, entries] of map.#fields) if (entries.length > 1) map.#fields.set(name, folded(entries));
    return map;
  }

  get size(): number {
    return this.#fields.size;
  }

  names(): readonly string[] {
    return [...this.#fields.keys()];
  }

  has(name: string): boolean {
    return this.#fields.has(name);
  }

  /** Of concurrent values the latest. If that is a whole number, with all that was counted. */
  get(name: string): string | undefined {
    const entries = this.#fields.get(name);
    if (!entries) return undefined;
    const value = entries.find(({ isCount }) => !isCount)?.value ?? '0';
    const counts = entries.filter(({ isCount }) => isCount);
    if (counts.length === 0 || !WHOLE.test(value)) return value;
    return String(counts.reduce((sum, count) => sum + BigInt(count.value), BigInt(value)));
  }

  set(name: string, value: string): void {
    this.#fields.set(name, [{ value, isCount: false }]);
    this.isChanged = true;
  }

  /** Concurrent calls add up. */
  count(name: string, by: bigint): void {
    this.#fields.set(name, folded([...(this.#fields.get(name) ?? []), { value: String(by), isCount: true }]));
    this.isChanged = true;
  }

  /** Returns whether the field was there. */
  delete(name: string): boolean {
    const wasThere = this.#fields.delete(name);
    this.isChanged ||= wasThere;
    return wasThere;
  }

  /** The next version, as JSON. */
  text(): string {
    const stores = [...this.#seen.keys()];
    const stored: Stored = { values: [], counts: [], seen: [...this.#seen] };
    for (const [name, entries] of this.#fields)
      for (const { value, isCount, write } of entries)
        (isCount ? stored.counts : stored.values).push(
          write ? [name, value, stores.indexOf(write.store), write.sequence, write.timeMs] : [name, value],
        );
    return JSON.stringify(stored);
  }
}

export interface Write extends Dot {
  readonly timeMs: number;
}

export interface FieldVersion {
  /** Of `FieldMap.text`. */
  readonly text: string;
  /** The write that has stored it. `undefined` where no versions can be concurrent. */
  readonly write: Write | undefined;
}

interface Entry {
  readonly value: string;
  /** The value is a number to add. */
  readonly isCount: boolean;
  /** A writer does not know the name of its own write, so its readers fill that in. */
  readonly write?: Write | undefined;
}

type StoredEntry = readonly [name: string, value: string, placeInSeen?: number, sequence?: number, timeMs?: number];

/** Stores and backups keep this form. */
interface Stored {
  readonly values: StoredEntry[];
  readonly counts: StoredEntry[];
  readonly seen: readonly (readonly [StoreId, Sequence])[];
}

interface Parsed {
  readonly fields: ReadonlyMap<string, readonly Entry[]>;
  readonly seen: VersionVector;
}

const WHOLE = /^(?:0|-?[1-9]\d{0,29})$/;

function parse({ text, write: own }: FieldVersion): Parsed {
  const { values, counts, seen } = JSON.parse(text) as Stored;
  const fields = new Map<string, Entry[]>();
  for (const entries of [values, counts]) {
    const isCount = entries === counts;
    for (const [name, value, place, sequence, timeMs = 0] of entries) {
      if (typeof name !== 'string' || typeof value !== 'string' || (isCount && !WHOLE.test(value)))
        throw new TypeError('a field is damaged');
      const write = place === undefined ? own : { store: seen[place]![0], sequence: sequence as Sequence, timeMs };
      fields.set(name, [...(fields.get(name) ?? []), { value, isCount, write }]);
    }
  }
  return { fields, seen: new Map(seen) };
}

function hasRemoved({ fields, seen }: Parsed, name: string, entry: Entry): boolean {
  if (!entry.write || !covers(seen, entry.write)) return false;
  return !fields.get(name)?.some((other) => isSame(other, entry));
}

function isSame(one: Entry, other: Entry): boolean {
  return one.isCount === other.isCount && !!one.write && !!other.write && sameDot(one.write, other.write);
}

/**
 * The latest first, and one count for each store, under the name of its last write. That is safe because whoever has seen a write of a store
 * has also seen its earlier ones.
 */
function folded(entries: readonly Entry[]): readonly Entry[] {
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
