import { MeridianError } from '@meridian/core/base/errors';
import type { NodeName, StoreId, StoreName } from '@meridian/core/base/ids';
import { ABSENT, absentResult } from '@meridian/core/protocol/calls';
import { EXTRA, type Extras } from '@meridian/core/protocol/extra-fields';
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

export type RefillIdentity = Pick<StoreIdentity, 'takeNewIdForRefill' | 'takeNewIdForOldRows'>;

/**
 * Implements `meridian layout refill`, which repairs a store that has lost rows: the store takes a new id, and is
 * bootstrapped again while keeping the data that it has.
 * The store cannot vote meanwhile, so two stores must never do this concurrently. A node first marks itself as starting, and
 * then asks all other nodes. So if two nodes start together, at least one of them detects the other. A store with a
 * mismatch asks nobody: it has no vote to lose, and two such stores would wait for each other forever.
 */
export class Refills implements RefillService {
  readonly #context: Dependencies;
  readonly #identity: RefillIdentity;
  #starting: Promise<void> | undefined;

  constructor(context: Dependencies, identity: RefillIdentity) {
    this.#context = context;
    this.#identity = identity;
  }

  async start(name: string, options: RequestOptions): Promise<StartedRefill> {
    const store = name as StoreName;
    await (store === this.#context.self.store
      ? this.startHere(options)
      : this.#startAt(store, [[EXTRA.refill, true]], options));
    return { store };
  }

  async keepRows(name: string, options: RequestOptions): Promise<StartedRefill> {
    const store = name as StoreName;
    await (store === this.#context.self.store
      ? this.keepRowsHere(options)
      : this.#startAt(store, [[EXTRA.keepsOldRows, true]], options));
    return { store };
  }

  async #startAt(store: StoreName, request: Extras, options: RequestOptions): Promise<void> {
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
    // A refill gives the peer's store a new id. An earlier release ignores the request, and responds with the old id.
    if ((await this.#sendRefillCall(peer, request, 'OUTCOME_UNKNOWN', options)) === idBefore && isBootstrapped)
      throw conflict(
        `${peer.node} has not begun a refill (copying its data again from the other stores). If it runs an earlier release, upgrade it first.`,
      );
  }

  /** Does nothing if the store is already being bootstrapped, so a repeated request does not restart the copy. */
  async startHere(options: RequestOptions): Promise<void> {
    const { bootstrap, status } = this.#context;
    if (!this.#starting && !bootstrap.isBootstrapped() && !status.hasMismatch) return;
    await this.#startOnce(async () => {
      this.#ensureOtherStore();
      if (status.hasMismatch) return this.#renew(() => this.#identity.takeNewIdForOldRows(false), options);
      const { id } = this.#context.store;
      await this.#ensureOthersVote(options);
      // The store may have taken a new id meanwhile, for a refill at another of its nodes.
      if (this.#context.store.id === id) await this.#renew(() => this.#identity.takeNewIdForRefill(), options);
    });
  }

  async keepRowsHere(options: RequestOptions): Promise<void> {
    const { bootstrap, self, status } = this.#context;
    if (this.#starting) throw mustWaitFor([self.store]);
    if (status.hasMismatch)
      await this.#startOnce(() => this.#renew(() => this.#identity.takeNewIdForOldRows(true), options));
    // A repeated request finds a refill running that keeps the rows.
    else if (!bootstrap.refillStartSequence)
      throw conflict(`The tables of ${self.store} match, so there is nothing to decide. See "meridian status".`);
  }

  async #startOnce(start: () => Promise<void>): Promise<void> {
    this.#starting ??= start().finally(() => {
      this.#starting = undefined;
    });
    await this.#starting;
  }

  async #renew(takeNewId: () => void, { timeoutMs }: RequestOptions): Promise<void> {
    const { clock, incompleteStores, self, status, store } = this.#context;
    const { id } = store;
    // Record the current id as *incomplete* (known to have lost rows), because the operator may know of lost rows that
    // anti-entropy has not found yet. That also tells a later restore not to trust the backups made under this id.
    await incompleteStores.add([id]).catch(rethrowAsMeridianError);
    if (store.id === id) takeNewId();
    if (!(await pollUntil(clock, Math.ceil(timeoutMs / 2), () => store.id !== id && !status.hasMismatch)))
      throw new MeridianError(
        'OUTCOME_UNKNOWN',
        `The refill of ${self.store} was requested, but did not start in time, because the store has not saved its new id yet. Check "meridian status" to see whether it is bootstrapping.`,
      );
  }

  #otherStores(): readonly StoreName[] {
    const { catalog, peers } = this.#context;
    return peers.otherStores().flatMap(([name]) => (catalog.layout.isRetiredAndAway(name) ? [] : name));
  }

  #ensureOtherStore(): void {
    const { self, status } = this.#context;
    if (this.#otherStores().length > 0) return;
    const keep = status.hasMismatch ? `, or go on with its rows: meridian layout keep-rows ${self.store}` : '.';
    throw conflict(`No other store has the data of ${self.store}. Restore it from a backup instead${keep}`);
  }

  async #ensureOthersVote(options: RequestOptions): Promise<void> {
    const { peers, self, status } = this.#context;
    if (!status.mayWrite || !status.isStoreWorking)
      throw conflict(`${self.node} is in the state "${status.state}". Resolve that first: see "meridian status".`);
    const missing = this.#otherStores().filter(
      (name) => !peers.isStoreServing(name) || !peers.bestNodeOfStore(name)?.isBootstrapped,
    );
    if (missing.length > 0) throw mustWaitFor(missing);
    const halfTimeout = { ...options, timeoutMs: Math.ceil(options.timeoutMs / 2) };
    const others = [...peers.all()].filter((peer) => peers.isLive(peer) && peer.isServing && !peers.sharesStore(peer));
    // With `false`, the call only asks for permission. It throws if that peer cannot vote, or is starting a refill too.
    await Promise.all(
      others.map((peer) => this.#sendRefillCall(peer, [[EXTRA.refill, false]], 'REPLICA_UNAVAILABLE', halfTimeout)),
    );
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
   * Sends `request` as extra fields on an ABSENT call (which asks what keys a peer lacks) with no keys. Returns the
   * peer's store id. `codeIfSent` is the error's code if the peer may have received the request.
   */
  async #sendRefillCall(
    { node }: Peer,
    request: Extras,
    codeIfSent: 'OUTCOME_UNKNOWN' | 'REPLICA_UNAVAILABLE',
    { requestId, timeoutMs }: RequestOptions,
  ): Promise<StoreId> {
    try {
      const [id] = await this.#context.calls.call(node, requestId, timeoutMs, [ABSENT, []], absentResult, request);
      return id;
    } catch (error) {
      if (!(error instanceof CallFailed)) throw error;
      const code = error.wasSent ? codeIfSent : 'REPLICA_UNAVAILABLE';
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
