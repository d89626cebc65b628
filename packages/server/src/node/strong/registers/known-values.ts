// Keeps large values of registers off the links between regions. Replicas nearly always hold the same value, so a proposer names the one
// that its own store has accepted. A reply then leaves that value out, and an accept carries only its difference from it.

import type { RecordKey } from '@meridian/core/base/ids';
import { decodeRegister, withBytes } from '@meridian/core/consensus/codec/register-codec';
import { decodeQuestions, encodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import { sameBallot } from '@meridian/core/consensus/paxos/ballot';
import type { Question, Reply } from '@meridian/core/consensus/paxos/messages';
import type { Proposal } from '@meridian/core/consensus/paxos/register';
import type { KnownValues } from '@meridian/core/protocol/extra-fields';
import { applyDelta, deltaOf } from '@meridian/core/replication/delta';
import { MESSAGE_BYTES_MAX } from '../../../ports/transport.ts';
import type { NodeContext } from '../../store/context.ts';

type Dependencies = Pick<NodeContext, 'hashes' | 'links' | 'localStore'>;

/** A value of this size can take longer to send than a round trip does. */
export const LARGE_BYTES = 64 * 1024;

/** A batch of questions as it is sent. */
export interface Shortened {
  /** An accept that travels as a delta has a query in its place here, so that it can never be taken for an accept of another value. */
  readonly questions: readonly Question[];
  readonly known: KnownValues;
  /** The proposals that `known` names, by the index of their question. */
  readonly bases: ReadonlyMap<number, Proposal>;
}

/** Returns `undefined` if nothing can be saved. Only rows that the store has at hand are used, so that no question waits for a disk. */
export function shortened(
  context: Dependencies,
  keys: readonly RecordKey[],
  asked: readonly Question[],
): Shortened | undefined {
  let short: { questions: Question[]; known: KnownValues[number][]; bases: Map<number, Proposal> } | undefined;
  asked.forEach((question, at) => {
    const isAccept = question.kind === 'accept';
    if (isAccept && bytesOf(question).length < context.links.limits.deltasFromBytes) return;
    const base = acceptedHere(context, keys[at] as RecordKey);
    // A read writes a proposal back to replicas that seem to lack it. Only for a large one is it worth a round trip to find out.
    if (!base || (isAccept && sameBallot(base.ballot, question.ballot) && bytesOf(base).length < LARGE_BYTES)) return;
    const delta = isAccept ? deltaOf(bytesOf(base), encodeQuestions([question]), context.hashes.bytes) : null;
    if (delta === undefined) return;
    short ??= { questions: [...asked], known: [], bases: new Map() };
    if (isAccept) short.questions[at] = { kind: 'query', members: question.members };
    short.known.push([at, base.ballot.round, base.ballot.proposer, delta]);
    short.bases.set(at, base);
  });
  return short;
}

function acceptedHere({ links, localStore }: Dependencies, key: RecordKey): Proposal | undefined {
  try {
    const row = localStore.readBytesAtHand(key);
    if (!row || row.length < links.limits.deltasFromBytes) return undefined;
    const { accepted } = decodeRegister(row);
    return accepted?.value ? accepted : undefined;
  } catch {
    // The acceptor reports the damage when it reads the row.
    return undefined;
  }
}

/** Puts the values back that a replica has left out of its replies. A ballot has only one value, so naming it is enough. */
export function withKnownValue(reply: Reply | undefined, base: Proposal | undefined): Reply | undefined {
  if (!base || !reply || !('accepted' in reply) || !sameBallot(reply.accepted?.ballot, base.ballot)) return reply;
  return { ...reply, accepted: base };
}

/** The questions that were meant. An accept is `undefined` if this store lacks the value that its delta builds on. */
export async function expanded(
  { hashes, localStore }: Dependencies,
  keys: readonly RecordKey[],
  sent: readonly Question[],
  known: KnownValues,
): Promise<readonly (Question | undefined)[]> {
  const questions: (Question | undefined)[] = [...sent];
  const expand = async (at: number, delta: Uint8Array): Promise<void> => {
    questions[at] = undefined;
    const row = await localStore.readBytes(keys[at] as RecordKey);
    const base = row && decodeRegister(row).accepted;
    const bytes = base && applyDelta(bytesOf(base), delta, hashes.bytes, MESSAGE_BYTES_MAX);
    if (bytes) [questions[at]] = decodeQuestions(bytes, 1);
  };
  await Promise.allSettled(known.flatMap(([at, , , delta]) => (delta && at < sent.length ? expand(at, delta) : [])));
  return questions;
}

/** Leaves those values out of the replies that the proposer has. */
export function withoutKnownValues(replies: (Reply | undefined)[], known: KnownValues): void {
  for (const [at, round, proposer] of known) {
    const reply = replies[at];
    if (!reply || !('accepted' in reply) || !sameBallot(reply.accepted?.ballot, { round, proposer })) continue;
    replies[at] = { ...reply, accepted: { ballot: { round, proposer }, value: null } };
  }
}

const NO_BYTES = new Uint8Array(0);

/** The encoded value of a proposal. */
export function bytesOf({ value }: Pick<Proposal, 'value'>): Uint8Array {
  return value ? withBytes(value).bytes : NO_BYTES;
}
