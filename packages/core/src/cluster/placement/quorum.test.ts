import { describe, expect, it } from 'vitest';
import type { RegionName, StoreId, StoreName } from '../../base/ids.ts';
import type { Held, Member, ReplicaReply } from '../../consensus/paxos/messages.ts';
import { onReplies, startRead as startRegisterRead } from '../../consensus/paxos/proposer.ts';
import { ballot, holding, P, proposal } from '../../consensus/paxos/register.testing.ts';
import { NO_COMPRESSION } from '../../record/values/compressed-value.testing.ts';
import {
  addReadFailure,
  addReply,
  isReadDecided,
  isReadImpossible,
  startRead,
} from '../../replication/quorums/read.ts';
import {
  addDurable,
  addWriteFailure,
  isWriteDecided,
  isWriteImpossible,
  startWrite,
} from '../../replication/quorums/write.ts';
import type { Replica } from './by-distance.ts';
import { subsetsOf } from './quorum.testing.ts';
import { isQuorumAtLeastAsStrict, jointQuorum, majorityQuorum, satisfiesQuorum } from './quorum.ts';

/** The replicas of a key by the old layout and by the new one. */
const REPLICATION_BATCH = [
  { what: 'one of three is replaced', before: 'a b c', after: 'a b d' },
  { what: 'a region joins', before: 'a b c', after: 'a b c d' },
  { what: 'a region leaves', before: 'a b c d', after: 'a b c' },
  { what: 'most are replaced', before: 'a b c', after: 'a d e' },
  { what: 'all are replaced', before: 'a b c', after: 'd e f' },
  { what: 'the only replica moves', before: 'a', after: 'b' },
  { what: 'two regions leave at once', before: 'a b c d e', after: 'a b f' },
  { what: 'the old layout has no replicas', before: '', after: 'a b c' },
];

const namesIn = (text: string) => text.split(' ').filter(Boolean) as StoreName[];
const replicasIn = (text: string): readonly Replica[] =>
  namesIn(text).map((store) => ({ store, region: `in-${store}` as RegionName }));
const isMajority = (text: string, stores: ReadonlySet<StoreName>): boolean =>
  text === '' || namesIn(text).filter((store) => stores.has(store)).length * 2 > namesIn(text).length;

describe.each(REPLICATION_BATCH)('while two layouts decide, and $what', ({ before, after }) => {
  const quorum = jointQuorum(replicasIn(before), replicasIn(after));
  const all = [...new Set([...namesIn(before), ...namesIn(after)])];
  const responses = subsetsOf(all).map((stores) => ({
    stores,
    others: all.filter((store) => !stores.has(store)),
    suffices: isMajority(before, stores) && isMajority(after, stores),
  }));

  it('those sets of replicas are enough that have a majority of each', () => {
    for (const { stores, suffices } of responses)
      expect([...stores, satisfiesQuorum(quorum, stores)]).toEqual([...stores, suffices]);
    const sizes = responses.filter(({ suffices }) => suffices).map(({ stores }) => stores.size);
    expect(quorum.required).toBe(Math.min(...sizes));
  });

  it('they decide reads and writes, and without them both are impossible', () => {
    for (const { stores, others, suffices } of responses) {
      let read = startRead(all, quorum);
      let write = startWrite(all, quorum);
      for (const store of stores) [read, write] = [addReply(read, store, undefined), addDurable(write, store)];
      expect([isReadDecided(read), isWriteDecided(write)]).toEqual([suffices, suffices]);
      for (const store of others) [read, write] = [addReadFailure(read, store), addWriteFailure(write, store)];
      expect([isReadImpossible(read), isWriteImpossible(write)]).toEqual([!suffices, !suffices]);
    }
  });

  it('they decide what a register holds', () => {
    const members = all.map((name): Member => ({ name, id: `${name}.1` as StoreId }));
    const reply: Held = { kind: 'held', promised: ballot(4), ...holding(proposal(4)) };
    for (const { stores, suffices } of responses) {
      const { operation } = startRegisterRead(
        { id: P, quorum, compression: NO_COMPRESSION },
        { round: 9, wallMs: 0, members },
      );
      const heard = members.map(
        (member): ReplicaReply => ({ member, reply: stores.has(member.name) ? reply : undefined }),
      );
      expect([...stores, onReplies(operation, heard).kind]).toEqual([...stores, suffices ? 'done' : 'retry']);
    }
  });
});

describe('what was decided before the layout changed', () => {
  const all = namesIn('a b c d e');
  const quorums = [
    majorityQuorum(all.length),
    jointQuorum(replicasIn('a b c'), replicasIn('a b c d e')),
    jointQuorum(replicasIn('a b c d e'), replicasIn('a b c')),
    jointQuorum(replicasIn('a b c d e'), replicasIn('c d e')),
  ];

  it.each(quorums)('counts afterwards only if that was enough then and now (%#)', (before) => {
    for (const now of quorums) {
      const counts = subsetsOf(all).every((stores) => !satisfiesQuorum(before, stores) || satisfiesQuorum(now, stores));
      // It may be confirmed once more than it must.
      if (isQuorumAtLeastAsStrict(before, now)) expect(counts).toBe(true);
    }
    expect([
      isQuorumAtLeastAsStrict(before, before),
      isQuorumAtLeastAsStrict(before, majorityQuorum(all.length)),
    ]).toEqual([true, true]);
    expect(isQuorumAtLeastAsStrict(majorityQuorum(all.length), before)).toBe(before.layouts === undefined);
  });
});

describe('one layout', () => {
  it('needs a majority', () => {
    expect([1, 2, 3, 4, 5].map((count) => majorityQuorum(count).required)).toEqual([1, 2, 2, 3, 3]);
  });
});
