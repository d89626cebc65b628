// A store may serve strong reads from its own row if no write can complete without it. A *read lease* provides that:
// another replica, the *grantor*, promises to make proposers wait until this store has accepted their value. The
// grantors and this store must form a quorum. A lease's *scope* is either all values, or only those that certain stores
// have written. The store that wrote a value is the value's *home*.
//
// A lease says nothing about earlier writes, which this store may have missed. So a key is read locally only after a
// quorum read or a write has *confirmed* it, by establishing its latest value while the leases were held.

import { namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { satisfiesQuorum } from '@meridian/core/cluster/placement/quorum';
import type { Ballot } from '@meridian/core/consensus/paxos/ballot';
import { homeStoreOf, scopeCovers } from '@meridian/core/consensus/paxos/lease-scope';
import type { Member } from '@meridian/core/consensus/paxos/messages';
import type { RegisterValue } from '@meridian/core/consensus/paxos/register';
import type { NodeContext } from '../../../store/context.ts';
import type { HeldLeases, Lease } from './held-leases.ts';

type Dependencies = Pick<NodeContext, 'cacheLimits' | 'catalog' | 'self' | 'status'>;

const NO_LEASES: readonly Lease[] = [];

/**
 * Proof that this store may read a key locally while `leases` last. A quorum read or a write ended with `ballot`, and
 * the grantors of `leases` had accepted nothing newer.
 */
export interface Confirmation {
  /** `undefined` if the key had no value when it was confirmed. */
  readonly ballot: Ballot | undefined;
  readonly leases: readonly Lease[];
}

/** The keys that a read or a write has confirmed under this store's read leases. */
export class ConfirmedKeys {
  readonly #context: Dependencies;
  readonly #heldLeases: HeldLeases;
  /** To bound memory there are two maps: when the newer one is full, the older one is dropped. */
  #newer = new Map<RecordKey, Confirmation>();
  #older = new Map<RecordKey, Confirmation>();

  constructor(context: Dependencies, heldLeases: HeldLeases) {
    this.#context = context;
    this.#heldLeases = heldLeases;
  }

  /**
   * The leases under which an operation on the key starts. Call this before anything is read or sent, because a lease
   * guarantees nothing about values that were accepted before it started or after it ended.
   */
  leasesFor(key: RecordKey): readonly Lease[] {
    return this.#heldLeases.hasRequestedLeases ? this.#heldLeases.unexpiredIn(namespaceIdOf(key)) : NO_LEASES;
  }

  /** The key's confirmation, reduced to the leases that are still among the current `leases`. `undefined` if those do not form a quorum. */
  findConfirmation(key: RecordKey, leases: readonly Lease[]): Confirmation | undefined {
    const confirmation = this.#newer.get(key) ?? this.#older.get(key);
    if (!confirmation) return undefined;
    const remainingLeases = confirmation.leases.filter((lease) => leases.includes(lease));
    return this.#formQuorum(key, remainingLeases)
      ? { ballot: confirmation.ballot, leases: remainingLeases }
      : undefined;
  }

  /** Whether the leases that have this stored value in their scope form a quorum, as a local read requires. */
  doLeasesCoverValue(key: RecordKey, leases: readonly Lease[], value: RegisterValue | null): boolean {
    const home = homeStoreOf(value);
    const covering = leases.filter(({ scope }) => scopeCovers(scope, home));
    return this.#formQuorum(key, covering);
  }

  /**
   * Confirms the key if the leases that `witnesses` have granted form a quorum, and returns whether they do. The
   * witnesses are the replicas that had accepted nothing newer than `ballot`.
   */
  confirm(key: RecordKey, { ballot, leases }: Confirmation, witnesses: readonly Member[]): boolean {
    const confirming = leases.filter(({ grantor }) => witnesses.some(({ name }) => name === grantor));
    if (!this.#formQuorum(key, confirming)) return false;
    this.#remember(key, { ballot, leases: confirming });
    return true;
  }

  /** Protects the confirmation of a key that is in use from eviction. */
  markRecentlyUsed(key: RecordKey): void {
    const confirmation = this.#newer.has(key) ? undefined : this.#older.get(key);
    if (confirmation) this.#remember(key, confirmation);
  }

  /** Whether the replicas that granted these read leases, together with this store, form a quorum of the key's replicas. */
  #formQuorum(key: RecordKey, leases: readonly Lease[]): boolean {
    const { catalog, self, status } = this.#context;
    if (catalog.layout.isChanging || !status.mayVote) return false;
    const stores = new Set([self.store, ...leases.map(({ grantor }) => grantor)]);
    return satisfiesQuorum(catalog.quorum(catalog.replicas(key)), stores);
  }

  #remember(key: RecordKey, confirmation: Confirmation): void {
    this.#newer.set(key, confirmation);
    if (2 * this.#newer.size < this.#context.cacheLimits.confirmedKeysMax) return;
    this.#older = this.#newer;
    this.#newer = new Map();
  }
}
