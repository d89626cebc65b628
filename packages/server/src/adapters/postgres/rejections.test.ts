import type { ClientBase } from 'pg';
import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import { checkForMistakenPromotion } from './rejections.ts';
import type { ServerIdentity } from './server-identity.ts';
import type { Timelines } from './timelines.ts';

it.each([
  ['is rejected if it was promoted and lacks a write', 2, 'other', true],
  ['is used if it has all writes', 2, 'known', false],
  ['is used if it was never promoted', 1, 'other', false],
])('a server that waits for a synchronous standby %s', async (_what, number, writer, isRejected) => {
  const client = { query: async () => ({ rows: [['5', writer]] }) } as unknown as ClientBase;
  const timelines = stub<Timelines>({
    commitRequiredOn: () => undefined,
    expectedTransactions: [{ version: 5, transaction: 'known' }],
  });
  const rejection = await checkForMistakenPromotion(client, 'shop', stub<ServerIdentity>({ number }), timelines);
  expect(rejection !== undefined).toBe(isRejected);
});
