// The acceptor of CASPaxos (Rystsov, *CASPaxos: Replicated State Machines without logs*, 2018), for one register. Each
// function takes the register's state and a message, and returns the new state and the reply. The state
// (`RegisterState`) has the `promised` ballot, the last `accepted` proposal, and the last one known to be chosen
// (`committed`). A ballot's number is its *round*. Each value also has a *version*, its ETag, which is never reused.
//
// Paxos assumes that an acceptor never forgets. A store can forget in two ways (docs/internals/registers.md):
// - It removes the rows of deleted keys, and keeps only `floor`, an upper bound on their rounds and versions. For a key
//   without a row (`storedState` is `undefined`), it acts as if it had promised the floor.
// - It loses its disk, and returns with a new store id. Each prepare, accept and query lists the replicas' ids
//   (`members`), and gets the reply `stale-member` if this store knows a different id. The new disk copies proposals
//   from other replicas. Such a copy is *hearsay*: it is reported to proposers, but is not this store's vote.

import type { StoreId, StoreName } from '../../base/ids.ts';
import { type Ballot, compareBallots, higherBallot, sameBallot } from './ballot.ts';
import { type Floor, floorBallot, NO_FLOOR, storedOrFloorState } from './floor.ts';
import type {
  Accept,
  AcceptReply,
  Member,
  Members,
  OfferBase,
  PaxosCommit,
  Prepare,
  PrepareReply,
  Query,
  QueryReply,
} from './messages.ts';
import { EMPTY_REGISTER, type Proposal, type RegisterState } from './register.ts';

/** The result of handling one message. If `changed` is true, `state` must be on disk before `reply` is sent. */
export interface AcceptorStep<Reply> {
  readonly state: RegisterState;
  readonly reply: Reply;
  readonly changed: boolean;
}

/** Looks up a replica's current store id by its name, as known to this store. `undefined` if no id is known. */
export type StoreIdLookup = (name: StoreName) => StoreId | undefined;

/** Phase 1 of Paxos: promises the ballot unless a higher one is promised, and reports the proposal that was accepted last. */
export function prepare(
  storedState: RegisterState | undefined,
  { ballot, members }: Prepare,
  knownId: StoreIdLookup,
  wallMs: number,
  floor = NO_FLOOR,
): AcceptorStep<PrepareReply> {
  const state = storedOrFloorState(floor, storedState);
  const stale = findStaleMember(members, knownId);
  if (stale) return unchanged(state, { kind: 'stale-member', member: stale });
  // A ballot equal to the promised one is not rejected, because replication may have copied the promise
  // from another replica's row before this prepare arrived.
  const order = compareBallots(ballot, state.promised);
  if (order < 0) return unchanged(state, rejection(ballot, state));
  const { accepted, isHearsay } = state;
  const committed = committedBallot(state, floor);
  const reply: PrepareReply = { kind: 'promised', ballot, accepted, isHearsay, committed, wallMs };
  return order === 0 ? unchanged(state, reply) : { state: { ...state, promised: ballot }, reply, changed: true };
}

/** Phase 2 of Paxos: accepts a proposal unless a higher ballot is promised. A duplicate of an accepted message gets the same reply. */
export function accept(
  storedState: RegisterState | undefined,
  { ballot, value, next, members, chosen }: Accept,
  knownId: StoreIdLookup,
  floor = NO_FLOOR,
): AcceptorStep<AcceptReply> {
  const state = storedOrFloorState(floor, storedState);
  const stale = findStaleMember(members, knownId);
  if (stale) return unchanged(state, { kind: 'stale-member', member: stale });
  const isRepeat = sameBallot(state.accepted?.ballot, ballot) && !state.isHearsay;
  if (!isRepeat && compareBallots(ballot, state.promised) < 0) return unchanged(state, rejection(ballot, state));
  // `chosen` is an earlier ballot that the proposer knows to be chosen. `next` is a ballot to promise in advance, so
  // that the proposer's next change can skip phase 1.
  const stateWithChosen = chosen ? flaggedAsChosen(state, chosen) : state;
  const promised = higherBallot(state.promised, next ?? ballot);
  const reply: AcceptReply = { kind: 'accepted', ballot, promised };
  if (isRepeat && promised === state.promised)
    return { state: stateWithChosen, reply, changed: stateWithChosen !== state };
  const accepted = isRepeat ? stateWithChosen.accepted : { ballot, value };
  return {
    state: { promised, accepted, committed: stateWithChosen.committed, isHearsay: false },
    reply,
    changed: true,
  };
}

/**
 * Handles an *offer*, which runs both Paxos phases in one step. The proposer has computed the offered value from an
 * earlier proposal, the *base*. The replica accepts if it has promised no higher ballot, and has accepted nothing
 * newer than the base. For example, a replica that has accepted round 8 rejects an offer whose base is round 7, because
 * a separate prepare would have made the proposer build on round 8. A rejection changes no state.
 */
export function acceptOffer(
  storedState: RegisterState | undefined,
  offer: Accept,
  knownId: StoreIdLookup,
  wallMs: number,
  floor = NO_FLOOR,
): AcceptorStep<AcceptReply> {
  const state = storedOrFloorState(floor, storedState);
  const [{ ballot }, base, acceptedBallot] = [offer, offer.base as OfferBase, state.accepted?.ballot];
  // A read may have propagated the proposal to this replica before the offer arrived.
  if (sameBallot(acceptedBallot, ballot)) return accept(storedState, offer, knownId, floor);
  // A replica without a value may have removed the key's row after a delete, so it compares the base with its floor:
  // - A base whose round is not above the floor may be a value that was deleted since.
  // - Without a base (the proposer found the key empty), the offered version is only known to exceed `floorVersion`,
  //   the highest floor that the proposer knew. If this replica's floor is higher, the version may have been used.
  const mayBeRemoved = base.ballot ? base.ballot.round <= floor.round : base.floorVersion < floor.version;
  if (!acceptedBallot && mayBeRemoved)
    return unchanged(state, { kind: 'refused', ballot, promised: floorBallot(floor) });
  const hasLater = acceptedBallot !== undefined && (!base.ballot || compareBallots(acceptedBallot, base.ballot) > 0);
  // `pastMs` is a time that the proposer treated as past, such as a value's expiry. This replica's clock must agree.
  if (hasLater || wallMs < base.pastMs) return unchanged(state, rejection(ballot, state));
  return accept(storedState, offer, knownId, floor);
}

/** Replies to a read with the state that this replica holds. Promises nothing and changes nothing. */
export function query(
  storedState: RegisterState | undefined,
  { members }: Query,
  knownId: StoreIdLookup,
  wallMs: number,
  floor = NO_FLOOR,
): AcceptorStep<QueryReply> {
  const state = storedOrFloorState(floor, storedState);
  const stale = findStaleMember(members, knownId);
  if (stale) return unchanged(state, { kind: 'stale-member', member: stale });
  const { accepted, promised, isHearsay } = state;
  const committed = committedBallot(state, floor);
  return unchanged(state, { kind: 'held', accepted, isHearsay, promised, committed, wallMs });
}

/** Marks the accepted proposal as chosen, if its ballot matches the ballot in the message. */
export function commit(storedState: RegisterState | undefined, { ballot }: PaxosCommit): AcceptorStep<undefined> {
  const state = storedState ?? EMPTY_REGISTER;
  const nextState = flaggedAsChosen(state, ballot);
  return { state: nextState, reply: undefined, changed: nextState !== state };
}

/**
 * Merges another replica's state of a register into the local state, to catch up on missed messages. The other replica's accepted
 * proposal is taken only if no higher ballot is promised here, exactly as if the accept message had arrived late. A proposal that the
 * other replica knows to be chosen (`committed`) is taken regardless of promises, because it is already decided.
 */
export function mergeRespectingPromises(
  storedState: RegisterState | undefined,
  other: RegisterState,
): AcceptorStep<undefined> {
  const state = storedState ?? EMPTY_REGISTER;
  const { accepted } = other;
  const isRepeat = sameBallot(accepted?.ballot, state.accepted?.ballot) && !state.isHearsay;
  const takesProposal = accepted !== undefined && !isRepeat && compareBallots(accepted.ballot, state.promised) >= 0;
  return takesProposal
    ? mergeStates(state, other, accepted, false)
    : mergeStates(state, other, state.accepted, state.isHearsay);
}

/**
 * Merges another replica's state of a register into a new store that replaces a lost disk. The new store must know everything
 * that the lost disk may have promised or accepted, so it takes the highest ballots of both states, regardless of promises.
 * The new store replies to no proposer until it has merged from enough replicas to overlap every majority
 * (n + 1 - majority, so 2 of 3). Each of those replicas persists the new store's id before it sends anything.
 */
export function mergeForRecovery(
  storedState: RegisterState | undefined,
  other: RegisterState,
): AcceptorStep<undefined> {
  const state = storedState ?? EMPTY_REGISTER;
  const candidate = laterProposal(state.accepted, other.accepted);
  return mergeStates(state, other, candidate, candidate !== state.accepted || state.isHearsay);
}

/**
 * Builds the result of a merge: the higher promise and the later chosen proposal of both states. `candidate` becomes
 * the accepted proposal, unless that chosen proposal is at least as new. `isCandidateHearsay` is true if `candidate` is
 * only a copy, and false if it is this store's vote.
 */
function mergeStates(
  state: RegisterState,
  other: RegisterState,
  candidate: Proposal | undefined,
  isCandidateHearsay: boolean,
): AcceptorStep<undefined> {
  const committed = laterProposal(state.committed, other.committed);
  const accepted = laterProposal(committed, candidate);
  const promised = higherBallot(state.promised, other.promised);
  const isAcceptedChosen = accepted === undefined || sameBallot(committed?.ballot, accepted.ballot);
  const nextState: RegisterState = {
    promised,
    accepted,
    committed: isAcceptedChosen ? accepted : committed,
    isHearsay: !isAcceptedChosen && isCandidateHearsay,
    // `missed` flags an empty register that may lack a chosen value, so it is cleared once there is a proposal.
    missed: accepted ? undefined : state.missed,
  };
  const changed =
    nextState.committed !== state.committed ||
    accepted !== state.accepted ||
    nextState.isHearsay !== state.isHearsay ||
    compareBallots(promised, state.promised) > 0;
  return changed ? { state: nextState, reply: undefined, changed } : unchanged(state, undefined);
}

function laterProposal(left: Proposal | undefined, right: Proposal | undefined): Proposal | undefined {
  if (!left || !right) return left ?? right;
  return compareBallots(left.ballot, right.ballot) >= 0 ? left : right;
}

function flaggedAsChosen(state: RegisterState, ballot: Ballot): RegisterState {
  const { accepted, committed } = state;
  if (!sameBallot(accepted?.ballot, ballot) || accepted === committed) return state;
  return { ...state, committed: accepted, isHearsay: false };
}

/** The first replica that the message lists under a different store id than this store knows, with the known id. */
function findStaleMember(members: Members, knownId: StoreIdLookup): Member | undefined {
  for (const { name, id } of members) {
    const currentId = knownId(name);
    if (currentId !== undefined && currentId !== id) return { name, id: currentId };
  }
  return undefined;
}

/** A reply's `committed` field: the last ballot known to be chosen, or the floor if nothing was accepted. */
function committedBallot({ accepted, committed }: RegisterState, floor: Floor): Ballot | null {
  if (!accepted && floor.round > 0) return floorBallot(floor);
  return committed?.ballot ?? null;
}

function rejection(ballot: Ballot, { promised }: RegisterState): { kind: 'refused'; ballot: Ballot; promised: Ballot } {
  return { kind: 'refused', ballot, promised };
}

function unchanged<Reply>(state: RegisterState, reply: Reply): AcceptorStep<Reply> {
  return { state, reply, changed: false };
}
