import type { NamespaceId, NodeName, StoreId } from '@meridian/core/base/ids';
import { isSameScope, type LeaseReader, type LeaseScope } from '@meridian/core/consensus/paxos/lease-scope';
import type { Call, Result } from '@meridian/core/protocol/calls';
import type { Random } from '../../../../ports/random.ts';
import { LEASE_GRANTOR_MS } from '../../../runtime/limits.ts';
import { inBackground, sleep } from '../../../runtime/timing.ts';
import type { NodeContext } from '../../../store/context.ts';
import { rethrowAsMeridianError } from '../../../store/store-errors.ts';
import { type Grantor, LEASE_DENIAL_MS } from './grantor.ts';
import { type LeaseEligibility, SHARED_LEASES_ENTRY } from './lease-eligibility.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'log' | 'store'>;

interface StoredLease {
  readonly namespace: NamespaceId;
  readonly reader: StoreId;
  /** Which values the reader may serve locally. Release 0.7.0 stored no scope, and its leases cover all keys. */
  readonly scope?: LeaseScope;
  /** The *lease number*: a random id, which stays the same across renewals. */
  readonly number: string;
  /** Rises with each renewal, which is how the other processes notice one. */
  readonly renewals: number;
  /** Set once a proposer has asked to end the lease. It is then no longer renewed. */
  readonly isEnding: boolean;
}

type Leases = readonly StoredLease[];

/**
 * Grants read leases for a shared store: one database behind several nodes. A lease lets another store, the *reader*,
 * serve strong reads locally. In return, whenever this store accepts a value, it tells the proposer to wait for the
 * reader. Any process of this store may accept a value, even two under one node name, so all must know every lease.
 *
 * The list of leases is therefore kept in the database. It holds no times, because the processes share no clock.
 * Instead, each process starts its own *countdown* of `LEASE_GRANTOR_MS` (2.5 s) when it first sees an event.
 * Invariants:
 * 1. A new lease takes effect only a countdown after it was added to the list. Every process knows of the lease by
 *    then, because an acceptor uses a cached list for at most `LEASE_HOLDER_MS` (2 s).
 * 2. Each renewal is a transaction on the list. A lease expires a countdown after its last renewal.
 */
export class SharedGrants implements Grantor {
  readonly #context: Dependencies;
  /** Decides whether this store may grant leases to a node at all. */
  readonly #view: LeaseEligibility;
  readonly #random: Random;
  #cachedEntry: { readonly text: string | undefined; readonly leases: Leases } = { text: undefined, leases: [] };
  /** The starts of the countdowns for new leases (by lease number) and for renewals (by `renewalIdOf`). */
  readonly #leasesSeenAtMs = new Map<string, number>();
  /** The starts of the countdowns for changes of the cluster: a peer's new store id, or a new layout (`epoch N`). */
  readonly #changesSeenAtMs = new Map<string, number>();
  /** Until when a reader gets no lease in a namespace, keyed by `pairOf`. */
  readonly #pausedUntilMs = new Map<string, number>();
  #isRemoving = false;

  constructor(context: Dependencies, view: LeaseEligibility, random: Random) {
    this.#context = context;
    this.#view = view;
    this.#random = random;
  }

  get #leases(): Leases {
    const text = this.#context.store.metadataEntry(SHARED_LEASES_ENTRY);
    if (text !== this.#cachedEntry.text) this.#cachedEntry = { text, leases: parseLeases(text) };
    return this.#cachedEntry.leases;
  }

  get hasLeaseHolders(): boolean {
    return this.#leases.length > 0;
  }

  leaseHoldersIn(namespace: NamespaceId): readonly LeaseReader[] {
    return this.#leases
      .filter((lease) => lease.namespace === namespace)
      .map(({ reader, scope = 'all' }) => ({ id: reader, scope }));
  }

  /**
   * Renews the leases of the store `reader`, and adds its new ones to the list. Returns a lease number per namespace,
   * or `null` where the lease is denied or not in effect yet. An empty result denies all of them.
   * `view` is the reader's hash of the layout and the store ids. `mayGrant` requires it to equal this store's hash.
   */
  async onLease(
    from: NodeName,
    { reader, view, namespaces }: Call<'lease'>,
    scope: LeaseScope,
  ): Promise<Result<'lease'>> {
    const nowMs = this.#context.clock.monotonicMs();
    // A proposer ends a lease if the reader does not acknowledge its write. If that reader still asks for leases, a new
    // one would block writes again. So it gets none in that namespace for a while.
    for (const lease of this.#leases)
      if (lease.reader === reader && lease.isEnding) this.#pausedUntilMs.set(pairOf(lease), nowMs + LEASE_DENIAL_MS);
    const unpausedNamespaces = namespaces.filter(
      (namespace) => (this.#pausedUntilMs.get(pairOf({ namespace, reader })) ?? 0) <= nowMs,
    );
    if (unpausedNamespaces.length === 0 || !this.#view.mayGrant(from, view)) return [];
    const newLeases = unpausedNamespaces.map((namespace) => ({
      namespace,
      reader,
      scope,
      number: this.#random.id(16),
      renewals: 0,
      isEnding: false,
    }));
    const isRenewable = (lease: StoredLease): boolean => !lease.isEnding && isSameScope(lease.scope ?? 'all', scope);
    const requestedNamespaces = new Set(unpausedNamespaces);
    const isRequested = (lease: StoredLease): boolean =>
      lease.reader === reader && requestedNamespaces.has(lease.namespace);
    const leases = await this.#updateLeases((oldLeases) => {
      const listedNamespaces = new Set(oldLeases.filter(isRequested).map(({ namespace }) => namespace));
      return [
        ...oldLeases.map((lease) =>
          isRequested(lease) && isRenewable(lease) ? { ...lease, renewals: lease.renewals + 1 } : lease,
        ),
        ...newLeases.filter(({ namespace }) => !listedNamespaces.has(namespace)),
      ];
    });
    // Check again: the transaction may have revealed that another process has recorded a replaced disk or a new layout.
    if (!this.#view.mayGrant(from, view)) return [];
    const byNamespace = new Map(leases.filter(isRequested).map((lease) => [lease.namespace, lease]));
    return namespaces.map((namespace) => {
      const lease = byNamespace.get(namespace);
      if (!lease) return null;
      // This call only starts the renewal's countdown (invariant 2). If the next tick started it instead, a write that
      // waits for the lease to expire would wait longer.
      this.#countdownLeftMs(this.#leasesSeenAtMs, renewalIdOf(lease));
      // A new lease is withheld until its own countdown has ended (invariant 1).
      return isRenewable(lease) && this.#countdownLeftMs(this.#leasesSeenAtMs, lease.number) <= 0 ? lease.number : null;
    });
  }

  /** Stops renewing a lease whose reader blocks a proposer. Resolves once the lease has expired. */
  async onEndLease({ reader, namespace }: Call<'endLease'>): Promise<StoreId> {
    const isLeaseToEnd = (lease: StoredLease): boolean => lease.namespace === namespace && lease.reader === reader;
    const { id } = this.#context.store;
    const leases = await this.#updateLeases((oldLeases) =>
      oldLeases.map((one) => (isLeaseToEnd(one) ? { ...one, isEnding: true } : one)),
    );
    const lease = leases.find(isLeaseToEnd);
    if (lease) await this.#sleep(this.#countdownLeftMs(this.#leasesSeenAtMs, renewalIdOf(lease)));
    return id;
  }

  /** Deletes expired leases from the database. */
  onTick(): void {
    const { clock, log } = this.#context;
    const leases = this.#leases;
    const names = new Set(leases.flatMap((lease) => [lease.number, renewalIdOf(lease)]));
    for (const name of this.#leasesSeenAtMs.keys()) if (!names.has(name)) this.#leasesSeenAtMs.delete(name);
    for (const [pair, untilMs] of this.#pausedUntilMs)
      if (untilMs <= clock.monotonicMs()) this.#pausedUntilMs.delete(pair);
    const expiredRenewals = new Set(
      leases.map(renewalIdOf).filter((renewal) => this.#countdownLeftMs(this.#leasesSeenAtMs, renewal) <= 0),
    );
    if (expiredRenewals.size === 0 || this.#isRemoving) return;
    this.#isRemoving = true;
    const removing = this.#updateLeases((oldLeases) =>
      oldLeases.filter((lease) => !expiredRenewals.has(renewalIdOf(lease))),
    );
    inBackground(
      log,
      'removing leases',
      removing.finally(() => {
        this.#isRemoving = false;
      }),
    );
  }

  /** Whether all leases that were granted before the layout with this version number have expired. */
  haveLeasesExpiredBefore(epoch: number): boolean {
    return this.#leftAfterMs(`epoch ${epoch}`) <= 0;
  }

  /** Saves a peer's new store id (`write`), and waits until the leases granted before that have expired. */
  async admitStoreAfterLeasesExpire(id: StoreId, write: (() => Promise<void>) | undefined): Promise<void> {
    if (write) {
      await write();
      this.#changesSeenAtMs.delete(id);
    }
    await this.#sleep(this.#leftAfterMs(id));
  }

  /**
   * The time left until all leases from before a `change` of the cluster have expired. The change, a new layout or
   * store id, must already be saved in the database. Returns 0 if this store has never granted or requested a lease.
   */
  #leftAfterMs(change: string): number {
    const leftMs = this.#countdownLeftMs(this.#changesSeenAtMs, change);
    return this.#context.store.metadataEntry(SHARED_LEASES_ENTRY) === undefined ? 0 : leftMs;
  }

  /** The time left in the countdown `name`. The first call with a name starts its countdown. */
  #countdownLeftMs(seenAtMs: Map<string, number>, name: string): number {
    const nowMs = this.#context.clock.monotonicMs();
    if (!seenAtMs.has(name)) seenAtMs.set(name, nowMs);
    return (seenAtMs.get(name) as number) + LEASE_GRANTOR_MS - nowMs;
  }

  async #sleep(ms: number): Promise<void> {
    if (ms > 0) await sleep(this.#context.clock, ms);
  }

  /** Updates the list of leases in one transaction, and returns the new list. */
  #updateLeases(change: (oldLeases: Leases) => Leases): Promise<Leases> {
    const changing = this.#context.store.update([], (view) => {
      const result = change(parseLeases(view.metadataEntry(SHARED_LEASES_ENTRY)));
      return { writes: [], metadataEntries: new Map([[SHARED_LEASES_ENTRY, JSON.stringify(result)]]), result };
    });
    return changing.catch(rethrowAsMeridianError);
  }
}

function parseLeases(text: string | undefined): Leases {
  return JSON.parse(text ?? '[]') as Leases;
}

function pairOf({ reader, namespace }: Pick<StoredLease, 'namespace' | 'reader'>): string {
  return `${reader} ${namespace}`;
}

function renewalIdOf({ number, renewals }: StoredLease): string {
  return `${number} ${renewals}`;
}
