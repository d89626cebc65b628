import { expect, it } from 'vitest';
import { NO_COMPRESSION } from '../values/compressed-value.testing.ts';
import { add, hset, put, Replicas, remove, sadd } from '../write/replicas.testing.ts';
import { isNewConflict } from './new-conflict.ts';

it.each([
  ['two puts', true, put(1), put(2)],
  ['a hash and a set', true, hset({ a: '1' }), sadd('a')],
  ['a counter and a set', true, add(1), sadd('a')],
  ['two increments', false, add(1), add(2)],
  ['a put and a delete', false, put(1), remove()],
])('counts %s as a conflict, but only when they first meet: %s', (_what, isConflict, here, there) => {
  const replicas = new Replicas();
  replicas.write(0, here);
  replicas.write(1, there);
  const before = [replicas.record(0)!, replicas.record(1)!];
  replicas.heal();
  const after = replicas.record()!;
  expect(isNewConflict(after, before, replicas.nowMs, NO_COMPRESSION.decompress)).toBe(isConflict);
  expect(isNewConflict(after, [after, ...before], replicas.nowMs, NO_COMPRESSION.decompress)).toBe(false);
});
