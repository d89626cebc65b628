import type { RecordKey, Sequence, StoreId } from '@meridian/core/base/ids';
import type { Condition } from '@meridian/core/consensus/paxos/change';
import { applied, request, value } from '@meridian/core/consensus/paxos/register.testing';
import type { Verdict } from '@meridian/core/consensus/paxos/verdict';
import { withExtras } from '@meridian/core/protocol/extra-fields';
import { REQUEST } from '@meridian/core/protocol/messages';
import { expect, it } from 'vitest';
import {
  conditionFromWire,
  decodeChangeCall,
  decodeVerdict,
  encodeChangeCall,
  encodeVerdict,
} from './forwarded-change.ts';

const SESSION = new Map([['us-1.a' as StoreId, 4 as Sequence]]);

it.each<Condition>([
  { kind: 'present' },
  { kind: 'absent' },
  { kind: 'absent', seen: 3, orRemoved: true },
  { kind: 'seen', version: 3 },
  { kind: 'seen', version: 3, orRemoved: true },
  { kind: 'versions', versions: [3, 4] },
])('a change with the condition %j arrives whole', (condition) => {
  const change = request({ condition, ttlMs: 5, session: SESSION, idempotencyId: 'id' });
  const [call, extras] = encodeChangeCall(
    'shop.1\0key' as RecordKey,
    { ...change, past: value(2, { requests: [applied('old', 1)] }) },
    7,
  );
  const { past, ...arrived } = decodeChangeCall(withExtras([REQUEST, 1, 'test', 1_000, call], extras), call);
  expect(arrived).toEqual({ ...change, versionBase: 7 });
  expect(past?.requests).toEqual([applied('old', 1)]);
});

it('a condition of a newer release is rejected, and not ignored', () => {
  expect(() => conditionFromWire('newer', [])).toThrow('does not know the condition');
});

it('a verdict comes back whole', () => {
  const store = 'us-1.a' as StoreId;
  const verdict: Verdict = {
    kind: 'changed',
    version: 4,
    timeMs: 5,
    expiresAtMs: 6,
    existed: true,
    writer: store,
    seen: SESSION,
    counter: '7',
  };
  const counts = { store, rounds: 1, asked: 3, answered: 2 };
  expect(decodeVerdict(encodeVerdict(verdict, counts, true))).toEqual([verdict, counts]);
});
