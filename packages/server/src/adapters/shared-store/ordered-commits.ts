import { NO_SEQUENCE, type Sequence } from '@meridian/core/base/ids';
import type { StoreCommit } from '../../ports/store.ts';

/** How many commits wait for an earlier one. Further ones are dropped, and read from the index later. */
const EARLY_MAX = 256;

/**
 * Delivers commits in the order of their sequences. This process knows its own commits at once and those of other nodes
 * later, so commits after a missing one wait until it arrives, or until it is read from the index.
 */
export class OrderedCommits {
  readonly #deliver: (commit: StoreCommit) => void;
  readonly #onGap: () => void;
  readonly #early = new Map<Sequence, StoreCommit>();
  #deliveredTo: Sequence;

  constructor(deliveredTo: Sequence, deliver: (commit: StoreCommit) => void, onGap: () => void) {
    this.#deliveredTo = deliveredTo;
    this.#deliver = deliver;
    this.#onGap = onGap;
  }

  get deliveredTo(): Sequence {
    return this.#deliveredTo;
  }

  get hasGap(): boolean {
    return this.#early.size > 0;
  }

  /** Adds a whole commit of any node. One that was delivered before is ignored. */
  add(commit: StoreCommit): void {
    if (commit.upTo <= this.#deliveredTo) return;
    if (commit.from !== this.#deliveredTo) {
      if (commit.from > this.#deliveredTo && this.#early.size < EARLY_MAX) this.#early.set(commit.from, commit);
      this.#onGap();
      return;
    }
    this.#advance(commit);
    this.#deliverEarly();
  }

  /**
   * Adds a page of the index that was read from `deliveredTo` on. Returns false if commits were delivered meanwhile.
   */
  addPage(page: StoreCommit): boolean {
    if (page.from !== this.#deliveredTo) return false;
    if (page.upTo > page.from) {
      this.#advance(page);
      this.#deliverEarly();
    }
    return true;
  }

  /**
   * Starts again from the first commit. Needed if the database has lost commits: some of those delivered may be among them.
   */
  reset(): void {
    this.#early.clear();
    this.#deliveredTo = NO_SEQUENCE;
  }

  #advance(commit: StoreCommit): void {
    this.#deliveredTo = commit.upTo;
    this.#deliver(commit);
  }

  #deliverEarly(): void {
    for (let next = this.#early.get(this.#deliveredTo); next; next = this.#early.get(this.#deliveredTo)) {
      this.#early.delete(next.from);
      this.#advance(next);
    }
    for (const [from, commit] of this.#early) if (commit.upTo <= this.#deliveredTo) this.#early.delete(from);
  }
}
