// A seeded string hash, and a hash map built on it, for fast lookups of keys that come from requests.

// oxlint-disable-next-line typescript/unbound-method -- `codeUnitAt` passes the string as `this`.
const { charCodeAt } = String.prototype;

/**
 * The same as `text.charCodeAt(at)`, but faster in loops over keys: once a function has seen strings in several
 * of V8's internal representations, V8 looks that method up again for each character.
 */
export function codeUnitAt(text: string, at: number): number {
  return charCodeAt.call(text, at);
}

let seedOfNewTables = 0;

/**
 * Seeds all tables created after this call, so that clients cannot choose colliding keys (hash flooding). No result depends on the seed.
 */
export function seedKeyHash(random: number): void {
  seedOfNewTables = random | 0;
}

/** The seed that a new table passes to `hashOfKey`. */
export function keyHashSeed(): number {
  return seedOfNewTables;
}

/**
 * A 30-bit hash for in-memory tables. The shift makes the effect of each character depend on the seed.
 * Without it, keys that collide under one seed would collide under all.
 */
export function hashOfKey(key: string, seed: number): number {
  let hash = seed;
  for (let at = 0, { length } = key; at < length; at++) {
    hash = Math.imul(hash + codeUnitAt(key, at) + 1, 0x9e3779b1);
    hash ^= hash >>> 15;
  }
  return hash & 0x3fffffff;
}

interface Entry<Value> {
  readonly key: string;
  readonly hash: number;
  value: Value;
  next: Entry<Value> | undefined;
}

/**
 * A hash map for keys that come from requests. A `Map` first interns such a string, which takes several times as long as the lookup itself.
 * This map cannot be iterated, so that no order depends on the seed.
 */
export class KeyMap<Value> {
  size = 0;
  readonly #seed = seedOfNewTables;
  #buckets = new Array<Entry<Value> | undefined>(4);

  get(key: string): Value | undefined {
    return this.size === 0 ? undefined : this.#find(key, hashOfKey(key, this.#seed))?.value;
  }

  /** Returns the key's previous value. */
  set(key: string, value: Value): Value | undefined {
    const hash = hashOfKey(key, this.#seed);
    const entry = this.#find(key, hash);
    const previousValue = entry?.value;
    if (entry) entry.value = value;
    else {
      if (++this.size > this.#buckets.length) this.#grow();
      this.#link({ key, hash, value, next: undefined });
    }
    return previousValue;
  }

  delete(key: string): void {
    if (this.size === 0) return;
    const hash = hashOfKey(key, this.#seed);
    const at = hash & (this.#buckets.length - 1);
    let previousEntry: Entry<Value> | undefined;
    for (let entry = this.#buckets[at]; entry; previousEntry = entry, entry = entry.next) {
      if (entry.hash !== hash || entry.key !== key) continue;
      if (previousEntry) previousEntry.next = entry.next;
      else this.#buckets[at] = entry.next;
      this.size -= 1;
      return;
    }
  }

  #find(key: string, hash: number): Entry<Value> | undefined {
    let entry = this.#buckets[hash & (this.#buckets.length - 1)];
    while (entry && (entry.hash !== hash || entry.key !== key)) entry = entry.next;
    return entry;
  }

  #link(entry: Entry<Value>): void {
    const at = entry.hash & (this.#buckets.length - 1);
    entry.next = this.#buckets[at];
    this.#buckets[at] = entry;
  }

  #grow(): void {
    const buckets = this.#buckets;
    this.#buckets = new Array(4 * buckets.length);
    for (let entry of buckets)
      while (entry) {
        const { next } = entry;
        this.#link(entry);
        entry = next;
      }
  }
}
