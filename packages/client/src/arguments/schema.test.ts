import { expect, it } from 'vitest';
import type { Schema } from '../api/standard-schema.ts';
import type { Entry } from '../api/types.ts';
import { MeridianClient } from '../client.ts';
import { validateEntry } from './schema.ts';

const issues = [{ message: 'no number', path: ['a', { key: 0 }] }, ...['b', 'c', 'd'].map((message) => ({ message }))];
const DOUBLED: Schema<number> = {
  '~standard': { validate: async (value) => (typeof value === 'number' ? { value: 2 * value } : { issues }) },
};
const entryOf = (...values: unknown[]) =>
  ({ value: values[0], siblings: values.map((value) => ({ value })) }) as unknown as Entry<number>;

it('returns what the schema makes of each sibling', async () => {
  expect(await validateEntry(DOUBLED, entryOf(1, 2), 'k')).toEqual(entryOf(2, 4));
});

it('names the first issues of a sibling that does not fit', async () => {
  await expect(validateEntry(DOUBLED, entryOf(1, 'two'), 'k')).rejects.toMatchObject({
    detail: expect.stringMatching(/^The stored value .*: a\.0: no number; b; c(?!; d)/),
    figures: { key: 'k', issues: { length: 4 } },
  });
});

it('rejects a value that is not a schema', async () => {
  await expect(
    new MeridianClient({ endpoint: 'http://a', fetch: () => expect.unreachable() }).put('k', 1, {
      schema: {} as Schema,
    }),
  ).rejects.toThrow('must be a Standard Schema');
});
