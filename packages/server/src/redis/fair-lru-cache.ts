interface OwnerUsage {
  /** Least recently used first. */
  readonly names: Set<string>;
  bytes: number;
}

/**
 * An LRU cache for state that the node keeps between a client's commands, bounded by entry count and by value bytes. When it is
 * full, the owner that holds the most loses its least recently used entry. So no client can evict the few entries of another.
 */
export class FairLruCache {
  readonly #countMax: number;
  readonly #bytesMax: number;
  #bytes = 0;
  readonly #entries = new Map<string, { readonly owner: string; readonly value: string }>();
  readonly #byOwner = new Map<string, OwnerUsage>();

  constructor(countMax: number, bytesMax = Infinity) {
    this.#countMax = countMax;
    this.#bytesMax = bytesMax;
  }

  get(name: string): string | undefined {
    const entry = this.#entries.get(name);
    const names = entry && this.#byOwner.get(entry.owner)?.names;
    if (names?.delete(name)) names.add(name);
    return entry?.value;
  }

  /** The new entry is never the one evicted. */
  set(owner: string, name: string, value: string): void {
    this.delete(name);
    const ownerUsage = this.#byOwner.get(owner) ?? { names: new Set<string>(), bytes: 0 };
    ownerUsage.names.add(name);
    ownerUsage.bytes += value.length;
    this.#bytes += value.length;
    this.#byOwner.set(owner, ownerUsage);
    this.#entries.set(name, { owner, value });
    if (this.#entries.size > this.#countMax) this.#evict(ownerUsage, ({ names }) => names.size);
    while (this.#bytes > this.#bytesMax && this.#entries.size > 1) this.#evict(ownerUsage, ({ bytes }) => bytes);
  }

  #evict(insertingOwner: OwnerUsage, amountOf: (usage: OwnerUsage) => number): void {
    let largestOwner = insertingOwner.names.size > 1 ? insertingOwner : undefined;
    for (const other of this.#byOwner.values())
      if (other !== insertingOwner && (!largestOwner || amountOf(other) > amountOf(largestOwner))) largestOwner = other;
    this.delete((largestOwner ?? insertingOwner).names.keys().next().value as string);
  }

  deleteAll(prefix: string): void {
    for (const name of this.#entries.keys()) if (name.startsWith(prefix)) this.delete(name);
  }

  delete(name: string): void {
    const entry = this.#entries.get(name);
    if (!entry) return;
    this.#entries.delete(name);
    const usage = this.#byOwner.get(entry.owner) as OwnerUsage;
    usage.names.delete(name);
    usage.bytes -= entry.value.length;
    this.#bytes -= entry.value.length;
    if (usage.names.size === 0) this.#byOwner.delete(entry.owner);
  }
}
