import type { Sequence, StoreId } from '@meridian/core/base/ids';
import type { StreamPosition } from '@meridian/core/replication/change-stream';
import { expect, it } from 'vitest';
import { stub } from '../context.testing.ts';
import { DeferredClaims } from './deferred-claims.ts';

const [EU, AP] = ['eu-1.a', 'ap-1.a'] as [StoreId, StoreId];
const at = (sequence: number) => stub<StreamPosition>({ cursor: sequence, applied: sequence, isFilled: true });

it.each([
  ['advances', 12],
  ['resets', 0],
])('a commit saves deferred claims, but not over a position that it %s itself', (_name, own) => {
  const positions = new Map([EU, AP].map((origin) => [origin, at(5)]));
  const claims = new DeferredClaims({ positions });
  for (const origin of [EU, AP]) claims.defer(origin, 5 as Sequence, 9 as Sequence, 0);
  const decision = { writes: [], positions: new Map([[EU, at(own)]]), result: undefined };
  const saved = claims.addTo(decision, stub({ position: (origin: StoreId) => positions.get(origin) }));
  expect(Object.fromEntries(saved.positions ?? [])).toEqual({ [EU]: at(own), [AP]: at(9) });
});

it.each<[string, StreamPosition, number, number]>([
  ['leaves a gap', at(5), 6, 9],
  ['is empty', at(5), 5, 5],
  ['arrives during a bootstrap', { ...at(5), isFilled: false }, 5, 9],
  ['arrives before the stream has been read to its end', { ...at(5), cursor: 7 as Sequence }, 5, 9],
])('a claim is not deferred over a range that %s', (_name, stored, from, to) => {
  const claims = new DeferredClaims({ positions: new Map([[EU, stored]]) });
  expect([claims.defer(EU, from as Sequence, to as Sequence, 0), claims.positionOf(EU)]).toEqual([false, stored]);
});

it.each([
  ['is set back', at(4)],
  ['reaches the claim', at(9)],
  ['passes the claim', at(12)],
  ['belongs to a new bootstrap', { ...at(5), isFilled: false }],
])('a deferred claim ages from its first report, and is dropped if the stored position %s', (_name, stored) => {
  const positions = new Map([[EU, at(5)]]);
  const claims = new DeferredClaims({ positions });
  claims.defer(EU, 5 as Sequence, 7 as Sequence, 100);
  claims.defer(EU, 7 as Sequence, 9 as Sequence, 200);
  expect([claims.positionOf(EU), claims.deferredOrigins()]).toEqual([at(9), [[EU, 100]]]);
  positions.set(EU, stored);
  const decision = { writes: [], result: undefined };
  expect(claims.addTo(decision, stub({ position: () => stored }))).toBe(decision);
  expect([claims.positionOf(EU), claims.deferredOrigins()]).toEqual([stored, []]);
});
