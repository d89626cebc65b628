import { expect, it } from 'vitest';
import { stub } from '../context.testing.ts';
import { CombinedDecision } from './combined-decision.ts';

it('gives the next key a sequence behind all that earlier writes have taken', () => {
  const decision = new CombinedDecision<string>(stub({ nextSequence: 10 }));
  decision.add({ writes: [stub({ sequences: 3 }), stub({})], result: 'a', workBytes: 5 });
  decision.add({ writes: [], result: 'b' });
  expect(decision).toMatchObject({ nextSequence: 14, result: ['a', 'b'], workBytes: 5 });
});
