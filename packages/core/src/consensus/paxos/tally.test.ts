import { describe, expect, it } from 'vitest';
import type { StoreId, StoreName } from '../../base/ids.ts';
import { A, B, C, MEMBERS } from './register.testing.ts';
import {
  addFailure,
  addReply,
  isQuorum,
  isQuorumOutOfReach,
  pendingReplyCount,
  repliesOf,
  replyAt,
  startTally,
} from './tally.ts';

const start = () => startTally<string>(MEMBERS, { required: 2 });
const isYes = (reply: string) => reply === 'yes';
const named = (name: string) => name as StoreName;

describe('a tally', () => {
  it('counts the first reply of each store that was asked', () => {
    const one = addReply(start(), B, 'yes');
    expect(addReply(one, B, 'no')).toBe(one);
    expect(addReply(one, 'a.2' as StoreId, 'yes')).toBe(one);
    expect(repliesOf(addReply(one, A, 'no'))).toEqual(['no', 'yes']);
    expect([replyAt(one, 0), replyAt(one, 1)]).toEqual([undefined, 'yes']);
  });

  it('prefers a reply to a failure, whichever comes first', () => {
    expect(repliesOf(addReply(addFailure(start(), named('c')), C, 'yes'))).toEqual(['yes']);
    const answered = addReply(start(), C, 'yes');
    expect(addFailure(answered, named('c'))).toBe(answered);
    expect(addFailure(answered, named('z'))).toBe(answered);
  });

  it('is impossible when the pending replies cannot make a majority', () => {
    const failed = addFailure(start(), named('a'));
    expect([pendingReplyCount(failed), isQuorumOutOfReach(failed, isYes)]).toEqual([2, false]);
    expect(isQuorumOutOfReach(addFailure(failed, named('b')), isYes)).toBe(true);
    expect(isQuorumOutOfReach(addFailure(addReply(failed, B, 'yes'), named('c')), isYes)).toBe(true);
    expect(isQuorumOutOfReach(addReply(failed, B, 'yes'), isYes)).toBe(false);
    expect(isQuorumOutOfReach(addReply(failed, B, 'no'), isYes)).toBe(true);
  });

  it('is decided by a majority of replies that pass the test', () => {
    const one = addReply(addReply(start(), A, 'yes'), B, 'no');
    expect([isQuorum(one, isYes), isQuorum(addReply(one, C, 'yes'), isYes)]).toEqual([false, true]);
  });

  it('does not change the tally before', () => {
    const before = start();
    addFailure(addReply(before, A, 'yes'), named('b'));
    expect(before).toEqual(start());
  });
});
