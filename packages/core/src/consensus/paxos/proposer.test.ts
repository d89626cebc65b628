import { describe, expect, it } from 'vitest';
import type { StoreId } from '../../base/ids.ts';
import { NO_COMPRESSION } from '../../record/values/compressed-value.testing.ts';
import type { BallotCacheEntry } from './cache-entry.ts';
import { NO_FLOOR } from './floor.ts';
import type { Accept, PaxosReply } from './messages.ts';
import type { Attempt, Operation, OperationResult, ProposerConfig, Transition } from './operation.ts';
import {
  outcomeIfStopped,
  retry,
  startChanges,
  startIntentOperation,
  startRead,
  startReproposal,
  writeBackNow,
} from './proposer.ts';
import {
  A,
  applied,
  B,
  ballot,
  C,
  holding,
  MEMBERS,
  onFailure,
  onReply,
  P,
  proposal,
  Q,
  request,
  value,
} from './register.testing.ts';
import type { Proposal, RegisterValue } from './register.ts';

const PROPOSER: ProposerConfig = { id: P, quorum: { required: 2 }, compression: NO_COMPRESSION };
const attempt = (round: number, wallMs = 1000): Attempt => ({ round, wallMs, members: MEMBERS });
const [a, b, c] = MEMBERS.map(({ name }) => name) as [
  (typeof MEMBERS)[0]['name'],
  (typeof MEMBERS)[0]['name'],
  (typeof MEMBERS)[0]['name'],
];

const held = (accepted?: Proposal, changes: object = {}): PaxosReply => {
  return { kind: 'held', promised: ballot(accepted ? accepted.ballot.round + 1 : 0), ...holding(accepted), ...changes };
};
const promised = (round: number, accepted?: Proposal, changes: object = {}): PaxosReply => {
  return { kind: 'promised', ballot: ballot(round), ...holding(accepted), ...changes };
};
const accepted = (round: number, next = round + 1): PaxosReply => ({
  kind: 'accepted',
  ballot: ballot(round),
  promised: ballot(next),
});
const rejected = (round: number, by: number): PaxosReply => ({
  kind: 'refused',
  ballot: ballot(round),
  promised: ballot(by, Q),
});

/** Feeds replies one by one; the last step is what counts. */
function feed(step: Transition, ...replies: readonly (readonly [StoreId, PaxosReply])[]): Transition {
  return replies.reduce((before, [from, reply]) => onReply(before.operation, from, reply), step);
}
function sentOf(step: Transition) {
  return step.kind === 'wait' ? step.send?.message : undefined;
}
function resultOf(step: Transition): OperationResult {
  if (step.kind !== 'done') throw new Error(`not done: ${step.kind}`);
  return step.result;
}
const read = () => startRead(PROPOSER, attempt(1));
const change = (cached?: BallotCacheEntry, round = 1) => startChanges(PROPOSER, [request()], attempt(round), cached);
const entry = (of: Proposal | undefined = proposal(4)): BallotCacheEntry => ({
  ballot: ballot(5),
  proposal: of,
  members: MEMBERS,
});

describe('a read', () => {
  it('asks all replicas, and takes one round if a majority agrees', () => {
    const asked = read();
    expect(asked).toMatchObject({ kind: 'wait', send: { to: MEMBERS, message: { kind: 'query', members: MEMBERS } } });
    const done = feed(asked, [A, held(proposal(4))], [C, held(proposal(4))]);
    expect(resultOf(done)).toEqual({ kind: 'read', value: value(4), rounds: 1, ballot: ballot(4) });
    expect(done).toMatchObject({ chosen: ballot(4), laggingStores: ['b'] });
  });

  it('reports which ballot is chosen, if not all replicas know it, and which ones may lack it', () => {
    const known = held(proposal(4), { committed: ballot(4) });
    expect(feed(read(), [A, known], [B, known])).toMatchObject({ kind: 'done', chosen: null });
    expect(feed(read(), [A, known], [B, held(proposal(3))])).toMatchObject({
      kind: 'done',
      chosen: ballot(4),
      laggingStores: ['b', 'c'],
    });
  });

  it('tells of a tombstone only if a replica has an older value', () => {
    const tombstone = held({ ballot: ballot(4), value: value(4, { body: null }) }, { committed: ballot(4) });
    expect(feed(read(), [A, tombstone], [B, held()])).toMatchObject({ kind: 'done', chosen: null });
    expect(feed(read(), [A, tombstone], [B, held(proposal(3))])).toMatchObject({ kind: 'done', chosen: ballot(4) });
  });

  it('of a key never written finds nothing', () => {
    expect(resultOf(feed(read(), [A, held()], [B, held()]))).toEqual({ kind: 'read', value: null, rounds: 1 });
  });

  it('counts each store once, and only those that it named', () => {
    expect(feed(read(), [A, held()], [A, held()], ['b.2' as StoreId, held()]).kind).toBe('wait');
  });

  it('waits for replies that can still decide it, unless it is told to settle now', () => {
    const torn = feed(read(), [A, held(proposal(5))], [B, held(proposal(4))]);
    expect(torn).toMatchObject({ kind: 'wait', canSettle: true });
    expect(resultOf(feed(torn, [C, held(proposal(4))]))).toMatchObject({ value: value(4) });
    const settling = writeBackNow(torn.operation);
    expect(settling).toMatchObject({
      send: { to: [MEMBERS[1], MEMBERS[2]], message: { kind: 'accept', ...proposal(5), next: null } },
    });
  });

  it('has the other replicas accept the highest proposal, if the replies decide nothing', () => {
    const settling = onFailure(feed(read(), [A, held(proposal(5))], [B, held(proposal(4))]).operation, c);
    expect(sentOf(settling)).toMatchObject({ kind: 'accept', ...proposal(5), next: null });
    const done = feed(settling, [B, accepted(5, 5)]);
    expect(resultOf(done)).toEqual({ kind: 'read', value: value(5), rounds: 2, ballot: ballot(5) });
    expect(done).toMatchObject({ chosen: ballot(5) });
  });

  it('does not wait for a store that has a new id when it is asked to accept', () => {
    const settling = onFailure(feed(read(), [A, held(proposal(5))], [B, held(proposal(4))]).operation, c);
    const replaced: PaxosReply = { kind: 'stale-member', member: { name: c, id: 'c.2' as StoreId } };
    expect(feed(settling, [C, replaced], [B, rejected(5, 8)])).toMatchObject({ kind: 'retry', aboveRound: 8 });
  });

  it('asks again if that is rejected, and then proposes what it finds', () => {
    const settling = onFailure(feed(read(), [A, held(proposal(5))], [B, held(proposal(4))]).operation, c);
    const lost = onFailure(feed(settling, [B, rejected(5, 8)]).operation, c);
    expect(lost).toMatchObject({ kind: 'retry', reason: 'refused', aboveRound: 8 });
    const second = retry(lost.operation, attempt(9));
    expect(sentOf(second)?.kind).toBe('query');
    const third = retry(second.operation, attempt(11));
    const identity = feed(third, [A, promised(11, proposal(5))], [B, promised(11, proposal(4))]);
    expect(sentOf(identity)).toMatchObject({ kind: 'accept', ballot: ballot(11), value: value(5), next: ballot(12) });
    expect(resultOf(feed(identity, [A, accepted(11)], [C, accepted(11)]))).toMatchObject({ value: value(5) });
  });

  it('has a tombstone chosen before it reports that a value has expired', () => {
    const old: Proposal = { ballot: ballot(4), value: value(4, { expiresAtMs: 50 }) };
    const late = held(old, { wallMs: 60 });
    expect(resultOf(feed(read(), [A, late], [B, held(old, { wallMs: 40 })]))).toMatchObject({ value: old.value });
    const lost = feed(read(), [A, late], [B, late]);
    expect(lost).toMatchObject({ kind: 'retry', aboveRound: 5 });
    const asked = retry(lost.operation, attempt(9));
    const burying = feed(asked, [A, promised(9, old, { wallMs: 60 })], [B, promised(9, old, { wallMs: 60 })]);
    expect(sentOf(burying)).toMatchObject({ kind: 'accept', value: { version: 5, body: null } });
    expect(resultOf(feed(burying, [A, accepted(9)], [B, accepted(9)]))).toMatchObject({
      value: { version: 5, body: null },
    });
  });

  it('is impossible if too many replicas fail, and prefers a late reply to a failure', () => {
    const one = onFailure(read().operation, a);
    expect(onFailure(one.operation, b)).toMatchObject({ kind: 'retry', reason: 'failed' });
    expect(resultOf(feed(one, [A, held()], [B, held()])).kind).toBe('read');
    expect(outcomeIfStopped(one.operation)).toBe('unavailable');
  });
});

describe('a change', () => {
  const two = (found?: Proposal) => feed(change(), [A, promised(1, found)], [B, promised(1, found)]);

  it('takes two rounds, and remembers the ballot that was promised for the next change', () => {
    expect(sentOf(change())).toEqual({ kind: 'prepare', ballot: ballot(1), members: MEMBERS });
    const accepting = two();
    const message = sentOf(accepting) as Accept;
    expect(message).toMatchObject({
      kind: 'accept',
      ballot: ballot(1),
      value: { version: 1 },
      next: ballot(2),
      chosen: null,
    });
    const done = feed(accepting, [A, accepted(1)], [B, accepted(1)]);
    expect(resultOf(done)).toMatchObject({ kind: 'change', verdicts: [{ kind: 'changed', version: 1 }], rounds: 2 });
    const cached = { ballot: ballot(2), proposal: { ballot: ballot(1), value: message.value }, members: MEMBERS };
    expect(done).toMatchObject({ chosen: ballot(1), cache: cached });
  });

  it('does not remember a ballot without the promise of a majority', () => {
    const done = feed(two(), [A, accepted(1)], [B, accepted(1, 9)]);
    expect(done).toMatchObject({ kind: 'done', cache: undefined });
  });

  it('starts from the highest proposal in the majority, even if only one store has it', () => {
    const accepting = feed(change(undefined, 5), [A, promised(5, proposal(2))], [B, promised(5, proposal(3))]);
    expect(sentOf(accepting)).toMatchObject({ value: { version: 4 }, chosen: null });
  });

  it('takes one round with a cached ballot', () => {
    const accepting = change(entry(), 7);
    expect(sentOf(accepting)).toMatchObject({
      kind: 'accept',
      ballot: ballot(5),
      value: { version: 5 },
      next: ballot(7),
      chosen: ballot(4),
    });
    const done = feed(accepting, [C, accepted(5, 7)], [B, accepted(5, 7)]);
    expect(resultOf(done)).toMatchObject({ verdicts: [{ kind: 'changed', version: 5 }], rounds: 1 });
    expect(done).toMatchObject({ cache: { ballot: ballot(7) } });
  });

  it("does not use a cached ballot where the value may expire, a store was replaced, or it is another incarnation's", () => {
    const expiring = { ballot: ballot(4), value: value(4, { expiresAtMs: 9 }) };
    const elsewhere = { ...entry(), ballot: ballot(5, Q) };
    const replaced = { ...entry(), members: [{ name: a, id: 'a.0' as StoreId }] };
    for (const each of [entry(expiring), elsewhere, replaced]) expect(sentOf(change(each, 7))?.kind).toBe('prepare');
  });

  it('tries again above the ballot that a replica has promised', () => {
    const lost = feed(change(), [A, rejected(1, 6)], [B, promised(1)], [C, rejected(1, 9)]);
    expect(lost).toMatchObject({ kind: 'retry', reason: 'refused', aboveRound: 9 });
    expect(outcomeIfStopped(lost.operation)).toBe('unavailable');
    expect(sentOf(retry(lost.operation, attempt(10)))).toMatchObject({ kind: 'prepare', ballot: ballot(10) });
  });

  it('does not wait for a replica that rejects the ballot that it has promised, but counts a promise that it gives', () => {
    const same: PaxosReply = { kind: 'refused', ballot: ballot(1), promised: ballot(1) };
    const open = feed(change(), [A, promised(1)], [B, same]);
    expect(onFailure(open.operation, c)).toMatchObject({ kind: 'retry', reason: 'failed' });
    expect(sentOf(feed(open, [B, promised(1)]))?.kind).toBe('accept');
    expect(sentOf(feed(change(), [B, promised(1)], [B, same], [A, promised(1)]))?.kind).toBe('accept');
  });

  it('ignores replies to other ballots', () => {
    expect(feed(change(), [A, promised(3)], [B, promised(3)]).kind).toBe('wait');
    expect(feed(two(), [A, accepted(3)], [B, accepted(3)]).kind).toBe('wait');
  });

  it('needs the current ids of the replicas if one is rejected', () => {
    const stale: PaxosReply = { kind: 'stale-member', member: { name: c, id: 'c.2' as StoreId } };
    expect(feed(change(), [A, stale], [B, stale])).toMatchObject({ kind: 'retry', reason: 'stale-member' });
  });

  it('cannot begin if the ids of too few replicas are known', () => {
    const alone = { ...attempt(1), members: MEMBERS.slice(0, 1) };
    for (const step of [startRead(PROPOSER, alone), startChanges(PROPOSER, [request()], alone, undefined)])
      expect(step).toMatchObject({ kind: 'retry', reason: 'failed' });
  });
});

describe('a change in doubt', () => {
  const sent = () => feed(change(), [A, promised(1)], [B, promised(1)]);
  const lost = () => feed(sent(), [A, rejected(1, 4)], [B, rejected(1, 4)]);
  const own = () => ({ ballot: ballot(1), value: (sentOf(sent()) as Accept).value }) as Proposal;
  const retried = () => retry(lost().operation, attempt(5)).operation;

  it('has an unknown outcome as soon as an accept is sent', () => {
    expect(outcomeIfStopped(change().operation)).toBe('unavailable');
    expect(outcomeIfStopped(sent().operation)).toBe('unknown');
    expect(outcomeIfStopped(lost().operation)).toBe('unknown');
    expect(outcomeIfStopped(retried())).toBe('unknown');
  });

  it('is recognised by its id, and not applied again', () => {
    const made = { ...proposal(3, 2), value: value(2, { requests: own().value?.requests ?? [] }) };
    const done = feed({ operation: retried() } as Transition, [A, promised(5, made)], [C, promised(5, made)]);
    expect(resultOf(done)).toMatchObject({
      kind: 'change',
      verdicts: [{ kind: 'changed', version: 1 }],
      value: { version: 2 },
    });
  });

  it('leaves a repeated request beside it what it is', () => {
    const found = { ballot: ballot(4, Q), value: value(4, { requests: [applied('key', 2)] }) };
    const start = startChanges(PROPOSER, [request({ idempotencyId: 'key' }), request()], attempt(7), undefined);
    const accepting = feed(start, [A, promised(7, found)], [B, promised(7, found)]);
    expect(resultOf(feed(accepting, [A, accepted(7)], [B, accepted(7)]))).toMatchObject({
      verdicts: [
        { kind: 'repeated', version: 2 },
        { kind: 'changed', version: 5 },
      ],
    });
  });

  it('is applied if it was not applied before', () => {
    const step = feed({ operation: retried() } as Transition, [A, promised(5, proposal(3, 1))], [C, promised(5)]);
    expect(sentOf(step)).toMatchObject({ kind: 'accept', ballot: ballot(5), value: { version: 2 } });
  });

  it('stays unknown if the register may have forgotten its id', () => {
    const far = (version: number) => {
      const found: Proposal = { ballot: ballot(3), value: value(version) };
      return feed({ operation: retried() } as Transition, [A, promised(5, found)], [C, promised(5, found)]);
    };
    expect(resultOf(far(2_049))).toEqual({ kind: 'unknown' });
    expect(sentOf(far(2_048))?.kind).toBe('accept');
  });

  it('includes an earlier change that may not have been chosen and was proposed again', () => {
    const keyed = request({ idempotencyId: 'key' });
    const made = { ballot: ballot(4, Q), value: value(4, { requests: [applied('key', 4)] }) };
    const repeat = (...found: readonly (Proposal | undefined)[]) => {
      const start = startChanges(PROPOSER, [keyed], attempt(7), undefined);
      return feed(start, [A, promised(7, found[0])], [B, promised(7, found[1])]);
    };
    const reviving = repeat(made, undefined);
    expect(sentOf(reviving)).toMatchObject({ kind: 'accept', value: made.value });
    expect(outcomeIfStopped(reviving.operation)).toBe('unknown');
    const over = feed(reviving, [A, rejected(7, 9)], [B, rejected(7, 9)]);
    expect(outcomeIfStopped(over.operation)).toBe('unknown');
    expect(resultOf(feed(reviving, [A, accepted(7)], [B, accepted(7)]))).toMatchObject({
      verdicts: [{ kind: 'repeated' }],
    });
    // What is chosen already is not made by proposing it once more.
    const confirming = startChanges(PROPOSER, [keyed], attempt(7), entry(made));
    expect(sentOf(confirming)).toMatchObject({ kind: 'accept', value: made.value });
    expect(outcomeIfStopped(confirming.operation)).toBe('unavailable');
    expect(resultOf(repeat(made, made))).toMatchObject({ verdicts: [{ kind: 'repeated' }] });
  });

  it('does not include an accept of the current value', () => {
    const found = value(4);
    const accepting = exists([{ ballot: ballot(4), value: found }, undefined]);
    expect(sentOf(accepting)).toMatchObject({ kind: 'accept', value: found });
    expect(outcomeIfStopped(accepting.operation)).toBe('unavailable');
  });
});

function exists(
  [one, two]: readonly [Proposal | undefined, Proposal | undefined],
  cached?: BallotCacheEntry,
): Transition {
  const create = startChanges(PROPOSER, [request({ condition: { kind: 'absent' } })], attempt(7), cached);
  return feed(create, [A, promised(7, one)], [B, promised(7, two)]);
}

describe('a condition that fails', () => {
  const failsWith = (found: RegisterValue) => ({
    kind: 'change',
    verdicts: [{ kind: 'exists', version: found.version }],
    value: found,
  });

  it('is reported at once if the value is chosen, and the next change uses the promise', () => {
    const done = exists([proposal(4), proposal(4)]);
    expect(resultOf(done)).toMatchObject({ ...failsWith(value(4)), rounds: 1 });
    expect(done).toMatchObject({ cache: { ballot: ballot(7), proposal: proposal(4) } });
  });

  it('is reported only when the value that it saw is chosen', () => {
    const accepting = exists([proposal(4), proposal(3)]);
    expect(sentOf(accepting)).toMatchObject({ kind: 'accept', ballot: ballot(7), value: value(4) });
    expect(resultOf(feed(accepting, [B, accepted(7)], [C, accepted(7)]))).toMatchObject({
      ...failsWith(value(4)),
      rounds: 2,
    });
  });

  it('is confirmed by a majority, even if the value was cached', () => {
    const create = startChanges(PROPOSER, [request({ condition: { kind: 'absent' } })], attempt(7), entry());
    expect(sentOf(create)).toMatchObject({ kind: 'accept', ballot: ballot(5), value: value(4), next: ballot(7) });
    expect(resultOf(feed(create, [A, accepted(5, 7)], [B, accepted(5, 7)]))).toMatchObject({
      ...failsWith(value(4)),
      rounds: 1,
    });
  });
});

describe('an operation', () => {
  it('ignores replies after its end', () => {
    const done = feed(read(), [A, held()], [B, held()]);
    expect(onReply(done.operation, C, held(proposal(9)))).toMatchObject({ kind: 'wait', send: undefined });
    expect(onFailure(done.operation, c).kind).toBe('wait');
    expect(writeBackNow(done.operation).kind).toBe('wait');
  });

  it('does not change its earlier states', () => {
    const before: Operation = read().operation;
    const text = JSON.stringify(before);
    onFailure(onReply(before, A, held()).operation, b);
    expect(JSON.stringify(before)).toBe(text);
  });
});

describe('an identity', () => {
  const identity = () => startReproposal(PROPOSER, attempt(9));

  it('proposes the chosen value again under its own ballot, and ends like a read', () => {
    const proposing = feed(identity(), [A, promised(9, proposal(4))], [B, promised(9, proposal(4))]);
    expect(sentOf(proposing)).toMatchObject({ kind: 'accept', ballot: ballot(9), value: value(4) });
    const done = feed(proposing, [A, accepted(9)], [C, accepted(9)]);
    expect(resultOf(done)).toMatchObject({ kind: 'read', value: value(4) });
    expect(done).toMatchObject({ chosen: ballot(9) });
  });

  it('proposes nothing if nothing was ever accepted', () => {
    const done = feed(identity(), [A, promised(9)], [B, promised(9)]);
    expect(resultOf(done)).toMatchObject({ kind: 'read', value: null });
  });

  it('prepares again if it is rejected', () => {
    const over = feed(identity(), [A, rejected(9, 12)], [B, rejected(9, 12)]);
    expect(over).toMatchObject({ kind: 'retry', aboveRound: 12 });
    expect(sentOf(retry(over.operation, attempt(14)))).toMatchObject({ kind: 'prepare', ballot: ballot(14) });
  });
});

describe('an operation that needs no accept phase', () => {
  it('reports the replicas that may lack the chosen value, also those that could not promise', () => {
    const resolving = startIntentOperation(PROPOSER, attempt(6), 'resolve');
    const done = feed(resolving, [B, promised(6, proposal(4))], [C, promised(6, proposal(4))]);
    expect(done).toMatchObject({ kind: 'done', chosen: ballot(4), laggingStores: [a] });
  });
});

describe('a change that only the near replica has promised', () => {
  const near = { members: MEMBERS.slice(0, 1), floor: NO_FLOOR };
  const after = (promise: PaxosReply) =>
    feed(startChanges(PROPOSER, [request()], { ...attempt(6), near }, undefined), [A, promise]);

  it('is offered to the others first, with the value that it builds on', () => {
    expect(after(promised(6, proposal(4), { committed: ballot(4) }))).toMatchObject({
      send: { to: MEMBERS.slice(1), message: { kind: 'accept', base: { ballot: ballot(4) } } },
    });
  });

  it('needs the promises of a majority if that value is not known to be chosen', () => {
    expect(after(promised(6, proposal(4)))).toMatchObject({ send: { to: MEMBERS, message: { kind: 'prepare' } } });
  });
});
