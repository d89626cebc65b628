import type { NodeName, RecordKey, RegionName, StoreId, StoreName } from '@meridian/core/base/ids';
import { statusWith } from '@meridian/core/cluster/node-status.testing';
import { majorityQuorum } from '@meridian/core/cluster/placement/quorum';
import { proposerIdFor, RoundNumbers, ZERO_BALLOT } from '@meridian/core/consensus/paxos/ballot';
import { floorBallot, NO_FLOOR } from '@meridian/core/consensus/paxos/floor';
import type { Accept, Held, Member, PaxosReply, Question } from '@meridian/core/consensus/paxos/messages';
import { startChanges, startRead } from '@meridian/core/consensus/paxos/proposer';
import { REGISTERS_MAX } from '@meridian/core/protocol/calls/consensus';
import { describe, expect, it } from 'vitest';
import type { Clock } from '../../../../ports/clock.ts';
import { SLOW, WELL } from '../../../cluster/grade.ts';
import { Deadline } from '../../../runtime/deadline.ts';
import type { NodeContext } from '../../../store/context.ts';
import { StatusCache } from '../intents/status-cache.ts';
import { writtenValue } from '../registers.testing.ts';
import type { Distances } from './distances.ts';
import { OperationRun, type RunContext } from './operation-run.ts';
import type { ProposerIdentity } from './proposer-identity.ts';
import type { QuestionBatch, ReplicaCaller } from './replica-caller.ts';
import { ReplicaSet } from './replica-set.ts';
import { RivalWrites } from './rival-writes.ts';
import { Rounds } from './rounds.ts';

const member = (name: string, id = `${name}.id`): Member => ({ name: name as StoreName, id: id as StoreId });
const [HERE, NEAR, FAR] = [member('us-1'), member('eu-1'), member('ap-1')];
const MEMBERS = [HERE, NEAR, FAR];
const PROPOSER = proposerIdFor(HERE.id, 'life');
const ballot = (round: number) => ({ round, proposer: PROPOSER });
const proposal = { ballot: ballot(3), value: writtenValue(3) };
const key = (name: string | number) => `exact.1\0${name}` as RecordKey;
const empty: Held = {
  kind: 'held',
  accepted: undefined,
  isHearsay: false,
  committed: null,
  promised: ZERO_BALLOT,
  wallMs: 0,
};
const written: Held = { ...empty, accepted: proposal, committed: proposal.ballot, promised: proposal.ballot };

/** Each turn of the event loop takes a millisecond, so that a busy machine changes no outcome. */
class TurnClock implements Clock {
  #nowMs = 0;
  #isRunning = false;
  readonly #timers = new Set<{ readonly atMs: number; readonly fire: () => void }>();

  wallMs(): number {
    return 0;
  }

  monotonicMs(): number {
    return this.#nowMs;
  }

  soon(fire: () => void): void {
    setImmediate(fire);
  }

  timer(delayMs: number, fire: () => void): () => void {
    const timer = { atMs: this.#nowMs + delayMs, fire };
    this.#timers.add(timer);
    if (!this.#isRunning) this.#run();
    return () => void this.#timers.delete(timer);
  }

  /** Time passes as long as a timer waits. */
  #run(): void {
    this.#isRunning = this.#timers.size > 0;
    if (!this.#isRunning) return;
    setImmediate(() => {
      this.#nowMs += 1;
      for (const timer of this.#timers) if (timer.atMs <= this.#nowMs && this.#timers.delete(timer)) timer.fire();
      this.#run();
    });
  }
}

type Replies = (name: string, key: RecordKey, question: Question) => PaxosReply | undefined;

/** A node whose replicas respond with `replies`, each a turn of the event loop after it was asked. */
class Bench {
  /** As `replica: what about which keys`, one for each call. */
  readonly asked: string[] = [];
  /** Keys with ballots that every replica has accepted. */
  readonly heldByAll: string[] = [];
  readonly replicas: ReplicaSet;
  /** Replicas that never reply. */
  readonly silent = new Set<string>();
  /** Replicas that reply after 20 ms. */
  readonly late = new Set<string>();
  /** Replicas that cannot be asked. */
  readonly away = new Set<string>();
  /** Replicas that are graded as slow. */
  readonly slow = new Set<string>();
  live = 3;
  readonly clock = new TurnClock();
  readonly #context: RunContext;

  constructor(replies: Replies, near = 2) {
    const isLive = (store: StoreName) => MEMBERS.findIndex(({ name }) => name === store) < this.live;
    const { clock } = this;
    const context = {
      self: { store: HERE.name },
      clock,
      clusterClock: { wallMs: () => 0 },
      status: statusWith(() => ({})),
      bootstrap: { isBootstrapped: () => true },
      valueCompressor: {},
      store: {},
      peers: {
        isStoreServing: isLive,
        gradeOfStore: (name: StoreName) => (this.slow.has(name) ? SLOW : WELL),
        bestNodeOfStore: (name: StoreName) => ({ node: name as string as NodeName, region: 'eu' }),
      },
    };
    const distances = {
      replicasToAskFirst: (all: readonly Member[]) => all.slice(0, near),
      farthestMs: () => 1,
      slowestReplyMs: () => 1,
    };
    const identity = {
      id: PROPOSER,
      rounds: new RoundNumbers(),
      statusCache: new StatusCache(),
      recordRemoteFloor: () => {},
      disputedStores: new Set(),
      storeIdOf: (name: StoreName) => MEMBERS.find((one) => one.name === name)?.id,
    };
    this.replicas = new ReplicaSet(
      context as unknown as NodeContext,
      MEMBERS.map(({ name }) => ({ store: name, region: 'us' as RegionName })),
      identity as unknown as ProposerIdentity,
      distances as unknown as Distances,
      majorityQuorum(MEMBERS.length),
      () => true,
    );
    const askReplicas = {
      mustTravelAlone: () => false,
      ask: async (name: string, { keys, questions }: QuestionBatch) => {
        this.asked.push(`${name}: ${questions[0]?.kind} ${keys.map((one) => one.split('\0')[1]).join()}`);
        if (this.away.has(name)) return undefined;
        await new Promise(this.silent.has(name) ? () => {} : setImmediate);
        if (this.late.has(name)) await new Promise<void>((resolve) => clock.timer(20, resolve));
        return questions.map((question, at) => replies(name, keys[at] as RecordKey, question));
      },
    };
    const rounds = new Rounds({
      clock,
      self: HERE.name,
      askReplicas: askReplicas as unknown as ReplicaCaller,
      onAcceptedByAll: (of, { round }) => void this.heldByAll.push(`${of.split('\0')[1]} ${round}`),
    });
    const random = { uint32: () => 0, id: () => '' };
    this.#context = {
      clock,
      random,
      self: HERE.name,
      rounds,
      endLease: async () => false,
      decide: async () => undefined,
      promisedRound: async () => 0,
      winners: new RivalWrites(),
      isWritableHere: () => true,
    };
  }

  read(name: string | number, timeoutMs = 1_000) {
    const first = startRead(this.replicas.proposerConfig, this.replicas.newAttempt(0));
    return OperationRun.run(
      this.#context,
      this.replicas,
      { key: key(name), requestId: 'request', deadline: new Deadline(this.#context.clock, timeoutMs) },
      first,
    );
  }

  /** In one round, or in two where no ballot was promised before. `current` is the value that the cache knows. */
  change(name: string, { isCached = true, isOffer = false, bytes = 1, current = proposal.value } = {}) {
    const request = {
      idempotencyId: null,
      mutation: { kind: 'put' as const, value: { body: new Uint8Array(bytes), contentType: 'a/b', ttlMs: null } },
      session: new Map(),
      condition: { kind: 'always' as const },
    };
    const attempt = {
      ...this.replicas.newAttempt(8),
      near: isOffer ? { members: [HERE], floor: NO_FLOOR } : undefined,
    };
    const entry = isCached
      ? { ballot: ballot(4), proposal: { ...proposal, value: current }, members: attempt.members }
      : undefined;
    const first = startChanges(this.replicas.proposerConfig, [request], attempt, entry);
    const call = { key: key(name), requestId: 'request', deadline: new Deadline(this.#context.clock, 1_000) };
    return OperationRun.run(this.#context, this.replicas, call, first);
  }
}

describe('reads that begin in one turn of the event loop', () => {
  it('ask each replica once for all of them, and no more replicas than are needed', async () => {
    const bench = new Bench(() => written);
    const outcomes = await Promise.all([bench.read('a'), bench.read('b'), bench.read('c')]);
    expect(outcomes.map(({ done }) => done.result)).toEqual(
      Array(3).fill({ kind: 'read', value: proposal.value, rounds: 1, ballot: proposal.ballot }),
    );
    expect(outcomes[0]).toMatchObject({ asked: 2, answered: 2, hops: [{ node: 'eu-1', round: 1 }] });
    expect(bench.asked).toEqual(['us-1: query a,b,c', 'eu-1: query a,b,c']);
  });

  it('ask the other replicas at once about those keys for which the first do not agree', async () => {
    const bench = new Bench((name, of) =>
      of !== key('a') && name === 'us-1' ? empty : { ...written, committed: null },
    );
    const outcomes = await Promise.all([bench.read('a'), bench.read('b'), bench.read('c')]);
    expect(outcomes.map(({ done }) => done.result.kind)).toEqual(['read', 'read', 'read']);
    expect(outcomes[1]).toMatchObject({ asked: 3, answered: 3, done: { result: { value: proposal.value } } });
    expect(bench.asked).toEqual(['us-1: query a,b,c', 'eu-1: query a,b,c', 'ap-1: query b,c']);
  });

  it('ask the other replicas at once where one of the first cannot be asked', async () => {
    const bench = new Bench(() => written);
    bench.away.add('eu-1');
    expect(await bench.read('a')).toMatchObject({ asked: 3, answered: 2, done: { result: { value: proposal.value } } });
  });

  it('take in a reply that comes after the first majority', async () => {
    const bench = new Bench((name) => (name === 'us-1' ? empty : { ...written, committed: null }), 3);
    expect(await bench.read('a')).toMatchObject({ done: { result: { value: proposal.value } }, answered: 3 });
    expect(bench.asked).toEqual(['us-1: query a', 'eu-1: query a', 'ap-1: query a']);
  });

  it('do not wait for a replica that never replies', async () => {
    const bench = new Bench(() => written);
    bench.silent.add('eu-1');
    expect(await bench.read('a')).toMatchObject({ done: { result: { value: proposal.value } } });
    expect(bench.asked).toContain('ap-1: query a');
  });

  it('end at their own deadlines', async () => {
    const bench = new Bench(() => written);
    bench.silent.add('eu-1').add('ap-1');
    await expect(bench.read('a', 50)).rejects.toMatchObject({ code: 'QUORUM_UNAVAILABLE' });
    expect(bench.clock.monotonicMs()).toBe(50);
  });

  it('are as many to a call as it may hold', async () => {
    const bench = new Bench(() => written);
    await Promise.all(Array.from({ length: REGISTERS_MAX + 1 }, (_, at) => bench.read(at)));
    expect(bench.asked.map((text) => text.split(',').length)).toEqual([REGISTERS_MAX, REGISTERS_MAX, 1, 1]);
  });
});

describe('changes that begin in one turn of the event loop', () => {
  const acceptance = (question: Question): PaxosReply => {
    const { ballot: accepted, next } = question as Accept;
    if (question.kind === 'prepare') return { ...written, kind: 'promised', ballot: accepted };
    return { kind: 'accepted', ballot: accepted, promised: next ?? accepted };
  };

  it('ask all replicas together, and end with a majority that has this store in it', async () => {
    const bench = new Bench((_name, _key, question) => acceptance(question));
    bench.silent.add('ap-1');
    const outcomes = await Promise.all([bench.change('a'), bench.change('b')]);
    expect(outcomes.map(({ done }) => done)).toMatchObject([
      { result: { kind: 'change', verdicts: [{ kind: 'changed', version: 4 }] }, cache: { ballot: ballot(9) } },
      { result: { kind: 'change' } },
    ]);
    expect(bench.asked).toEqual(['us-1: accept a,b', 'eu-1: accept a,b', 'ap-1: accept a,b']);
    expect(bench.heldByAll).toEqual([]);
  });

  it('report the ballots that every replica has accepted', async () => {
    const bench = new Bench((name, of, question) =>
      of === key('b') && name === 'ap-1' ? undefined : acceptance(question),
    );
    await Promise.all([bench.change('a'), bench.change('b')]);
    await new Promise<void>((resolve) => bench.clock.timer(20, resolve));
    expect(bench.heldByAll).toEqual(['a 4']);
  });

  it('go on together while one replica is away', async () => {
    const bench = new Bench((_name, _key, question) => acceptance(question));
    bench.away.add('ap-1');
    const outcomes = await Promise.all([bench.change('a', { isCached: false }), bench.change('b')]);
    expect(outcomes.map(({ done }) => done.result)).toMatchObject([{ rounds: 2 }, { rounds: 1 }]);
  });

  it.each(['away', 'silent'] as const)(
    'do not report a ballot as chosen where this store is %s and has not accepted it',
    async (how) => {
      const bench = new Bench((_name, _key, question) => acceptance(question));
      bench[how].add('us-1');
      const { done, chosenBallotMissingHere } = await bench.change('a');
      expect(done).toMatchObject({ result: { kind: 'change' }, chosen: null });
      expect(chosenBallotMissingHere).toEqual(ballot(4));
    },
  );

  it('share their second round with others that begin then', async () => {
    const bench = new Bench((_name, _key, question) => acceptance(question));
    const outcomes = await Promise.all([
      bench.change('a', { isCached: false }),
      bench.change('b', { isCached: false }),
    ]);
    expect(outcomes.map(({ done }) => done.result)).toMatchObject([
      { kind: 'change', verdicts: [{ kind: 'changed', version: 4 }], rounds: 2 },
      { kind: 'change', rounds: 2 },
    ]);
    expect(outcomes[0]?.hops.slice(0, 2).map(({ node, round }) => `${node} ${round}`)).toEqual(['eu-1 1', 'ap-1 1']);
    expect(bench.asked.slice(0, 4)).toEqual([
      'us-1: prepare a,b',
      'eu-1: prepare a,b',
      'ap-1: prepare a,b',
      'us-1: accept a,b',
    ]);
  });

  it('need no further question where one replica rejects and a majority accepts', async () => {
    const rejected: PaxosReply = { kind: 'refused', ballot: ballot(4), promised: ballot(50) };
    const bench = new Bench((name, of, question) =>
      name === 'eu-1' && of === key('b') ? rejected : acceptance(question),
    );
    const outcomes = await Promise.all([bench.change('a'), bench.change('b')]);
    expect(outcomes.map(({ done }) => done.result.kind)).toEqual(['change', 'change']);
    expect(bench.asked).toHaveLength(3);
  });

  it('wait for a slow replica if a floor has rejected their offer, since a retry could not tell whether they were applied', async () => {
    const floor = floorBallot({ round: 5, version: 2 });
    let hasFloor = false;
    const bench = new Bench((name, _key, question) => {
      const asked = (question as Accept).ballot;
      if (question.kind === 'prepare')
        return { ...empty, kind: 'promised', ballot: asked, committed: hasFloor ? floor : null };
      hasFloor = true;
      return name === 'eu-1' ? { kind: 'refused', ballot: asked, promised: floor } : acceptance(question);
    });
    bench.slow.add('ap-1');
    bench.late.add('ap-1');
    const { done } = await bench.change('a', { isCached: false, isOffer: true });
    expect(done.result).toMatchObject({ kind: 'change', verdicts: [{ kind: 'changed', version: 1 }] });
  });

  const rejectedOnceBy =
    (refuser: string): Replies =>
    (name, _key, question) =>
      name === refuser && (question as Accept).ballot.round === 4
        ? { kind: 'refused', ballot: ballot(4), promised: ballot(50) }
        : acceptance(question);

  it.each(['us-1', 'eu-1'])(
    'try a higher ballot where %s rejects the ballot, and only a slow replica has yet to reply',
    async (name) => {
      const bench = new Bench(rejectedOnceBy(name));
      bench.slow.add('ap-1');
      bench.silent.add('ap-1');
      expect((await bench.change('a')).done.result.kind).toBe('change');
      expect(bench.clock.monotonicMs()).toBeLessThan(50);
    },
  );

  it('are divided into calls by the bytes of their values', async () => {
    const bench = new Bench((_name, _key, question) => acceptance(question));
    const sizes = { a: 1, b: 1_000_000, c: 100_000, d: 1 };
    await Promise.all(Object.entries(sizes).map(([name, bytes]) => bench.change(name, { bytes })));
    expect(bench.asked.filter((text) => text.startsWith('eu-1'))).toEqual(['eu-1: accept a,b,c', 'eu-1: accept d']);
  });

  it('do not send a value that no replica could read', async () => {
    const bench = new Bench((_name, _key, question) => acceptance(question));
    // The next version is 0, which is none.
    const current = { ...writtenValue(3), version: 0.5 };
    const outcomes = await Promise.all([bench.change('a', { current }), bench.change('b')]);
    expect(bench.asked[0]).toBe('us-1: accept b');
    // The second attempt goes by what the replicas hold.
    expect(outcomes[0]?.done.result).toMatchObject({ kind: 'change', verdicts: [{ kind: 'changed', version: 4 }] });
  });

  const accepting: Replies = (_name, _key, question) => acceptance(question);

  it('do not wait for a near replica beyond the quorum, which gets its accepts paced', async () => {
    const bench = new Bench(accepting);
    const ofSpare = () => bench.asked.filter((call) => call.startsWith(FAR.name));
    await bench.change('a');
    await bench.change('b');
    expect(ofSpare()).toEqual(['ap-1: accept a']);
    await expect.poll(ofSpare).toEqual(['ap-1: accept a', 'ap-1: accept b']);
  });

  it('are decided by the paced replica if another one is silent', async () => {
    const bench = new Bench(accepting);
    await bench.change('a');
    bench.silent.add(NEAR.name);
    expect((await bench.change('b')).done.result.kind).toBe('change');
  });
});
