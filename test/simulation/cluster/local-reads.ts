import type { LocalReads } from '@meridian/core/cluster/placement/namespace';
import type { MeridianNode } from '@meridian/server/node/node';

/** Counts the strong reads that stores have served alone. A run with local reads that has none of them proves little. */
export class LocalReadCounts {
  readonly #counts = { readsByLease: 0, readsAtHome: 0 };
  readonly #counted = new WeakMap<MeridianNode, number>();
  readonly #running: () => readonly MeridianNode[];
  #isHome = false;

  constructor(running: () => readonly MeridianNode[]) {
    this.#running = running;
  }

  /** From now on all strong namespaces have this setting. `undefined` means that they may differ. */
  onSetting(setting: LocalReads | 'none' | undefined): void {
    this.total();
    this.#isHome = setting === 'home';
  }

  /** Must be called when a node ends. */
  add(node: MeridianNode): void {
    const { readsByLease } = node.metrics();
    const more = readsByLease - (this.#counted.get(node) ?? 0);
    this.#counted.set(node, readsByLease);
    this.#counts.readsByLease += more;
    if (this.#isHome) this.#counts.readsAtHome += more;
  }

  total(): Readonly<Record<string, number>> {
    for (const node of this.#running()) this.add(node);
    return this.#counts;
  }
}
