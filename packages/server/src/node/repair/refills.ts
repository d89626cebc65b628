import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName, StoreId, StoreName } from '@meridian/core/base/ids';
import { ABSENT, absentResult } from '@meridian/core/protocol/calls';
import { EXTRA } from '@meridian/core/protocol/extra-fields';
import { CallFailed } from '../cluster/calls.ts';
import type { Peer } from '../cluster/peer.ts';
import { pollUntil } from '../runtime/timing.ts';
import type { RefillService, StartedRefill } from '../service/replication.ts';
import type { RequestOptions } from '../service/request.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import type { StoreIdentity } from '../store/identity/identity.ts';
import { rethrowAsMeridianError } from '../store/store-errors.ts';

type Dependencies = ClusterView &
  Pick<NodeContext, 'bootstrap' | 'calls' | 'clock' | 'incompleteStores' | 'placement' | 'status'>;

/**
 * Implements `meridian layout refill`, which repairs a store that has lost rows: the store takes a new id, and is
 * bootstrapped again while keeping the data that it has.
 * The store cannot vote meanwhile, so two stores must never do this concurrently. A node first marks itself as starting, and
 * then asks all other nodes. So if two nodes start together, at least one of them detects the other.
 */
export class Refills implements RefillService {
  readonly #context: Dependencies;
  readonly #identity: Pick<StoreIdentity, 'takeNewIdForRefill'>;
  #starting: Promise<void> | undefined;

  constructor(context: Dependencies, identity: Pick<StoreIdentity, 'takeNewIdForRefill'>) {
    this.#context = context;
    this.#identity = identity;
  }

  async start(name: string, options: RequestOptions): Promise<StartedRefill> {
    const store = name as StoreName;
    await (store === this.#context.self.store ? this.startHere(options) : this.#startAt(store, options));
    return { store };
  }

  async #startAt(store: StoreName, options: RequestOptions): Promise<void> {
    const { peers } = this.#context;
    const peer = peers.bestNodeOfStore(store);
    if (!peer) {
      const truncatedName = store.slice(0, 64);
      const storeOfNamedNode = this.#context.placement.node(truncatedName as NodeName)?.store;
      const advice = storeOfNamedNode
        ? `The node of that name uses the store ${storeOfNamedNode}.`
        : 'See "meridian layout show".';
      throw new MeridianError('INVALID_BODY', `The cluster has no store "${truncatedName}". ${advice}`, {
        store: truncatedName,
      });
    }
    if (!peers.isLive(peer)) throw conflict(`The store ${store} cannot be reached. Start its node first.`);
    const { storeId: idBefore, isBootstrapped } = peer;
    // `true` tells the peer to start its refill, which gives its store a new id. Nodes of 0.9.0 and earlier ignore the
    // request, and respond with the old id.
    if ((await this.#sendRefillCall(peer, true, options)) === idBefore && isBootstrapped)
      throw conflict(
        `${peer.node} has not begun a refill (copying its data again from the other stores). If it runs 0.9.0 or earlier, upgrade it first.`,
      );
  }

  /** Does nothing if the store is already being bootstrapped, so a repeated request does not restart the copy. */
  async startHere(options: RequestOptions): Promise<void> {
    if (!this.#starting && !this.#context.bootstrap.isBootstrapped()) return;
    this.#starting ??= this.#start(options).finally(() => {
      this.#starting = undefined;
    });
    await this.#starting;
  }

  async #start(options: RequestOptions): Promise<void> {
    const { clock, incompleteStores, peers, self, store } = this.#context;
    const { id } = store;
    const halfTimeout = { ...options, timeoutMs: Math.ceil(options.timeoutMs / 2) };
    this.#ensurePossible();
    const others = [...peers.all()].filter((peer) => peers.isLive(peer) && peer.isServing && !peers.sharesStore(peer));
    // With `false`, the call only asks for permission. It throws if that peer cannot vote, or is starting a refill too.
    await Promise.all(others.map((peer) => this.#sendRefillCall(peer, false, halfTimeout)));
    // Record the current id as *incomplete* (known to have lost rows), because the operator may know of lost rows that
    // anti-entropy has not found yet. That also tells a later restore not to trust the backups made under this id.
    await incompleteStores.add([id]).catch(rethrowAsMeridianError);
    if (store.id === id) this.#identity.takeNewIdForRefill();
    if (!(await pollUntil(clock, halfTimeout.timeoutMs, () => store.id !== id)))
      throw new MeridianError(
        'OUTCOME_UNKNOWN',
        `The refill of ${self.store} was requested, but did not start in time, because the store has not saved its new id yet. Check "meridian status" to see whether it is bootstrapping.`,
      );
  }

  #ensurePossible(): void {
    const { catalog, peers, self, status } = this.#context;
    const others = peers.otherStores().flatMap(([name]) => (catalog.layout.isRetiredAndAway(name) ? [] : name));
    if (others.length === 0)
      throw conflict(`No other store has the data of ${self.store}. Restore it from a backup instead.`);
    if (!status.mayWrite || !status.isStoreWorking)
      throw conflict(`${self.node} is in the state "${status.state}". Resolve that first: see "meridian status".`);
    const missing = others.filter(
      (name) => !peers.isStoreServing(name) || !peers.bestNodeOfStore(name)?.isBootstrapped,
    );
    if (missing.length > 0) throw mustWaitFor(missing);
  }

  /**
   * Handles the check by a peer that is about to refill its store.
   * @throws LAYOUT_CONFLICT
   */
  ensureVoting(): void {
    const { self, status } = this.#context;
    if (this.#starting || !status.mayVote) throw mustWaitFor([self.store]);
  }

  /**
   * With `isStart`, makes the peer refill its own store. Otherwise asks whether this store may start a refill, which
   * the peer checks with `ensureVoting`. Both requests are an extra field on an ABSENT call (which asks what keys a
   * peer lacks) with no keys. Returns the peer's store id.
   */
  async #sendRefillCall({ node }: Peer, isStart: boolean, { requestId, timeoutMs }: RequestOptions): Promise<StoreId> {
    try {
      const [id] = await this.#context.calls.call(node, requestId, timeoutMs, [ABSENT, []], absentResult, [
        [EXTRA.refill, isStart],
      ]);
      return id;
    } catch (error) {
      if (!(error instanceof CallFailed)) throw error;
      const code = isStart && error.wasSent ? 'OUTCOME_UNKNOWN' : 'REPLICA_UNAVAILABLE';
      throw new MeridianError(code, `${node} did not respond. Check "meridian status", and try again.`, { node });
    }
  }
}

function mustWaitFor(stores: readonly StoreName[]): MeridianError {
  return conflict(
    `A refill needs all other stores, but these are down, starting or being refilled: ${stores.join(', ')}. Try again when they are serving.`,
  );
}

function conflict(detail: string): MeridianError {
  return new MeridianError('LAYOUT_CONFLICT', detail);
}
