import { type NodeName, namespaceIdOf, type Sequence, type StoreId, type StoreName } from '@meridian/core/base/ids';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { opened } from '@meridian/core/consensus/codec/register-codec.testing';
import { encodeQuestions } from '@meridian/core/consensus/codec/register-question-codec';
import { decodeReplies } from '@meridian/core/consensus/codec/register-reply-codec';
import { proposerIdFor } from '@meridian/core/consensus/paxos/ballot';
import type { Accept, Member, Prepare, Query, Question } from '@meridian/core/consensus/paxos/messages';
import { describe, expect, it } from 'vitest';
import { codeOf } from '../../cluster.testing.ts';
import { entriesToRaiseFloor } from '../../store/metadata/register-floors.ts';
import { type AcceptorAlone, KEY, onAcceptor } from './durable-acceptor.testing.ts';
import { writtenValue } from './registers.testing.ts';

const proposer = proposerIdFor('eu-1.bbbb' as StoreId, 'life');
const ballot = (round: number) => ({ round, proposer });
const EU: Member = { name: 'eu-1' as StoreName, id: 'eu-1.bbbb' as StoreId };
const prepare = (round: number, members: Prepare['members'] = [EU]): Prepare => ({
  kind: 'prepare',
  ballot: ballot(round),
  members,
});
const query = (members: Query['members'] = [EU]): Query => ({ kind: 'query', members });
const accept = (round: number, members: Accept['members'] = [EU]): Accept => ({
  kind: 'accept',
  ballot: ballot(round),
  value: writtenValue(round),
  next: null,
  members,
  chosen: null,
});

function greet({ peers }: AcceptorAlone, id: string): void {
  const peer = peers.get('eu-1' as NodeName);
  if (!peer) throw new Error('eu-1 is no peer');
  peers.recordHello(peer, {
    kind: 'hello',
    storeName: EU.name,
    storeId: id as StoreId,
    sequence: 5 as Sequence,
    isBootstrapped: true,
    claims: [],
  });
}

describe('an acceptor', () => {
  it('stores promises and acceptances before it replies', () =>
    onAcceptor(async (acceptor) => {
      for (const round of [3, 5, 9]) {
        expect(await acceptor.answer(prepare(round))).toMatchObject({ kind: 'promised', ballot: ballot(round) });
        expect(acceptor.durable()?.promised).toEqual(ballot(round));
        expect(await acceptor.answer(accept(round))).toMatchObject({ kind: 'accepted' });
        expect(opened(acceptor.durable()?.accepted)).toEqual({ ballot: ballot(round), value: writtenValue(round) });
      }
    }));

  it('does not count values from others as accepted by itself until it is bootstrapped', () =>
    onAcceptor(async (acceptor) => {
      const accepted = { ballot: ballot(3), value: writtenValue(3) };
      const brought = encodeRegister({ promised: ballot(3), accepted, committed: undefined, isHearsay: false });
      acceptor.node.isBootstrapped = false;
      await acceptor.localStore.merge([{ key: KEY, bytes: brought }]);
      expect(acceptor.durable()?.isHearsay).toBe(true);
      acceptor.node.isBootstrapped = true;
      await acceptor.localStore.merge([{ key: KEY, bytes: brought }]);
      expect(acceptor.durable()?.isHearsay).toBe(false);
    }));

  it('keeps its promises and acceptances over a restart', () =>
    onAcceptor(async (acceptor) => {
      await acceptor.answer(prepare(3));
      await acceptor.answer(accept(3));
      await acceptor.answer(prepare(7));
      const after = acceptor.restarted();
      expect(await after.answer(prepare(6))).toMatchObject({ kind: 'refused', promised: ballot(7) });
      expect(await after.answer(accept(5))).toMatchObject({ kind: 'refused', promised: ballot(7) });
      expect(await after.answer(query())).toMatchObject({
        kind: 'held',
        promised: ballot(7),
        accepted: { ballot: ballot(3) },
        committed: null,
      });
      expect(await after.acceptor.promisedRound(KEY)).toBe(7);
    }));

  it('names a round above which it promises, also for a key whose register was removed', () =>
    onAcceptor(async (alone) => {
      const { acceptor, store } = alone;
      for (const [name, text] of entriesToRaiseFloor(store, namespaceIdOf(KEY), { round: 40, version: 3 }))
        await store.setMetadataEntry(name, text);
      expect(await alone.answer(prepare(39))).toMatchObject({ kind: 'refused' });
      expect(await alone.answer(prepare((await acceptor.promisedRound(KEY)) + 1))).toMatchObject({ kind: 'promised' });
    }));

  it('writes nothing when a question changes nothing', () =>
    onAcceptor(async (acceptor) => {
      await acceptor.answer(prepare(3));
      await acceptor.answer(accept(3));
      const { sequence } = acceptor.store;
      await acceptor.answer(query());
      await acceptor.answer(accept(3));
      await acceptor.answer(prepare(2));
      await acceptor.answer(accept(2));
      expect(acceptor.store.sequence).toBe(sequence);
    }));

  it('joins no quorum with a replaced store, even if only another node of its store knows of the replacement', () =>
    onAcceptor(async (acceptor) => {
      await acceptor.known.recordStoreId(EU.id);
      greet(acceptor, EU.id);
      expect(await acceptor.answer(prepare(3))).toMatchObject({ kind: 'promised' });
      await acceptor.store.setMetadataEntry(`known-store/${EU.name}`, 'eu-1.cccc');
      for (const question of [accept(3), prepare(5), query()])
        expect(await acceptor.answer(question)).toEqual({
          kind: 'stale-member',
          member: { name: EU.name, id: 'eu-1.cccc' },
        });
      expect(acceptor.durable()?.accepted).toBeUndefined();
    }));

  it('replies to no question while its store is being bootstrapped', () =>
    onAcceptor(async (acceptor) => {
      acceptor.node.isBootstrapped = false;
      for (const question of [prepare(3), accept(3), query()])
        expect(await codeOf(acceptor.answer(question))).toBe('REPLICA_UNAVAILABLE');
      expect(acceptor.durable()).toBeUndefined();
      acceptor.node.isBootstrapped = true;
      expect(await acceptor.answer(prepare(3))).toMatchObject({ kind: 'promised' });
    }));

  it('keeps back a reply if its disk turns out to be old while the vote is stored', () =>
    onAcceptor(async (acceptor) => {
      acceptor.store.onCommit(() => {
        acceptor.node.gate = Promise.resolve();
      });
      expect(await acceptor.answer(prepare(3))).toBeUndefined();
      expect(acceptor.durable()?.promised).toEqual(ballot(3));
    }));

  it('replies to no question about keys that it does not hold', () =>
    onAcceptor(async (acceptor) => {
      acceptor.node.isHeld = () => false;
      for (const question of [prepare(3), accept(3), query()]) expect(await acceptor.answer(question)).toBeUndefined();
      expect(acceptor.durable()).toBeUndefined();
    }));

  it('waits for a limited time until it knows whether its disk is out of date', () =>
    onAcceptor(async (acceptor) => {
      let open = (): void => undefined;
      acceptor.node.gate = new Promise<void>((resolve) => {
        open = () => {
          acceptor.node.gate = undefined;
          resolve();
        };
      });
      expect(await codeOf(acceptor.answer(prepare(3)))).toBe('REPLICA_UNAVAILABLE');
      expect(acceptor.time.nowMs).toBeCloseTo(100, 5);
      const answered = acceptor.answer(prepare(4));
      await acceptor.time.sleep(50);
      open();
      expect(await answered).toMatchObject({ kind: 'promised' });
      expect(acceptor.durable()?.promised).toEqual(ballot(4));
    }));

  it('replies to no peer that has not sent a hello', () =>
    onAcceptor(async (acceptor) => {
      const ask = () =>
        acceptor.acceptor.onCall(
          'eu-1' as NodeName,
          { kind: 'register', keys: [KEY], questions: encodeQuestions([prepare(3)]) },
          100,
        );
      expect(await codeOf(ask())).toBe('REPLICA_UNAVAILABLE');
      expect(acceptor.durable()).toBeUndefined();
      greet(acceptor, EU.id);
      expect(await ask()).toMatchObject({ storeId: acceptor.store.id, replies: expect.anything() });
      expect(acceptor.durable()?.promised).toEqual(ballot(3));
    }));

  it('promises and accepts nothing while the disk is full', () =>
    onAcceptor(async (acceptor) => {
      await acceptor.answer(prepare(3));
      acceptor.disk.isFull = true;
      expect(await acceptor.answer(prepare(5))).toBeUndefined();
      expect(await acceptor.answer(accept(3))).toBeUndefined();
      acceptor.disk.isFull = false;
      expect(await acceptor.answer(query())).toMatchObject({ promised: ballot(3), accepted: undefined });
      expect(await acceptor.answer(accept(3))).toMatchObject({ kind: 'accepted' });
    }));

  it('replies to many questions together like one after another', () =>
    onAcceptor(async (acceptor) => {
      const key = (name: string) => `${KEY}-${name}` as typeof KEY;
      await acceptor.answer(prepare(9), key('b'));
      const { sequence } = acceptor.store;
      const keys = [key('a'), key('b'), key('c'), key('a'), key('a')];
      const replies = await acceptor.acceptor.handleQuestions(
        keys,
        [prepare(3), accept(4), query(), accept(3), query()],
        100,
      );
      expect(replies).toMatchObject([
        { kind: 'promised', ballot: ballot(3) },
        { kind: 'refused', promised: ballot(9) },
        { kind: 'held', accepted: undefined },
        { kind: 'accepted', promised: ballot(3) },
        { kind: 'held' },
      ]);
      expect(acceptor.store.sequence).toBe(sequence + 2);
      expect(acceptor.durable(key('a'))).toMatchObject({ accepted: { ballot: ballot(3) } });
    }));

  it('replies to the other questions if one fails or is about a key that it does not hold', () =>
    onAcceptor(async (acceptor) => {
      const key = (name: string) => `${KEY}-${name}` as typeof KEY;
      const unwritable = { ...accept(3), value: { ...writtenValue(3), version: 0 } };
      acceptor.node.isHeld = (asked) => asked !== key('b');
      const replies = await acceptor.acceptor.handleQuestions(
        [key('a'), key('b'), key('c')],
        [unwritable, accept(3), accept(3)],
        100,
      );
      expect(replies.map((reply) => reply?.kind)).toEqual([undefined, undefined, 'accepted']);
      expect(['a', 'b', 'c'].map((name) => acceptor.durable(key(name)) !== undefined)).toEqual([false, false, true]);
    }));

  it('leaves out replies that do not fit into one frame', { tags: 'ci' }, () =>
    onAcceptor(async (acceptor) => {
      greet(acceptor, EU.id);
      const large = writtenValue(3, new Uint8Array(33 * 1024 * 1024));
      const keys = ['a', 'b', 'c', 'd'].map((name) => `${KEY}-${name}` as typeof KEY);
      for (const key of keys.slice(0, 3)) await acceptor.answer({ ...accept(3), value: large }, key);
      const told = async (of: readonly (typeof KEY)[], question: Question) => {
        const questions = of.map(() => question);
        const call = { kind: 'register', keys: of, questions: encodeQuestions(questions) } as const;
        const { replies: bytes } = await acceptor.acceptor.onCall('eu-1' as NodeName, call, 100);
        return decodeReplies(bytes, questions).map((reply) => reply?.kind);
      };
      expect(await told(keys, query())).toEqual(['held', 'held', undefined, 'held']);
      expect(await told(keys, prepare(5))).toEqual(['promised', 'promised', undefined, 'promised']);
      expect(await told(keys.slice(2), query())).toEqual(['held', 'held']);
    }),
  );

  it('rejects questions that name a replaced store, and names the new one', () =>
    onAcceptor(async (acceptor) => {
      greet(acceptor, 'eu-1.cccc');
      const stale = { kind: 'stale-member', member: { name: 'eu-1', id: 'eu-1.cccc' } };
      for (const question of [prepare(3), accept(3), query()]) expect(await acceptor.answer(question)).toEqual(stale);
      expect(acceptor.durable()).toBeUndefined();
      const now: Member = { name: EU.name, id: 'eu-1.cccc' as StoreId };
      expect(await acceptor.answer(prepare(3, [now]))).toMatchObject({ kind: 'promised' });
    }));

  it('rejects these after a restart too, before anybody has sent a hello', () =>
    onAcceptor(async (acceptor) => {
      await acceptor.known.recordStoreId('eu-1.cccc' as StoreId);
      const after = acceptor.restarted();
      expect(await after.answer(accept(3))).toMatchObject({ kind: 'stale-member', member: { id: 'eu-1.cccc' } });
      const own: Member = { name: 'us-1' as StoreName, id: 'us-1.lost' as StoreId };
      expect(await after.answer(accept(3, [own]))).toMatchObject({
        kind: 'stale-member',
        member: { name: 'us-1', id: after.store.id },
      });
    }));

  it('flags only ballots as chosen that it has accepted', () =>
    onAcceptor(async (acceptor) => {
      await acceptor.answer(accept(3));
      await acceptor.acceptor.flagAsChosen(new Map([[KEY, ballot(2)]]));
      expect(acceptor.durable()?.committed).toBeUndefined();
      const { sequence } = acceptor.store;
      await acceptor.acceptor.flagAsChosen(new Map([[`${KEY}-other` as typeof KEY, ballot(3)]]));
      expect(acceptor.store.sequence).toBe(sequence);
      await acceptor.acceptor.flagAsChosen(new Map([[KEY, ballot(3)]]));
      expect(acceptor.durable()?.committed?.ballot).toEqual(ballot(3));
      await acceptor.answer(accept(5));
      expect(acceptor.durable()).toMatchObject({
        accepted: { ballot: ballot(5) },
        committed: { ballot: ballot(3), value: writtenValue(3) },
      });
    }));
});
