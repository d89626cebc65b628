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
