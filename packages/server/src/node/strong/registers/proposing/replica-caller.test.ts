import type { NodeName, RecordKey, StoreId, StoreName } from '@meridian/core/base/ids';
import { decodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import { encodeReplies } from '@meridian/core/consensus/codec/register-reply-codec';
import { proposerIdFor } from '@meridian/core/consensus/paxos/ballot';
import type { PaxosReply, Question } from '@meridian/core/consensus/paxos/messages';
import type { Call } from '@meridian/core/protocol/calls';
import { describe, expect, it } from 'vitest';
import { CallFailed } from '../../../cluster/calls.ts';
import { CALLS_PENDING_MAX } from '../../../runtime/limits.ts';
import type { NodeContext } from '../../../store/context.ts';
import type { DurableAcceptor } from '../durable-acceptor.ts';
import { writtenValue } from '../registers.testing.ts';
import { ReplicaCaller } from './replica-caller.ts';

const HERE = 'us-1' as StoreName;
const THERE = 'eu-1' as StoreName;
const ballot = { round: 3, proposer: proposerIdFor('us-1.a' as StoreId, 'life') };
const prepare: Question = { kind: 'prepare', ballot, members: [] };
const accept: Question = { kind: 'accept', ballot, value: writtenValue(3), next: null, members: [], chosen: null };
const key = (name: string | number) => `exact.1\0${name}` as RecordKey;
const replyTo = (question: Question): PaxosReply =>
  question.kind === 'accept'
    ? { kind: 'accepted', ballot: question.ballot, promised: question.ballot }
    : { kind: 'stale-member', member: { name: HERE, id: 'us-1.b' as StoreId } };

/** This store and one peer, which reply to everything but questions about the key `lost`. */
class Bench {
  readonly calls: { readonly to: string; readonly asked: readonly string[] }[] = [];
  readonly askReplicas: ReplicaCaller;
  isAway = false;

  constructor() {
    const take = (to: string, keys: readonly RecordKey[], questions: readonly Question[]) => {
      this.calls.push({ to, asked: questions.map(({ kind }, at) => `${kind} ${keys[at]?.split('\0')[1]}`) });
      return questions.map((question, at) => (keys[at] === key('lost') ? undefined : replyTo(question)));
    };
    const call = async (
      to: NodeName,
      _requestId: string,
      _timeout: unknown,
      { keys, questions: bytes }: Call<'register'>,
    ) => {
      const questions = decodeQuestions(bytes, keys.length);
      const replies = take(to, keys, questions);
      if (this.isAway) throw new CallFailed('away', true);
      return { storeId: 'eu-1.b', replies: encodeReplies(questions, replies) };
    };
    const context = {
      self: { store: HERE },
      store: {},
      peers: { bestNodeOfStore: (name: StoreName) => ({ node: `node of ${name}` }) },
      calls: { call },
    };
    const acceptor = {
      handleQuestions: async (keys: readonly RecordKey[], questions: readonly Question[]) => {
        if (this.isAway) throw new Error('the disk failed');
        return take('here', keys, questions);
      },
    };
    this.askReplicas = new ReplicaCaller(context as unknown as NodeContext, acceptor as unknown as DurableAcceptor);
  }

  async ask(to: StoreName, ...asked: readonly (readonly [RecordKey, Question])[]) {
    const keys = asked.map(([of]) => of);
    const questions = asked.map(([, question]) => question);
    const replies = await this.askReplicas.ask(to, {
      keys,
      questions,
      requestId: 'request',
      timeout: { timeoutMs: 100 },
    });
    return replies?.map((reply) => reply?.kind);
  }
}

describe('asking a replica about several keys', () => {
  it.each([
    { to: HERE, name: 'here' },
    { to: THERE, name: 'node of eu-1' },
  ])('takes one call, and gives each key its reply: $name', async ({ to, name }) => {
    const bench = new Bench();
    const replies = await bench.ask(to, [key('a'), accept], [key('lost'), accept], [key('b'), prepare]);
    expect(replies).toEqual(['accepted', undefined, 'stale-member']);
    expect(bench.calls).toEqual([{ to: name, asked: ['accept a', 'accept lost', 'prepare b'] }]);
  });

  it.each([HERE, THERE])('gives nothing where the call fails: %s', async (to) => {
    const bench = new Bench();
    bench.isAway = true;
    expect(await bench.ask(to, [key('a'), accept])).toBeUndefined();
    bench.isAway = false;
    expect(await bench.ask(to, [key('a'), accept])).toEqual(['accepted']);
  });

  it('limits how many questions wait for peers, but not for this store', async () => {
    const bench = new Bench();
    const many = Array.from({ length: CALLS_PENDING_MAX }, (_, at) => [key(at), prepare] as const);
    const waiting = bench.ask(THERE, ...many);
    const tooMany = bench.ask(THERE, [key('one more'), prepare]);
    const here = bench.ask(HERE, [key('one more'), prepare]);
    expect(await tooMany).toBeUndefined();
    expect(await here).toEqual(['stale-member']);
    expect(await waiting).toHaveLength(CALLS_PENDING_MAX);
    expect(await bench.ask(THERE, [key('after'), prepare])).toEqual(['stale-member']);
  });
});
