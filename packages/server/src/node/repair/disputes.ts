import { MeridianError } from '@meridian/core/base/errors';
import { type RecordKey, type Sequence, type StoreId, type StoreName, storeNameOf } from '@meridian/core/base/ids';
import type { ReportedAccusation } from '@meridian/core/protocol/calls/repair';
import type { Peer } from '../cluster/peer.ts';
import { pollUntil } from '../runtime/timing.ts';
import type { Dispute } from '../service/replication.ts';
import type { RequestOptions } from '../service/request.ts';
import type { ClusterView, NodeContext } from '../store/context.ts';
import type { StoreIdentity } from '../store/identity/identity.ts';
import { openAccusations } from '../store/losses/accusations.ts';
import { rethrowAsMeridianError } from '../store/store-errors.ts';
import { sampleKeyOf } from './drop-preview.ts';
import { conflict, sendRequest, withHalfTimeout } from './store-requests.ts';

type Dependencies = ClusterView & Pick<NodeContext, 'calls' | 'clock' | 'incompleteStores' | 'status'>;
export type DisputeIdentity = Pick<StoreIdentity, 'takeNewIdToClearAccusation'>;

const ONE_ROW = { rowsMax: 1, bytesMax: 1 };

/** Shows operators the accusations of all stores (`store/losses/accusations.ts`), and clears the wrong ones. */
export class Disputes {
  readonly #context: Dependencies;
  readonly #identity: DisputeIdentity;

  constructor(context: Dependencies, identity: DisputeIdentity) {
    this.#context = context;
    this.#identity = identity;
  }

  async list(options: RequestOptions): Promise<readonly Dispute[]> {
    const reports = await Promise.all([
      this.ownAccusations().then((accusations) => [this.#context.self.store, accusations] as const),
      ...this.#servingPeers().map(async (peer) => [peer.storeName, await this.#accusationsOf(peer, options)] as const),
    ]);
    return reports.flatMap(([store, accusations]) =>
      accusations.map(({ accused, keys, sampleKeys }) => ({
        store,
        missingAt: storeNameOf(accused),
        keys,
        samples: sampleKeys.map(sampleKeyOf),
      })),
    );
  }

  /** A store with a mismatch cannot read its rows, and its evidence ends with the mismatch. */
  async ownAccusations(): Promise<readonly ReportedAccusation[]> {
    if (!this.#context.status.isStoreReachable) return [];
    return Promise.all(
      openAccusations(this.#context).map(async ({ accused, keys, samples }) => {
        const sampleKeys = await Promise.all(samples.map((sequence) => this.#keysAt(sequence)));
        return { accused, keys, sampleKeys: sampleKeys.flat() };
      }),
    );
  }

  /** None if the key has been written or removed since. */
  async #keysAt(sequence: Sequence): Promise<readonly RecordKey[]> {
    const { rows } = await this.#context.store
      .changes((sequence - 1) as Sequence, ONE_ROW)
      .catch(rethrowAsMeridianError);
    return rows.filter((row) => row.sequence === sequence).map(({ key }) => key);
  }

  /**
   * Clears the stores that only this store accuses. A store that another one accuses too may really have lost rows, so
   * it stays incomplete.
   * @throws LAYOUT_CONFLICT, REPLICA_UNAVAILABLE, OUTCOME_UNKNOWN
   */
  async clearOwnAccusations(options: RequestOptions): Promise<void> {
    const { incompleteStores } = this.#context;
    const peers = this.#servingPeers();
    const reports = await Promise.all(peers.map((peer) => this.#accusationsOf(peer, withHalfTimeout(options))));
    const accusedByOthers = reports.flat().map(({ accused }) => accused);
    const accusedHere = openAccusations(this.#context).map(({ accused }) => accused);
    const toClear = peers.filter(
      ({ storeId }) => incompleteStores.has(storeId) && !accusedByOthers.includes(storeId as StoreId),
    );
    // Such a store would stay incomplete, so its lack of a key would prove nothing, and the refill might remove none.
    const unexplained = toClear.find(({ storeId }) => !accusedHere.includes(storeId as StoreId));
    if (unexplained) throw unexplainedError(unexplained.storeName, this.#context.self.store);
    await Promise.all(toClear.map((peer) => this.#clear(peer, withHalfTimeout(options))));
  }

  async #clear(peer: Peer, options: RequestOptions): Promise<void> {
    const accused = peer.storeId as StoreId;
    await sendRequest(this.#context, peer, { kind: 'clearAccusation', accused }, options);
  }

  /** Handles the request of a peer's `clearOwnAccusations`. */
  async clearHere(accused: StoreId, { timeoutMs }: RequestOptions): Promise<void> {
    const { clock, self, status, store } = this.#context;
    if (store.id !== accused) return;
    if (!status.mayVote) throw conflict(`${self.node} is in the state "${status.state}". Resolve that first.`);
    this.#identity.takeNewIdToClearAccusation();
    if (!(await pollUntil(clock, timeoutMs / 2, () => store.id !== accused && status.mayVote)))
      throw new MeridianError('OUTCOME_UNKNOWN', `${self.node} has not saved its new id yet. Try again.`);
  }

  #servingPeers(): readonly Peer[] {
    const { peers } = this.#context;
    return peers.otherStores().flatMap(([name]) => (peers.isStoreServing(name) && peers.bestNodeOfStore(name)) || []);
  }

  async #accusationsOf(peer: Peer, options: RequestOptions): Promise<readonly ReportedAccusation[]> {
    const { accusations } = await sendRequest(this.#context, peer, { kind: 'accusations' }, options);
    return accusations;
  }
}

function unexplainedError(accused: StoreName, here: StoreName): MeridianError {
  return conflict(
    `The store ${accused} is incomplete, but no store has recorded which keys it lacks. Run "POST /replicate/sync" at a node of ${here}, and try again.`,
  );
}
