import { expect, it } from 'vitest';
import { hashedPartOf } from './hash-tag.ts';

it.each([
  ['{user7}cart', 'user7'],
  ['cart:{user7}:{other}', 'user7'],
  ['a{{b}}c', '{b'],
  ['a{}{b}', 'a{}{b}'],
  ['}a{', '}a{'],
  ['plain', 'plain'],
])('the key %s is partitioned by %s', (key, part) => expect(hashedPartOf(key, 'tag')).toBe(part));
