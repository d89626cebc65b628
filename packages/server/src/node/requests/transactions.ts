import { editsOf, valueIn } from '@meridian/core/change';
import type { Condition, VerdictKind } from '@meridian/core/coordination/paxos/change';
import {
  bytesOfStep,
  isReadOnly,
  namedKeys,
  TRANSACTION_BYTES_MAX,
  TRANSACTION_KEYS_MAX,
  TRANSACTION_NAME_BYTES_MAX,
  TRANSACTION_OPERATIONS_MAX,
  type Transaction,
  type TransactionOutcome,
  type TransactionStep,
} from '@meridian/core/coordination/transactions/transaction';
import { isEditRefusal, refusedEdit } from '@meridian/core/edits/edit-refusals';
import { countedJsonOf } from '@meridian/core/edits/edit-value';
import { recordKey } from '@meridian/core/ids';
import type { Namespace } from '@meridian/core/placement/namespace';
import { MeridianError } from '@meridian/core/wire/errors';
import { utf8BytesOf } from '@meridian/core/wire/texts';
import type { NodeContext } from '../context.ts';
import { begin, type RunningRequest } from '../deadline.ts';
import { type AskedStep, conditionAsAsked, conditionOf, NO_VALUE, receiptPlaceOf } from '../registers/conditions.ts';
import type { SeenValue } from '../service/key-values.ts';
import type { RequestOptions } from '../service/request.ts';
import type {
  AskedTransaction,
  OperationAnswer,
  TransactionAnswer,
  TransactionOperation,
  TransactionService,
} from '../service/transactions.ts';
import { TransactionFailed } from '../service/transactions.ts';
import { refuseOutside } from '../store/readiness.ts';
import type { TransactionRouting } from '../transactions/transaction-routing.ts';
import type { WriteParts, Writes } from '../write.ts';
import { refusalIfExpired } from './lifetime.ts';
import { codeOf, type OperationRecords } from './operation-records.ts';
import type { PlannedWrite } from './quota-check.ts';
import { toKeep } from './strong-key-values.ts';

interface Parts extends Omit<WriteParts, 'recordWrites'> {
  readonly writes: Writes;
  readonly transactionRouting: TransactionRouting;
  readonly operations: OperationRecords;
}

/** The service for transactions. It checks and prepares them as `write.ts` does with single writes, and `transactions/` commits them. */
export class Transactions implements TransactionService {
  readonly #context: NodeContext;
  readonly #parts: Parts;

  constructor(context: NodeContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  async run(name: string, asked: AskedTransaction, options: RequestOptions): Promise<TransactionAnswer> {
    refuseOutside(this.#context);
    const { clock, metrics } = this.#context;
    const request = begin(clock, options);
    const isWrite = asked.operations.some(({ action }) => typeof action !== 'string');
    let outcome = 'ok';
    try {
      const answer = await this.#run(name, asked, request);
      if (isWrite) metrics.writesAcknowledged += 1;
      return answer;
    } catch (thrown) {
      const error = isWrite ? thrown : asFailedRead(thrown);
      outcome = codeOf(error);
      throw error;
    } finally {
      this.#parts.operations.add(request, { operation: 'transaction', namespace: name, level: 'strong', outcome });
    }
  }

  async #run(name: string, asked: AskedTransaction, request: RunningRequest): Promise<TransactionAnswer> {
    const { hashes } = this.#context;
    const { requestId, deadline, conditions } = request;
    checkLimits(asked.operations);
    const namespace = await this.#find(name, request);
    if (asked.operations.length === 0) return { results: [], isRepeat: false, hasTurn: false };
    const session = this.#parts.tokens.openSession(request.session);
    const askedSteps = asked.operations.map((operation) => this.#stepOf(namespace, operation));
    const idempotencyKey = conditions?.idempotencyKey;
    const asAsked = (step: AskedStep, at: number): AskedStep => ({
      ...step,
      condition: conditionAsAsked(step.condition, asked.operations[at]?.conditions),
    });
    const receipt =
      idempotencyKey === undefined ? undefined : receiptPlaceOf(hashes, idempotencyKey, askedSteps.map(asAsked));
    // A retry must get its first answer, even if the quota is full by now or a time of expiry has passed.
    const refusal = await this.#refusalOf(namespace, askedSteps, request);
    if (refusal && !receipt) throw refusal;
    const steps = await Promise.all(askedSteps.map((step) => this.#prepared(namespace, step)));
    const isForUpdate = asked.forUpdate === true && isReadOnly({ steps });
    const transaction = { steps, session, receipt, isForUpdate, isOnlyRepeat: refusal !== undefined };
    const { outcome, hasTurn } = await this.#parts.transactionRouting.run(transaction, {
      namespace: namespace.id,
      requestId,
      deadline,
    });
    if (outcome.kind === 'no-repeat') throw refusal;
    if (!('results' in outcome)) throw errorOf(outcome, transaction);
    const results = outcome.results.map((result, at) => {
      const { key, action } = steps[at] as TransactionStep;
      const isDeleted = typeof action === 'string' ? !result.existed : action.kind === 'delete';
      const edit = typeof action !== 'string' && action.kind === 'edit' ? action.edit : undefined;
      const counter = edit?.kind === 'increment-fields' ? countedJsonOf(edit, result.counter) : result.counter;
      return this.#parts.strong.answerOf(
        namespace,
        recordKey(namespace.id, key),
        { ...result, counter },
        isDeleted,
        session,
        request,
      );
    });
    return { results: await this.#unpacked(results), isRepeat: outcome.kind === 'repeated', hasTurn };
  }

  async #find(name: string, request: RunningRequest): Promise<Namespace> {
    const { catalog } = this.#context;
    const { catalogWatch, namespaces } = this.#parts;
    if (!catalogWatch.isFresh(request.deadline.startedAtMs)) await catalogWatch.untilFresh(request.deadline);
    const namespace = catalog.get(name) ?? (await namespaces.find(name, request));
    if (namespace.mode !== 'strong')
      throw new MeridianError(
        'CONDITION_NEEDS_STRONG_NAMESPACE',
        `The namespace "${name}" is eventual, so each region writes by itself. Nothing was done. Transactions need a namespace of mode strong.`,
      );
    return namespace;
  }

  #stepOf(namespace: Namespace, { key, action, conditions, context }: TransactionOperation): AskedStep {
    const seen =
      context === '' ? NO_VALUE : this.#parts.tokens.openContext(recordKey(namespace.id, key), context)?.vector;
    const isCreate = typeof action !== 'string' && action.kind === 'create';
    return { key, action, condition: conditionOf(namespace, conditions, seen, isCreate) };
  }

  async #prepared(namespace: Namespace, { key, action, condition }: AskedStep): Promise<TransactionStep> {
    return {
      key,
      condition,
      action: typeof action === 'string' ? action : toKeep(await this.#parts.writes.prepare(namespace, action)),
    };
  }

  async #refusalOf(
    namespace: Namespace,
    steps: readonly AskedStep[],
    request: RunningRequest,
  ): Promise<MeridianError | undefined> {
    const planned: PlannedWrite[] = [];
    for (const step of steps) {
      const { key, action } = step;
      if (typeof action === 'string' || action.kind === 'delete') continue;
      const value = valueIn(action);
      const expired = value && refusalIfExpired(value, this.#context.clusterClock);
      if (expired) return expired;
      const edits = value ? undefined : editsOf(action, undefined);
      planned.push({ key: recordKey(namespace.id, key), valueBytes: bytesOfStep(step), edits });
    }
    if (planned.length === 0 || namespace.quotaBytes === undefined) return undefined;
    const deleted = namedKeys({
      steps: steps.filter(({ action }) => typeof action !== 'string' && action.kind === 'delete'),
    })
      .map((key) => ({ key: recordKey(namespace.id, key), valueBytes: 0, isDelete: true }))
      .filter(({ key }) => !planned.some((write) => write.key === key));
    return this.#parts.quotaCheck.refusalOf(namespace, [...planned, ...deleted], request);
  }

  /** It takes no `onUnpacking`, because a transaction that is committed must not be refused. Its values have a limit of their own. */
  async #unpacked(results: readonly OperationAnswer[]): Promise<readonly OperationAnswer[]> {
    const all = results.flatMap(({ values }) => values);
    if (all.every(({ plainBytes }) => plainBytes === undefined)) return results;
    const plain = (await this.#context.packer.unpack(all))[Symbol.iterator]();
    return results.map((result) => ({ ...result, values: result.values.map(() => plain.next().value as SeenValue) }));
  }
}

/** A read of keys that keep changing is committed like a write. But it changes no value, so nothing is in doubt if that fails. */
function asFailedRead(error: unknown): unknown {
  if (!(error instanceof MeridianError) || error.code !== 'OUTCOME_UNKNOWN') return error;
  return new MeridianError(
    'QUORUM_UNAVAILABLE',
    'No majority has answered in time. Nothing was read. Try again later.',
  );
}

/** @throws INVALID_BODY, VALUE_TOO_LARGE */
function checkLimits(operations: readonly TransactionOperation[]): void {
  const keys = namedKeys({ steps: operations });
  const nameBytes = keys.reduce((sum, key) => sum + utf8BytesOf(key).length, 0);
  const limits = [
    [operations.length, TRANSACTION_OPERATIONS_MAX, 'operations'],
    [keys.length, TRANSACTION_KEYS_MAX, 'keys'],
    [nameBytes, TRANSACTION_NAME_BYTES_MAX, 'bytes in the names of its keys'],
  ] as const;
  for (const [count, max, what] of limits)
    if (count > max)
      throw new MeridianError(
        'INVALID_BODY',
        `The transaction has ${count} ${what}, but at most ${max} are allowed. Nothing was done.`,
        { count, max },
      );
  if (operations.reduce((sum, operation) => sum + bytesOfStep(operation), 0) > TRANSACTION_BYTES_MAX)
    throw tooLarge('The values that the transaction writes');
}

function tooLarge(what: string): MeridianError {
  return new MeridianError(
    'VALUE_TOO_LARGE',
    `${what} have more than ${TRANSACTION_BYTES_MAX} bytes together. Nothing was done.`,
    { bytesMax: TRANSACTION_BYTES_MAX },
  );
}

function errorOf(
  outcome: Exclude<TransactionOutcome, { readonly results: unknown }>,
  { steps }: Transaction,
): MeridianError {
  if (outcome.kind === 'key-reused')
    return new MeridianError(
      'IDEMPOTENCY_KEY_REUSED',
      'This idempotency key belongs to another transaction, which was applied. This one was not.',
    );
  if (outcome.kind === 'reads-too-large')
    return tooLarge('The values that the transaction reads, counted once for each "get",');
  if (outcome.kind !== 'failed')
    return tooLarge("The present values of the transaction's keys and the values that it writes");
  const { at: index, result } = outcome;
  const { key, condition } = steps[index] as TransactionStep;
  const [reason, why] = reasonOf(outcome.reason, condition, key);
  const value = reason === 'out-of-bounds' && result.counter !== undefined ? { value: result.counter } : undefined;
  return new TransactionFailed(why, { index, key, reason }, value);
}

function reasonOf(
  verdict: VerdictKind,
  condition: Condition,
  key: string,
): readonly [reason: string, sentence: string] {
  if (isEditRefusal(verdict)) {
    const { code, message } = refusedEdit(verdict, key);
    const reasons: Readonly<Record<string, string>> = {
      KEY_NOT_FOUND: 'absent',
      WRONG_TYPE: 'wrong-type',
      VALUE_TOO_LARGE: 'too-large',
    };
    return [reasons[code] ?? 'out-of-bounds', message];
  }
  if (verdict === 'exists') return ['exists', 'The key has a value already. Nothing was written.'];
  if (condition.kind === 'present') return ['absent', 'The key has no value. Nothing was written.'];
  return ['changed', 'The key has changed since the version in the condition. Nothing was written. Read it again.'];
}
