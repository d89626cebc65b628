// Binary codec for a Paxos ballot (a round number and a proposer id), shared by the codecs of registers and messages.

import { type ByteReader, type ByteWriter, MalformedBytes } from '../../base/bytes.ts';
import { type Ballot, type ProposerId, ROUND_MAX, ZERO_BALLOT } from '../paxos/ballot.ts';

/**
 * Writes a ballot. Its proposer id is left out if it equals `knownProposer`, an id that the reader already has.
 * Pass an empty `knownProposer` if there is none. Round 0 is the ballot of a register that has promised nothing.
 * @throws RangeError if the ballot is not valid
 */
export function writeBallot(writer: ByteWriter, { round, proposer }: Ballot, knownProposer: string): void {
  if (round > ROUND_MAX || (round === 0) !== (proposer === '')) writer.reject('a Paxos ballot is out of range');
  writer.varint(round);
  if (round > 0) writer.shortText(proposer === knownProposer ? '' : proposer);
}

/**
 * Reads a ballot written by `writeBallot`.
 * @throws MalformedBytes
 */
export function readBallot(reader: ByteReader, knownProposer: string): Ballot {
  const round = reader.varint();
  if (round > ROUND_MAX) throw new MalformedBytes('a Paxos ballot is out of range');
  if (round === 0) return ZERO_BALLOT;
  const text = reader.shortText();
  if (text === knownProposer)
    throw new MalformedBytes('a Paxos ballot has no proposer id, or redundantly repeats the previous id');
  return { round, proposer: (text === '' ? knownProposer : text) as ProposerId };
}
