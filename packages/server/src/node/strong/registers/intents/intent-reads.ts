// Reads strong keys that a transaction may be writing. Numbered rules are those of docs/internals/transactions.md.
//
// An *attempt* is one try to commit a transaction. It stores an *intent* (a provisional write) on each of its keys. It
// has committed once all its intents are chosen, and is *dropped* if that can no longer happen. No single record holds
// that outcome, so a reader that finds an intent must look at the attempt's other keys.
//
// After a commit, each intent is *resolved*: it becomes the key's value, and leaves a commit marker as proof for the
// other keys. Intents and commit markers are both called *markers*. Finally the attempt is *cleaned up*: all its
// markers are removed.

import { namespaceIdOf, plainKeyOf, type RecordKey, recordKey } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import { isAbsent, type RegisterValue, type TransactionAttempt } from '@meridian/core/consensus/paxos/register';
import {
  applyCommittedIntent,
  hasIntent,
  hasMarker,
  isCommitted,
  NO_MARKERS,
} from '@meridian/core/consensus/transactions/markers';
import type { Call, Result } from '@meridian/core/protocol/calls';
import type { ReportedOutcome } from '@meridian/core/protocol/calls/consensus';
import { forwardRead } from '../../../routing/forward.ts';
import type { Deadline } from '../../../runtime/deadline.ts';
import { noReplicaHere } from '../../../runtime/errors.ts';
import type { NodeContext } from '../../../store/context.ts';
import { withSharedStoreTimeout } from '../../../store/health/readiness.ts';
import {
  entriesToStartRemovalCount,
  readFloorForKey,
  removalCountOf,
} from '../../../store/metadata/register-floors.ts';
import type { DurableAcceptor } from '../durable-acceptor.ts';
import type { LeasedReads } from '../leases/leased-reads.ts';
import type { OperationCall } from '../proposing/operation-run.ts';
import type { AttemptDecider } from './decisions.ts';
import type { IntentProposer } from './intent-proposer.ts';
import type { StatusCache } from './status-cache.ts';

type Dependencies = Pick<
  NodeContext,
  | 'bootstrap'
  | 'calls'
  | 'catalog'
  | 'clock'
  | 'clusterClock'
  | 'localStore'
  | 'metrics'
  | 'peers'
  | 'self'
  | 'status'
  | 'store'
>;

/** What the nearest replica of a key knows without asking others. */
export interface PeekResult {
  /** The last value that the replica knows to be chosen. */
  readonly value: RegisterValue | null;
  /** The number of the highest Paxos ballot that the replica has promised. */
  readonly promisedRound: number;
  /**
   * For a key without a value: a stamp that changes whenever the replica agrees to garbage-collect a row of the
   * namespace. If two reads return the same stamp, the key was not created and removed in between. `null` if the key
   * has a value, no stamp was requested, or the replica cannot provide one.
   */
  readonly removalStamp: string | null;
}

/** Adds the last value that the replica has accepted, which may have the intent of an attempt that has since committed. */
type PeekedHere = PeekResult & { readonly accepted: RegisterValue | null };

interface Collaborators {
  readonly reads: LeasedReads;
  readonly acceptor: DurableAcceptor;
  readonly intentProposer: IntentProposer;
  readonly decisions: AttemptDecider;
  readonly statusCache: StatusCache;
}

/**
 * Reads registers locally or at the nearest replica, and determines which value a reader sees if there is an intent. A
 * known outcome (`statusCache`) saves the reads of the other keys. Only the stores of an attempt's keys are notified of
 * the outcome, so a replica passes on the outcomes that it knows in its responses.
 */
export class IntentReads {
  readonly #context: Dependencies;
  readonly #collaborators: Collaborators;

  constructor(context: Dependencies, collaborators: Collaborators) {
    this.#context = context;
    this.#collaborators = collaborators;
  }

  /**
   * A linearizable read of the value that clients see.
   * `droppedId` names an attempt that looked dropped before the read started: it either was dropped, or had committed
   * and been cleaned up. In the second case it has no intent left. So if the read finds its intent, the attempt was
   * dropped, and the other keys need not be read.
   */
  async read(call: OperationCall, droppedId?: string): Promise<RegisterValue | null> {
    const stored = await this.readStoredValue(call);
    return droppedId !== undefined && hasIntent(stored, droppedId) ? stored : this.resolveVisibleValue(stored, call);
  }

  /**
   * Returns the value that a client sees, given that a read has just found `first` in the register. If `first` has an
   * intent, the attempt's other keys show whether it has committed (rule 6). The result may still have markers, which
   * the caller must ignore.
   */
  async resolveVisibleValue(first: RegisterValue | null, call: OperationCall): Promise<RegisterValue | null> {
    const intent = first?.markers?.intent;
    if (!first || !intent) return first;
    // `intent.next` is the value if the attempt commits. It is `undefined` if the attempt only reads this key.
    const hasCommitted = intent.next !== undefined && (await this.#hasCommitted(intent.attempt, call));
    // `hasCommitted` is false if another key lacks its marker. Either the attempt has not committed, or it has
    // committed and been cleaned up since `first` was read. Reading this key again gives the right value in both cases.
    const stored = !intent.next || hasCommitted ? first : await this.readStoredValue(call);
    const value = hasCommitted ? applyCommittedIntent(first) : stored;
    const remainingIntent = stored?.markers?.intent;
    if (!remainingIntent || !this.#hasExpired(value)) return value;
    // An expiry takes effect only once its tombstone is chosen, and no change may bypass an undecided
    // intent. So first get the attempt committed or dropped.
    await this.#collaborators.decisions.decide(remainingIntent.attempt, call);
    return this.resolveVisibleValue(await this.#collaborators.intentProposer.reproposeCurrentValue(call), call);
  }

  #hasExpired(value: RegisterValue | null): boolean {
    return !isAbsent(value) && value.expiresAtMs !== null && value.expiresAtMs <= this.#context.clusterClock.wallMs();
  }

  async #hasCommitted({ id, keys }: TransactionAttempt, call: OperationCall): Promise<boolean> {
    const { statusCache } = this.#collaborators;
    if (isCommitted(statusCache.statusOf(id))) return true;
    const [namespace, ownKey] = [namespaceIdOf(call.key), plainKeyOf(call.key)];
    const otherKeys = keys.filter((key) => key !== ownKey);
    invariant(
      otherKeys.length === keys.length - 1,
      'rule 6 of transactions: an intent lists its own key, and lists it once',
    );
    const values = await Promise.all(
      otherKeys.map((key) => this.readStoredValue({ ...call, key: recordKey(namespace, key) })),
    );
    if (!values.every((value) => hasMarker(value, id))) return false;
    statusCache.recordStatus(id, 'committed');
    return true;
  }

  /** A linearizable read of the value as it is stored, with any intent left unresolved. */
  async readStoredValue(call: OperationCall): Promise<RegisterValue | null> {
    const { key, requestId, deadline } = call;
    if (this.#context.catalog.isReplicaHere(key))
      return (await this.#collaborators.reads.read(key, requestId, deadline)).value;
    return (await this.#askReplica(call, /* isLinearizable */ true)).value;
  }

  /**
   * Asks only the nearest replica, so the result may be stale. Returns `undefined` if no replica responds by the
   * deadline. `withRemovals` requests a `removalStamp`.
   */
  peek(call: OperationCall, withRemovals: boolean): Promise<PeekResult | undefined> {
    const peeking = this.#context.catalog.isReplicaHere(call.key)
      ? withSharedStoreTimeout(this.#context, call.deadline.leftMs, this.#peekHere(call.key, withRemovals))
      : this.#askReplica(call, /* isLinearizable */ false);
    return peeking.catch(() => undefined);
  }

  async #peekHere(key: RecordKey, withRemovals: boolean): Promise<PeekedHere> {
    const state = await this.#collaborators.acceptor.readState(key);
    const value = state.committed?.value ?? null;
    const floor = readFloorForKey(this.#context.store, key);
    // The *floor* is the highest ballot number among the namespace's garbage-collected rows. If this key has accepted
    // nothing, it may have been one of them, so the replica treats the floor as promised.
    const promisedRound = state.accepted ? state.promised.round : Math.max(state.promised.round, floor.round);
    const removalStamp = withRemovals && isAbsent(value) ? await this.#computeRemovalStamp(key) : null;
    return { value, promisedRound, removalStamp, accepted: state.accepted?.value ?? null };
  }

  /**
   * Computes `PeekResult.removalStamp`. The store starts counting a namespace's removed rows when it is first asked.
   */
  async #computeRemovalStamp(key: RecordKey): Promise<string | null> {
    const { store, localStore, catalog } = this.#context;
    const id = namespaceIdOf(key);
    // Other nodes that share this store's database may have raised the count, so accept no cached metadata (age 0).
    await store.shared?.refreshMetadata(0);
    if (removalCountOf(store, id) === undefined)
      await localStore.update([key], (view) => ({
        writes: [],
        metadataEntries: new Map(entriesToStartRemovalCount(view, id)),
        result: undefined,
      }));
    const count = removalCountOf(store, id);
    // A store that does not count toward quorums may have missed the key, so it gives no stamp. The store's id and the
    // layout's version (`epoch`) are in the stamp because a new disk or layout can also make a key vanish.
    return count !== undefined && this.#context.status.countsTowardQuorum
      ? `${store.id} ${catalog.layout.epoch} ${count}`
      : null;
  }

  async #askReplica({ key, requestId, deadline }: OperationCall, isLinearizable: boolean): Promise<PeekResult> {
    const request = { requestId, deadline, level: 'strong', timeoutMs: deadline.timeoutMs } as const;
    const { result } = await forwardRead(this.#context, key, { kind: 'inspect', key, isLinearizable }, request);
    for (const { id, isResolved } of result.outcomes ?? [])
      this.#collaborators.statusCache.recordStatus(id, isResolved ? 'resolved' : 'committed');
    return result;
  }

  /** Serves `readStoredValue` or `peek` for a node that is not a replica of the key. */
  async onInspect(
    { key, isLinearizable }: Call<'inspect'>,
    requestId: string,
    deadline: Deadline,
  ): Promise<Result<'inspect'>> {
    if (!this.#context.catalog.isReplicaHere(key)) throw noReplicaHere();
    const call = { key, requestId, deadline };
    const { value, promisedRound, removalStamp, accepted } = isLinearizable
      ? { value: await this.readStoredValue(call), promisedRound: 0, removalStamp: null, accepted: null }
      : await this.#peekHere(key, /* withRemovals */ true);
    const outcomes = this.#outcomesIn([accepted, value]);
    return { value, promisedRound, removalStamp, outcomes: outcomes.length > 0 ? outcomes : undefined };
  }

  /** Of the attempts with markers in `values`, lists those known to have committed. */
  #outcomesIn(values: readonly (RegisterValue | null)[]): readonly ReportedOutcome[] {
    const { statusCache } = this.#collaborators;
    const ids = values.flatMap((value) => {
      const { intent, commitMarkers } = value?.markers ?? NO_MARKERS;
      return (intent ? [intent.attempt, ...commitMarkers] : commitMarkers).map(({ id }) => id);
    });
    const committed = [...new Set(ids)].filter((id) => isCommitted(statusCache.statusOf(id)));
    return committed.map((id) => ({ id, isResolved: statusCache.statusOf(id) === 'resolved' }));
  }
}
