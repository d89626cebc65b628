import { namespaceIdOf, type RecordKey } from '@meridian/core/base/ids';
import { decodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { compareBallots } from '@meridian/core/consensus/paxos/ballot';
import type { Proposal, RegisterValue } from '@meridian/core/consensus/paxos/register';
import { nullIfPlaceholder } from '@meridian/core/consensus/transactions/markers';
import { isFreshEnough } from '../../routing/freshness.ts';
import type { ReadOutcome, ServedBy } from '../../routing/outcomes.ts';
import {
  readElsewhereIfCorrupt,
  readFromBootstrappedReplica,
  readFromNearestReplica,
  readLocalFirst,
} from '../../routing/replica-reads.ts';
import type { RunningRequest } from '../../runtime/deadline.ts';
import { CHOSEN_VALUE_DELAY_MS_MAX } from '../../runtime/limits.ts';
import type { ClusterView, NodeContext } from '../../store/context.ts';
import { stalenessMs } from '../../store/freshness/staleness.ts';
import type { ChosenFlag, ChosenFlags } from './chosen/chosen-flags.ts';
import type { UnfinishedProposals } from './chosen/unfinished-proposals.ts';
import type { VisibleRegister } from './chosen/visible-register.ts';

type Dependencies = ClusterView &
  Pick<
    NodeContext,
    | 'calls'
    | 'clock'
    | 'bootstrap'
    | 'incompleteStores'
    | 'localStore'
    | 'lostKeys'
    | 'metrics'
    | 'sharedCalls'
    | 'sleeps'
  >;

export interface RelaxedReadResult {
  readonly value: RegisterValue | null;
  readonly served: ServedBy;
  /** How stale the value may be. `null` if that is unknown. */
  readonly stalenessMs: number | null;
}

/** What the node knew just before it read a register's row. */
interface KnownBefore {
  /** The key's latest chosen ballot, if it is noted in memory. The stored row may not be marked as chosen yet. */
  readonly flag: ChosenFlag | undefined;
  /** How far this store lags behind the other replicas, or `null` if unknown. Also called `behindMs` below. */
  readonly replicationLagMs: number | null;
}

/**
 * Serves reads of strong keys at level `eventual`, from the nearest replica and without a round trip to a majority. Such a read may be
 * stale, but it returns only a value that is known to be chosen, never one that was merely accepted.
 */
export class RelaxedReads {
  readonly #context: Dependencies;
  readonly #flags: ChosenFlags;
  readonly #unfinished: UnfinishedProposals;
  readonly #view: VisibleRegister;

  constructor(context: Dependencies, flags: ChosenFlags, view: VisibleRegister, unfinished: UnfinishedProposals) {
    this.#context = context;
    this.#flags = flags;
    this.#view = view;
    this.#unfinished = unfinished;
  }

  async read(key: RecordKey, request: RunningRequest): Promise<RelaxedReadResult> {
    const { catalog, localStore } = this.#context;
    // `token: null`: the replica need not have caught up with a session token.
    const read = { key, token: null, request };
    const isReplicaHere = catalog.isReplicaHere(key);
    // A store that is incomplete or still being bootstrapped may lack the key. So it asks the complete replicas first,
    // and serves the read itself only if none responds.
    const remoteOutcome = !isReplicaHere
      ? await readFromNearestReplica(this.#context, read)
      : this.#isWhole
        ? undefined
        : await readFromBootstrappedReplica(this.#context, read);
    if (remoteOutcome) return relaxedResultOf(remoteOutcome);
    const before = { flag: this.#flags.get(key), replicationLagMs: stalenessMs(this.#context, namespaceIdOf(key)) };
    try {
      const reading = localStore.readBytes(key);
      if (!(reading instanceof Promise)) return this.#resultHere(key, reading, before);
      const localResult = reading.then((bytes) => this.#resultHere(key, bytes, before));
      // If the local store is a shared database that is slow or down, this asks other replicas as well.
      return await readLocalFirst(this.#context, read, localResult, relaxedResultOf);
    } catch (error) {
      return relaxedResultOf(await readElsewhereIfCorrupt(this.#context, read, error));
    }
  }

  /**
   * Serves a read with bounded staleness from the local store. Returns `undefined` if the local store is not provably fresh enough. The
   * read is not forwarded to another single replica, because that replica could not state its staleness exactly, and asking a majority
   * takes about as long.
   */
  async readFresh(key: RecordKey, request: RunningRequest): Promise<RelaxedReadResult | undefined> {
    const { catalog } = this.#context;
    const behindMs = stalenessMs(this.#context, namespaceIdOf(key));
    if (!catalog.isReplicaHere(key) || !this.#isWhole || !isFreshEnough(behindMs, request)) return undefined;
    const result = await this.read(key, request);
    // The staleness is unknown if `read` fell back on another replica (`rounds` is above 0). It is also unknown if this
    // store may have missed a value of the key, or has accepted one that it does not know to be chosen. Such a value
    // may have been chosen long ago.
    const isStalenessKnown = result.served.rounds === 0 && !this.#unfinished.mayHaveUnfinished(key);
    return isStalenessKnown && isFreshEnough(result.stalenessMs, request) ? result : undefined;
  }

  get #isWhole(): boolean {
    return this.#context.bootstrap.isBootstrapped() && !this.#context.incompleteStores.includesThisStore;
  }

  #resultHere(key: RecordKey, bytes: Uint8Array | undefined, before: KnownBefore): RelaxedReadResult {
    const { self, metrics } = this.#context;
    metrics.readsLocal += 1;
    const served = { ...self.whoAmI(), asked: 1, answered: 1, hops: [], rounds: 0 };
    const visibleProposal = this.#visibleProposal(key, bytes, before.flag);
    // A *placeholder* is a tombstone that a transaction stores on a key without a value. Clients see no value.
    return {
      value: nullIfPlaceholder(visibleProposal?.value ?? null),
      served,
      stalenessMs: this.#stalenessMs(key, visibleProposal, before.replicationLagMs),
    };
  }

  /** How stale the returned value may be. This is the store's lag, unless the node knows of a later value that it has not received. */
  #stalenessMs(key: RecordKey, visibleProposal: Proposal | undefined, behindMs: number | null): number | null {
    // The staleness is unknown if the row has a transaction's pending write (`intent.next`), which may have committed
    // long ago. The same holds if this store may have missed a later value.
    if (
      visibleProposal?.value?.markers?.intent?.next ||
      this.#unfinished.mayHaveMissedLaterValue(key, visibleProposal?.ballot)
    )
      return null;
    // `flag` has the latest ballot known to be chosen. If its value has not arrived here yet, add the time that
    // replication may take to deliver it (`CHOSEN_VALUE_DELAY_MS_MAX`).
    const flag = this.#flags.get(key);
    const isValueInTransit = flag && (!visibleProposal || compareBallots(visibleProposal.ballot, flag.ballot) < 0);
    return isValueInTransit && behindMs !== null ? behindMs + CHOSEN_VALUE_DELAY_MS_MAX : behindMs;
  }

  /**
   * The chosen proposal that the read returns (`committed`). If the row has `accepted` a later one whose outcome is
   * unknown, that one is tracked, so that this node completes its Paxos round in the background if necessary.
   */
  #visibleProposal(
    key: RecordKey,
    bytes: Uint8Array | undefined,
    before: ChosenFlag | undefined,
  ): Proposal | undefined {
    if (!bytes) return undefined;
    const { accepted, committed } = this.#view.visibleState(key, decodeRegister(bytes), before);
    if (accepted && accepted !== committed) this.#unfinished.trackDiscovered(key, accepted.ballot);
    return committed;
  }
}

/** Converts the response of another replica, which sends the chosen value as a record with one sibling. */
function relaxedResultOf({ record, stalenessMs: behindMs, ...served }: ReadOutcome): RelaxedReadResult {
  const sibling = record?.siblings[0];
  const value = sibling ? { ...sibling, version: sibling.dot.sequence, writer: sibling.dot.store, requests: [] } : null;
  return { value, served, stalenessMs: behindMs };
}
