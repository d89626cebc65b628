import { describe, expect, it } from 'vitest';
import { ballot, value } from './register.testing.ts';
import { EMPTY_REGISTER } from './register.ts';
import { assertValidTransition } from './register-invariants.ts';

const proposal = (round: number) => ({ ballot: ballot(round), value: value(round) });
const held = { promised: ballot(6), accepted: proposal(5), committed: proposal(3), isHearsay: false };

describe('the next state of a register', () => {
  it('may promise, accept and know more', () => {
    expect(() => assertValidTransition(undefined, EMPTY_REGISTER)).not.toThrow();
    expect(() => assertValidTransition(undefined, held)).not.toThrow();
    const next = { ...held, promised: ballot(8), accepted: proposal(7), committed: proposal(5) };
    expect(() => assertValidTransition(held, next)).not.toThrow();
  });

  it.each([
    ['promised ballot of a register never falls', { promised: ballot(5) }],
    ['accepted ballot of a register never falls', { accepted: proposal(4) }],
    ['never forgets that a value was chosen', { committed: undefined }],
    ['has accepted every value that it knows to be chosen', { committed: proposal(6) }],
    ['has promised every ballot that it has accepted', { accepted: proposal(7) }],
  ])('is rejected with the rule that it breaks: %s', (rule, change) => {
    expect(() => assertValidTransition(held, { ...held, ...change })).toThrow(rule);
  });
});
