import { type RecordKey, storeNameOf } from '@meridian/core/base/ids';
import { FETCH, fetchResult } from '@meridian/core/protocol/calls';
import { EXTRA } from '@meridian/core/protocol/extra-fields';
import type { RowEntries } from '@meridian/core/protocol/message-fields';
import { EMPTY_VECTOR, sequenceIn } from '@meridian/core/record/causality/version-vector';
import { decodeStored, isReadable } from '@meridian/core/replication/stored-record';
import { CallFailed } from '../cluster/calls.ts';
import type { Peer } from '../cluster/peer.ts';
import type { RunningRequest } from '../runtime/deadline.ts';
import type { NodeContext } from '../store/context.ts';
import { changedSinceRead, type KeyAccess } from '../store/next-record.ts';
import { type DeciderContext, decidersIn } from './deciders.ts';
import { FETCH_MS, mayLagNeighbours, mergeFetched, untilNeighboursAreMet } from './neighbours.ts';

type Dependencies = DeciderContext & Pick<NodeContext, 'calls' | 'clock' | 'lifecycle'>;

/** An update between its announcement and its commit. */
interface Announced {
  readonly keys: readonly RecordKey[];
  isOvertaken: boolean;
}

/** A neighbour that has stepped aside is either leaving, and answers at once, or has a stalled disk. */
const NOT_SERVING_MS = 50;

/**
 * Keeps updates right while the role of decider passes from one running store to another: in a restart, and in a change of the layout.
 * Nodes learn of that at different moments, so both stores get updates for a while.
 *
 * Each of them announces an update to all its neighbours before it commits. A neighbour first finishes the commits that it has begun,
 * gives up those of the same keys that it has only announced, and answers with its records. So of two updates, at least one sees the other
 * or is given up, and begins again. Stores that cannot reach each other still both decide.
 */
export class Handover {
  readonly #context: Dependencies;
  readonly #announced = new Set<Announced>();
  readonly #committing = new Set<Promise<unknown>>();

  constructor(context: Dependencies) {
    this.#context = context;
  }

  /** Runs `store`, which commits an update of keys that have several replicas in the region. @throws CONDITION_FAILED */
  async commit<Result>(
    all: readonly KeyAccess[],
    request: RunningRequest,
    store: () => Promise<Result>,
  ): Promise<Result> {
    const keys = all.map(({ key }) => key);
    const first = keys[0] as RecordKey;
    if (keys.some((key) => mayLagNeighbours(this.#context, key))) {
      const announced = { keys, isOvertaken: false };
      this.#announced.add(announced);
      try {
        await this.#announce(keys, request);
        await this.#refuseIfStale(all);
      } finally {
        this.#announced.delete(announced);
      }
      if (announced.isOvertaken) throw changedSinceRead(first);
    }
    // The next decider may have begun as soon as this node has said that it stops.
    if (this.#context.lifecycle.isStopping && this.#neighboursOf(keys).length > 0) throw changedSinceRead(first);
    const committing = store();
    this.#committing.add(committing);
    return await committing.finally(() => this.#committing.delete(committing));
  }

  /** Resolves once this store's records have every update that it will commit without knowing of the announced one. */
  onAnnounced(keys: readonly RecordKey[]): Promise<unknown> {
    const named = new Set(keys);
    for (const announced of this.#announced)
      if (announced.keys.some((key) => named.has(key))) announced.isOvertaken = true;
    return Promise.allSettled(this.#committing);
  }

  #neighboursOf(keys: readonly RecordKey[]): readonly Peer[] {
    const { peers, self } = this.#context;
    const stores = new Set(
      keys.flatMap((key) => decidersIn(this.#context, key, self.region).map(({ store }) => store)),
    );
    return [...stores]
      .flatMap((store) => (store === self.store ? [] : (peers.ofStore(store) ?? [])))
      .filter((peer) => peers.isLive(peer) && !peers.isQuiet(peer) && !peers.isRetired(peer));
  }

  async #announce(keys: readonly RecordKey[], request: RunningRequest): Promise<void> {
    const { calls } = this.#context;
    const ask = ({ node, isServing }: Peer): Promise<RowEntries> => {
      const timeoutMs = Math.ceil(Math.min(isServing ? FETCH_MS : NOT_SERVING_MS, request.deadline.leftMs / 4));
      return calls
        .call(node, request.requestId, timeoutMs, [FETCH, keys], fetchResult, [[EXTRA.isDeciding, true]])
        .catch((error: unknown) => {
          // It may be deciding. If it is gone, the next attempt no longer asks it.
          if (isServing && error instanceof CallFailed) throw changedSinceRead(keys[0] as RecordKey);
          return [];
        });
    };
    await untilNeighboursAreMet(this.#context, keys, request);
    await mergeFetched(this.#context, await Promise.all(this.#neighboursOf(keys).map(ask)), request);
  }

  /** The store's own check heeds only its own writes. Here those of its whole region count. */
  async #refuseIfStale(all: readonly KeyAccess[]): Promise<void> {
    const { localStore, peers, self } = this.#context;
    const checked = all.filter(({ update }) => update);
    const records = await localStore.readAllBytes(checked.map(({ key }) => key));
    for (const [at, { key, context }] of checked.entries()) {
      const bytes = records[at];
      for (const [store, sequence] of (bytes && isReadable(bytes) && decodeStored(bytes)?.vector) || EMPTY_VECTOR)
        if (
          peers.ofStore(storeNameOf(store))?.region === self.region &&
          sequence > sequenceIn(context?.vector ?? EMPTY_VECTOR, store)
        )
          throw changedSinceRead(key);
    }
  }
}
