import type { RecordKey, StoreId } from '@meridian/core/base/ids';
import { proposerIdFor } from '@meridian/core/consensus/paxos/ballot';
import type { Proposal } from '@meridian/core/consensus/paxos/register';
import { describe, expect, it } from 'vitest';
import { writtenValue } from '../registers.testing.ts';
import type { ChosenFlags } from './chosen-flags.ts';
import { ReturnedValueCache } from './returned-value-cache.ts';
import { VisibleRegister } from './visible-register.ts';

const proposer = proposerIdFor('us-1.aaaa' as StoreId, 'life');
const keyOf = (at: number): RecordKey => `exact.1\0${at}` as RecordKey;
const proposal = (round: number, bytes = 1): Proposal => ({
  ballot: { round, proposer },
  value: writtenValue(round, new Uint8Array(bytes)),
});

describe('a value that was shown', () => {
  it('stays visible until a later one is committed', () => {
    const shown = new ReturnedValueCache();
    shown.put(keyOf(1), proposal(5));
    shown.put(keyOf(1), proposal(3));
    const versions = [undefined, proposal(4), proposal(5), proposal(7)].map(
      (committed) => shown.latest(keyOf(1), committed)?.value?.version,
    );
    expect(versions).toEqual([5, 5, 5, 7]);
    expect(shown.latest(keyOf(2), undefined)).toBeUndefined();
  });

  it('is dropped when there are too many or too large ones, the oldest first', () => {
    for (const [count, bytes] of [
      [20_000, 1],
      [30, 1024 * 1024],
    ] as const) {
      const shown = new ReturnedValueCache();
      for (let at = 0; at < count; at++) shown.put(keyOf(at), proposal(5, bytes));
      const kept = Array.from({ length: count }, (_, at) => shown.latest(keyOf(at), undefined) !== undefined);
      expect([kept[0], kept[count - 1]]).toEqual([false, true]);
      expect(kept.filter(Boolean).length).toBeLessThan(bytes === 1 ? 16_385 : 17);
    }
  });
});

it('shows no value from before a key was removed', () => {
  let flagged: number | undefined = 5;
  const flags = {
    isChosen: (_key: RecordKey, { round }: { round: number }) => round === flagged,
  } as unknown as ChosenFlags;
  const shownWith = (floorRound: number): number | undefined => {
    const view = new VisibleRegister(flags, () => floorRound);
    const shown = (accepted: Proposal) =>
      view.visibleState(keyOf(1), { promised: accepted.ballot, accepted, committed: undefined, isHearsay: false })
        .committed;
    flagged = 5;
    expect(shown(proposal(5))?.ballot.round).toBe(5);
    flagged = undefined;
    return shown(proposal(9))?.ballot.round;
  };
  expect([shownWith(4), shownWith(7)]).toEqual([5, undefined]);
});
