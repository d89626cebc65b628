import { NO_SEQUENCE, type Sequence } from '@meridian/core/base/ids';
import { CLUSTER_ID_METADATA, StoreFailedError, type TransactionRef } from '../../ports/store.ts';
import { EMPTY_DATABASE, type FoundState, type SharedRows, type SharedState } from './shared-database.ts';

export interface KnownStateOptions {
  readonly state: SharedState;
  /** The store has a new id; `renewedAt` is the sequence that it had reached under the old one. */
  readonly onNewId: (renewedAt: Sequence) => void;
  /** Called each time the database is found to have lost commits. */
  readonly onLostCommits: () => void;
  /** Calls a listener, and catches what it throws. */
  readonly guard: (act: () => void) => void;
}

/**
 * What this node knows of the store: its state, and the latest transaction that any node has reported. If the database does
 * not have that transaction, it has lost commits: somebody restored a backup, or it failed over to a standby that lagged.
 */
export class KnownState {
  /** Why the last state was rejected, if it was. */
  rejection: string | undefined;
  readonly #options: KnownStateOptions;
  readonly #listeners: ((seen: Sequence) => void)[] = [];
  #state: SharedState;
  #seen: TransactionRef;
  #epoch = 0;
  #lostFrom = NO_SEQUENCE;
  #lost: TransactionRef | undefined;
  #isRegressed = false;

  constructor(options: KnownStateOptions) {
    this.#options = options;
    this.#state = options.state;
    this.#seen = refOf(options.state);
  }

  get state(): SharedState {
    return this.#state;
  }

  /**
   * The latest transaction that this node knows, whichever node made it. The database has lost commits if it is missing there.
   */
  get seen(): TransactionRef {
    return this.#seen;
  }

  /**
   * The same as `seen`, except while the store waits for a new id: then the lost transaction, so that other nodes notice too.
   */
  get latest(): TransactionRef {
    return this.#isRegressed && this.#lost ? this.#lost : this.#seen;
  }

  /** Counts losses and new ids. An answer that was requested in an earlier epoch proves nothing in this one. */
  get epoch(): number {
    return this.#epoch;
  }

  /**
   * While true, nothing may be written: the store could give a sequence that was lost to another record. Ends with a new id.
   */
  get isRegressed(): boolean {
    return this.#isRegressed;
  }

  /** `listener` gets the sequence that the store had reached. If commits were lost already, it is called at once. */
  onRegressed(listener: (seen: Sequence) => void): void {
    this.#listeners.push(listener);
    if (this.#isRegressed) this.#options.guard(() => listener(this.#lostFrom));
  }

  /** The store has a new id, so it can be written again. */
  renewed(): void {
    this.#isRegressed = false;
  }

  /**
   * Compares a state that was requested in `epoch` with what is known. Returns false if it shows that commits were lost.
   * @throws StoreFailedError if the database's address now leads to an empty store, or to one of another cluster
   */
  check(found: FoundState, epoch: number): boolean {
    this.rejection = found.id === this.#state.id ? undefined : rejectionOf(found, this.#state);
    if (this.rejection) throw new StoreFailedError(this.rejection);
    const hasLost = epoch === this.#epoch && isOlder(found, this.#state);
    if (hasLost) this.#regress(found);
    else this.update(found);
    return !hasLost;
  }

  /** Ignores older states: answers may arrive in another order than their transactions. */
  update(found: SharedState): void {
    const known = this.#state;
    if (found.id === known.id ? found.version <= known.version : known.positions.has(found.id)) return;
    if (found.id !== known.id) this.#renew(found);
    this.#state = found;
    this.see(found);
  }

  /** Another node has given the store a new id, perhaps because the database had lost commits. */
  #renew({ positions }: SharedState): void {
    this.#options.onNewId(positions.get(this.#state.id)?.applied ?? NO_SEQUENCE);
    this.#isRegressed = false;
    this.#epoch += 1;
  }

  /** `ref` must be of a transaction that the database still has. */
  see(ref: TransactionRef): void {
    if (ref.id !== this.#seen.id || ref.version > this.#seen.version) this.#seen = refOf(ref);
  }

  /**
   * Whether these rows include everything that this node has seen. They do not if the database has lost commits. An
   * unknown id means that another node has noticed this, and renewed the store.
   */
  covers(view: SharedRows): boolean {
    if (view.id !== this.#state.id || !view.hasSeen) return false;
    this.see(view);
    return true;
  }

  /** Only the sequence has changed. */
  advanceTo(sequence: Sequence): void {
    if (sequence > this.#state.sequence) this.#state = { ...this.#state, sequence };
  }

  #regress(found: SharedState): void {
    const seen = this.#state.sequence;
    if (!this.#isRegressed) this.#lost = this.#seen;
    this.#state = found;
    this.#seen = refOf(found);
    this.#epoch += 1;
    this.#options.onLostCommits();
    if (this.#isRegressed) return;
    this.#isRegressed = true;
    this.#lostFrom = seen;
    for (const listener of this.#listeners) this.#options.guard(() => listener(seen));
  }
}

/**
 * Whether `found` shows that the database has lost commits. A new id alone does not, because another node may have
 * renewed the store; an id that the store had before does.
 */
function isOlder(found: FoundState, known: SharedState): boolean {
  return found.id === known.id ? !found.hasSeen : known.positions.has(found.id);
}

function refOf({ id, version, transaction }: TransactionRef): TransactionRef {
  return { id, version, transaction };
}

/** Why a state with another id is not that of the known store. */
function rejectionOf(found: SharedState, known: SharedState): string | undefined {
  const [theirs, ours] = [found, known].map(({ notes }) => notes.get(CLUSTER_ID_METADATA));
  if (theirs && ours && theirs !== ours)
    return `the database belongs to the cluster with the id ${theirs}, not ${ours}: point its address back to this cluster's database`;
  const isEmpty = found.sequence === NO_SEQUENCE && found.positions.size === 0;
  return isEmpty && known.sequence !== NO_SEQUENCE && !known.positions.has(found.id) ? EMPTY_DATABASE : undefined;
}
