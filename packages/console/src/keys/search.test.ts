import { expect, it } from 'vitest';
import { parseSearch } from './search.ts';

it.each([
  ['cart:', 'cart:'],
  ['cart:*', 'cart:'],
  ['*', ''],
  ['é*', 'é'],
  ['a?[b]', 'a?[b]'],
  ['a\\*', 'a*'],
])('takes %s for the prefix "%s"', (text, prefix) => {
  expect(parseSearch(text)).toEqual({ prefix });
});

it.each([
  ['cart:*:é', 'cart:', ['cart:7:é']],
  ['*:[0-7]', '', ['cart:7', 'user:1']],
  ['c?rt*8', 'c', ['cart:8']],
])('matches %s as Redis does', (text, prefix, found) => {
  const search = parseSearch(text);
  const keys = ['cart:7', 'cart:7:é', 'cart:8', 'user:1'];
  expect([search.prefix, keys.filter((key) => search.matches?.(key))]).toEqual([prefix, found]);
});
