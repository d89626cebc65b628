import type { RecordKey } from '@meridian/core/base/ids';
import { PendingBatch } from '@meridian/core/base/pending-batch';
import { BATCHED_CALLS_MAX } from '@meridian/core/protocol/calls/eventual';
import { CallFailed } from '../cluster/calls.ts';
import type { Peer } from '../cluster/peer.ts';
import type { RunningRequest } from '../runtime/deadline.ts';
import type { NodeContext } from '../store/context.ts';
import { mergeFetched } from './neighbours.ts';

export type AnnouncementContext = Pick<
  NodeContext,
  'appliedSequences' | 'calls' | 'catalog' | 'clock' | 'localStore' | 'status' | 'store'
>;

/** The keys that are announced to one neighbour in one call. */
interface Group {
  readonly peer: Peer;
  readonly timeoutMs: number;
  /** The first of the requests that share the call. */
  readonly request: RunningRequest;
  readonly keys: Set<RecordKey>;
  readonly responded: PromiseWithResolvers<boolean>;
}

/**
 * Sends the announcements of `Handover`. While a replica is down, the decider announces every write, so those of one
 * event loop iteration share a call. An announcement is a `fetch` of the keys' rows, marked `isDeciding`.
 */
export class Announcements {
  readonly #context: AnnouncementContext;
  readonly #groups = new PendingBatch<Map<string, Group>>({
    create: () => new Map(),
    schedule: (send) => this.#context.clock.soon(send),
    send: (groups) => {
      for (const group of groups.values()) group.responded.resolve(this.#send(group));
    },
  });

  constructor(context: AnnouncementContext) {
    this.#context = context;
  }

  /**
   * Merges the neighbour's records of the keys into this store. Returns whether the neighbour has responded in time.
   * @throws if this store cannot write the records
   */
  announce(peer: Peer, keys: readonly RecordKey[], timeoutMs: number, request: RunningRequest): Promise<boolean> {
    const name = `${peer.node} ${timeoutMs}`;
    // The keys of one step stay in one call, so that their rows are merged together.
    if ((this.#groups.current?.get(name)?.keys.size ?? 0) + keys.length > BATCHED_CALLS_MAX) this.#groups.flush();
    const group = this.#groups.open().getOrInsertComputed(name, () => ({
      peer,
      timeoutMs,
      request,
      keys: new Set(),
      responded: Promise.withResolvers(),
    }));
    for (const key of keys) group.keys.add(key);
    return group.responded.promise;
  }

  async #send({ peer, timeoutMs, request, keys }: Group): Promise<boolean> {
    const { appliedSequences, calls, catalog, status } = this.#context;
    // The neighbour omits the rows that this store's claims cover, unless this store may lack them all the same.
    const knownWrites =
      status.mayVote && !catalog.layout.isChanging ? appliedSequences.claimsIncludingOwn() : undefined;
    const rows = await calls
      .call(peer.node, request.requestId, timeoutMs, { kind: 'fetch', keys: [...keys], isDeciding: true, knownWrites })
      .catch((error: unknown) => (error instanceof CallFailed ? undefined : []));
    if (rows?.length) await mergeFetched(this.#context, [rows], request);
    return rows !== undefined;
  }
}
