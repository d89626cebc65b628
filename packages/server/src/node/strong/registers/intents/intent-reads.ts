import { namespaceIdOf, plainKeyOf, type RecordKey, recordKey } from '@meridian/core/base/ids';
import { invariant } from '@meridian/core/base/invariant';
import { decodeRegisterValue, encodeRegisterValue } from '@meridian/core/consensus/codec/register-codec';
import { isAbsent, type RegisterValue, type TransactionAttempt } from '@meridian/core/consensus/paxos/register';
import { hasIntent, hasMarker, isCommitted, resolved } from '@meridian/core/consensus/transactions/markers';
import { INSPECT, type InspectCall, type InspectResult, inspectResult } from '@meridian/core/protocol/calls';
import { forwardRead } from '../../../routing/forward.ts';
import type { Deadline } from '../../../runtime/deadline.ts';
import { noReplicaHere } from '../../../runtime/errors.ts';
import type { NodeContext } from '../../../store/context.ts';
import { storeWithin } from '../../../store/health/readiness.ts';
import { floorOf, removalCountOf, startOfRemovalCount } from '../../../store/notes/register-floors.ts';
import type { DurableAcceptor } from '../durable-acceptor.ts';
import type { LeasedReads } from '../leases/leased-reads.ts';
import type { OperationCall } from '../proposing/operation-run.ts';
import type { Decisions } from './decisions.ts';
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
export interface Peeked {
  /** The last value that the replica knows to be chosen. */
  readonly value: RegisterValue | null;
  readonly promisedRound: number;
  /**
   * Set for a key without a value. The text changes whenever the replica agrees to remove a row of the namespace, so two equal texts prove
   * that the key was not created and removed in between. It is `null` if the replica cannot tell.
   */
  readonly removals: string | null;
}

interface Parts {
  readonly reads: LeasedReads;
  readonly acceptor: DurableAcceptor;
  readonly intentProposer: IntentProposer;
  readonly decisions: Decisions;
  readonly statusCache: StatusCache;
}

/** Reads registers with their markers, locally or at the nearest replica, and works out which value a reader sees if there is an intent. */
export class IntentReads {
  readonly #context: Dependencies;
  readonly #parts: Parts;

  constructor(context: Dependencies, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  /**
   * A linearizable read of the value that clients see, which takes the outcome of any intent into account. `droppedId` names an attempt
   * that was known to be dropped before the read began. If the read still finds its intent, it cannot have been resolved and forgotten.
   */
  async read(call: OperationCall, droppedId?: string): Promise<RegisterValue | null> {
    const stored = await this.stored(call);
    return droppedId !== undefined && hasIntent(stored, droppedId) ? stored : this.shown(stored, call);
  }

  /**
   * Returns the value that a client sees, given that a read has just found `first` in the register (rule 6). The result may still have
   * markers, which the caller must ignore.
   */
  async shown(first: RegisterValue | null, call: OperationCall): Promise<RegisterValue | null> {
    const intent = first?.markers?.intent;
    if (!first || !intent) return first;
    const hasCommitted = intent.next !== undefined && (await this.#hasCommitted(intent.attempt, call));
    // A missing marker may also mean that the attempt has committed and was resolved since the first read, so read the key again in that case.
    const stored = !intent.next || hasCommitted ? first : await this.stored(call);
    const value = hasCommitted ? resolved(first) : stored;
    const open = stored?.markers?.intent;
    if (!open || !this.#hasExpired(value)) return value;
    // An expiry takes effect only once its tombstone is chosen, and no change may pass an undecided intent. So decide the attempt first.
    await this.#parts.decisions.decide(open.attempt, call);
    return this.shown(await this.#parts.intentProposer.rewrite(call), call);
  }

  #hasExpired(value: RegisterValue | null): boolean {
    return !isAbsent(value) && value.expiresAtMs !== null && value.expiresAtMs <= this.#context.clusterClock.wallMs();
  }

  async #hasCommitted({ id, keys }: TransactionAttempt, call: OperationCall): Promise<boolean> {
    const { statusCache } = this.#parts;
    if (isCommitted(statusCache.of(id))) return true;
    const [namespace, own] = [namespaceIdOf(call.key), plainKeyOf(call.key)];
    const others = keys.filter((key) => key !== own);
    invariant(
      others.length === keys.length - 1,
      'rule 6 of transactions: an intent lists its own key, and lists it once',
    );
    const values = await Promise.all(others.map((key) => this.stored({ ...call, key: recordKey(namespace, key) })));
    if (!values.every((value) => hasMarker(value, id))) return false;
    statusCache.learn(id, 'committed');
    return true;
  }

  /** A linearizable read of the value as it is stored, with any intent left unresolved. */
  async stored(call: OperationCall): Promise<RegisterValue | null> {
    const { key, requestId, deadline } = call;
    if (this.#context.catalog.isReplicaHere(key)) return (await this.#parts.reads.read(key, requestId, deadline)).value;
    return (await this.#inspect(call, true)).value;
  }

  /** Asks only the nearest replica, so the result may be stale. Returns `undefined` if no replica answers by the deadline. */
  peek(call: OperationCall, withRemovals: boolean): Promise<Peeked | undefined> {
    const peeking = this.#context.catalog.isReplicaHere(call.key)
      ? storeWithin(this.#context, call.deadline.leftMs, this.#peekHere(call.key, withRemovals))
      : this.#inspect(call, false);
    return peeking.catch(() => undefined);
  }

  async #peekHere(key: RecordKey, withRemovals: boolean): Promise<Peeked> {
    const state = await this.#parts.acceptor.held(key);
    const value = state.committed?.value ?? null;
    const floor = floorOf(this.#context.store, key);
    const promisedRound = state.accepted ? state.promised.round : Math.max(state.promised.round, floor.round);
    return { value, promisedRound, removals: withRemovals && isAbsent(value) ? await this.#removals(key) : null };
  }

  async #removals(key: RecordKey): Promise<string | null> {
    const { store, localStore, catalog } = this.#context;
    const id = namespaceIdOf(key);
    await store.shared?.refreshNotes(0);
    if (removalCountOf(store, id) === undefined)
      await localStore.update([key], (view) => ({
        writes: [],
        notes: new Map(startOfRemovalCount(view, id)),
        result: undefined,
      }));
    const count = removalCountOf(store, id);
    return count !== undefined && this.#context.status.isCounted
      ? `${store.id} ${catalog.layout.epoch} ${count}`
      : null;
  }

  async #inspect({ key, requestId, deadline }: OperationCall, isLinearizable: boolean): Promise<Peeked> {
    const request = { requestId, deadline, level: 'strong', timeoutMs: deadline.timeoutMs } as const;
    const call: InspectCall = [INSPECT, key, isLinearizable];
    const [bytes, promisedRound, removals] = (await forwardRead(this.#context, key, call, inspectResult, request))
      .result;
    return { value: decodeRegisterValue(bytes), promisedRound, removals };
  }

  async onInspect([, key, isLinearizable]: InspectCall, requestId: string, deadline: Deadline): Promise<InspectResult> {
    if (!this.#context.catalog.isReplicaHere(key)) throw noReplicaHere();
    if (isLinearizable) return [encodeRegisterValue(await this.stored({ key, requestId, deadline })), 0, null];
    const { value, promisedRound, removals } = await this.#peekHere(key, true);
    return [encodeRegisterValue(value), promisedRound, removals];
  }
}
