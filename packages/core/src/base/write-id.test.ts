import { expect, it } from 'vitest';
import { ACCEPT_REQUESTING_TICKET, acceptHeaderOf, parseWriteId } from './write-id.ts';

const ID = { client: 'abcdefgh', lane: 1, sequence: 2, nonce: 3, ticket: { timeMs: 4, epoch: 'e_0' }, isRetry: true };

it.each([ACCEPT_REQUESTING_TICKET, acceptHeaderOf(ID)])('%s accepts JSON without parameters too', (accept) => {
  expect(accept.split(', ')).toContain('application/json');
});

it.each([acceptHeaderOf(ID), 'application/json;write-id=abcdefgh.1.2.3.4.e_0.r'])('finds the id in %s', (accept) => {
  expect(parseWriteId(accept, 'app')).toEqual({ ...ID, client: 'abcdefgh app' });
});
