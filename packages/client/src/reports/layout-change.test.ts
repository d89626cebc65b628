import { expect, it } from 'vitest';
import { copiedShare, phaseText, waitingText } from './layout-change.ts';

const COPYING = { phase: 'copying', isPaused: false, isCancelled: false, waitingFor: [] } as const;
const having = (keys: number, of: number) => ({
  ...COPYING,
  copied: { keys, bytes: 9 },
  planned: { keys: of, bytes: 0 },
});

it.each([
  [having(0, 0), 0, 'copying data to its new stores'],
  [having(1, 4), 0.25, 'copying data to its new stores (1 of about 4 keys, 9 B)'],
  [having(5, 4), 1, 'copying data to its new stores (5 of about 5 keys, 9 B)'],
  [{ ...having(4, 4), phase: 'cleaning', isPaused: true }, 1, 'paused while deleting what has moved'],
  [{ ...COPYING, phase: 'cleaning', isCancelled: true }, 0, 'going back: deleting what was copied'],
] as const)('says how far a change is (%#)', (change, share, text) => {
  expect([copiedShare(change), phaseText(change)]).toEqual([share, text]);
});

it('names the stores that are down first', () => {
  const waitingFor = ['a', 'b', 'c', 'd', 'e'].map((store) => ({ store, reachable: store !== 'e' }));
  expect([waitingText(COPYING), waitingText({ ...COPYING, waitingFor })]).toEqual([
    '',
    'waits for e (down), a, b, c and 1 more',
  ]);
});

it('gives the command for a store that has lost rows, before the stores that are only busy', () => {
  const waitingFor = [
    { store: 'a', reachable: true },
    { store: 'b', reachable: true, needsRefill: true },
  ];
  expect(waitingText({ ...COPYING, waitingFor })).toBe('waits for b (has lost rows: meridian layout refill b), a');
});
