import { ByteReader, ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import type { StoreId, StoreName } from '../../base/ids.ts';
import { type Ballot, ZERO_BALLOT } from '../paxos/ballot.ts';
import type { Member, Members, Question } from '../paxos/messages.ts';
import { readBallot, writeBallot } from './register-ballot-codec.ts';
import { readEncodedValue, writeValue } from './register-value-codec.ts';

/**
 * Encodes the Paxos messages (*questions*) that a proposer sends to one replica in one call, each about a different
 * register. A question is a prepare, an accept, or a query, which reads without promising anything.
 * `../paxos/messages.ts` explains their fields. Each question is encoded as:
 * 1. One byte with the kind and the flags below.
 * 2. `members`, the key's replicas with their store ids, unless the previous question has the same list.
 * 3. For a prepare or accept, the ballot. A ballot omits its proposer id if the previous ballot has the same one.
 * 4. For an accept, the optional fields whose flags are set, and then the value.
 */

const PREPARE = 0;
const ACCEPT = 1;
const QUERY = 2;
const KIND_MASK = 3;
const SAME_MEMBERS = 4;
/** The accept also asks the replica to promise the proposer's next ballot. */
const HAS_NEXT = 8;
/** The accept also reports an earlier ballot as chosen. */
const HAS_CHOSEN = 16;
/**
 * The accept skips the prepare phase at this replica. Instead it carries `base`: the assumptions under which the
 * proposer computed the value, for the replica to check. `base.ballot` is not written, because it equals `chosen`.
 */
const HAS_BASE = 32;
/**
 * The accept carries `baseHome`: the name of the store that wrote the value being replaced. The replica uses it to
 * determine which read leases the write affects. `null`, for a tombstone or no value, is written as an empty name.
 * Independent of `HAS_BASE`.
 */
const HAS_BASE_HOME = 64;
const ACCEPT_ONLY_FLAGS = HAS_NEXT | HAS_CHOSEN | HAS_BASE | HAS_BASE_HOME;
const FLAGS = KIND_MASK | SAME_MEMBERS | ACCEPT_ONLY_FLAGS;

/** The most replicas that a Paxos message may list, which is more than a key will ever have. */
const MEMBERS_MAX = 256;

const KINDS = { prepare: PREPARE, accept: ACCEPT, query: QUERY } as const;
const NO_MEMBERS: Members = [];

const writer = new ByteWriter();

/** @throws RangeError if `decodeQuestions` would reject the result */
export function encodeQuestions(questions: readonly Question[]): Uint8Array {
  let members = NO_MEMBERS;
  let proposer = '';
  for (const question of questions) {
    const isAccept = question.kind === 'accept';
    const hasSameMembers = question.members === members;
    writer.uint8(
      KINDS[question.kind] |
        (hasSameMembers ? SAME_MEMBERS : 0) |
        (isAccept && question.next ? HAS_NEXT : 0) |
        (isAccept && question.chosen ? HAS_CHOSEN : 0) |
        (isAccept && question.base ? HAS_BASE : 0) |
        (isAccept && question.baseHome !== undefined ? HAS_BASE_HOME : 0),
    );
    if (!hasSameMembers) {
      members = question.members;
      writeMembers(members);
    }
    if (question.kind === 'query') continue;
    writeBallot(writer, question.ballot, proposer);
    proposer = question.ballot.proposer;
    if (!isAccept) continue;
    if (question.next) {
      writeBallot(writer, question.next, proposer);
      proposer = question.next.proposer;
    }
    if (question.chosen) {
      writeBallot(writer, question.chosen, proposer);
      proposer = question.chosen.proposer;
    }
    if (question.base) {
      writer.varint(question.base.floorVersion);
      writer.varint(question.base.pastMs);
    }
    if (question.baseHome !== undefined) writer.shortText(question.baseHome ?? '');
    writeValue(writer, question.value);
  }
  return writer.take();
}

function writeMembers(members: Members): void {
  if (members.length > MEMBERS_MAX) writer.reject('a Paxos request lists too many replicas');
  writer.varint(members.length);
  for (const { name, id } of members) {
    writer.shortText(name);
    writer.shortText(id);
  }
}

/**
 * Decodes `count` questions. Their values are views on `bytes`, and consecutive questions may share a `members` array.
 * @throws MalformedBytes
 */
export function decodeQuestions(bytes: Uint8Array, count: number): readonly Question[] {
  const reader = new ByteReader(bytes);
  const questions: Question[] = [];
  let members = NO_MEMBERS;
  let previousBallot: Ballot = ZERO_BALLOT;
  for (let left = count; left > 0; left--) {
    const flags = reader.uint8();
    const kind = flags & KIND_MASK;
    if (flags > FLAGS || kind > QUERY || (kind !== ACCEPT && flags & ACCEPT_ONLY_FLAGS))
      throw new MalformedBytes('a Paxos request has an unknown type');
    if (!(flags & SAME_MEMBERS)) members = readMembers(reader);
    if (kind === QUERY) {
      questions.push({ kind: 'query', members });
      continue;
    }
    const ballot = readNonZeroBallot(reader, previousBallot);
    previousBallot = ballot;
    if (kind === PREPARE) {
      questions.push({ kind: 'prepare', ballot, members });
      continue;
    }
    const next = flags & HAS_NEXT ? readNonZeroBallot(reader, previousBallot) : null;
    previousBallot = next ?? previousBallot;
    const chosen = flags & HAS_CHOSEN ? readNonZeroBallot(reader, previousBallot) : null;
    previousBallot = chosen ?? previousBallot;
    const base =
      flags & HAS_BASE ? { ballot: chosen, floorVersion: reader.varint(), pastMs: reader.varint() } : undefined;
    const baseHome = flags & HAS_BASE_HOME ? (reader.shortText() as StoreName) || null : undefined;
    questions.push({ kind: 'accept', ballot, value: readEncodedValue(reader), next, members, chosen, base, baseHome });
  }
  if (!reader.isAtEnd) throw new MalformedBytes('there are extra bytes after a batch of Paxos requests');
  return questions;
}

function readNonZeroBallot(reader: ByteReader, previousBallot: Ballot): Ballot {
  const ballot = readBallot(reader, previousBallot.proposer);
  if (ballot.round === 0) throw new MalformedBytes('a Paxos request has no ballot');
  return ballot;
}

function readMembers(reader: ByteReader): Members {
  const count = reader.count();
  if (count > MEMBERS_MAX) throw new MalformedBytes('a Paxos request lists too many replicas');
  const members: Member[] = [];
  for (let left = count; left > 0; left--)
    members.push({ name: reader.shortText() as StoreName, id: reader.shortText() as StoreId });
  return members;
}
