import { NO_SEQUENCE, type Sequence } from '@meridian/core/base/ids';
import type { StoreCommit } from '../../ports/store.ts';

/** How many out-of-order commits are buffered. Further ones are read later from the store's write-order index. */
const BUFFERED_MAX = 256;

/**
 * Delivers the commits of a store that several nodes share, in sequence order. Each commit covers the sequences after
 * `from`, up to `upTo`.
 * This process sees its own commits immediately and other nodes' commits later, so
 * commits after a gap are buffered until the missing commit arrives or is read from the index.
 */
export class OrderedCommits {
  readonly #deliver: (commit: StoreCommit) => void;
  /** Called when a commit arrives out of order, so that the owner can read the missing commits from the index. */
  readonly #onGap: () => void;
  readonly #bufferedCommits = new Map<Sequence, StoreCommit>();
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
    return this.#bufferedCommits.size > 0;
  }

  /** Adds a whole commit from any node. A commit that was already delivered is ignored. */
  add(commit: StoreCommit): void {
    if (commit.upTo <= this.#deliveredTo) return;
    if (commit.from !== this.#deliveredTo) {
      if (commit.from > this.#deliveredTo && this.#bufferedCommits.size < BUFFERED_MAX)
        this.#bufferedCommits.set(commit.from, commit);
      this.#onGap();
      return;
    }
    this.#advance(commit);
    this.#deliverBuffered();
  }

  /**
   * Adds a page of the write-order index that was read from `deliveredTo` on, as if it were one commit.
   * Ignores the page and returns false if `deliveredTo` has changed during that read.
   */
  addPage(page: StoreCommit): boolean {
    if (page.from !== this.#deliveredTo) return false;
    if (page.upTo > page.from) {
      this.#advance(page);
      this.#deliverBuffered();
    }
    return true;
  }

  /** Restarts from the first commit. Needed if the database has lost commits, which may include commits that were already delivered. */
  reset(): void {
    this.#bufferedCommits.clear();
    this.#deliveredTo = NO_SEQUENCE;
  }

  #advance(commit: StoreCommit): void {
    this.#deliveredTo = commit.upTo;
    this.#deliver(commit);
  }

  #deliverBuffered(): void {
    for (
      let next = this.#bufferedCommits.get(this.#deliveredTo);
      next;
      next = this.#bufferedCommits.get(this.#deliveredTo)
    ) {
      this.#bufferedCommits.delete(next.from);
      this.#advance(next);
    }
    for (const [from, commit] of this.#bufferedCommits)
      if (commit.upTo <= this.#deliveredTo) this.#bufferedCommits.delete(from);
  }
}
