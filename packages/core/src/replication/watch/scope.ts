import { type PartitionBy, partitioningPrefixOf } from '../../base/hash-tag.ts';

/** The keys that a watcher follows: one key, or all that begin with a prefix. */
export interface WatchScope {
  readonly text: string;
  readonly isPrefix: boolean;
}

export function isInScope(key: string, { text, isPrefix }: WatchScope): boolean {
  return isPrefix ? key.startsWith(text) : key === text;
}

/** Whether all keys of the scope have the same partition as its text. */
export function isSinglePartition({ text, isPrefix }: WatchScope, partitionBy: PartitionBy | undefined): boolean {
  return !isPrefix || partitioningPrefixOf(text, partitionBy) !== undefined;
}

/** Finds the watchers of a key. Lookup time depends on the number of distinct prefix lengths, not on the number of watchers. */
export class ScopeIndex<Item> {
  readonly #byKey = new Map<string, Set<Item>>();
  /** Keyed by prefix length, then by prefix. */
  readonly #byPrefix = new Map<number, Map<string, Set<Item>>>();

  add({ text, isPrefix }: WatchScope, item: Item): void {
    const byText = isPrefix ? (this.#byPrefix.get(text.length) ?? new Map<string, Set<Item>>()) : this.#byKey;
    if (isPrefix) this.#byPrefix.set(text.length, byText);
    byText.set(text, (byText.get(text) ?? new Set<Item>()).add(item));
  }

  delete({ text, isPrefix }: WatchScope, item: Item): void {
    const byText = isPrefix ? this.#byPrefix.get(text.length) : this.#byKey;
    const items = byText?.get(text);
    items?.delete(item);
    if (items?.size === 0) byText?.delete(text);
    if (isPrefix && byText?.size === 0) this.#byPrefix.delete(text.length);
  }

  has(key: string): boolean {
    if (this.#byKey.has(key)) return true;
    for (const [length, byText] of this.#byPrefix) if (byText.has(key.slice(0, length))) return true;
    return false;
  }

  *itemsOf(key: string): Generator<Item> {
    yield* this.#byKey.get(key) ?? [];
    for (const [length, byText] of this.#byPrefix) yield* byText.get(key.slice(0, length)) ?? [];
  }

  /**
   * At most `countMax` scopes that together cover all keys of the index. If the index has more scopes,
   * they are shortened to common prefixes.
   */
  coveringScopes(countMax: number): readonly WatchScope[] {
    const prefixes = [...this.#byPrefix.values()].flatMap((byText) => [...byText.keys()]);
    const keys = [...this.#byKey.keys()];
    if (prefixes.length + keys.length <= countMax)
      return [
        ...prefixes.map((text) => ({ text, isPrefix: true })),
        ...keys.map((text) => ({ text, isPrefix: false })),
      ];
    let texts = [...prefixes, ...keys];
    for (let length = SHORTENED_LENGTH_MAX; texts.length > countMax; length -= Math.ceil(length / 4))
      texts = [...new Set(texts.map((text) => text.slice(0, length).replace(TRAILING_HIGH_SURROGATE, '')))];
    return texts.map((text) => ({ text, isPrefix: true }));
  }
}

const SHORTENED_LENGTH_MAX = 64;
/** The first half of a surrogate pair, which UTF-8 cannot encode alone. */
const TRAILING_HIGH_SURROGATE = /[\ud800-\udbff]$/;
