import { expect, it } from 'vitest';
import { parseEdit } from './edit.ts';

it('rejects "removeWith" without a merge', () => {
  expect(() => parseEdit({ ttl: 1, removeWith: '-' }, 100)).toThrow('can only be used with a "merge"');
});

it.each(['merge', 'increment'])('takes no %s that is larger than a value may be', async (change) => {
  const within = async (bytesMax: number) => parseEdit({ [change]: Buffer.from('{"a":1}'), ttl: 2 }, bytesMax);
  expect(await within(7)).toMatchObject({ ttlMs: 2_000 });
  await expect(within(6)).rejects.toMatchObject({ code: 'VALUE_TOO_LARGE' });
});

it.each(['min', 'max'])('rejects "%s" without an increment', (bound) => {
  expect(() => parseEdit({ ttl: 1, [bound]: 0 }, 100)).toThrow('can only be used with an "increment"');
});
