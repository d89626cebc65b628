import type { RecordKey, StoreId } from '@meridian/core/base/ids';
import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { decodeRegister, encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { proposerIdFor } from '@meridian/core/consensus/paxos/ballot';
import type { Accept } from '@meridian/core/consensus/paxos/messages';
import { describe, expect, it } from 'vitest';
import type { Log } from '../../../../ports/log.ts';
import { type AcceptorAlone, KEY, onAcceptor } from '../durable-acceptor.testing.ts';
import type { DurableAcceptor } from '../durable-acceptor.ts';
import { writtenValue } from '../registers.testing.ts';
import { ChosenFlags } from './chosen-flags.ts';
import { VisibleRegister } from './visible-register.ts';

const proposer = proposerIdFor('us-1.aaaa' as StoreId, 'life');
const ballot = (round: number) => ({ round, proposer });
const silent: Log = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };
const accept = (round: number): Accept => ({
  kind: 'accept',
  ballot: ballot(round),
  value: writtenValue(round),
  next: null,
  members: [],
  chosen: null,
});

/** Flags of an acceptor whose rows tell them what they say themselves. */
function flagsOf({ acceptor, clock, store, node }: AcceptorAlone, wasAccepted = false) {
  const known: string[] = [];
  const missed: number[] = [];
  const flags = new ChosenFlags(
    acceptor,
    clock,
    silent,
    (key, { round }) => {
      known.push(`${key.split('\0')[1]}@${round}`);
      return wasAccepted;
    },
    (_key, { round }) => missed.push(round),
    () => undefined,
  );
  store.onCommit(({ rows }) => {
    for (const { key, record } of rows) {
      const { accepted, committed } = decodeRegister(record);
      flags.onRow(key, accepted?.ballot, committed?.ballot);
    }
  });
  node.withChosen = (key, register) => flags.withChosen(key, register);
  flags.job.start();
  return { flags, known, missed };
}

describe('a flag for a chosen ballot', () => {
  it.each([
    ['never', [3]],
    ['like all replicas', []],
    ['before the notice', []],
    ['after the notice', []],
  ])('that finds no row counts as a missed value, unless this store had accepted it: %s', (accepted, expected) =>
    onAcceptor(async (acceptor) => {
      const { flags, missed } = flagsOf(acceptor, accepted === 'before the notice');
      flags.add(KEY, ballot(3));
      if (accepted === 'like all replicas') flags.onAcceptedByAll(KEY, ballot(3));
      if (accepted === 'after the notice') flags.onRow(KEY, ballot(3), undefined);
      await acceptor.time.sleep(10_000);
      expect(missed).toEqual(expected);
      flags.job.stop();
    }),
  );

  it('counts at once, and is written later, so that it survives a restart', () =>
    onAcceptor(async (acceptor) => {
      const { flags, known } = flagsOf(acceptor);
      await acceptor.answer(accept(3));
      flags.add(KEY, ballot(3));
      expect([flags.isChosen(KEY, ballot(3)), flags.isChosen(KEY, ballot(2)), known]).toEqual([true, false, ['key@3']]);
      expect(acceptor.durable()?.committed).toBeUndefined();
      await acceptor.time.sleep(10_000);
      expect(acceptor.durable()?.committed?.ballot).toEqual(ballot(3));
      expect(flags.count).toBe(0);
      flags.job.stop();
    }));

  it('makes its value visible, but no later one', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      await acceptor.answer(accept(3));
      const before = acceptor.durable();
      const bytes = acceptor.disk.durableRecord(KEY);
      if (!before || !bytes) throw new Error('nothing was accepted');
      expect(flags.withChosen(KEY, before)).toBe(before);
      expect(new VisibleRegister(flags, () => 0).visibleBytes(KEY, bytes)).toBe(bytes);
      flags.add(KEY, ballot(3));
      expect(flags.withChosen(KEY, before).committed).toBe(before.accepted);
      expect(decodeRegister(new VisibleRegister(flags, () => 0).visibleBytes(KEY, bytes)).committed).toEqual(
        before.accepted,
      );
      await acceptor.answer(accept(5));
      const later = acceptor.durable();
      if (!later) throw new Error('nothing was accepted');
      expect(flags.withChosen(KEY, later).committed?.ballot).toEqual(ballot(3));
      flags.job.stop();
    }));

  it('survives an acceptance by a proposer that does not know it', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      await acceptor.answer(accept(3));
      flags.add(KEY, ballot(3));
      const prepare = { kind: 'prepare', ballot: ballot(5), members: [] } as const;
      expect(await acceptor.answer(prepare)).toMatchObject({ kind: 'promised', committed: ballot(3) });
      expect(await acceptor.answer(accept(5))).toMatchObject({ kind: 'accepted' });
      expect(acceptor.durable()).toMatchObject({ accepted: { ballot: ballot(5) }, committed: { ballot: ballot(3) } });
      expect(flags.count).toBe(0);
      flags.job.stop();
    }));

  it('survives a comparison that brings a later value which is not chosen', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      await acceptor.answer(accept(3));
      flags.add(KEY, ballot(3));
      const proposed = { ballot: ballot(5), value: writtenValue(5) };
      const theirs = { promised: ballot(5), accepted: proposed, committed: undefined, isHearsay: false };
      const row = { key: KEY, bytes: encodeRegister(theirs) };
      await acceptor.localStore.merge([row]);
      expect(acceptor.durable()).toMatchObject({ accepted: { ballot: ballot(5) }, committed: { ballot: ballot(3) } });
      expect(flags.count).toBe(0);
      expect((await acceptor.localStore.merge([row])).changed).toEqual([]);
      flags.job.stop();
    }));

  it('survives notices of later ballots whose values have not arrived', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      await acceptor.answer(accept(3));
      for (const round of [3, 5, 7]) flags.add(KEY, ballot(round));
      const shown = () => {
        const state = acceptor.durable();
        return state && flags.withChosen(KEY, state).committed?.ballot;
      };
      expect([flags.isChosen(KEY, ballot(3)), shown()]).toEqual([true, ballot(3)]);
      // What was said last has passed the first by.
      await acceptor.answer(accept(7));
      expect([flags.isChosen(KEY, ballot(3)), flags.isChosen(KEY, ballot(7)), shown()]).toEqual([
        false,
        true,
        ballot(7),
      ]);
      flags.add(KEY, ballot(9));
      expect(shown()).toEqual(ballot(7));
      await acceptor.time.sleep(10_000);
      expect([flags.count, acceptor.durable()?.committed?.ballot]).toEqual([0, ballot(7)]);
      flags.job.stop();
    }));

  it('survives if its value arrives after later notices', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      await acceptor.answer(accept(2));
      flags.add(KEY, ballot(3));
      flags.add(KEY, ballot(5));
      await acceptor.answer(accept(5));
      flags.add(KEY, ballot(7));
      expect([flags.isChosen(KEY, ballot(3)), flags.isChosen(KEY, ballot(5))]).toEqual([false, true]);
      flags.job.stop();
    }));

  it('never makes a relaxed read go back to an older value', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      await acceptor.answer(accept(5));
      flags.add(KEY, ballot(3));
      flags.add(KEY, ballot(5));
      expect(flags.isChosen(KEY, ballot(5))).toBe(true);
      for (const round of [7, 9]) flags.add(KEY, ballot(round));
      expect(flags.isChosen(KEY, ballot(5))).toBe(true);
      await acceptor.time.sleep(10_000);
      expect(acceptor.durable()?.committed?.ballot).toEqual(ballot(5));
      flags.job.stop();
    }));

  it('never makes a listing go back to an older value', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      await acceptor.answer(accept(5));
      flags.add(KEY, ballot(3));
      flags.add(KEY, ballot(5));
      const bytes = acceptor.disk.durableRecord(KEY) ?? new Uint8Array();
      const listed = () =>
        decodeRegister(new VisibleRegister(flags, () => 0).visibleBytes(KEY, bytes)).committed?.ballot;
      expect(listed()).toEqual(ballot(5));
      flags.add(KEY, ballot(7));
      expect(listed()).toEqual(ballot(5));
      flags.job.stop();
    }));

  it('is not replaced by late notices of earlier ballots', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      await acceptor.answer(accept(5));
      flags.add(KEY, ballot(5));
      flags.add(KEY, ballot(3));
      expect(flags.isChosen(KEY, ballot(5))).toBe(true);
      await acceptor.time.sleep(10_000);
      expect(acceptor.durable()?.committed?.ballot).toEqual(ballot(5));
      flags.job.stop();
    }));

  it('is removed when the row says that the ballot is chosen', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      await acceptor.answer(accept(3));
      flags.add(KEY, ballot(3));
      // The next change of the register brings it along.
      await acceptor.answer({ ...accept(5), chosen: ballot(3) });
      expect(flags.count).toBe(0);
      expect(acceptor.durable()?.committed?.ballot).toEqual(ballot(3));
      flags.job.stop();
    }));

  it('is written at once for definitions, which nodes learn from rows', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      const key = definitionKey('shop');
      await acceptor.answer(accept(3), key);
      flags.add(key, ballot(3));
      await acceptor.time.sleep(20);
      expect(acceptor.durable(key)?.committed?.ballot).toEqual(ballot(3));
      flags.job.stop();
    }));

  it('is written when the disk has space again', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      await acceptor.answer(accept(3));
      flags.add(KEY, ballot(3));
      acceptor.disk.isFull = true;
      await acceptor.time.sleep(20_000);
      expect(flags.isChosen(KEY, ballot(3))).toBe(true);
      acceptor.disk.isFull = false;
      await acceptor.time.sleep(20_000);
      expect(acceptor.durable()?.committed?.ballot).toEqual(ballot(3));
      expect(flags.count).toBe(0);
      flags.job.stop();
    }));

  it('is written early if there are too many', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      for (let at = 0; at < 40_000; at++) flags.add(`${KEY}-${at}` as RecordKey, ballot(1));
      await acceptor.time.sleep(1_000);
      expect(flags.count).toBeLessThanOrEqual(32_768);
      await acceptor.time.sleep(60_000);
      expect(flags.count).toBe(0);
      flags.job.stop();
    }));

  it('is dropped, the oldest first, if the store takes no writes', () =>
    onAcceptor(async ({ time, clock }) => {
      let asked = 0;
      const flagAsChosen = () => {
        asked += 1;
        return Promise.reject(new Error('the database is away'));
      };
      const letGo: string[] = [];
      const onMissed = (key: RecordKey) => letGo.push(key);
      const flags = new ChosenFlags(
        { flagAsChosen } as unknown as DurableAcceptor,
        clock,
        silent,
        () => false,
        onMissed,
        () => undefined,
      );
      flags.job.start();
      for (let at = 0; at < 70_000; at++) flags.add(`${KEY}-${at}` as RecordKey, ballot(1));
      expect(flags.count).toBeLessThanOrEqual(65_536);
      await time.sleep(2_000);
      expect(asked).toBeLessThan(20);
      // They are settled anew once that is possible.
      expect([letGo.length, letGo[0]]).toEqual([70_000 - flags.count, `${KEY}-0`]);
      flags.job.stop();
    }));

  it('is sent by the stream when it is written, unless all replicas have accepted the ballot and know it', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      const rows: number[] = [];
      acceptor.store.onCommit((commit) => rows.push(flags.rowsToReplicate(commit.rows).length));
      const choose = async (round: number, follow: () => void): Promise<void> => {
        await acceptor.answer(accept(round));
        flags.add(KEY, ballot(round));
        follow();
        await acceptor.time.sleep(10_000);
      };
      await choose(3, () => flags.onAcceptedByAll(KEY, ballot(3)));
      await choose(5, () => flags.onAcceptedByAll(KEY, ballot(4)));
      await choose(7, () => {
        flags.onAcceptedByAll(KEY, ballot(7));
        flags.onNoticeMissed();
      });
      expect(rows).toEqual([1, 0, 1, 1, 1, 1]);
      flags.job.stop();
    }));

  it('is not added or written after a stop', () =>
    onAcceptor(async (acceptor) => {
      const { flags } = flagsOf(acceptor);
      await acceptor.answer(accept(3));
      flags.job.stop();
      flags.add(KEY, ballot(3));
      expect(flags.count).toBe(0);
      await acceptor.time.sleep(10_000);
      expect(acceptor.durable()?.committed).toBeUndefined();
    }));
});
