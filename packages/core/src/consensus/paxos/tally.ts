// Collects the replicas' replies to a Paxos message for the proposer, and decides whether they form a quorum.

import type { StoreId, StoreName } from '../../base/ids.ts';
import { type Quorum, satisfiesQuorum } from '../../cluster/placement/quorum.ts';
import type { Members } from './messages.ts';

const FAILED = Symbol('failed');

/**
 * The replicas' responses to one Paxos message. Invariant: each store counts at most once, and only
 * under the id to which the message was addressed. Immutable.
 */
export interface Tally<Reply> {
  /** The replicas that were asked. */
  readonly members: Members;
  /** The quorum among all replicas of the key, including those that could not be asked because their ids are unknown. */
  readonly quorum: Quorum;
  /** The response (a reply or a failure) of each of `members`, in the same order. `undefined` while the response is pending. */
  readonly responses: readonly (Reply | typeof FAILED | undefined)[];
}

export function startTally<Reply>(members: Members, quorum: Quorum): Tally<Reply> {
  return { members, quorum, responses: members.map(() => undefined) };
}

/**
 * Counts a reply, if `from` is the id of a store that was asked. Only a store's first reply counts, so that a quorum always
 * consists of distinct stores. A late reply still counts if the store was already recorded as failed.
 */
export function addReply<Reply>(tally: Tally<Reply>, from: StoreId, reply: Reply): Tally<Reply> {
  const at = tally.members.findIndex(({ id }) => id === from);
  if (at < 0 || isReply(tally.responses[at])) return tally;
  return withResponse(tally, at, reply);
}

/** Records that a replica failed to reply. It may still have acted on the message: a failure never proves that nothing happened. */
export function addFailure<Reply>(tally: Tally<Reply>, name: StoreName): Tally<Reply> {
  const at = tally.members.findIndex((member) => member.name === name);
  if (at < 0 || tally.responses[at] !== undefined) return tally;
  return withResponse(tally, at, FAILED);
}

function withResponse<Reply>(tally: Tally<Reply>, at: number, response: Reply | typeof FAILED): Tally<Reply> {
  const responses = tally.responses.slice();
  responses[at] = response;
  return { members: tally.members, quorum: tally.quorum, responses };
}

function isReply<Reply>(response: Reply | typeof FAILED | undefined): response is Reply {
  return response !== undefined && response !== FAILED;
}

export function repliesOf<Reply>({ responses }: Tally<Reply>): readonly Reply[] {
  return responses.filter(isReply);
}

/** The reply of the member at this index. */
export function replyAt<Reply>({ responses }: Tally<Reply>, at: number): Reply | undefined {
  const response = responses[at];
  return isReply(response) ? response : undefined;
}

/** Whether there is a member at this index, and it has neither replied nor failed. */
export function isReplyPending<Reply>({ responses }: Tally<Reply>, at: number): boolean {
  return at >= 0 && responses[at] === undefined;
}

/** How many replicas have neither replied nor failed. */
export function pendingReplyCount<Reply>({ responses }: Tally<Reply>): number {
  let count = 0;
  for (const response of responses) if (response === undefined) count += 1;
  return count;
}

/** Whether the replicas whose replies pass the test form a quorum. */
export function isQuorum<Reply>(tally: Tally<Reply>, passes: (reply: Reply) => boolean): boolean {
  const { quorum, responses } = tally;
  // `layouts` is set during a layout change. It then matters which stores have replied, and not only how many.
  if (quorum.layouts) return areEnough(tally, (response) => isReply(response) && passes(response));
  return countOf(responses, passes) >= quorum.required;
}

/** Whether a quorum of replies that pass the test is out of reach, even if all outstanding replies pass it. */
export function isQuorumOutOfReach<Reply>(tally: Tally<Reply>, passes: (reply: Reply) => boolean): boolean {
  const { quorum, responses } = tally;
  if (quorum.layouts)
    return !areEnough(tally, (response) => response === undefined || (isReply(response) && passes(response)));
  return countOf(responses, passes) + pendingReplyCount(tally) < quorum.required;
}

function countOf<Reply>(responses: Tally<Reply>['responses'], passes: (reply: Reply) => boolean): number {
  let count = 0;
  for (const response of responses) if (isReply(response) && passes(response)) count += 1;
  return count;
}

function areEnough<Reply>(
  { members, quorum, responses }: Tally<Reply>,
  counts: (response: Reply | typeof FAILED | undefined) => boolean,
): boolean {
  const counted = members.filter((_member, at) => counts(responses[at]));
  return satisfiesQuorum(quorum, new Set(counted.map(({ name }) => name)));
}
