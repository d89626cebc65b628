import { expect, it } from 'vitest';
import { hashedPartOf, partitioningPrefixOf } from './hash-tag.ts';

it.each([
  ['{user7}cart', 'user7'],
  ['cart:{user7}:{other}', 'user7'],
  ['a{{b}}c', '{b'],
  ['a{}{b}', 'a{}{b}'],
  ['}a{', '}a{'],
  ['plain', 'plain'],
])('the key %s is partitioned by %s', (key, part) => expect(hashedPartOf(key, 'tag')).toBe(part));

it.each([
  ['cart:{a}:5', 'tag', 'cart:{a}'],
  ['cart:{}:5', 'tag', undefined],
  ['cart:{a}:5', undefined, undefined],
  ['cart:{a}:5', 'namespace', ''],
] as const)('the partition of %s, by %s, is decided by the prefix %j', (key, partitionBy, prefix) => {
  expect(partitioningPrefixOf(key, partitionBy)).toBe(prefix);
});
