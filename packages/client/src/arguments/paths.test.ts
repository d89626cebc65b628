import { expect, it } from 'vitest';
import { keyPath } from './paths.ts';

it.each([
  ['.', '.'],
  ['..', '..'],
  ['a text of 1,026 bytes in 342 characters', '€'.repeat(342)],
])('%s cannot be a key', (_what, key) => {
  expect(() => keyPath('default', key)).toThrow(expect.objectContaining({ code: 'INVALID_KEY' }));
});

it('a key has the path of its own namespace, whichever was used before', () => {
  const paths = ['a', 'b', 'default'].map((namespace) => keyPath(namespace, '...'));
  expect(paths).toEqual(['/namespaces/a/kv/...', '/namespaces/b/kv/...', '/kv/...']);
});
