import { expect, it } from 'vitest';
import { manualClock, stub } from '../store/context.testing.ts';
import { classifyKeyEffects } from './key-effects.ts';

it.each([
  ['a read', 'get', undefined],
  ['a delete', { kind: 'delete' }, 'delete'],
  ['a put with a TTL', { kind: 'put', value: { ttlSeconds: 2 } }, 2_000],
  ['a put with the default TTL', { kind: 'put', value: {} }, 60_000],
  ['a put that never expires', { kind: 'put', value: { ttlSeconds: null } }, Infinity],
  ['an increment with the default TTL', { kind: 'edit', edit: { kind: 'increment' } }, 60_000],
  ['an increment that never expires', { kind: 'edit', edit: { kind: 'increment', ttlMs: null } }, Infinity],
  ['a touch', { kind: 'edit', edit: { kind: 'touch', ttlMs: 5 } }, undefined],
] as const)('tells the throttle what %s adds to the work of removal', (_title, action, effect) => {
  const effectsIf = (conditions: object) =>
    classifyKeyEffects(
      stub({ operations: [{ action }] }),
      stub({ conditions }),
      stub({ defaultTtlSeconds: 60 }),
      manualClock(),
    );
  expect(effectsIf({})).toEqual([effect]);
  expect(effectsIf({ ifMatch: ['1'] })).toEqual([effect === 'delete' ? effect : undefined]);
});
