import { MeridianError } from '@meridian/core/base/errors';
import type { StoreName } from '@meridian/core/base/ids';
import type { Call } from '@meridian/core/protocol/calls';
import { pollUntil } from '../runtime/timing.ts';
import type { StartedRefill } from '../service/replication.ts';
import type { RequestOptions } from '../service/request.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import type { StoreIdentity } from '../store/identity/identity.ts';
import { rethrowAsMeridianError } from '../store/store-errors.ts';
import type { Disputes } from './disputes.ts';
import type { DropPreviews } from './drop-preview.ts';
import { conflict, liveNodeOf, sendRequest, withHalfTimeout } from './store-requests.ts';

type Dependencies = ClusterView &
  Pick<NodeContext, 'bootstrap' | 'calls' | 'clock' | 'incompleteStores' | 'placement' | 'status'>;

export type RefillIdentity = Pick<StoreIdentity, 'takeNewIdForRefill' | 'takeNewIdForOldRows'>;

/**
 * Implements `meridian layout refill`, `keep-rows` and `drop-restored`, which repair a store with missing or old rows:
 * the store takes a new id, and is bootstrapped again in place.
 * The store cannot vote meanwhile, so two stores must never do this concurrently. A node first marks itself as starting, and
 * then asks all other nodes. So if two nodes start together, at least one of them detects the other. A store with a
 * mismatch asks nobody: it has no vote to lose, and two such stores would wait for each other forever.
 */
export class Refills {
  readonly #context: Dependencies;
  readonly #identity: RefillIdentity;
  readonly #disputes: Pick<Disputes, 'clearOwnAccusations'>;
  readonly #previews: Pick<DropPreviews, 'findsNothing'>;
  #starting: Promise<void> | undefined;

  constructor(
    context: Dependencies,
    identity: RefillIdentity,
    disputes: Pick<Disputes, 'clearOwnAccusations'>,
    previews: Pick<DropPreviews, 'findsNothing'>,
  ) {
    this.#context = context;
    this.#identity = identity;
    this.#disputes = disputes;
    this.#previews = previews;
  }

  start(store: string, options: RequestOptions): Promise<StartedRefill> {
    return this.#startAt(store as StoreName, () => this.startHere(options), { kind: 'startRefill' }, options);
  }

  keepRows(store: string, options: RequestOptions): Promise<StartedRefill> {
    return this.#startAt(store as StoreName, () => this.keepRowsHere(options), { kind: 'keepOldRows' }, options);
  }

  dropRestored(store: string, options: RequestOptions): Promise<StartedRefill> {
    return this.#startAt(store as StoreName, () => this.dropRestoredHere(options), { kind: 'dropOldRows' }, options);
  }

  /** Calls `startHere` if `store` is this node's. Otherwise sends `call`, which makes a node of that store run it. */
  async #startAt(
    store: StoreName,
    startHere: () => Promise<void>,
    call: Call<'startRefill' | 'keepOldRows' | 'dropOldRows'>,
    options: RequestOptions,
  ): Promise<StartedRefill> {
    if (store === this.#context.self.store) {
      await startHere();
      return { store };
    }
    const peer = liveNodeOf(this.#context, store);
    await sendRequest(this.#context, peer, call, options);
    return { store };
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

  async dropRestoredHere(options: RequestOptions): Promise<void> {
    const { bootstrap, self, status } = this.#context;
    // A repeated request finds a refill running that trusts no row.
    if (bootstrap.refillStartSequence === 0 && !status.hasMismatch) return;
    if (this.#starting || !bootstrap.isBootstrapped()) throw mustWaitFor([self.store]);
    await this.#startOnce(async () => {
      this.#ensureOtherStore();
      await this.#ensureOthersVote(withHalfTimeout(options));
      // At the store that lacks the disputed keys, the refill would copy them, and so revive them if they were deleted.
      if (!status.hasMismatch && (await this.#previews.findsNothing(withHalfTimeout(options))))
        throw conflict(
          `The store ${self.store} has no key that all other replicas lack, so nothing was changed. "meridian status" names the store that has such keys.`,
        );
      // This comes first, because the refill removes no key for its absence from an incomplete store. If the refill
      // then fails to start, the next comparison renews the accusations.
      await this.#disputes.clearOwnAccusations(options);
      await this.#renew(() => this.#identity.takeNewIdForOldRows(false), options);
    });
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
    const others = [...peers.all()].filter((peer) => peers.isLive(peer) && peer.isServing && !peers.sharesStore(peer));
    // The call fails if that peer cannot vote, or is starting a refill too.
    await Promise.all(
      others.map((peer) => sendRequest(this.#context, peer, { kind: 'ensureVoting' }, withHalfTimeout(options))),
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
}

function mustWaitFor(stores: readonly StoreName[]): MeridianError {
  return conflict(
    `A refill needs all other stores, but these are down, starting or being refilled: ${stores.join(', ')}. Try again when they are serving.`,
  );
}
