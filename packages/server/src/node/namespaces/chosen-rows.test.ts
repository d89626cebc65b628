import { definitionKey } from '@meridian/core/cluster/definitions/namespace-definition';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import type { RegisterState } from '@meridian/core/consensus/paxos/register';
import { ballot, proposal, state } from '@meridian/core/consensus/paxos/register.testing';
import { expect, it } from 'vitest';
import { reduceToChosenValue } from './chosen-rows.ts';

const rowOf = (register: RegisterState) => ({ key: definitionKey('shop'), bytes: encodeRegister(register) });

it('passes on the chosen value of a register, and neither a later promise nor an undecided value', () => {
  const chosen = proposal(1);
  expect(reduceToChosenValue(rowOf(state(ballot(3), proposal(2), chosen)))).toEqual(
    rowOf(state(ballot(1), chosen, chosen)),
  );
  expect(reduceToChosenValue(rowOf(state(ballot(3), proposal(2))))).toBeUndefined();
});
