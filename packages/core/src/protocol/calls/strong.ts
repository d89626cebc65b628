// The calls that forward the reads, writes and transactions of strong namespaces.

import type { NamespaceId, RecordKey } from '../../base/ids.ts';
import { decodeRegisterValue, encodeRegisterValue } from '../../consensus/codec/register-codec.ts';
import { decodeResults, encodeResults } from '../../consensus/codec/transaction-codec.ts';
import { REQUEST_ID_LENGTH_MAX } from '../../consensus/paxos/applied-requests.ts';
import type { ChangeRequest } from '../../consensus/paxos/change.ts';
import type { ClientWrite } from '../../consensus/paxos/client-writes.ts';
import type { VerdictKind } from '../../consensus/paxos/verdict.ts';
import type { Transaction, TransactionOutcome, TransactionStep } from '../../consensus/transactions/transaction.ts';
import { TRANSACTION_KEYS_MAX, TRANSACTION_OPERATIONS_MAX } from '../../consensus/transactions/transaction.ts';
import { DELETE, type Mutation, writtenValueOf } from '../../record/mutation.ts';
import { checkCompressed } from '../../record/values/compressed-value.ts';
import {
  bytes,
  type Codec,
  converted,
  flag,
  list,
  malformed,
  nullable,
  optional,
  orUndefined,
  struct,
  text,
  type ValueOf,
  wholeNumber,
} from '../codec.ts';
import { call, convertedMessage, extra, extraFlag, extraNumber, message } from '../declaration.ts';
import { edit } from '../edit-fields.ts';
import {
  contentType,
  counter,
  key,
  namespaceId,
  recordKey,
  reservation,
  type SentReservation,
  storeId,
  vector,
} from '../fields.ts';
import {
  CONDITION_FIELDS,
  checkComplete,
  conditionFromWire,
  conditionToWire,
  MUTATION_FIELDS,
  mutationFromWire,
  mutationToWire,
} from '../mutation-fields.ts';

export const registerValue = converted(bytes, { toWire: encodeRegisterValue, fromWire: decodeRegisterValue });

/** A hash of a request that has an idempotency key. */
const idempotencyId = text(REQUEST_ID_LENGTH_MAX);

/** The id by which a register recognizes the retry of a write without an idempotency key. */
const clientWrite: Codec<ClientWrite> = struct({
  lane: wholeNumber,
  sequence: wholeNumber,
  nonce: wholeNumber,
  sentAtMs: wholeNumber,
  hasTicket: flag,
  isRetry: flag,
});

const verdictKind = text<VerdictKind>(32);

const sentChange = message(7, {
  key: recordKey,
  idempotencyId: nullable(idempotencyId),
  ...MUTATION_FIELDS,
  session: vector,
  ...CONDITION_FIELDS,
  clientWrite: extra(90, clientWrite),
  // A restore raises `Namespace.versionBase`, and the receiver may not know of the restore yet.
  versionBase: extraNumber(24),
  past: extra(26, registerValue),
  reservation: extra(33, reservation),
});

interface ForwardedChange {
  readonly key: RecordKey;
  readonly proposed: ChangeRequest;
  readonly reservation?: SentReservation | undefined;
}

const forwardedChange = convertedMessage(sentChange, {
  toWire: ({ key, proposed, reservation }: ForwardedChange) => {
    const { idempotencyId, session, clientWrite, versionBase, past } = proposed;
    const { body, contentType, ttlMs, details } = mutationToWire(proposed.mutation);
    const { conditionKind, conditionVersions } = conditionToWire(proposed.condition);
    return {
      key,
      idempotencyId,
      body,
      contentType,
      ttlMs,
      details,
      session,
      conditionKind,
      conditionVersions,
      clientWrite,
      versionBase,
      past,
      reservation,
    };
  },
  fromWire: (sent): ForwardedChange => {
    const { key, idempotencyId, session, clientWrite, versionBase, past, reservation } = sent;
    // A create arrives as a put. That is safe, because its condition requires the key to be absent.
    const [mutation, condition] = [mutationFromWire(sent, false), conditionFromWire(sent)];
    // With `Required`, a new field of `ChangeRequest` does not compile until it travels.
    const proposed: Required<ChangeRequest> = {
      mutation,
      condition,
      session,
      idempotencyId,
      clientWrite,
      versionBase,
      past: past ?? undefined,
    };
    return { key, proposed, reservation };
  },
});

/** A put has a value, an edit has an edit, and a delete has neither. */
const stepMutation: Codec<Mutation> = converted(
  struct({
    value: orUndefined(
      struct({ body: bytes, contentType, ttlMs: nullable(wholeNumber), expiresAtMs: orUndefined(wholeNumber) }),
    ),
    edit: orUndefined(edit),
  }),
  {
    toWire: (mutation: Mutation) => {
      checkComplete(mutation);
      return {
        value: writtenValueOf(mutation),
        edit: mutation.kind === 'edit' ? mutation.edit : undefined,
      };
    },
    fromWire: ({ value, edit }): Mutation => {
      if (!value) return edit ? { kind: 'edit', edit } : DELETE;
      if (edit) throw malformed('either a value or an edit');
      checkCompressed(value);
      return { kind: 'put', value };
    },
  },
);

const transactionStep: Codec<TransactionStep> = converted(
  struct({ key, isGet: flag, mutation: orUndefined(stepMutation), ...CONDITION_FIELDS }),
  {
    toWire: ({ key, action, condition }: TransactionStep) => {
      const { conditionKind, conditionVersions } = conditionToWire(condition);
      const mutation = typeof action === 'string' ? undefined : action;
      return { key, isGet: action === 'get', mutation, conditionKind, conditionVersions };
    },
    fromWire: (sent): TransactionStep => ({
      key: sent.key,
      action: sent.mutation ?? (sent.isGet ? 'get' : 'check'),
      condition: conditionFromWire(sent),
    }),
  },
);

/** The keys of a transaction on which a node has seen contention. */
const hotKeys = list(key, TRANSACTION_KEYS_MAX);

const sentTransaction = message(21, {
  namespace: namespaceId,
  steps: list(transactionStep, TRANSACTION_OPERATIONS_MAX),
  session: vector,
  idempotencyRecord: orUndefined(struct({ key, id: idempotencyId })),
  isForUpdate: flag,
  isOnlyRepeat: flag,
  hotKeys,
  overflowingId: extra(
    7,
    converted(struct({ id: idempotencyId }), { toWire: (id: string) => ({ id }), fromWire: ({ id }) => id }),
  ),
  readOnlyKeys: extra(52, list(key, TRANSACTION_OPERATIONS_MAX)),
  clientWrite: extra(90, clientWrite),
});

interface ForwardedTransaction {
  readonly namespace: NamespaceId;
  readonly transaction: Transaction;
  readonly hotKeys: readonly string[];
}

const forwardedTransaction = convertedMessage(sentTransaction, {
  toWire: ({ namespace, transaction, hotKeys }: ForwardedTransaction) => {
    const { steps, session, idempotencyRecord, isForUpdate, isOnlyRepeat, overflowingId, readOnlyKeys, clientWrite } =
      transaction;
    return {
      namespace,
      steps,
      session,
      idempotencyRecord,
      isForUpdate,
      isOnlyRepeat,
      hotKeys,
      overflowingId,
      readOnlyKeys,
      clientWrite,
    };
  },
  fromWire: (sent): ForwardedTransaction => {
    const { steps, session, idempotencyRecord, isForUpdate, isOnlyRepeat, overflowingId, readOnlyKeys, clientWrite } =
      sent;
    // With `Required`, a new field of `Transaction` does not compile until it travels.
    const transaction: Required<Omit<Transaction, 'checksOptimisticRead'>> = {
      steps,
      session,
      idempotencyRecord,
      isForUpdate,
      isOnlyRepeat,
      overflowingId,
      readOnlyKeys,
      clientWrite,
    };
    return { namespace: sent.namespace, transaction, hotKeys: sent.hotKeys };
  },
});

const sentTransactResult = struct({
  kind: text<TransactionOutcome['kind']>(16),
  results: converted(bytes, { toWire: encodeResults, fromWire: decodeResults }),
  // The index of the step that failed, and the reason. Other outcomes send 0 and ''.
  at: wholeNumber,
  reason: text<VerdictKind | ''>(32),
  hasReservation: flag,
  hotKeys,
});

interface TransactResult {
  readonly outcome: TransactionOutcome;
  /** Whether other writes of the keys wait between the caller's read and its commit. */
  readonly hasReservation: boolean;
  readonly hotKeys: readonly string[];
}

function outcomeFromWire({ kind, results, at, reason }: ValueOf<typeof sentTransactResult>): TransactionOutcome {
  if (kind === 'applied' || kind === 'repeated') return { kind, results };
  if (kind !== 'failed') return { kind };
  const [result] = results;
  if (!result || reason === '') throw malformed('the step that failed');
  return { kind, at, reason, result };
}

const transactResult = converted(sentTransactResult, {
  toWire: ({ outcome, hasReservation, hotKeys }: TransactResult): ValueOf<typeof sentTransactResult> => {
    const { kind } = outcome;
    if (kind === 'failed')
      return { kind, results: [outcome.result], at: outcome.at, reason: outcome.reason, hasReservation, hotKeys };
    return { kind, results: 'results' in outcome ? outcome.results : [], at: 0, reason: '', hasReservation, hotKeys };
  },
  fromWire: (sent): TransactResult => ({
    outcome: outcomeFromWire(sent),
    hasReservation: sent.hasReservation,
    hotKeys: sent.hotKeys,
  }),
});

/** How many sequential rounds a request took, and how many replicas were asked and responded. */
const COST_FIELDS = { rounds: wholeNumber, asked: wholeNumber, answered: wholeNumber };

export const STRONG_CALLS = {
  /** Forwards a linearizable read of a register. */
  consult: call(
    8,
    {
      key: recordKey,
      reservation: extra(33, reservation),
      // The sender wants only the reservation, and reads the value itself.
      isReservationOnly: extraFlag(35),
      allowsOptimisticRead: extraFlag(74),
    },
    struct({ store: storeId, value: registerValue, ...COST_FIELDS }),
  ),
  /** Forwards a write of a register. The result is a `Verdict`, with the store that decided it and its cost. */
  change: {
    call: forwardedChange,
    result: struct({
      store: storeId,
      kind: verdictKind,
      version: wholeNumber,
      timeMs: wholeNumber,
      expiresAtMs: nullable(wholeNumber),
      existed: flag,
      writer: nullable(storeId),
      ...COST_FIELDS,
      seen: vector,
      counter: optional(counter),
    }),
  },
  /** Forwards a `Transaction`. */
  transact: { call: forwardedTransaction, result: transactResult },
};
