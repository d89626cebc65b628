import type { NodeName } from '@meridian/core/base/ids';
import { expect, it } from 'vitest';
import type { Calls } from '../../cluster/calls.ts';
import { optionsOf } from '../../cluster.testing.ts';
import { storedKey, stub } from '../context.testing.ts';
import { sendRows } from './send-rows.ts';

it.each([
  [2_001, 1, 3],
  [4, 2 * 1024 * 1024, 2],
])('sends %i rows of %i bytes in %i messages, and adds up the responses', async (length, size, messages) => {
  const row = { key: storedKey('a'), bytes: new Uint8Array(size) };
  const calls = stub<Calls>({ call: async () => ({ changed: 2, conflicts: 1 }) });
  const sent = await sendRows(
    calls,
    'eu-1' as NodeName,
    Array.from({ length }, () => row),
    optionsOf(),
  );
  expect(sent).toEqual({ applied: 2 * messages, concurrent: messages });
});
