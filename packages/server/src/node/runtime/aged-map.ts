/**
 * How many empty entries are kept for reuse after `take` has removed their values. This saves allocations, because most keys that are
 * taken are soon put again.
 */
const VACANT_MAX = 4_096;

interface Entry<Key, Value> {
  readonly key: Key;
  value: Value | undefined;
  older: Entry<Key, Value>;
  younger: Entry<Key, Value>;
}

/**
 * A map that keeps its entries in the order of their last `put`, and finds the oldest in constant time.
 *
 * A built-in `Map` keeps insertion order too, but leaves holes for deleted entries. Finding its first entry skips all holes, and if each
 * write deletes an entry and adds it again, the whole table is rebuilt every few thousand writes.
 */
export class AgedMap<Key, Value extends object> {
  readonly #byKey = new Map<Key, Entry<Key, Value>>();
  /** The heads of two circular lists, each ordered from oldest to youngest: entries with a value, and entries whose value was taken. */
  readonly #occupied = newRing<Key, Value>();
  readonly #vacant = newRing<Key, Value>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  get(key: Key): Value | undefined {
    return this.#byKey.get(key)?.value;
  }

  /** Sets the value of a key, and makes its entry the youngest. */
  put(key: Key, value: Value): void {
    let entry = this.#byKey.get(key);
    if (entry) unlink(entry);
    else {
      entry = { key, value: undefined } as Entry<Key, Value>;
      this.#byKey.set(key, entry);
    }
    if (entry.value === undefined) this.#size += 1;
    entry.value = value;
    link(entry, this.#occupied);
  }

  /** Replaces the value of an entry, which keeps its age. */
  replace(key: Key, value: Value): void {
    const entry = this.#byKey.get(key);
    if (entry?.value) entry.value = value;
  }

  /** Removes the entry and returns its value. */
  take(key: Key): Value | undefined {
    const entry = this.#byKey.get(key);
    const value = entry?.value;
    if (!entry || !value) return undefined;
    entry.value = undefined;
    this.#size -= 1;
    unlink(entry);
    link(entry, this.#vacant);
    if (this.#byKey.size - this.#size > VACANT_MAX) this.#forget(this.#vacant.younger);
    return value;
  }

  #forget(entry: Entry<Key, Value>): void {
    unlink(entry);
    this.#byKey.delete(entry.key);
  }

  /** The key of the oldest entry. */
  get oldestKey(): Key | undefined {
    return this.#occupied.younger.key;
  }

  /** Iterates from the oldest entry to the youngest. The map must not change meanwhile. */
  *[Symbol.iterator](): Generator<readonly [Key, Value]> {
    for (let entry = this.#occupied.younger; entry !== this.#occupied; entry = entry.younger)
      yield [entry.key, entry.value as Value];
  }

  clear(): void {
    this.#byKey.clear();
    this.#size = 0;
    for (const head of [this.#occupied, this.#vacant]) {
      head.older = head;
      head.younger = head;
    }
  }
}

/** The head of an empty ring. `head.younger` is the oldest entry, `head.older` the youngest. */
function newRing<Key, Value>(): Entry<Key, Value> {
  const head = { key: undefined, value: undefined } as unknown as Entry<Key, Value>;
  head.older = head;
  head.younger = head;
  return head;
}

function link<Key, Value>(entry: Entry<Key, Value>, head: Entry<Key, Value>): void {
  entry.older = head.older;
  entry.younger = head;
  head.older.younger = entry;
  head.older = entry;
}

function unlink<Key, Value>({ older, younger }: Entry<Key, Value>): void {
  older.younger = younger;
  younger.older = older;
}
