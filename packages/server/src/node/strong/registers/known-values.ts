// Avoids sending large values in Paxos messages when the receiver already has them. A proposer *shortens* a batch of
// messages (*questions*) with the help of each key's *base*: the latest value of the key that the proposer has.
// - An accept is sent as a delta against the base.
// - A prepare or a query (a read) carries the base's hash, so that the replica can omit that value from its reply.
// `known` lists these deltas and hashes.

import { sameBytes } from '@meridian/core/base/bytes';
import type { RecordKey } from '@meridian/core/base/ids';
import { decodeRegister, decodeValueLazily } from '@meridian/core/consensus/codec/register-codec';
import { decodeQuestions, encodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import { compareBallots, sameBallot } from '@meridian/core/consensus/paxos/ballot';
import type { PaxosReply, Question } from '@meridian/core/consensus/paxos/messages';
import type { KnownValue } from '@meridian/core/protocol/calls/consensus';
import { applyDelta, computeDelta } from '@meridian/core/replication/delta';
import { MESSAGE_BYTES_MAX } from '../../../ports/transport.ts';
import { LARGE_BYTES } from '../../runtime/limits.ts';
import type { NodeContext } from '../../store/context.ts';
import { fingerprintOf } from '../../store/rows/fingerprint.ts';
import { encodedProposalValue, type ValueBytes, valueBytesOf } from '../../store/rows/recent-values.ts';

type Dependencies = Pick<NodeContext, 'hashes' | 'links' | 'localStore'>;

/** A batch of Paxos messages in the shortened form that is sent. */
export interface ShortenedBatch {
  /** An accept that is sent as a delta is replaced here by a query, so that it can never be mistaken for an accept of another value. */
  readonly questions: readonly Question[];
  readonly known: readonly KnownValue[];
  /** The values that `known` refers to, by the index of their question. */
  readonly bases: ReadonlyMap<number, Uint8Array>;
}

/** Shortens a batch with hashes and deltas. Returns `undefined` if that saves nothing. */
export function shortenBatch(
  context: Dependencies,
  keys: readonly RecordKey[],
  originalQuestions: readonly Question[],
): ShortenedBatch | undefined {
  const { hashes, links } = context;
  let shortBatch: { questions: Question[]; known: KnownValue[]; bases: Map<number, Uint8Array> } | undefined;
  originalQuestions.forEach((question, index) => {
    const isAccept = question.kind === 'accept';
    if (isAccept && encodedProposalValue(question).length < links.limits.deltaBytesMin) return;
    const base = latestValueWithoutWaiting(context, keys[index] as RecordKey);
    // If an accept has the base's ballot, a read is writing the base back to replicas that seem to lack it. A replica
    // that really lacks it cannot apply the delta, and resending costs a round trip. Only a large value is worth that.
    if (!base || (isAccept && sameBallot(base.ballot, question.ballot) && base.bytes.length < LARGE_BYTES)) return;
    const deltaOrHash = isAccept
      ? computeDelta(base.bytes, encodeQuestions([question]), hashes.bytes)
      : fingerprintOf(base.bytes, hashes);
    if (!deltaOrHash) return;
    shortBatch ??= { questions: [...originalQuestions], known: [], bases: new Map() };
    if (isAccept) shortBatch.questions[index] = { kind: 'query', members: question.members };
    shortBatch.known.push({ questionIndex: index, isDelta: isAccept, deltaOrHash });
    shortBatch.bases.set(index, base.bytes);
  });
  return shortBatch;
}

/**
 * The latest value of a key that this node can get without waiting for a disk: from its cache of recent values or from
 * its row, whichever has the higher ballot. Small values are ignored.
 */
export function latestValueWithoutWaiting(
  { links, localStore }: Omit<Dependencies, 'hashes'>,
  key: RecordKey,
): ValueBytes | undefined {
  const recent = localStore.recentValues.get(key);
  try {
    const row = localStore.readBytesIfLocal(key);
    const stored = row && row.length >= links.limits.deltaBytesMin && valueBytesOf(decodeRegister(row).accepted);
    return stored && (!recent || compareBallots(stored.ballot, recent.ballot) >= 0) ? stored : recent;
  } catch {
    // The acceptor reports the corruption when it reads the row.
    return undefined;
  }
}

/** Puts `base` back into a reply from which the replica has omitted it. Returns `undefined` if that is impossible. */
export function restoreOmittedValue(
  reply: PaxosReply | undefined,
  base: Uint8Array | undefined,
): PaxosReply | undefined {
  if (!base || !reply || !('accepted' in reply) || !reply.accepted) return undefined;
  return { ...reply, accepted: { ballot: reply.accepted.ballot, value: decodeValueLazily(base) } };
}

/** Reconstructs the original messages from their deltas. An accept is `undefined` if this node lacks the base value of its delta. */
export async function expandBatch(
  { hashes, localStore }: Dependencies,
  keys: readonly RecordKey[],
  sent: readonly Question[],
  known: readonly KnownValue[],
): Promise<readonly (Question | undefined)[]> {
  const questions: (Question | undefined)[] = [...sent];
  const expand = async (index: number, delta: Uint8Array): Promise<void> => {
    const key = keys[index] as RecordKey;
    const applyDeltaTo = (base: ValueBytes | undefined) =>
      base && applyDelta(base.bytes, delta, hashes.bytes, MESSAGE_BYTES_MAX);
    questions[index] = undefined;
    let bytes = applyDeltaTo(localStore.recentValues.get(key));
    const row = !bytes && (await localStore.readBytes(key));
    if (row) bytes = applyDeltaTo(valueBytesOf(decodeRegister(row).accepted));
    if (bytes) [questions[index]] = decodeQuestions(bytes, 1);
  };
  await Promise.allSettled(
    known.flatMap(({ questionIndex, isDelta, deltaOrHash }) =>
      isDelta && questionIndex < sent.length ? expand(questionIndex, deltaOrHash) : [],
    ),
  );
  return questions;
}

/** Removes the values that the proposer already has from the replies, and returns the indexes of those replies. */
export function omitKnownValues(
  { hashes }: Dependencies,
  replies: (PaxosReply | undefined)[],
  known: readonly KnownValue[],
): readonly number[] {
  return known.flatMap(({ questionIndex: index, isDelta, deltaOrHash: hash }) => {
    const reply = replies[index];
    if (isDelta || !reply || !('accepted' in reply) || !reply.accepted) return [];
    if (!sameBytes(hash, fingerprintOf(encodedProposalValue(reply.accepted), hashes))) return [];
    replies[index] = { ...reply, accepted: { ballot: reply.accepted.ballot, value: null } };
    return index;
  });
}
