import { describe, expect, it } from 'vitest';
import type { Held, ReportedState } from './messages.ts';
import { ballot, holding, MEMBERS, proposal, value } from './register.testing.ts';
import { findChosenProposal, highestAccepted, isExpiredByMostClocks, medianClockMs } from './register-read.ts';
import { addReply, startTally } from './tally.ts';

const start = startTally<Held>(MEMBERS, { required: 2 });

const four = proposal(4);
const five = proposal(5);

/** What these replies of a, b and c show to be chosen. */
function chosen(...holdings: readonly ReportedState[]) {
  const replies = holdings.map((one): Held => ({ ...one, kind: 'held', promised: ballot(9) }));
  return findChosenProposal(replies.reduce((tally, reply, at) => addReply(tally, MEMBERS[at]!.id, reply), start));
}

describe('what replies show to be chosen', () => {
  it('is nothing while fewer than a majority have replied', () => {
    expect(chosen(holding(four))).toBeUndefined();
    expect(chosen(holding(four, { committed: ballot(4) }))).toBeUndefined();
  });

  it('is what a majority has accepted, whatever a minority has accepted above it', () => {
    expect(chosen(holding(four), holding(four))).toEqual({ proposal: four });
    expect(chosen(holding(five), holding(four), holding(four))).toEqual({ proposal: four });
  });

  it('is nothing where no ballot has a majority', () => {
    expect(chosen(holding(five), holding(four))).toBeUndefined();
    expect(chosen(holding(five), holding(undefined))).toBeUndefined();
    expect(chosen(holding(five), holding(four), holding(undefined))).toBeUndefined();
  });

  it('is what one store knows to be chosen, where a majority has accepted nothing above it', () => {
    expect(chosen(holding(five, { committed: ballot(5) }), holding(four))).toEqual({ proposal: five });
    expect(chosen(holding(five), holding(four, { committed: ballot(4) }))).toBeUndefined();
  });

  it('is that the key was never written, where a majority has accepted nothing', () => {
    expect(chosen(holding(), holding())).toEqual({ proposal: undefined });
    expect(chosen(holding(four), holding(), holding())).toEqual({ proposal: undefined });
  });

  it('is not what a store only took over from others', () => {
    expect(chosen(holding(four), holding(four, { isHearsay: true }))).toBeUndefined();
    expect(highestAccepted([holding(four), holding(five, { isHearsay: true })])).toBe(five);
  });
});

describe('the time by most clocks', () => {
  const at = (...clocks: number[]) => clocks.map((wallMs) => holding(undefined, { wallMs }));

  it('tells whether a value has expired; a tie keeps it', () => {
    const { expiresAtMs } = value(1, { expiresAtMs: 100 });
    expect(isExpiredByMostClocks(at(100, 100, 5), expiresAtMs)).toBe(true);
    expect(isExpiredByMostClocks(at(99, 99, 5000), expiresAtMs)).toBe(false);
    expect(isExpiredByMostClocks(at(5, 5000), expiresAtMs)).toBe(false);
    expect(isExpiredByMostClocks(at(5000, 5000), null)).toBe(false);
  });

  it('is the one in the middle, the earlier of two', () => {
    expect(medianClockMs(at(900, 1, 50))).toBe(50);
    expect(medianClockMs(at(900, 50))).toBe(50);
  });
});
