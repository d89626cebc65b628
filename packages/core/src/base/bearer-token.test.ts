import { expect, it } from 'vitest';
import { isBearerToken } from './bearer-token.ts';

it('takes base64 and JWTs, and nothing that would change a header', () => {
  const valid = ['a', 'aZ9+/w==', 'a-b.c_d.~'];
  expect([...valid, '', '=', 'a=b', 'a b', 'a\n', 'ä'].filter(isBearerToken)).toEqual(valid);
});
