import { ByteReader, ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import type { StoreId, StoreName } from '../../base/ids.ts';
import { type Ballot, sameBallot, ZERO_BALLOT } from '../paxos/ballot.ts';
import type { PaxosReply, Question, ReportedState } from '../paxos/messages.ts';
import { readBallot, writeBallot } from './register-ballot-codec.ts';
import { readEncodedValue, writeValue } from './register-value-codec.ts';

/**
 * Encodes one replica's replies to a batch of *questions*, in the same order. A question is a Paxos prepare or accept,
 * or a query, which reads without promising anything (register-question-codec.ts). Anything that a reply has in common
 * with its question or with the previous reply is left out.
 */

/** The reply to a prepare (kind `promised`) or a query (kind `held`). Both report the replica's state of the key. */
const STATE_REPORT = 0;
const ACCEPTED = 1;
/**
 * An accept also asks the replica to promise a ballot (`requestedPromise`), and `ACCEPTED` reports the ballot that is
 * now promised. If the two are equal, this shorter reply is used, which omits the ballot.
 */
const ACCEPTED_AS_ASKED = 2;
const REJECTED = 3;
/** A rejection because the question lists a replica under a different store id than the acceptor knows. */
const STALE_MEMBER = 4;
const NO_REPLY = 5;
const KIND_MASK = 7;
// The remaining constants are flags in the first byte of a `STATE_REPORT` reply.
const HAS_ACCEPTED = 8;
/** Set if the replica only copied its accepted proposal from others after losing its disk, so it is not a vote. */
const IS_HEARSAY = 16;
/** Set if the reply includes `committed`, the last ballot that the replica knows to be chosen. */
const HAS_COMMITTED = 32;
/** Set instead of `HAS_COMMITTED` if `committed` equals the accepted ballot, and so is not written again. */
const SAME_COMMITTED = 64;
/** Set if the replica's wall-clock time is the same as in the previous `STATE_REPORT`, and so is omitted. */
const SAME_CLOCK = 128;

const writer = new ByteWriter();

/**
 * Encodes a replica's replies, one per question. A reply is `undefined` if the replica could not handle that question.
 * @throws RangeError if `decodeReplies` would reject the result
 */
export function encodeReplies(
  questions: readonly Question[],
  replies: readonly (PaxosReply | undefined)[],
): Uint8Array {
  let proposer = '';
  let wallMs = -1;
  const appendBallot = (ballot: Ballot): void => {
    writeBallot(writer, ballot, proposer);
    if (ballot.round > 0) proposer = ballot.proposer;
  };
  const appendState = ({ accepted, isHearsay, committed, wallMs: clockMs }: ReportedState, promised: Ballot): void => {
    const clock = Math.max(0, Math.floor(clockMs));
    const isAcceptedChosen = committed !== null && sameBallot(accepted?.ballot, committed);
    writer.uint8(
      STATE_REPORT |
        (accepted ? HAS_ACCEPTED : 0) |
        (isHearsay ? IS_HEARSAY : 0) |
        (committed === null ? 0 : isAcceptedChosen ? SAME_COMMITTED : HAS_COMMITTED) |
        (clock === wallMs ? SAME_CLOCK : 0),
    );
    if (clock !== wallMs) writer.varint(clock);
    wallMs = clock;
    appendBallot(promised);
    if (accepted) appendBallot(accepted.ballot);
    if (committed && !isAcceptedChosen) appendBallot(committed);
    if (accepted) writeValue(writer, accepted.value);
  };
  questions.forEach((question, at) => {
    const reply = replies[at];
    if (reply?.kind === 'held') appendState(reply, reply.promised);
    else if (reply?.kind === 'promised') appendState(reply, reply.ballot);
    else if (reply === undefined) writer.uint8(NO_REPLY);
    else if (reply.kind === 'stale-member') {
      writer.uint8(STALE_MEMBER);
      writer.shortText(reply.member.name);
      writer.shortText(reply.member.id);
    } else {
      const isAsAsked = reply.kind === 'accepted' && sameBallot(requestedPromise(question), reply.promised);
      writer.uint8(reply.kind === 'refused' ? REJECTED : isAsAsked ? ACCEPTED_AS_ASKED : ACCEPTED);
      if (!isAsAsked) appendBallot(reply.promised);
    }
  });
  return writer.take();
}

/**
 * Decodes the replies to `questions`.
 * @throws MalformedBytes if the bytes are invalid, or if a reply does not match its question
 */
export function decodeReplies(bytes: Uint8Array, questions: readonly Question[]): readonly (PaxosReply | undefined)[] {
  const reader = new ReplyReader(bytes);
  const replies = questions.map((question) => reader.reply(question));
  reader.end();
  return replies;
}

/**
 * The ballot that an accept message asks the acceptor to promise: the proposer's next ballot if it sent one, or else the ballot of the
 * proposal. `null` for other messages.
 */
function requestedPromise(question: Question): Ballot | null {
  return question.kind === 'accept' ? (question.next ?? question.ballot) : null;
}

class ReplyReader {
  readonly #reader: ByteReader;
  /** The last non-zero ballot read. The next ballot omits its proposer id if that is the same. */
  #lastBallot: Ballot = ZERO_BALLOT;
  /** The replica's clock in the last `STATE_REPORT` reply, or -1 before the first. */
  #wallMs = -1;

  constructor(bytes: Uint8Array) {
    this.#reader = new ByteReader(bytes);
  }

  end(): void {
    if (!this.#reader.isAtEnd) throw new MalformedBytes('there are extra bytes after a batch of Paxos replies');
  }

  reply(question: Question): PaxosReply | undefined {
    const flags = this.#reader.uint8();
    const kind = flags & KIND_MASK;
    if (kind !== STATE_REPORT && flags !== kind) throw new MalformedBytes('a Paxos reply has an unknown type');
    if (kind === NO_REPLY) return undefined;
    if (kind === STALE_MEMBER) {
      const name = this.#reader.shortText() as StoreName;
      return { kind: 'stale-member', member: { name, id: this.#reader.shortText() as StoreId } };
    }
    if (kind === STATE_REPORT && question.kind !== 'accept') return this.#readStateReport(flags, question);
    if (kind === REJECTED && question.kind !== 'query')
      return { kind: 'refused', ballot: question.ballot, promised: this.#readBallot() };
    if (kind === ACCEPTED_AS_ASKED && question.kind === 'accept')
      return { kind: 'accepted', ballot: question.ballot, promised: question.next ?? question.ballot };
    if (kind === ACCEPTED && question.kind === 'accept')
      return { kind: 'accepted', ballot: question.ballot, promised: this.#readBallot() };
    throw new MalformedBytes('a Paxos reply does not match the type of its request');
  }

  #readStateReport(flags: number, { kind }: Question): PaxosReply {
    const isAcceptedChosen = (flags & SAME_COMMITTED) !== 0;
    if (isAcceptedChosen && (!(flags & HAS_ACCEPTED) || flags & HAS_COMMITTED))
      throw new MalformedBytes('a Paxos reply has two committed ballots, or a committed ballot but no accepted ballot');
    if (!(flags & SAME_CLOCK)) this.#wallMs = this.#reader.varint();
    if (this.#wallMs < 0) throw new MalformedBytes('a Paxos reply has no timestamp');
    const wallMs = this.#wallMs;
    const isHearsay = (flags & IS_HEARSAY) !== 0;
    const promised = this.#readBallot();
    const ballot = flags & HAS_ACCEPTED ? this.#readBallot() : undefined;
    const committed = isAcceptedChosen && ballot ? ballot : flags & HAS_COMMITTED ? this.#readBallot() : null;
    const accepted = ballot && { ballot, value: readEncodedValue(this.#reader) };
    if (kind === 'query') return { kind: 'held', accepted, isHearsay, promised, committed, wallMs };
    return { kind: 'promised', ballot: promised, accepted, isHearsay, committed, wallMs };
  }

  #readBallot(): Ballot {
    const ballot = readBallot(this.#reader, this.#lastBallot.proposer);
    if (ballot.round > 0) this.#lastBallot = ballot;
    return ballot;
  }
}
