import type { NamespaceId, StoreName } from '@meridian/core/ids';
import { type Namespace, readsLocallyIn } from '@meridian/core/placement/namespace';
import { LEASE, type LeaseCall, leaseResult } from '@meridian/core/wire/calls';
import type { Random } from '../../../ports/random.ts';
import type { Peer } from '../../cluster/peer.ts';
import type { NodeContext } from '../../context.ts';
import { LEASE_HELD_MS } from '../../limits.ts';
import { replicasPerRegion } from '../../store/catalog.ts';
import { inBackground } from '../../timing.ts';
import { type LeaseView, SHARED_LEASES_NOTE } from './lease-view.ts';

/** What another store has granted in one namespace. The same object for as long as it has the same number. */
export interface Lease {
  readonly grantor: StoreName;
  readonly number: string;
  untilMs: number;
}

/** The leases that were asked for under one fingerprint of `LeaseView`. */
interface Term {
  readonly view: string;
  readonly leases: Map<NamespaceId, Map<StoreName, Lease>>;
}

/** This store as a reader: asks the other replicas for leases with each tick, in the namespaces that its region reads locally. */
export class HeldLeases {
  readonly #context: NodeContext;
  readonly #view: LeaseView;
  readonly #random: Random;
  readonly #isSlow: () => boolean;
  #run: string | undefined;
  #term: Term | undefined;
  #isStopped = false;

  constructor(context: NodeContext, view: LeaseView, random: Random, isSlow: () => boolean) {
    this.#isSlow = isSlow;
    this.#context = context;
    this.#view = view;
    this.#random = random;
  }

  onTick(): void {
    const { catalog, self, peers, localStore, store, log } = this.#context;
    const wanted = catalog
      .all()
      .filter((namespace) => readsLocallyIn(namespace, self.region) && replicasPerRegion(namespace, self.region) > 0);
    // A store that takes no writes, or is slow with them, would hold up those of all others.
    const view =
      wanted.length === 0 || this.#isStopped || localStore.failure !== undefined || this.#isSlow()
        ? undefined
        : this.#view.fingerprint();
    if (view !== this.#term?.view) this.drop();
    if (view === undefined) return;
    if (store.shared && store.note(SHARED_LEASES_NOTE) === undefined) {
      inBackground(log, 'noting leases', store.replaceNote(SHARED_LEASES_NOTE, undefined, '[]'));
      return;
    }
    this.#term ??= { view, leases: new Map() };
    for (const id of this.#term.leases.keys()) if (!wanted.some((one) => one.id === id)) this.#term.leases.delete(id);
    for (const peer of peers.all()) {
      const there = wanted.filter((namespace) => replicasPerRegion(namespace, peer.region) > 0);
      if (there.length > 0 && !peers.sharesStore(peer)) void this.#ask(peer, there, this.#term);
    }
  }

  async #ask({ node, storeName: grantor }: Peer, namespaces: readonly Namespace[], term: Term): Promise<void> {
    const { calls, clock, store } = this.#context;
    const ids = namespaces.map(({ id }) => id);
    // Another process of a shared store may have met a new disk since this one has read the notes.
    const askedAtMs = store.shared?.notesAsOfMs ?? clock.monotonicMs();
    const numbers = await calls
      .call(node, 'lease', LEASE_HELD_MS, this.#callFor(term.view, ids), leaseResult)
      .catch(() => []);
    const untilMs = askedAtMs + LEASE_HELD_MS;
    if (term !== this.#term) return;
    for (const [at, id] of ids.entries()) {
      const number = numbers[at];
      if (!number) continue;
      const leases = term.leases.get(id) ?? new Map<StoreName, Lease>();
      term.leases.set(id, leases);
      const held = leases.get(grantor);
      if (held?.number === number) held.untilMs = Math.max(held.untilMs, untilMs);
      else leases.set(grantor, { grantor, number, untilMs });
    }
  }

  #callFor(view: string, namespaces: readonly NamespaceId[]): LeaseCall {
    this.#run ??= this.#random.id(16);
    return [LEASE, this.#context.store.id, this.#run, view, namespaces];
  }

  /** Whether this store has asked for leases. */
  get isReader(): boolean {
    return this.#term !== undefined;
  }

  /** The leases that run now. */
  in(namespace: NamespaceId): readonly Lease[] {
    const nowMs = this.#context.clock.monotonicMs();
    return [...(this.#term?.leases.get(namespace)?.values() ?? [])].filter(({ untilMs }) => untilMs > nowMs);
  }

  /** From now on, nothing is read with the leases that were asked for so far. */
  drop(): void {
    this.#term = undefined;
  }

  /** Gives up the leases, so that writes do not wait until they have run out. */
  stop(): void {
    const { calls, peers } = this.#context;
    this.#isStopped = true;
    if (!this.#term) return;
    this.drop();
    for (const { node } of peers.all())
      calls.call(node, 'lease', LEASE_HELD_MS, this.#callFor('', []), leaseResult).catch(() => undefined);
  }
}
