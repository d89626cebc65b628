import type { ClientBase } from 'pg';
import { expect, it } from 'vitest';
import { stub } from '../../node/store/context.testing.ts';
import { PostgresFailure } from './failures.ts';
import { ensurePrimary, rejectReadOnly, setUpSession } from './session-settings.ts';
import type { PostgresSettings } from './settings.ts';

const clientOf = (query: (statement: { text: string }) => Promise<unknown>) =>
  ({ query, connection: {} }) as unknown as ClientBase;

it.each([true, false])('asks for lz4 behind a pooler only if the server has it (%s)', async (hasLz4) => {
  const client = clientOf(async ({ text }) => ({ rows: hasLz4 && text.includes('lz4') ? [['lz4']] : [] }));
  const local = await setUpSession(client, stub<PostgresSettings>({ isPooled: true }));
  expect(JSON.stringify(local).includes('lz4')).toBe(hasLz4);
});

it('takes an engine without standbys for a primary', async () => {
  const client = clientOf(() => Promise.reject(new PostgresFailure('refused', 'no such function')));
  await expect(ensurePrimary(client)).resolves.toBeUndefined();
});

it('accepts a writable server', async () => {
  await expect(rejectReadOnly(clientOf(async () => ({ rows: [['off']] })))).resolves.toBeUndefined();
});
