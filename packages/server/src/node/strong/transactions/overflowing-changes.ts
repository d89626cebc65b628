import { BoundedMap } from '@meridian/core/base/bounded-map';
import { namespaceIdOf, plainKeyOf, type RecordKey } from '@meridian/core/base/ids';
import { IDEMPOTENCY_KEY_LENGTH } from '@meridian/core/consensus/paxos/applied-requests';
import type { ChangeRequest } from '@meridian/core/consensus/paxos/change';
import type { Verdict, VerdictKind } from '@meridian/core/consensus/paxos/verdict';
import { overflowRecordPrefixFor } from '@meridian/core/consensus/transactions/idempotency-records';
import type { StepResult, Transaction } from '@meridian/core/consensus/transactions/transaction';
import { EMPTY_VECTOR } from '@meridian/core/record/causality/version-vector';
import type { RunningRequest } from '../../runtime/deadline.ts';
import type { NodeContext } from '../../store/context.ts';
import type { RegisterChangeResult, RegisterRequests } from '../registers/register-requests.ts';
import type { TransactionRouting } from './transaction-routing.ts';

type Dependencies = Pick<NodeContext, 'clock' | 'hashes' | 'self'>;

const KEYS_MAX = 10_000;
/** For this long after a key's list of idempotency keys was found full, its changes skip the register and go straight to a transaction. */
const FULL_MS = 60_000;

/**
 * Runs *changes* (writes) of one strong key. The key's register keeps a bounded list of recent idempotency keys, to
 * detect retries (`consensus/paxos/overflowed-requests.ts`). If that list is full, the change runs as a transaction,
 * which stores its idempotency key in a separate key, the *idempotency record*, and so has no such limit.
 */
export class OverflowingChanges {
  readonly #context: Dependencies;
  readonly #requests: RegisterRequests;
  readonly #routing: TransactionRouting;
  /** When each key's list was last found, or assumed, to be full. */
  readonly #fullAtMs = new BoundedMap<RecordKey, number>(KEYS_MAX);

  constructor(context: Dependencies, requests: RegisterRequests, routing: TransactionRouting) {
    this.#context = context;
    this.#requests = requests;
    this.#routing = routing;
  }

  change(key: RecordKey, proposed: ChangeRequest, request: RunningRequest): Promise<RegisterChangeResult> {
    const { idempotencyId } = proposed;
    return idempotencyId === null
      ? this.#requests.change(key, proposed, request)
      : this.#changeIdempotently(key, { ...proposed, idempotencyId }, request);
  }

  async #changeIdempotently(
    key: RecordKey,
    proposed: IdempotentChange,
    request: RunningRequest,
  ): Promise<RegisterChangeResult> {
    const nowMs = this.#context.clock.monotonicMs();
    const isKnownFull = nowMs - (this.#fullAtMs.get(key) ?? Number.NEGATIVE_INFINITY) < FULL_MS;
    const registerResult = isKnownFull ? undefined : await this.#requests.change(key, proposed, request);
    // The verdict `too-many-requests` means that the register's list of idempotency keys is full.
    if (registerResult && registerResult.verdict.kind !== 'too-many-requests') return registerResult;
    this.#fullAtMs.set(key, nowMs);
    return (await this.#transact(key, proposed, request)) ?? this.#requests.change(key, proposed, request);
  }

  /**
   * Returns `undefined` if the register must handle the change: the register already lists this
   * idempotency key, or its value is too large for a transaction.
   */
  async #transact(
    key: RecordKey,
    proposed: IdempotentChange,
    request: RunningRequest,
  ): Promise<RegisterChangeResult | undefined> {
    const call = { namespace: namespaceIdOf(key), requestId: request.requestId, deadline: request.deadline };
    const { outcome } = await this.#routing.run(this.#transactionOf(plainKeyOf(key), proposed), call);
    const served = { ...this.#context.self.whoAmI(), asked: 1, answered: 1, hops: [], rounds: 0 };
    // `key-reused`: a different request has used the same idempotency key. `repeated`: this request is a retry.
    if (outcome.kind === 'key-reused') return { verdict: verdictOf(outcome.kind, NO_RESULT), served };
    if (outcome.kind === 'failed') return { verdict: verdictOf(outcome.reason, outcome.result), served };
    if (!('results' in outcome)) return undefined;
    const verdict = verdictOf(outcome.kind === 'applied' ? 'changed' : 'repeated', outcome.results[0] as StepResult);
    return { verdict: { ...verdict, seen: EMPTY_VECTOR }, served };
  }

  #transactionOf(key: string, { mutation, condition, session, idempotencyId }: IdempotentChange): Transaction {
    // `idempotencyId` is a hash of the idempotency key, which names the record, followed by a hash of the request.
    // If the register lists the `overflowingId`, it has already applied the change, and the transaction writes nothing.
    const name =
      overflowRecordPrefixFor(this.#context.hashes.text(key)) + idempotencyId.slice(0, IDEMPOTENCY_KEY_LENGTH);
    return {
      steps: [{ key, action: mutation, condition }],
      session,
      idempotencyRecord: { key: name, id: idempotencyId.slice(IDEMPOTENCY_KEY_LENGTH) },
      overflowingId: idempotencyId,
      isForUpdate: false,
      isOnlyRepeat: false,
    };
  }
}

type IdempotentChange = ChangeRequest & { readonly idempotencyId: string };

const NO_RESULT: StepResult = { value: null, existed: false, counter: undefined };

/**
 * Converts a step's result to that of a change. `seen` is the session token stored with the value. A client needs it
 * only after a rejection, which reveals the value as a read would.
 */
function verdictOf(kind: VerdictKind, { value, existed, counter }: StepResult): Verdict {
  const { version = 0, timeMs = 0, expiresAtMs = null, writer = null, session = EMPTY_VECTOR } = value ?? {};
  return { kind, version, timeMs, expiresAtMs, existed, writer, seen: session, counter };
}
