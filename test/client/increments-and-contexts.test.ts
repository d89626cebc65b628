// A write with a context meets an increment or a change of the TTL that its region has made since the read.

import type { MeridianClient } from '@meridian/client';
import type { Finding } from '@meridian/client/api/types';
import { ServedNode } from '@meridian/server/cli/served-node.testing';
import { expect, it } from 'vitest';
import { batchingClient } from './automatic-batching.testing.ts';

const node = ServedNode.forEachTest();

type Step = (db: MeridianClient, read: Finding) => Promise<unknown>;

const put =
  (value: unknown): Step =>
  (db, read) =>
    db.put('k', value, read);
const remove: Step = (db, read) => db.delete('k', read);
const add: Step = (db) => db.increment('k', 7);
const addToField: Step = (db) => db.increment('k', { n: 7 });

async function outcomeOf(first: unknown, between: Step, write: Step, ttlSeconds?: number) {
  const db = await batchingClient(node);
  await db.put('k', first ?? 0, { ttlSeconds });
  if (first === undefined) await db.delete('k');
  const read = await db.read('k');
  await between(db, read);
  const code = await write(db, read).then(
    () => 'ok',
    (error) => error.code,
  );
  const entry = await db.get('k');
  expect(entry?.conflict).toBe(false);
  return [code, entry?.value];
}

it.each<[string, unknown, Step, Step, unknown]>([
  ['a delete of a number', 1, add, remove, 8],
  ['a delete of an object', { owner: 'ada', n: 1 }, addToField, remove, { owner: 'ada', n: 8 }],
  ['a put of a text over a number', 1, add, put('closed'), 8],
  ['a put of a text over a field', { n: 1 }, addToField, put({ n: 'closed' }), { n: 8 }],
  ['a put of a key that was missing', undefined, add, put(100), 7],
])('an increment fails %s', async (_what, first, between, write, value) => {
  expect(await outcomeOf(first, between, write)).toEqual(['CONDITION_FAILED', value]);
});

it.each<[string, unknown, Step, Step, unknown]>([
  ['a number', 1, add, put(100), 107],
  ['a field', { title: 'a', n: 1 }, addToField, put({ title: 'b', n: 1 }), { title: 'b', n: 8 }],
])('an increment is added to %s that a put writes', async (_what, first, between, write, value) => {
  expect(await outcomeOf(first, between, write)).toEqual(['ok', value]);
});

it.each([2, 500, null])('a TTL of %s fails a put that states another', async (ttlSeconds) => {
  const revoke: Step = (db, read) => db.put('k', 'revoked', { ...read, ttlSeconds: 5 });
  const outcome = await outcomeOf('login', (db) => db.touch('k', ttlSeconds), revoke, 100);
  expect(outcome).toEqual(['CONDITION_FAILED', 'login']);
});
