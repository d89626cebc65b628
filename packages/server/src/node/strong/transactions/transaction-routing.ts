import { MeridianError } from '@meridian/core/base/errors';
import { type NodeName, type RecordKey, recordKey } from '@meridian/core/base/ids';
import {
  isReadOnly,
  namedKeys,
  type Transaction,
  type TransactionOutcome,
} from '@meridian/core/consensus/transactions/transaction';
import { type TransactCall, type TransactResult, transactResult } from '@meridian/core/protocol/calls';
import { CallFailed } from '../../cluster/calls.ts';
import type { Peer } from '../../cluster/peer.ts';
import { forwardWrite, NOTHING_DONE } from '../../routing/forward.ts';
import type { Deadline } from '../../runtime/deadline.ts';
import { noReplicaHere, outcomeUnknown } from '../../runtime/errors.ts';
import type { NodeContext } from '../../store/context.ts';
import type { Coordinator } from './coordinator.ts';
import { outcomeIn, type Routed, sentOutcome, transactCall, transactionIn } from './forwarded-transaction.ts';
import type { HotKeys } from './hot-keys.ts';
import type { NamespaceCall } from './parts.ts';
import { type Queued, TransactionQueue } from './transaction-queue.ts';

type Dependencies = Pick<NodeContext, 'calls' | 'catalog' | 'clock' | 'metrics' | 'peers' | 'self'>;

/**
 * Chooses the node that runs a transaction. If one of the keys is hot, that is the meeting node. Otherwise it is this node, unless this
 * node's store holds none of the keys, in which case the transaction is forwarded to a replica.
 */
export class TransactionRouting {
  readonly #context: Dependencies;
  readonly #coordinator: Coordinator;
  readonly #hotKeys: HotKeys;
  readonly #queue: TransactionQueue;

  constructor(context: Dependencies, coordinator: Coordinator, hotKeys: HotKeys) {
    this.#context = context;
    this.#coordinator = coordinator;
    this.#hotKeys = hotKeys;
    this.#queue = new TransactionQueue(context.clock, (group, call) => this.#runGroup(group, call));
  }

  /** @throws QUORUM_UNAVAILABLE, REPLICA_UNAVAILABLE or RATE_LIMITED if nothing was written, OUTCOME_UNKNOWN */
  async run(transaction: Transaction, call: NamespaceCall): Promise<Routed> {
    const { catalog, self } = this.#context;
    const keys = namedKeys(transaction).map((key) => recordKey(call.namespace, key));
    // A read with an idempotency key may be meant to end a turn, so it is routed like a write, to the node that has the turn.
    const isSnapshot = isReadOnly(transaction) && !transaction.isForUpdate && !transaction.idempotencyRecord;
    const isHot = !isSnapshot && this.#hotOf(transaction, call).length > 0;
    const [first] = keys;
    if (!isHot && first && !keys.some((key) => catalog.isReplicaHere(key)))
      return this.#atReplica(transaction, call, first);
    const mayStay = !isHot || this.#queue.hasTurn({ transaction, call }) || !this.#hotKeys.meetingPeer();
    const routed =
      (mayStay && (await this.#here(transaction, call, self.node, false))) ||
      (await this.#atMeeting(transaction, call));
    return routed ?? ((await this.#here(transaction, call, self.node, true)) as Routed);
  }

  #hotOf(transaction: Transaction, { namespace }: NamespaceCall): readonly string[] {
    return namedKeys(transaction).filter((key) => this.#hotKeys.isHot(recordKey(namespace, key)));
  }

  /**
   * Runs the transaction on this node. Returns `undefined` if the meeting node should run it instead, but never if `isForwarded` is set.
   */
  async #here(
    transaction: Transaction,
    call: NamespaceCall,
    from: NodeName,
    isForwarded: boolean,
  ): Promise<Routed | undefined> {
    const hot = this.#hotOf(transaction, call);
    for (const key of hot) this.#hotKeys.onAsked(recordKey(call.namespace, key), from);
    const wantsTurn = transaction.isForUpdate && transaction.idempotencyRecord !== undefined && hot.length > 0;
    const queued = { transaction, call, wantsTurn, isForwarded };
    let outcome: TransactionOutcome | undefined;
    if (isReadOnly(transaction) && !wantsTurn) {
      this.#queue.endTurn(queued);
      outcome = await this.#coordinator.read(transaction, call);
    }
    // Reserve the idempotency record's ballot before queueing, or every transaction in the same attempt would wait a round trip for it.
    const { idempotencyRecord } = transaction;
    if (idempotencyRecord && hot.length > 0 && !isReadOnly(transaction) && !this.#queue.hasTurn(queued))
      await this.#coordinator.reserveAhead([idempotencyRecord.key], call);
    outcome ??= await this.#queue.add(queued);
    // A failed check means that another client wrote the key after this client read it. Mark the key as hot, so that the retry gets a turn.
    const refused =
      outcome?.kind === 'failed' && transaction.idempotencyRecord ? transaction.steps[outcome.at] : undefined;
    if (refused?.action === 'check') this.#hotKeys.mark(recordKey(call.namespace, refused.key));
    return outcome && { outcome, hasTurn: wantsTurn && this.#queue.hasTurn(queued) };
  }

  async #runGroup(group: readonly Queued[], call: NamespaceCall): Promise<readonly TransactionOutcome[] | undefined> {
    const transactions = group.map(({ transaction }) => transaction);
    const [first] = group;
    const read = first?.wantsTurn ? await this.#coordinator.read(first.transaction, call) : undefined;
    if (read) return [read];
    const mustLeave = (): boolean =>
      group.every(({ isForwarded }) => !isForwarded) &&
      transactions.some((transaction) => this.#hotOf(transaction, call).length > 0) &&
      this.#hotKeys.meetingPeer() !== undefined;
    return this.#coordinator.commit(transactions, call, mustLeave);
  }

  /**
   * Forwards the transaction to the meeting node. Returns `undefined` if that had no effect, so that it is safe to run the transaction
   * here.
   */
  async #atMeeting(transaction: Transaction, call: NamespaceCall): Promise<Routed | undefined> {
    const peer = this.#hotKeys.meetingPeer();
    try {
      return peer && (await this.#at(peer, transaction, call));
    } catch (error) {
      if (error instanceof MeridianError && NOTHING_DONE.has(error.code)) return undefined;
      if (!(error instanceof CallFailed)) throw error;
      if (!error.wasSent || isReadOnly(transaction)) return undefined;
      throw outcomeUnknown(`The transaction was forwarded to ${peer?.region}, which did not answer in time.`, {});
    }
  }

  async #atReplica(transaction: Transaction, call: NamespaceCall, key: RecordKey): Promise<Routed> {
    const request = { ...call, level: 'strong', timeoutMs: call.deadline.timeoutMs } as const;
    try {
      return (await forwardWrite(this.#context, key, request, (peer) => this.#at(peer, transaction, call))).result;
    } catch (error) {
      if (!isReadOnly(transaction) || !(error instanceof MeridianError) || error.code !== 'OUTCOME_UNKNOWN')
        throw error;
      throw new MeridianError(
        'REPLICA_UNAVAILABLE',
        'The nearest replica did not answer in time. Nothing was read. Try again later.',
      );
    }
  }

  async #at({ node }: Peer, transaction: Transaction, call: NamespaceCall): Promise<Routed> {
    const { namespace, requestId, deadline } = call;
    const sent = transactCall(namespace, transaction, this.#hotOf(transaction, call));
    const result = await this.#context.calls.call(node, requestId, deadline.leftMs, sent, transactResult);
    for (const key of result[5]) this.#hotKeys.mark(recordKey(namespace, key));
    return outcomeIn(result);
  }

  async onCall(from: NodeName, sent: TransactCall, requestId: string, deadline: Deadline): Promise<TransactResult> {
    const call = { namespace: sent[1], requestId, deadline };
    const known = this.#context.catalog.byId(call.namespace);
    if (!known || known === 'dropped') throw noReplicaHere();
    const transaction = transactionIn(sent);
    for (const key of sent[7]) this.#hotKeys.onAsked(recordKey(call.namespace, key), from);
    const routed = (await this.#here(transaction, call, from, true)) as Routed;
    return sentOutcome(routed, this.#hotOf(transaction, call));
  }
}
