import { expect, it } from 'vitest';
import { toWantedKeys } from './page.ts';

it('wants the watched keys, and the keys with a watched prefix', () => {
  const keys = toWantedKeys([
    { text: 'a/', isPrefix: true },
    { text: 'b', isPrefix: false },
  ]);
  expect(['a/1', 'b', 'b1'].filter(keys.has)).toEqual(['a/1', 'b']);
});
