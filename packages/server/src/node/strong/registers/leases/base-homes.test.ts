import type { Accept, PaxosReply } from '@meridian/core/consensus/paxos/messages';
import { ballot, proposal } from '@meridian/core/consensus/paxos/register.testing';
import { expect, it } from 'vitest';
import { storedKey } from '../../../store/context.testing.ts';
import { BaseHomes } from './base-homes.ts';

const KEY = storedKey('a');
const accept = (round: number, baseHome?: string) => ({ kind: 'accept', ballot: ballot(round), baseHome }) as Accept;
const accepted = (round: number) => ({ kind: 'accepted', ballot: ballot(round) }) as PaxosReply;
const holding = (round: number) => ({ kind: 'held', accepted: proposal(round) }) as PaxosReply;

it('knows the home of a base for the proposal that has announced it, and for no other', () => {
  const homes = new BaseHomes();
  expect(homes.recordAndGetBaseHome(KEY, accept(2, 'eu-1'), accepted(2))).toBe('eu-1');
  homes.recordAndGetBaseHome(KEY, accept(1, 'ap-1'), { kind: 'refused' } as PaxosReply);
  expect(homes.recordAndGetBaseHome(KEY, undefined, holding(2)), 'a read').toBe('eu-1');
  expect(homes.recordAndGetBaseHome(KEY, accept(2), accepted(2)), 'its write-back').toBe('eu-1');
  expect(homes.recordAndGetBaseHome(storedKey('b'), undefined, holding(2))).toBeUndefined();
  expect(homes.recordAndGetBaseHome(KEY, accept(3), accepted(3))).toBeUndefined();
  expect(homes.recordAndGetBaseHome(KEY, undefined, holding(3))).toBeUndefined();
});
