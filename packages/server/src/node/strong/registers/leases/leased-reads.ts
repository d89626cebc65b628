import type { RecordKey } from '@meridian/core/base/ids';
import { canServeRead, witnessesOfRead } from '@meridian/core/consensus/paxos/local-read';
import type { ReadEvidence } from '@meridian/core/consensus/paxos/operation';
import type { Deadline } from '../../../runtime/deadline.ts';
import type { NodeContext } from '../../../store/context.ts';
import type { DurableAcceptor } from '../durable-acceptor.ts';
import type { Proposer, RegisterOutcome } from '../proposer.ts';
import type { ConfirmedKeys } from './confirmed-keys.ts';
import type { HeldLeases, Lease } from './held-leases.ts';

type Dependencies = Pick<NodeContext, 'clusterClock' | 'incompleteStores' | 'metrics' | 'store'>;

interface Collaborators {
  readonly proposer: Proposer;
  readonly acceptor: DurableAcceptor;
  /** The read leases that this store holds. */
  readonly heldLeases: HeldLeases;
  /** The keys that may be read locally under those leases. */
  readonly confirmed: ConfirmedKeys;
}

/**
 * Linearizable reads: from this store's own row if read leases allow it, else from a majority. A lease is another
 * replica's promise to make writers wait for this store. It says nothing about earlier writes, so a key is read locally
 * only after a quorum read or a write has *confirmed* it under the same leases (docs/internals/registers.md).
 */
export class LeasedReads {
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
  }

  /**
   * Reads a register linearizably, from the local row if a lease allows it.
   * @throws QUORUM_UNAVAILABLE
   */
  read(key: RecordKey, requestId: string, deadline: Deadline): Promise<RegisterOutcome> {
    const { heldLeases, proposer } = this.#collaborators;
    // A lease covers later writes, but not a row that has vanished since it was confirmed.
    if (this.#context.incompleteStores.includesThisStore) return proposer.read(key, requestId, deadline);
    heldLeases.onRead(key);
    return heldLeases.hasRequestedLeases
      ? this.#readLeased(key, requestId, deadline)
      : proposer.read(key, requestId, deadline);
  }

  async #readLeased(key: RecordKey, requestId: string, deadline: Deadline): Promise<RegisterOutcome> {
    const { acceptor, confirmed, proposer } = this.#collaborators;
    const { clusterClock, metrics, store } = this.#context;
    const leases = confirmed.leasesFor(key);
    const confirmation = confirmed.findConfirmation(key, leases);
    const row = confirmation && (await acceptor.readState(key).catch(() => undefined));
    // The row's value must be known to be chosen, unexpired, and no older than the ballot that was confirmed.
    // The leases must also cover it, because a lease may be limited to the values that certain stores have written.
    if (row && canServeRead(row, confirmation.ballot, clusterClock.wallMs())) {
      const value = row.accepted?.value ?? null;
      if (confirmed.doLeasesCoverValue(key, confirmation.leases, value)) {
        confirmed.markRecentlyUsed(key);
        metrics.readsByLease += 1;
        return { value, store: store.id, rounds: 0, asked: 1, answered: 1, hops: [], isByLease: true };
      }
    }
    const result = await proposer.read(key, requestId, deadline);
    // `readEvidence` has the replies and the ballot on which the quorum read's result rests.
    if (result.readEvidence && confirmed.doLeasesCoverValue(key, leases, result.value))
      void this.#confirm(key, result.readEvidence, leases, requestId);
    return result;
  }

  /**
   * After a quorum read, allows later reads of the key to be local. A *witness* is a replica that had accepted nothing
   * newer than the read's result. This store and the witnesses that granted `leases` must form a quorum. If the read's
   * replies are too few for that, the granting replicas that have not replied are asked in the background.
   */
  async #confirm(
    key: RecordKey,
    { queries, ballot }: ReadEvidence,
    leases: readonly Lease[],
    requestId: string,
  ): Promise<void> {
    const { confirmed, proposer } = this.#collaborators;
    if (confirmed.confirm(key, { ballot, leases }, witnessesOfRead(queries, ballot))) return;
    const grantors = leases.map(({ grantor }) => grantor);
    const allQueries = await proposer.queryRemaining(key, queries, grantors, requestId);
    confirmed.confirm(key, { ballot, leases }, witnessesOfRead(allQueries, ballot));
  }
}
