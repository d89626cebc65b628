import type { RecordKey } from '@meridian/core/base/ids';
import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import type { Proposal } from '@meridian/core/consensus/paxos/register';
import { applied, ballot, state, value } from '@meridian/core/consensus/paxos/register.testing';
import { describe, expect, it } from 'vitest';
import type { Member } from '../../cluster/member.ts';
import { RegisterOracle } from './register-oracle.ts';

const KEY = 'exact.1 hot' as RecordKey;

/** A write whose version is its round, and that lists the request of the version before it. */
function write(version: number, body: string, round = version): Proposal {
  const requests = [applied('earlier', version - 1)];
  return { ballot: ballot(round), value: value(version, { body: Buffer.from(body), requests }) };
}

/** The key moves from `stays`, `old-1` and `old-2` to `stays`, `new-1` and `new-2`. The oracle does not know which layout is in force. */
function whileLayoutChanges() {
  const oracle = new RegisterOracle();
  const rows = new Map<string, Uint8Array>();
  const members = ['old-1', 'old-2', 'stays', 'new-1', 'new-2'].map((name) => {
    const disk = { durableRecord: () => rows.get(name) };
    const process = { node: { isFilled: true, metrics: () => ({ isFilled: true }) } };
    return { name, storeName: name, disk, process } as unknown as Member;
  });
  oracle.holdersOf = () => members;
  oracle.holdersByLayout = () => [members.slice(0, 3), members.slice(2)];
  const accept = (proposal: Proposal, ...names: readonly string[]): void => {
    const held = state(proposal.ballot, proposal);
    for (const member of members.filter(({ name }) => names.includes(name))) {
      rows.set(member.name, encodeRegister(held));
      oracle.onDurable(member, KEY, held);
    }
  };
  return { oracle, accept };
}

describe('the oracle of registers, while the layout changes', () => {
  it.each(['checkShown', 'checkAcknowledged'] as const)(
    'lets a value of the new majority pass %s, although its successor has a majority of the old layout',
    (check) => {
      const { oracle, accept } = whileLayoutChanges();
      accept(write(2, 'chosen'), 'stays', 'new-1');
      accept(write(3, 'never chosen'), 'old-1', 'old-2');
      expect(() => oracle[check](KEY, 2, 'chosen', 'a request')).not.toThrow();
      expect(() => accept(write(3, 'next', 4), 'old-1', 'stays', 'new-1')).not.toThrow();
    },
  );

  it('takes a change for acknowledged that only its successor has brought to a majority, but not for shown', () => {
    const { oracle, accept } = whileLayoutChanges();
    accept(write(2, 'carried'), 'new-1');
    accept(write(3, 'carrier'), 'stays', 'new-1');
    expect(() => oracle.checkAcknowledged(KEY, 2, 'carried', 'a write')).not.toThrow();
    expect(() => oracle.checkShown(KEY, 2, 'carried', 'a read')).toThrow('which was never chosen');
  });

  it('finds a value that is shown with a majority of neither layout', () => {
    const { oracle, accept } = whileLayoutChanges();
    accept(write(2, 'lonely'), 'old-1', 'new-1');
    expect(() => oracle.checkShown(KEY, 2, 'lonely', 'a read')).toThrow('which was never chosen');
  });

  it('finds two values that are shown as one version, each with a majority of one layout', () => {
    const { oracle, accept } = whileLayoutChanges();
    accept(write(2, 'one'), 'old-1', 'old-2');
    accept(write(2, 'other', 3), 'new-1', 'new-2');
    oracle.checkShown(KEY, 2, 'other', 'a read');
    expect(() => oracle.checkShown(KEY, 2, 'one', 'a read')).toThrow('showed version 2 of exact.1 hot as one');
  });
});
