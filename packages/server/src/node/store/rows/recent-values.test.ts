import { encodeRegister } from '@meridian/core/consensus/codec/register-codec';
import { ballot, state, value } from '@meridian/core/consensus/paxos/register.testing';
import { expect, it } from 'vitest';
import { LARGE_BYTES } from '../../runtime/limits.ts';
import { storedKey } from '../context.testing.ts';
import { RecentValues } from './recent-values.ts';

const key = storedKey('a');
const proposed = (round: number, bytes = LARGE_BYTES) => ({
  ballot: ballot(round),
  value: value(round, { body: new Uint8Array(bytes) }),
});
const stored = (round: number) => ({ key, record: encodeRegister(state(ballot(round), proposed(round))) });

it('keeps the latest large value that has crossed a link, until the store has it', () => {
  const recent = new RecentValues(Number.POSITIVE_INFINITY);
  for (const one of [proposed(2), proposed(1), proposed(3, 10)]) recent.onReceived(key, one);
  recent.onStored(stored(1));
  expect(recent.get(key)?.ballot).toEqual(ballot(2));
  recent.onStored(stored(2));
  expect(recent.get(key)).toBeUndefined();
});

it('keeps at most 32 MiB of values, and 16 rows', () => {
  const [recent, large] = [new RecentValues(0), proposed(1, 1024 * 1024)];
  const keys = Array.from({ length: 32 }, (_none, at) => storedKey(`${at}`));
  for (const one of keys) recent.onReceived(one, large);
  expect(keys.filter((one) => recent.get(one))).toEqual(keys.slice(1));
  for (let round = 1; round <= 17; round++) recent.onStored(stored(round));
  expect([recent.earlierRows(key).length, recent.get(key)?.ballot.round]).toEqual([16, 17]);
});
