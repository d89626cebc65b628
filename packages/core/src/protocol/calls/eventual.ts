// The calls that read and write the records of eventual namespaces.

import { MalformedBytes } from '../../base/bytes.ts';
import type { RecordKey } from '../../base/ids.ts';
import { STEP_KEYS_MAX } from '../../base/request-limits.ts';
import type { Context } from '../../record/causality/context.ts';
import type { VersionVector } from '../../record/causality/version-vector.ts';
import { DELETE, type Mutation, type UpdateSteps } from '../../record/mutation.ts';
import { checkCompressed } from '../../record/values/compressed-value.ts';
import type { RejectedOverlap } from '../../record/write/unseen-writes.ts';
import {
  bytes,
  type Codec,
  converted,
  flag,
  list,
  malformed,
  nullable,
  oneOf,
  optional,
  orUndefined,
  struct,
  unused,
  type ValueOf,
  wholeNumber,
} from '../codec.ts';
import { fieldContext, fieldTotals, incarnation, seenWrites, totals } from '../context-fields.ts';
import { call, convertedMessage, extra, extraFlag, message } from '../declaration.ts';
import {
  contentType,
  counter,
  recordKey,
  recordKeys,
  reservationName,
  sequence,
  stalenessMs,
  storeId,
  vector,
} from '../fields.ts';
import { MUTATION_FIELDS, mutationFromWire, mutationToWire, updateFromWire } from '../mutation-fields.ts';

/** The maximum number of reads or writes in one call. */
export const BATCHED_CALLS_MAX = 256;
/** The protocol allows twice the keys that a node sends. */
const STEP_LENGTH_MAX = 2 * STEP_KEYS_MAX;

const readResult = struct({
  record: nullable(bytes),
  storeId,
  // Whether this response counts toward a read quorum.
  isCounted: flag,
  stalenessMs,
});

const sibling = struct({ body: bytes, contentType, expiresAtMs: nullable(wholeNumber) });

/**
 * A mutation of one key, with what its writer had seen of this key (`context`) and of all keys (`session`). A node
 * passes it to its own store, or to another node.
 */
export interface RecordWrite<MutationType = Mutation> {
  readonly key: RecordKey;
  readonly mutation: MutationType;
  /**
   * The versions of the key that the writer had seen, which a put or a delete replaces. Without a
   * context, the write replaces all versions that the replica holds.
   */
  readonly context: Context | undefined;
  /** The writer's session token: the writes of all keys that it had seen. It is stored with the value, for causal order across keys. */
  readonly session: VersionVector;
  /**
   * Set for an update: whether its read found a value, and edits to apply after `mutation`. `context` is then the
   * context of that read.
   */
  readonly update?: UpdateSteps | undefined;
  /** Additional values that a put or create stores as concurrent with its own value. The last one wins. */
  readonly siblings?: readonly ValueOf<typeof sibling>[] | undefined;
  /** Set if the client prefers a rejection to a conflict. The client's region means that of the store that applies the write. */
  readonly rejectsOverlap?: RejectedOverlap | undefined;
}

/** The options of the request that a write belongs to. */
const REQUEST_FIELDS = {
  reservationName: extra(
    33,
    converted(struct({ isFinal: unused(true), name: orUndefined(reservationName), waitMs: unused(null) }), {
      toWire: (name: string | undefined) => ({ name }),
      fromWire: ({ name }) => name,
    }),
  ),
  // Makes a node of protocol 19 treat itself as the keys' decider. Later nodes do so for every write.
  isOrdered: extraFlag(46),
  // The sender has itself received the write from another node, so the receiver does not pass it on again.
  isPassedOn: extraFlag(175),
};

const level = oneOf(['eventual', 'session', 'quorum', 'strong']);

const sentWrite = message(2, {
  key: recordKey,
  ...MUTATION_FIELDS,
  seenWrites: orUndefined(seenWrites),
  session: vector,
  level,
  isCreate: oneOf([0, 1]),
  // The other parts of the context.
  totals: extra(17, totals),
  fieldContext: extra(23, fieldContext),
  inherited: extra(29, vector),
  incarnation: extra(37, incarnation),
  rejectsOverlap: extraFlag(27),
  // With `rejectsOverlap`: writes of other regions count too.
  rejectsAll: extraFlag(48),
  siblings: extra(60, list(sibling, 100_000)),
  ...REQUEST_FIELDS,
});
type SentWrite = ValueOf<typeof sentWrite>;

export interface ForwardedWrite<MutationType = Mutation> {
  readonly write: RecordWrite<MutationType>;
  readonly level: ValueOf<typeof level>;
  readonly reservationName?: string | undefined;
  readonly isOrdered?: boolean | undefined;
  readonly isPassedOn?: boolean | undefined;
}

function writeToWire({ write, level, reservationName, isOrdered, isPassedOn }: ForwardedWrite): SentWrite {
  const { key, mutation, update, context, session, siblings, rejectsOverlap } = write;
  const { body, contentType, ttlMs, details } = mutationToWire(mutation, update);
  return {
    key,
    body,
    contentType,
    ttlMs,
    details,
    seenWrites: context,
    session,
    level,
    isCreate: mutation.kind === 'create' ? 1 : 0,
    totals: context?.totals,
    fieldContext: context?.fieldTotals || context?.valueSelector !== undefined ? context : undefined,
    inherited: context?.inherited,
    incarnation: context?.incarnation,
    rejectsOverlap: rejectsOverlap !== undefined,
    rejectsAll: rejectsOverlap === 'all',
    siblings,
    reservationName,
    isOrdered,
    isPassedOn,
  };
}

function writeFromWire(sent: SentWrite): ForwardedWrite {
  const { key, seenWrites, totals, inherited, incarnation, session, siblings, level, reservationName } = sent;
  for (const one of siblings ?? []) checkCompressed(one);
  // With `Required`, a new field of `RecordWrite` does not compile until it travels.
  const write: Required<RecordWrite> = {
    key,
    mutation: mutationFromWire(sent, sent.isCreate === 1),
    context: seenWrites && {
      vector: seenWrites.vector,
      extraDot: seenWrites.extraDot,
      totals,
      inherited,
      incarnation,
      ...sent.fieldContext,
    },
    session,
    update: updateFromWire(sent),
    siblings,
    rejectsOverlap: sent.rejectsAll ? 'all' : sent.rejectsOverlap ? 'region' : undefined,
  };
  return { write, level, reservationName, isOrdered: sent.isOrdered, isPassedOn: sent.isPassedOn };
}

const forwardedWrite = convertedMessage(sentWrite, { toWire: writeToWire, fromWire: writeFromWire });

/** A malformed write is decoded as `null`, so that it does not fail the others of its call. */
const batchedWrite: Codec<ForwardedWrite | null> = {
  layout: 'write',
  encode: (write: ForwardedWrite) => forwardedWrite.encode(write),
  decode: (wire) => {
    try {
      return forwardedWrite.decode(wire);
    } catch (error) {
      if (error instanceof MalformedBytes) return null;
      throw error;
    }
  },
};

/** A key of an atomic step: the parts of a write, and whether it is one. A key that is only read travels as a delete. */
const stepAccess: Codec<ForwardedWrite<Mutation | undefined>> = {
  layout: '(...write, isWritten: flag)',
  encode: ({ write, level }) => [
    ...forwardedWrite.encode({ write: { ...write, mutation: write.mutation ?? DELETE }, level }),
    write.mutation !== undefined,
  ],
  decode: (wire) => {
    if (!Array.isArray(wire) || wire.length !== 3) throw malformed('a write and a flag');
    const { write, level } = forwardedWrite.decode(wire.slice(0, 2));
    return { write: flag.decode(wire.at(-1)) ? write : { ...write, mutation: undefined }, level };
  },
};

const writeResult = struct({
  store: storeId,
  // 0 if nothing was written.
  sequence,
  // With `counters` and `incarnation`, this is the client's new context.
  seenWrites,
  timeMs: wholeNumber,
  expiresAtMs: nullable(wholeNumber),
  // Whether the key had a value before.
  existed: flag,
  // How many replicas were asked and responded, and in how many sequential rounds.
  asked: wholeNumber,
  answered: wholeNumber,
  rounds: wholeNumber,
  // The writes that a rejection of this write reveals to the client. They are added to its session token.
  seen: vector,
  counters: optional(struct({ counter, totals: orUndefined(totals), fieldTotals: optional(fieldTotals) }), {}),
  incarnation: optional(incarnation),
});

export const EVENTUAL_CALLS = {
  /** Reads one key from a replica, once its store has the writes of the session token. */
  read: call(0, { key: recordKey, session: orUndefined(vector) }, readResult),
  /** Several reads without session tokens. A result of `null` means that the read must be sent on its own. */
  readMany: call(18, { keys: list(recordKey, BATCHED_CALLS_MAX) }, list(nullable(readResult), BATCHED_CALLS_MAX)),
  /** Forwards a write to a replica. */
  write: { call: forwardedWrite, result: writeResult },
  /** Several writes. A result of `null` means that the write was not executed, and must be sent on its own. */
  writeMany: call(
    19,
    { writes: list(batchedWrite, BATCHED_CALLS_MAX) },
    list(nullable(writeResult), BATCHED_CALLS_MAX),
  ),
  /**
   * The first half of an atomic operation: reads a consistent snapshot of the keys at their *decider*, the replica that
   * runs such operations. The result is `null` if the combined size of the records is too large.
   */
  readStep: call(
    26,
    {
      keys: recordKeys,
      // A reservation to acquire on the keys first. A call without keys releases it.
      reservationName: orUndefined(reservationName),
    },
    nullable(struct({ storeId, stalenessMs, records: list(nullable(bytes), STEP_LENGTH_MAX) })),
  ),
  /**
   * The second half: writes and reads keys in one transaction at their decider. The result has the record of each key
   * that was read. It is `null` if their combined size is too large, and nothing was written.
   */
  writeStep: call(
    27,
    { accesses: list(stepAccess, STEP_LENGTH_MAX), ...REQUEST_FIELDS },
    nullable(list(struct({ result: writeResult, record: nullable(bytes) }), STEP_LENGTH_MAX)),
  ),
};
